//! Scenarios: steps that happen to a cluster, and what is expected of nodes and programs.
//!
//! Scenarios are written in TOML. quorate-scenario(5) describes all keys.
//!
//! ```toml
//! [cluster]
//! nodes = 3
//!
//! [[step]]
//! pace = "idle"
//! partition = [[1], [2, 3]]
//!
//! [[step]]
//! pace = "idle"
//! expect = [
//!     { node = 1, quorate = false, members = [1] },
//!     { node = [2, 3], quorate = true, votes = 2 },
//! ]
//! ```

mod check;
mod condition;
mod error;
mod event_expectation;
mod expectation;
mod player;
mod raw;
mod report;
mod time;
mod values;
mod write;

pub use check::add_compat;
pub use condition::{CheckCommand, CommandResult, Condition, ConditionKind};
pub use error::{ScenarioError, ScenarioErrorKind};
pub use event_expectation::{EventExpectation, ExpectedEvent};
pub use expectation::Expectation;
pub use player::{Due, Player};
pub use report::{Check, Place, Report};
pub use time::parse as parse_time;

use std::path::Path;
use std::time::{Duration, SystemTime};

use quorate_engine::{Compat, NodeId};

use crate::client_event::ClientTrace;
use crate::cluster::{Cluster, DaemonState, DeviceAction, OperationError};
use crate::config::{ClusterConfig, Value};
use crate::fault::{Fault, Function};
use crate::input;

/// A validated scenario: all nodes exist, and every operation is possible after the previous steps.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scenario {
    /// Its name.
    pub name: String,
    /// The file's name in errors.
    pub file: String,
    /// The cluster's configuration.
    pub config: ClusterConfig,
    /// The seed of all random decisions.
    pub seed: u64,
    /// Enabled behaviour of the original.
    pub compat: Compat,
    /// Whether all nodes start at time 0.
    pub start: bool,
    /// Whether a quorum device of model `net` votes as `corosync-qnetd` decides; see
    /// [`Cluster::start_qnetd`].
    pub qnetd: bool,
    /// Operations before programs start, each on an idle cluster.
    pub setup: Vec<Operation>,
    /// Faults for the requests of programs.
    pub faults: Vec<Fault>,
    /// The steps.
    pub steps: Vec<Step>,
    /// The expected exit code of the program.
    pub exit_code: Option<i32>,
    /// The expected number of violated invariants; `None` for any.
    pub violations: Option<usize>,
    /// The events that programs are expected to have received in the end.
    pub received: Vec<EventExpectation>,
    /// How programs may end that would otherwise have failed.
    pub allow: Vec<Allowed>,
    /// What the programs' clocks show at the beginning, the present if `None`.
    pub date: Option<SystemTime>,
    /// How much virtual time programs get before a step that waits until they are idle, if they wait with a
    /// timeout.
    pub settle: Duration,
    /// Lines of the files that it names which have no effect.
    pub warnings: Vec<String>,
}

/// The default of [`Scenario::settle`]: daemons commonly retry after a second or a few.
pub const SETTLE: Duration = Duration::from_secs(5);

/// Behaviour of a program that is a failure unless the scenario allows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Allowed {
    /// It never connects to corosync.
    NoConnection,
    /// It loses corosync and does not connect again.
    LostConnection,
    /// It reads none of the events that it is sent.
    UnreadEvents,
}

impl Allowed {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::NoConnection, Self::LostConnection, Self::UnreadEvents];

    /// Its name in scenarios.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::NoConnection => "no-connection",
            Self::LostConnection => "lost-connection",
            Self::UnreadEvents => "unread-events",
        }
    }
}

/// A step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Step {
    /// Its first line.
    pub line: usize,
    /// The time.
    pub when: When,
    /// The operation, if there is one.
    pub operation: Option<Operation>,
    /// The expected state of nodes after it.
    pub expect: Vec<Expectation>,
    /// The events that programs are expected to have received.
    pub received: Vec<EventExpectation>,
    /// The conditions that must hold before the next step, in this order.
    pub conditions: Vec<Condition>,
}

/// The time of a step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum When {
    /// A virtual time.
    At(Duration),
    /// A time after the previous step.
    After(Duration),
    /// When the cluster and all programs are idle.
    Idle,
    /// When a program calls a function, before corosync handles the call.
    Call(Trigger),
}

/// A call that a step waits for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Trigger {
    /// The nodes of the program; empty for all nodes.
    pub nodes: Vec<NodeId>,
    /// The function.
    pub function: Function,
    /// The number of the call, counted from 1 after the previous step.
    pub nth: u64,
}

/// An operation of a step.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Starts corosync.
    Up(Vec<NodeId>),
    /// Kills corosync (SIGKILL).
    Kill(Vec<NodeId>),
    /// Stops corosync cleanly (SIGTERM).
    Leave(Vec<NodeId>),
    /// Kills corosync and starts it at once.
    Restart(Vec<NodeId>),
    /// Kills corosync and the programs on the nodes.
    PowerOff(Vec<NodeId>),
    /// Pauses corosync (SIGSTOP).
    Pause(Vec<NodeId>),
    /// Resumes corosync (SIGCONT).
    Resume(Vec<NodeId>),
    /// Splits the network into these groups.
    Partition(Vec<Vec<NodeId>>),
    /// Ends all partitions.
    Heal,
    /// Cuts a link of a node, or restores it.
    Link {
        /// The node.
        node: NodeId,
        /// The link's number.
        link: u8,
        /// Whether it works.
        up: bool,
    },
    /// Changes the votes of a node.
    SetVotes {
        /// The node that sends the request.
        on: NodeId,
        /// The node.
        node: NodeId,
        /// Its votes.
        votes: u32,
    },
    /// Changes the expected votes.
    SetExpected {
        /// The node that sends the request.
        on: NodeId,
        /// The expected votes.
        votes: u32,
    },
    /// Controls a node's quorum device.
    Device(NodeId, DeviceAction),
    /// Replaces corosync.conf on all nodes and reloads it on a node's ring, unless the node is down.
    Reload(NodeId, Box<ClusterConfig>),
    /// Sets or removes a cmap key.
    SetKey {
        /// The node.
        node: NodeId,
        /// The key.
        key: String,
        /// Its value, or `None` to remove it.
        value: Option<Value>,
    },
    /// Raises a node's stored ring sequence number.
    RingSeq {
        /// The node.
        node: NodeId,
        /// The sequence number.
        seq: u64,
    },
    /// Switches faults on or off.
    Fault {
        /// Their name.
        name: String,
        /// Whether to switch them on.
        on: bool,
    },
}

impl Operation {
    /// Parses an operation as in a scenario, `kill = 3`, that is possible in the cluster's current
    /// state. `source` is its name in errors; `read` returns the content of files that it names.
    ///
    /// # Errors
    ///
    /// If it is not exactly one operation, or not possible now.
    pub fn parse(
        source: &str,
        text: &str,
        read: &dyn Fn(&str) -> Result<Vec<u8>, String>,
        cluster: &Cluster,
    ) -> Result<Self, ScenarioError> {
        check::operation(source, text, read, cluster)
    }

    /// Runs the operation.
    ///
    /// # Errors
    ///
    /// If it is not possible in the cluster's state. A request that votequorum rejects is not an
    /// error.
    pub fn apply(&self, cluster: &mut Cluster) -> Result<(), OperationError> {
        match self {
            Operation::Up(nodes) => nodes.iter().try_for_each(|&node| cluster.up(node)),
            Operation::Kill(nodes) => nodes.iter().try_for_each(|&node| cluster.kill(node)),
            Operation::Leave(nodes) => nodes.iter().try_for_each(|&node| cluster.leave(node)),
            Operation::Restart(nodes) => nodes.iter().try_for_each(|&node| cluster.restart(node)),
            Operation::PowerOff(nodes) => {
                nodes.iter().try_for_each(|&node| cluster.power_off(node))
            }
            Operation::Pause(nodes) => nodes.iter().try_for_each(|&node| cluster.pause(node)),
            Operation::Resume(nodes) => nodes.iter().try_for_each(|&node| cluster.resume(node)),
            Operation::Partition(groups) => cluster.partition(groups),
            Operation::Heal => {
                cluster.heal();
                Ok(())
            }
            Operation::Link { node, link, up } => cluster.set_link(*node, *link, *up),
            Operation::SetVotes { on, node, votes } => {
                cluster.set_votes(*on, *node, *votes).map(drop)
            }
            Operation::SetExpected { on, votes } => cluster.set_expected(*on, *votes).map(drop),
            Operation::Device(node, action) => cluster.device(*node, *action),
            Operation::Reload(node, config) => {
                let config = (**config).clone();
                if cluster.daemon_state(*node) == Some(DaemonState::Down) {
                    cluster.replace_config(config);
                    return Ok(());
                }
                cluster.reload(*node, config).map(|_| ())
            }
            Operation::SetKey { node, key, value } => cluster.set_key(*node, key, value.clone()),
            Operation::RingSeq { node, seq } => {
                cluster.raise_ring_seq(*node, *seq);
                Ok(())
            }
            Operation::Fault { name, on } => {
                cluster.switch_fault(name, *on);
                Ok(())
            }
        }
    }
}

impl Scenario {
    /// Parses a scenario. `file` is its name in errors; `read` returns the content of files that it
    /// names.
    ///
    /// # Errors
    ///
    /// If the scenario is invalid.
    pub fn parse(
        file: &str,
        text: &str,
        read: &dyn Fn(&str) -> Result<Vec<u8>, String>,
    ) -> Result<Self, ScenarioError> {
        check::scenario(file, text, read)
    }

    /// Reads a scenario from a file. Other files are relative to its directory.
    ///
    /// # Errors
    ///
    /// If it can't be read or is invalid.
    pub fn load(path: &Path) -> Result<Self, ScenarioError> {
        Self::load_with_text(path).map(|(scenario, _)| scenario)
    }

    /// Like [`Self::load`], with the text of the file: a pipe can be read only once.
    ///
    /// # Errors
    ///
    /// The same.
    pub fn load_with_text(path: &Path) -> Result<(Self, String), ScenarioError> {
        let file = path.display().to_string();
        let text = input::text(path).map_err(|reason| ScenarioError::Unreadable {
            file: file.clone(),
            reason,
        })?;
        let directory = input::directory_of(path);
        let read = |name: &str| input::bytes(&directory.join(name));
        Ok((Scenario::parse(&file, &text, &read)?, text))
    }

    /// A line of the file.
    #[must_use]
    pub fn place(&self, line: usize) -> Place {
        Place {
            file: self.file.clone(),
            line,
        }
    }

    /// Whether it expects events of programs; see [`Player::check_events`].
    #[must_use]
    pub fn expects_events(&self) -> bool {
        let mut steps = self.steps.iter();
        !self.received.is_empty() || steps.any(|step| !step.received.is_empty())
    }

    /// The nodes of the configurations that steps load.
    #[must_use]
    pub fn added_nodes(&self) -> Vec<NodeId> {
        let steps = self.steps.iter().filter_map(|step| step.operation.as_ref());
        let nodes = steps.flat_map(|operation| match operation {
            Operation::Reload(_, config) => config.nodes(),
            _ => &[],
        });
        nodes.map(|node| node.id).collect()
    }

    /// Whether steps have commands, which only a caller of [`Player::start_command`] runs.
    #[must_use]
    pub fn has_commands(&self) -> bool {
        let mut conditions = self.steps.iter().flat_map(|step| &step.conditions);
        conditions.any(|condition| matches!(condition.kind, ConditionKind::Command(_)))
    }

    /// Creates the cluster and runs the setup.
    ///
    /// # Errors
    ///
    /// If the configuration is invalid.
    pub fn cluster(&self) -> Result<Cluster, OperationError> {
        let config = self.config.clone();
        let mut cluster = Cluster::new(config, self.compat, self.seed);
        cluster.add_nodes(self.added_nodes());
        cluster.set_faults(self.faults.clone());
        if self.start {
            cluster.start_all()?;
        }
        for operation in &self.setup {
            cluster.run_until_idle();
            operation.apply(&mut cluster)?;
            cluster.run_until_idle();
        }
        Ok(cluster)
    }

    /// Runs the scenario without programs.
    ///
    /// # Errors
    ///
    /// If the configuration is invalid.
    pub fn run(&self) -> Result<(Report, Cluster), OperationError> {
        let mut cluster = self.cluster()?;
        let mut player = Player::new(self);
        if self.start {
            cluster.run_until_idle();
            player.begin(cluster.now());
        }
        loop {
            match player.due() {
                Due::Finished => break,
                Due::Call => player.skip_call(&cluster),
                Due::Command => player.skip_command(&cluster),
                Due::At(_) | Due::Idle => player.run_step(&mut cluster),
            }
            player.check_events(cluster.now(), &ClientTrace::default());
        }
        Ok((player.finish(&cluster, None), cluster))
    }
}
