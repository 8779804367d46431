//! The engine's outputs.

use crate::ids::{ClientId, NodeId, RingId};
use crate::message::Message;
use crate::node::NodeState;
use quorate_proto::CsError;

/// An output of the engine. Apply a list of effects in its order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Send this message to all members of the ring, including the local node, in total order.
    Multicast(Message),
    /// Queue a notification for a client.
    Notify {
        /// The connection.
        client: ClientId,
        /// The context of its `trackstart`.
        context: u64,
        /// The content.
        notification: Notification,
    },
    /// Reply to a client's request.
    Reply {
        /// The connection.
        client: ClientId,
        /// The reply.
        reply: Reply,
    },
    /// Notify the quorum service (libquorum).
    QuorumChanged {
        /// The ring the members belong to; `0.0` and no members before the first one.
        ring: RingId,
        /// The members of the ring.
        members: Vec<NodeId>,
        /// Whether they are quorate.
        quorate: bool,
    },
    /// The process phase is complete on this node.
    SyncDone,
    /// The process phase waits for the qdevice's poll or its timeout.
    SyncWait,
    /// Repeat the process phase that returned `SyncWait`.
    SyncReleased,
    /// Arm a timer, or rearm it.
    SetTimer {
        /// The timer.
        timer: Timer,
        /// Its duration in milliseconds.
        after_ms: u32,
    },
    /// Disarm a timer.
    CancelTimer(Timer),
    /// Store the barrier of `expected_votes_tracking` for the node's next
    /// [`start`](crate::Engine::start).
    PersistBarrier(u32),
    /// Set the cmap key `runtime.votequorum.NAME`.
    SetRuntimeKey {
        /// NAME.
        name: &'static str,
        /// Its value and type.
        value: KeyValue,
    },
    /// A line for the log.
    Log(LogLine),
}

/// The engine's timers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Timer {
    /// `last_man_standing_window`.
    LastManStanding,
    /// The qdevice's poll is overdue: `device.timeout`, or `device.sync_timeout` after a membership
    /// change.
    Qdevice,
}

/// The value of a cmap key.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum KeyValue {
    /// `ICMAP_VALUETYPE_UINT8`.
    U8(u8),
    /// `ICMAP_VALUETYPE_UINT32`.
    U32(u32),
}

/// A line for the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogLine {
    /// Its level.
    pub level: LogLevel,
    /// Its text.
    pub text: String,
}

/// The levels of syslog(3).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum LogLevel {
    /// `LOG_INFO`.
    Info,
    /// `LOG_NOTICE`.
    Notice,
    /// `LOG_WARNING`.
    Warning,
    /// `LOG_ERR`.
    Error,
    /// `LOG_CRIT`.
    Critical,
}

/// A notification to a client that tracks changes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Notification {
    /// The members of the ring; sent in the process phase.
    NodeList {
        /// The ring.
        ring: RingId,
        /// Its members, ascending.
        members: Vec<NodeId>,
    },
    /// The quorum state and all known nodes.
    Quorum {
        /// Whether this partition is quorate.
        quorate: bool,
        /// The other known nodes ascending, the local node, and node 0 if a qdevice is registered
        /// on it (observed on corosync 3.1.7).
        nodes: Vec<NodeEntry>,
    },
    /// Expected votes changed.
    ExpectedVotes {
        /// The local node's expected votes.
        expected_votes: u32,
    },
    /// The extra info of a node's qdevice changed (8.1).
    ExtraInfo {
        /// The node.
        node: NodeId,
        /// The new extra info; empty if it was removed.
        data: Vec<u8>,
    },
}

/// One node of a quorum notification.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct NodeEntry {
    /// The node, 0 for the quorum device.
    pub node: NodeId,
    /// Its state.
    pub state: NodeState,
}

/// The reply to a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reply {
    /// To every other request.
    Status(CsError),
    /// To [`GetInfo`](crate::Request::GetInfo).
    Info(Result<NodeInfo, CsError>),
    /// To [`GetExtraInfo`](crate::Request::GetExtraInfo).
    ExtraInfo(Result<Vec<u8>, CsError>),
}

/// The result of `votequorum_getinfo`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeInfo {
    /// The node in the request, or the local node for 0.
    pub node: NodeId,
    /// Its state.
    pub state: NodeState,
    /// Its votes.
    pub votes: u32,
    /// Its expected votes.
    pub expected_votes: u32,
    /// The highest expected votes of all members.
    pub highest_expected: u32,
    /// The members' votes, plus the qdevice's if it votes for the node in the request.
    pub total_votes: u32,
    /// The votes needed to be quorate.
    pub quorum: u32,
    /// `VOTEQUORUM_INFO_*`.
    pub flags: u32,
    /// The quorum device's votes, whether it is registered or not.
    pub qdevice_votes: u32,
    /// The quorum device's name; empty if unknown.
    pub qdevice_name: Vec<u8>,
}
