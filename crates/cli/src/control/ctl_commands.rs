//! Declares the subcommands of `quorate ctl` and their arguments. The doc comments are the help
//! text.

use std::path::PathBuf;

use anyhow::Context as _;

#[derive(Debug, clap::Subcommand)]
pub(super) enum Command {
    /// Starts corosync on nodes
    Up(Nodes),
    /// Kills corosync on nodes (SIGKILL)
    Kill(Nodes),
    /// Shuts corosync down on nodes; they leave the cluster
    Leave(Nodes),
    /// Kills and restarts corosync on nodes before the others notice
    Restart(Nodes),
    /// Kills corosync and the scenario's programs on nodes at one instant; programs of env continue to run, as do those of exec unless the node is private
    PowerOff(Nodes),
    /// Starts corosync and the scenario's programs on nodes
    PowerOn(Nodes),
    /// Sends a signal to the scenario's programs on a node
    Signal {
        /// KILL, TERM, STOP or CONT
        signal: quorate_scenario::Signal,
        #[command(flatten)]
        target: Target,
    },
    /// Starts the scenario's programs on a node again
    StartProgram(Target),
    /// Suspends corosync on nodes (SIGSTOP)
    Pause(Nodes),
    /// Resumes suspended nodes (SIGCONT)
    Resume(Nodes),
    /// Partitions the network into groups of nodes: 1,2 3. Other nodes form one more group
    Partition {
        /// Ids or names of nodes, as in 1,2 or 2-4
        #[arg(required = true, value_name = "GROUP")]
        groups: Vec<String>,
    },
    /// Removes all network partitions
    Heal,
    /// Cuts one link of a node
    LinkDown(Link),
    /// Restores a link of a node
    LinkUp(Link),
    /// Changes the votes of a node, like corosync-quorumtool -n NODE -v VOTES
    #[command(visible_alias = "set-votes")]
    Setvotes {
        /// The node id; 0 is the quorum device and requires --on
        node: String,
        /// The votes
        votes: u32,
        /// The node that receives the request [default: the same node]
        #[arg(long, value_name = "NODE", required_if_eq("node", "0"))]
        on: Option<String>,
    },
    /// Changes the expected votes, like corosync-quorumtool -e VOTES
    #[command(visible_alias = "set-expected")]
    Setexpected {
        /// The expected votes
        votes: u32,
        /// The node that receives the request [default: the first node that is up]
        #[arg(long, value_name = "NODE")]
        on: Option<String>,
    },
    /// Controls a node's quorum device
    Qdevice {
        /// The node
        node: String,
        #[arg(value_enum)]
        action: Device,
    },
    /// Installs a new corosync.conf on all nodes and reloads it
    Reload {
        /// The file
        file: PathBuf,
    },
    /// Replaces corosync.conf on one node, which reads it at its next start or reload
    OwnConfig {
        /// The node
        node: String,
        /// The file
        file: std::path::PathBuf,
    },
    /// Sets a cmap key on a node, like corosync-cmapctl -s
    SetKey {
        /// The node
        node: String,
        /// The key
        key: String,
        /// The value: a number or text
        #[arg(required_unless_present = "delete", allow_hyphen_values = true)]
        value: Option<String>,
        /// Deletes the key
        #[arg(long, conflicts_with = "value")]
        delete: bool,
    },
    /// Lets cpg_mcast_joined return CS_ERR_TRY_AGAIN on these nodes for some time
    FlowControl {
        /// Ids or names of nodes, as in 2, 2,3 or 2-4
        #[arg(value_name = "NODE")]
        nodes: String,
        /// Virtual time, such as 500ms or 10s
        #[arg(value_parser = time)]
        time: u64,
    },
    /// Lets later power cuts lose what programs have not synced in $QUORATE_NODE_DIR
    LoseWrites {
        #[arg(value_enum, default_value = "on")]
        state: Switch,
    },
    /// Lets writes and syncs in a node's $QUORATE_NODE_DIR fail for some time
    DiskError {
        /// The node
        node: String,
        /// ENOSPC or EIO
        error: quorate_scenario::Errno,
        /// Virtual time, such as 5s; 0s ends an earlier error
        #[arg(value_parser = time)]
        time: u64,
    },
    /// Steps a node's date
    ClockStep {
        /// The node
        node: String,
        /// A time such as -30s or +1h
        #[arg(allow_hyphen_values = true)]
        by: quorate_scenario::Offset,
    },
    /// Enables or disables a fault of the scenario
    Fault {
        /// The fault's name
        fault: String,
        #[arg(value_enum)]
        state: Switch,
    },
    /// Runs one step in the syntax of scenarios: 'kill = 3'
    Do {
        /// The step; at, after, pace and expect are not allowed
        step: String,
    },
    /// Advances to the next scheduled event
    Step,
    /// Advances virtual time: 500ms, 10s, 2m
    Advance {
        /// A time such as 1.5s or 1m30s; at most a day
        #[arg(value_parser = time)]
        time: u64,
    },
    /// Waits until the cluster and all programs are idle
    Wait {
        /// The timeout in real time
        #[arg(long, value_name = "TIME", default_value = "60s", value_parser = time)]
        limit: u64,
        /// Waits first until programs have connected to this node
        #[arg(long, value_name = "NODE")]
        connected: Option<String>,
        /// The number of connections
        #[arg(long, value_name = "N", default_value_t = 1, requires = "connected")]
        connections: u32,
    },
    /// Shows the state of the cluster and its programs
    Status {
        /// Prints JSON instead of text
        #[arg(long)]
        json: bool,
    },
    /// Lists this user's served clusters
    List,
    /// Stops the cluster and waits until its files are removed
    Stop,
}

#[derive(Debug, clap::Args)]
pub(super) struct Nodes {
    /// Ids or names of nodes, as in 2, 2,3 or 2-4
    #[arg(required = true, value_name = "NODE")]
    pub(super) nodes: Vec<String>,
}

#[derive(Debug, clap::Args)]
pub(super) struct Target {
    /// The node
    pub(super) node: String,
    /// The program's name [default: all of the node's]
    pub(super) program: Option<String>,
}

#[derive(Debug, clap::Args)]
pub(super) struct Link {
    /// The node id
    pub(super) node: String,
    /// The link's number
    pub(super) link: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Device {
    /// The device votes for its node, and is started if it does not run
    Vote,
    /// The device does not vote, and is started if it does not run
    Abstain,
    /// Its process is frozen (SIGSTOP)
    Hang,
    /// It continues after hang (SIGCONT)
    Continue,
    /// Its process exits without unregistering
    Stop,
    /// Unregisters and exits
    Unregister,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Switch {
    On,
    Off,
}

/// Parses a time such as `1.5s`, and returns it in microseconds.
fn time(text: &str) -> anyhow::Result<u64> {
    let time = quorate_scenario::parse_time(text);
    let micros = time.and_then(|time| u64::try_from(time.as_micros()).ok());
    micros.context("expected a time like 500ms, 1.5s or 2m")
}
