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
        /// The value that the client has passed to `votequorum_trackstart`.
        context: u64,
        notification: Notification,
    },
    Reply {
        client: ClientId,
        reply: Reply,
    },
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
    /// [`SyncActivate`](crate::Input::SyncActivate).
    SyncDone,
    /// Hold up the synchronization on this node, because the quorum device has yet to poll for the
    /// new ring. `SyncReleased` follows when the wait ends.
    SyncWait,
    /// The quorum device that the synchronization waited for has polled, timed out or unregistered.
    /// Pass [`SyncProcess`](crate::Input::SyncProcess) again.
    SyncReleased,
    /// Start a timer, or restart the timer if it is running. When it expires, pass
    /// [`TimerExpired`](crate::Input::TimerExpired).
    SetTimer {
        timer: Timer,
        after_ms: u32,
    },
    CancelTimer(Timer),
    /// Set the cmap key `runtime.votequorum.NAME`.
    SetRuntimeKey {
        name: &'static str,
        value: KeyValue,
    },
    Log(LogLine),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Timer {
    /// Expires `last_man_standing_window` after a loss of nodes.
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

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogLine {
    pub level: LogLevel,
    pub text: String,
}

/// The syslog(3) levels from `LOG_INFO` to `LOG_CRIT`, in ascending order of severity.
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
        /// All known nodes. The other nodes come first in ascending order, then the local node, and
        /// last node 0 if a quorum device is registered on the local node (observed on corosync
        /// 3.1.7).
        nodes: Vec<NodeEntry>,
    },
    /// Reports the local node's expected votes, after an administrator has set them or the members'
    /// votes have exceeded them.
    ExpectedVotes { expected_votes: u32 },
    /// Reports a node's extra info, the opaque data that its quorum device has attached (since
    /// votequorum 8.1).
    ExtraInfo {
        node: NodeId,
        /// The data is empty if the extra info was removed.
        data: Vec<u8>,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct NodeEntry {
    /// The node's id, or 0 for the quorum device.
    pub node: NodeId,
    pub state: NodeState,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reply {
    Status(CsError),
    Info(Result<NodeInfo, CsError>),
    ExtraInfo(Result<Vec<u8>, CsError>),
}

/// The result of `votequorum_getinfo`: the votes of the requested node, and the totals of the local
/// node's partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NodeInfo {
    /// The id of the requested node. If the request named node 0, this is the local node's id.
    pub node: NodeId,
    pub state: NodeState,
    pub votes: u32,
    /// The expected votes of the requested node.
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
