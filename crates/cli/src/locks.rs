//! Shows the lock table of libncssdk, for `quorate status --locks`.
//!
//! libncssdk provides cluster-wide locks. No daemon stores them: the processes that use the library
//! form a process group, whose members keep the table. The command therefore joins that group and
//! asks for the table, which can fail if the group is full or no member answers.

use std::fmt;

use anyhow::{anyhow, bail};
use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use quorate_client::votequorum::InfoFlags;
use quorate_client::{Error, Options, VoteQuorum};
use quorate_ncs::observer::{Observation, lone_standing, observe, processes_without_observers};
use quorate_ncs::{Address, Standing, process_id};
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
}

/// Why a node grants no lock, although `two_node` gives it quorum.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
enum LoneNode {
    AwaitsFencing,
    NoPacemaker,
}

impl LoneNode {
    fn find(options: &Options) -> Result<Option<Self>, Error> {
        let info = VoteQuorum::connect(options)?.info(0)?;
        let is_alone = info.total_votes == info.votes;
        if !is_alone || !info.flags.contains(InfoFlags::QUORATE) {
            return Ok(None);
        }
        Ok(match lone_standing(options)? {
            Standing::Confirmed => None,
            Standing::Undecided => Some(Self::AwaitsFencing),
            Standing::Out => Some(Self::NoPacemaker),
        })
    }
}

impl fmt::Display for LoneNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("this node is alone with two_node, and grants no lock until the other node returns or is known to be down\n")?;
        f.write_str(match self {
            Self::AwaitsFencing => "    Pacemaker has not fenced that node yet; holders keep their locks\n    if that node is off, run: stonith_admin --confirm NODE\n",
            Self::NoPacemaker => "    no running Pacemaker of this node answers this user, whose programs are therefore evicted\n    if that node is off, run: corosync-quorumtool -e 1\n",
        })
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
        let lone_node = LoneNode::find(options).map_err(failed)?;
        let observation = if matches!(lone_node, Some(LoneNode::AwaitsFencing)) {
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
        let group = match observation.map_err(failed)? {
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
        Ok(Self { lone_node, ..group })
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
        if let Some(lone_node) = self.lone_node {
            write!(f, "{lone_node}")?;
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
