//! The engine's outputs: messages to send, replies and notifications for clients, timers, cmap keys
//! and log lines.

use crate::ids::{ClientId, NodeId, RingId};
use crate::message::Message;
use crate::node::NodeState;
use quorate_proto::CsError;

/// An action that the engine asks its caller to carry out. The caller must apply a list of effects
/// in its order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Send this message to all members of the ring, including the local node, in total order.
    Multicast(Message),
    /// Queue a notification for a client that has subscribed with `votequorum_trackstart`.
    Notify {
        client: ClientId,
        /// The value that the client has passed to `votequorum_trackstart` as its context.
        context: u64,
        notification: Notification,
    },
    /// Send a client the reply to its request.
    Reply { client: ClientId, reply: Reply },
    /// Report the membership and quorum to corosync's quorum service, which notifies the clients of
    /// libquorum. This effect also ends every synchronization, even if nothing has changed.
    QuorumChanged {
        /// The current ring. Before the node's first ring, the id is `0.0` and there are no
        /// members.
        ring: RingId,
        members: Vec<NodeId>,
        quorate: bool,
    },
    /// This node has multicast its votes for the new ring, and is ready for
    /// [`SyncActivate`](crate::Input::SyncActivate), which ends the ring's synchronization.
    SyncDone,
    /// Tells the caller to hold up a membership change on this node, because the quorum device has
    /// yet to report its vote for the new ring. `SyncReleased` follows when the device has done so
    /// or has timed out.
    SyncWait,
    /// Tells the caller that a new ring's synchronization can continue, because the quorum device
    /// that it waited for has polled, timed out or unregistered. Pass
    /// [`SyncProcess`](crate::Input::SyncProcess) again.
    SyncReleased,
    /// Start a timer, or restart the timer if it is running. When it expires, pass
    /// [`TimerExpired`](crate::Input::TimerExpired).
    SetTimer { timer: Timer, after_ms: u32 },
    /// Stop a running timer.
    CancelTimer(Timer),
    /// Save this value on the node's disk, and pass it to the node's next
    /// [`start`](crate::Engine::start). It is the highest number of expected votes seen so far,
    /// which the option `expected_votes_tracking` uses as a minimum (barrier).
    PersistBarrier(u32),
    /// Set the cmap key `runtime.votequorum.NAME`.
    SetRuntimeKey {
        /// The key's name without the prefix `runtime.votequorum.`.
        name: &'static str,
        value: KeyValue,
    },
    /// Write a line to corosync's log.
    Log(LogLine),
}

/// The timers that the engine asks its caller to run.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Timer {
    /// Expires `last_man_standing_window` after a loss of nodes. A quorate partition then lowers
    /// its expected votes.
    LastManStanding,
    /// Expires when the quorum device's next poll is overdue: `device.timeout` after the last poll,
    /// or `device.sync_timeout` after a membership change.
    Qdevice,
}

/// The value of a cmap key below `runtime.votequorum`, with the type `ICMAP_VALUETYPE_UINT8` or
/// `ICMAP_VALUETYPE_UINT32` that corosync gives the key.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum KeyValue {
    U8(u8),
    U32(u32),
}

/// A line that votequorum writes to corosync's log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogLine {
    pub level: LogLevel,
    pub text: String,
}

/// The severity of a log line, in ascending order. The variants correspond to the syslog(3) levels
/// from `LOG_INFO` to `LOG_CRIT`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum LogLevel {
    Info,
    Notice,
    Warning,
    Error,
    Critical,
}

/// An event that votequorum reports to the clients that have called `votequorum_trackstart`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Notification {
    /// Reports the members of the ring. At a membership change, this notification is sent while the
    /// members exchange their votes, before the new quorum is decided.
    NodeList {
        ring: RingId,
        /// The members of the ring in ascending order.
        members: Vec<NodeId>,
    },
    /// Reports whether the partition is quorate, and the state of every known node.
    Quorum {
        quorate: bool,
        /// The id and state of every known node. The other nodes come first in ascending order,
        /// then the local node, and last node 0 if a quorum device is registered on the local node
        /// (observed on corosync 3.1.7).
        nodes: Vec<NodeEntry>,
    },
    /// Reports the local node's expected votes, after an administrator has set them or the members'
    /// votes have exceeded them.
    ExpectedVotes { expected_votes: u32 },
    /// Reports the opaque data that a node's quorum device has attached to the node (since
    /// votequorum 8.1).
    ExtraInfo {
        node: NodeId,
        /// The node's new extra info, which is empty if the extra info was removed.
        data: Vec<u8>,
    },
}

/// The id and state of one node in a [`Notification::Quorum`].
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct NodeEntry {
    /// The node's id, or 0 for the quorum device.
    pub node: NodeId,
    pub state: NodeState,
}

/// votequorum's answer to a client's [`Request`](crate::Request).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reply {
    /// The answer to a request that returns no data: `CS_OK` or an error code.
    Status(CsError),
    /// The answer to [`GetInfo`](crate::Request::GetInfo).
    Info(Result<NodeInfo, CsError>),
    /// The answer to [`GetExtraInfo`](crate::Request::GetExtraInfo).
    ExtraInfo(Result<Vec<u8>, CsError>),
}

/// The result of `votequorum_getinfo`: the votes of the requested node, and the totals of the local
/// node's partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeInfo {
    /// The id of the requested node. If the request named node 0, this is the local node's id.
    pub node: NodeId,
    pub state: NodeState,
    /// The requested node's own votes.
    pub votes: u32,
    /// The total of votes that the requested node expects the whole cluster to have.
    pub expected_votes: u32,
    /// The highest expected votes of all members.
    pub highest_expected: u32,
    /// The sum of the members' votes, plus the quorum device's votes if the device votes for the
    /// requested node.
    pub total_votes: u32,
    /// The number of votes that the partition needs to be quorate.
    pub quorum: u32,
    /// The bits `VOTEQUORUM_INFO_*`. The bits for the quorum device describe the requested node,
    /// and the other bits describe the local node.
    pub flags: u32,
    /// The quorum device's votes, even if the device is not registered.
    pub qdevice_votes: u32,
    /// The quorum device's name, which is empty if this node knows of no device.
    pub qdevice_name: Vec<u8>,
}
