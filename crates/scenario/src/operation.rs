//! What can be done to a cluster.

use quorate_conf::{ClusterConfig, Value};
use quorate_engine::NodeId;

/// The state of a node's corosync.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum DaemonState {
    /// Not running.
    #[default]
    Down,
    /// Running.
    Up,
    /// Stopping cleanly, but still in the membership.
    Leaving,
    /// Stopped by SIGSTOP.
    Paused,
}

impl DaemonState {
    /// Whether other nodes get replies from it.
    #[must_use]
    pub fn is_reachable(self) -> bool {
        matches!(self, DaemonState::Up | DaemonState::Leaving)
    }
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

/// An operation on a node's simulated quorum device. Like `corosync-qdevice`, it registers, polls
/// at half of its timeout, and polls at once after a membership change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DeviceAction {
    /// Starts and registers the device.
    Start {
        /// Whether it votes for its node.
        vote: bool,
    },
    /// Changes the device's vote.
    Vote(bool),
    /// Sets `votequorum_qdevice_master_wins`.
    MasterWins(bool),
    /// Kills the device; it stays registered.
    Stop,
    /// Unregisters and stops the device.
    Unregister,
}
