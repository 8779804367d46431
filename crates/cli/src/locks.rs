//! Shows the lock table of libncssdk, for `quorate status --locks`.
//!
//! libncssdk provides cluster-wide locks. No daemon stores them: the processes that use the library
//! form a process group, whose members keep the table. The command therefore joins that group and
//! asks for the table, which can fail if the group is full or no member answers.

use std::fmt;

use anyhow::{anyhow, bail};
use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use quorate_client::Options;
use quorate_ncs::observer::{Observation, observe, processes_without_observers};
use quorate_ncs::{Address, Obstacle, Override, process_id};
use serde::Serialize;

use crate::corosync_client::connection_error;

/// The processes that use libncssdk in the local node's partition, and their locks.
#[derive(Debug, Serialize)]
pub(crate) struct LockGroup {
    state: TableState,
    /// The number by which libncssdk counts memberships, or `None` if no process has sent the lock
    /// table.
    epoch: Option<u32>,
    /// The id of the node that libncssdk reports as the cluster's master, if that is known.
    master: Option<u32>,
    processes: Vec<Process>,
    /// The locks that are held. `None` means that the lock table is unknown, which a script must
    /// not take for an empty table.
    locks: Option<Vec<Lock>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    lone_node: Option<LoneNode>,
    #[serde(skip_serializing_if = "Option::is_none")]
    no_majority: Option<NoMajority>,
    #[serde(skip)]
    obstacle: Option<Obstacle>,
}

/// The JSON of a node that is alone with `two_node`, and grants no lock.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
enum LoneNode {
    AwaitsFencing,
    NoPacemaker,
}

/// The JSON of a quorate ring that grants no lock, because it has no majority.
#[derive(Clone, Copy, Debug, Serialize)]
struct NoMajority {
    votes: u64,
    total: u64,
}

/// Says why a quorate node grants no lock, and what ends that.
fn explain(obstacle: Obstacle, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    const ALONE: &str = "this node is alone with two_node, and grants no lock until the other node \
                         returns or is known to be down";
    match obstacle {
        Obstacle::NoMajority {
            votes,
            total,
            tie_breaker,
            remedy,
        } => {
            writeln!(
                f,
                "this partition has quorum, but only {votes} of the {total} votes in the node \
                 list, and grants no lock until it has a majority"
            )?;
            if let Some(node) = tie_breaker {
                writeln!(
                    f,
                    "    of two halves, only the one with node {node} grants locks"
                )?;
            }
            advise("the other nodes are off", remedy, f)
        }
        Obstacle::AwaitsFencing => {
            writeln!(f, "{ALONE}")?;
            writeln!(
                f,
                "    Pacemaker has not fenced that node since its loss; holders keep their locks"
            )?;
            writeln!(
                f,
                "    if that node is off, run: stonith_admin --confirm NODE"
            )
        }
        Obstacle::NoPacemaker(remedy) => {
            writeln!(f, "{ALONE}")?;
            writeln!(
                f,
                "    no running Pacemaker of this node answers this user, whose programs are therefore evicted"
            )?;
            advise("that node is off", remedy, f)
        }
    }
}

fn advise(condition: &str, remedy: Override, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match remedy {
        Override::Expect(votes) => {
            writeln!(f, "    if {condition}, run: corosync-quorumtool -e {votes}")
        }
        Override::RemoveAndExpect(votes) => {
            writeln!(
                f,
                "    remove the line \"expected_votes: {votes}\" from corosync.conf, because it makes -e {votes} and the alert ineffective"
            )?;
            writeln!(
                f,
                "    then run corosync-cfgtool -R, and if {condition}: corosync-quorumtool -e {votes}"
            )
        }
        Override::EditNodeList => {
            writeln!(
                f,
                "    corosync-quorumtool -e has no effect with this corosync.conf, as with expected_votes_tracking or allow_downscale"
            )?;
            writeln!(
                f,
                "    if {condition} for good, list only the running nodes in corosync.conf, and run: corosync-cfgtool -R"
            )
        }
    }
}

/// The result of asking the processes of libncssdk for their lock table.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
enum TableState {
    /// A process has sent the lock table.
    Answered,
    /// No process uses libncssdk, so no lock is held.
    Empty,
    /// No process has answered in time, so the lock table is unknown.
    Silent,
    /// libncssdk's cpg group has no room for this command's process, so the lock table is unknown.
    Full,
}

/// A lock, with the process that holds it and the processes that wait for it, in order.
#[derive(Debug, Serialize)]
struct Lock {
    /// The key that names the lock, with its bytes escaped to printable ASCII.
    key: String,
    holder: Process,
    waiters: Vec<Process>,
}

#[derive(Debug, Serialize)]
struct Process {
    node: u32,
    pid: u32,
}

impl LockGroup {
    /// Asks the processes that use libncssdk for their lock table.
    pub(crate) fn observe(options: &Options) -> anyhow::Result<Self> {
        let failed = |error| anyhow!(connection_error(&error, options));
        let obstacle = Obstacle::find(options).map_err(failed)?;
        let observation = if obstacle == Some(Obstacle::AwaitsFencing) {
            // No process answers before fencing has ended.
            processes_without_observers(options).map(|processes| match processes[..] {
                [] => Observation::Empty,
                _ => Observation::Silent(processes),
            })
        } else {
            // Postpone Ctrl-Z, because a stopped process in the group can make registrations wait.
            let mask = SigSet::from(Signal::SIGTSTP).thread_swap_mask(SigmaskHow::SIG_BLOCK)?;
            // This is the function of `quorate_ncs`, not this method.
            let observation = observe(options);
            mask.thread_set_mask()?;
            observation
        };
        let mut group = match observation.map_err(failed)? {
            Observation::Empty => Self {
                locks: Some(Vec::new()),
                ..Self::new(TableState::Empty, Vec::new())
            },
            Observation::Silent(processes) => Self::new(TableState::Silent, processes),
            Observation::Full(processes) => Self::new(TableState::Full, processes),
            Observation::Table(table) => Self {
                epoch: Some(table.epoch),
                master: table.master,
                locks: Some(table.locks.into_iter().filter_map(Lock::new).collect()),
                ..Self::new(TableState::Answered, table.members)
            },
        };
        group.obstacle = obstacle;
        match obstacle {
            Some(Obstacle::NoMajority { votes, total, .. }) => {
                group.no_majority = Some(NoMajority { votes, total });
            }
            Some(Obstacle::AwaitsFencing) => group.lone_node = Some(LoneNode::AwaitsFencing),
            Some(Obstacle::NoPacemaker(_)) => group.lone_node = Some(LoneNode::NoPacemaker),
            None => {}
        }
        Ok(group)
    }

    /// Returns a group whose locks, epoch and master are unknown.
    fn new(state: TableState, mut processes: Vec<Address>) -> Self {
        processes.sort_unstable();
        Self {
            state,
            epoch: None,
            master: None,
            processes: processes.into_iter().map(Process::from).collect(),
            locks: None,
            lone_node: None,
            no_majority: None,
            obstacle: None,
        }
    }

    pub(crate) fn require_table(&self) -> anyhow::Result<()> {
        match self.state {
            TableState::Answered | TableState::Empty => Ok(()),
            TableState::Silent if self.lone_node.is_some() => {
                bail!("the locks are unknown while this node waits to hear that the other is down")
            }
            TableState::Silent => bail!(
                "the locks are unknown, because no process has answered in time, and \
                 NCS_Register waits too; try again if a node has just failed, continue a listed \
                 process that is stopped, or restart corosync on the node of a listed process \
                 that no longer exists"
            ),
            TableState::Full => bail!(
                "the locks are unknown, because {} of at most 128 processes are registered, which \
                 leaves no room to ask them; run fewer than 127",
                self.processes.len()
            ),
        }
    }
}

impl Lock {
    /// Converts an entry of libncssdk's lock table. In `queue`, the holder precedes the waiters.
    /// Returns `None` for an empty queue, because nobody holds that lock.
    fn new((key, queue): (Vec<u8>, Vec<Address>)) -> Option<Self> {
        let mut queue = queue.into_iter().map(Process::from);
        Some(Self {
            key: key.escape_ascii().to_string(),
            holder: queue.next()?,
            waiters: queue.collect(),
        })
    }
}

impl From<Address> for Process {
    fn from(address: Address) -> Self {
        Self {
            node: address.node,
            pid: process_id(address.pid),
        }
    }
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {}, pid {}", self.node, self.pid)
    }
}

impl fmt::Display for LockGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(obstacle) = self.obstacle {
            explain(obstacle, f)?;
        }
        let Some(locks) = &self.locks else {
            writeln!(f, "the processes of libncssdk:")?;
            return self
                .processes
                .iter()
                .try_for_each(|process| writeln!(f, "    {process}"));
        };
        let (Some(epoch), Some(master)) = (self.epoch, self.master) else {
            return writeln!(
                f,
                "no process is registered with libncssdk in this partition"
            );
        };
        writeln!(f, "epoch {epoch}, master node {master}")?;
        if locks.is_empty() {
            writeln!(f, "no lock is held")?;
        }
        for lock in locks {
            writeln!(f, "lock \"{}\"", lock.key)?;
            writeln!(f, "    holder: {}", lock.holder)?;
            for waiter in &lock.waiters {
                writeln!(f, "    waiter: {waiter}")?;
            }
        }
        Ok(())
    }
}
