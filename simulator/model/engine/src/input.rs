//! The engine's inputs: membership changes, delivered messages, timers, and the requests of
//! clients.

use crate::config::QuorumConfig;
use crate::effect::Timer;
use crate::ids::{ClientId, NodeId, RingId};
use crate::message::Message;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Input {
    /// A new ring has formed, and its members begin to synchronize. This input may interrupt the
    /// previous synchronization.
    SyncInit {
        ring: RingId,
        /// The members of the new ring in ascending order, including the local node.
        members: Vec<NodeId>,
    },
    /// Makes the node multicast its votes to the new ring, which is the second phase of a
    /// synchronization. The engine returns [`SyncDone`](crate::Effect::SyncDone), or
    /// [`SyncWait`](crate::Effect::SyncWait) if it must wait for its quorum device. After
    /// `SyncWait`, repeat this input when the engine returns
    /// [`SyncReleased`](crate::Effect::SyncReleased).
    SyncProcess,
    /// The last phase of a synchronization, in which the node decides whether it is quorate. Pass
    /// this input after every member has returned `SyncDone` and all messages sent until then are
    /// delivered.
    SyncActivate,
    /// The synchronization is abandoned, because the membership has changed again before
    /// `SyncActivate`. Another `SyncInit` follows.
    SyncAbort,
    /// A multicast message has arrived. All members of a ring must receive its messages in the same
    /// order.
    Deliver { from: NodeId, message: Message },
    /// A client has made a request. The engine returns one [`Reply`](crate::Effect::Reply). If the
    /// request registers a quorum device, the reply can come later, when the registration's message
    /// is delivered.
    Request { client: ClientId, request: Request },
    /// A client's connection was closed, which ends the client's notifications.
    Disconnect { client: ClientId },
    /// A timer that the engine has set has expired. The input is ignored if the timer is not armed.
    TimerExpired(Timer),
    /// The configuration has changed at runtime, because corosync.conf was reloaded or a cmap key
    /// under `quorum.` or `nodelist.` was set. Only `expected_votes`, `votes`, `nodelist`,
    /// `two_node` and `device` are applied.
    Reload(Box<QuorumConfig>),
    /// An administrator has set the cmap key `quorum.cancel_wait_for_all` to 1.
    CancelWaitForAll,
    /// The node is about to stop cleanly. If the engine returns a message to multicast, deliver
    /// that message before the node leaves the ring.
    Leave,
    /// Makes every multicast fail from now on (`false`), as when corosync's send queue is full, or
    /// succeed again (`true`).
    MulticastPossible(bool),
}

/// The flags by which `votequorum_trackstart` selects notifications. They have the values of
/// corosync's `CS_TRACK_*`.
pub mod track {
    /// The client is notified of the current state once, and not of later changes.
    pub const CURRENT: u8 = 1;
    /// The client is notified of the current state and of every later change.
    pub const CHANGES: u8 = 2;
    /// The client is notified of every later change, but not of the current state.
    pub const CHANGES_ONLY: u8 = 4;
}

/// A request of a client. Each variant corresponds to a function of libvotequorum, such as
/// `votequorum_getinfo`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    GetInfo {
        /// Id 0 means the local node.
        node: NodeId,
    },
    SetExpected {
        expected_votes: u32,
    },
    SetVotes {
        /// Id 0 means the *quorum device* (observed on corosync 3.1.7), although the manual page
        /// says that it means the local node.
        node: NodeId,
        votes: u32,
    },
    TrackStart {
        /// A value of the client's choice, which every notification passes back to the client.
        context: u64,
        /// The flags from [`track`] that select the notifications.
        flags: u8,
    },
    TrackStop,
    QdeviceRegister {
        /// The device's name without a NUL. All nodes must use the same name.
        name: Vec<u8>,
    },
    QdeviceUnregister {
        name: Vec<u8>,
    },
    /// Renames the quorum device on all nodes.
    QdeviceUpdate {
        old: Vec<u8>,
        new: Vec<u8>,
    },
    /// Reports that the quorum device is alive, and whether it votes (`votequorum_qdevice_poll`).
    QdevicePoll {
        name: Vec<u8>,
        cast_vote: bool,
        /// The ring for which the quorum device has made its decision. The poll is refused unless
        /// this is the current ring.
        ring: RingId,
    },
    QdeviceMasterWins {
        name: Vec<u8>,
        /// Whether the quorum device's vote alone makes a partition quorate.
        allow: bool,
    },
    /// Attaches opaque data from the quorum device to the local node, which all nodes can then read
    /// (`votequorum_set_qdevice_extra_info`, since votequorum 8.1).
    SetExtraInfo {
        /// The data, of at most [`EXTRA_INFO_MAX`](crate::EXTRA_INFO_MAX) bytes. Empty data removes
        /// the node's extra info.
        data: Vec<u8>,
    },
    /// Reads a node's extra info (`votequorum_get_qdevice_extra_info`, since votequorum 8.1).
    GetExtraInfo {
        /// Id 0 means the quorum device, which never has extra info.
        node: NodeId,
    },
}
