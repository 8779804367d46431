//! The engine's inputs.

use crate::config::QuorumConfig;
use crate::effect::Timer;
use crate::ids::{ClientId, NodeId, RingId};
use crate::message::Message;

/// An event on one node, for [`Engine::handle`](crate::Engine::handle).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Input {
    /// A new ring has formed and synchronization begins. It may interrupt the previous one.
    SyncInit {
        /// The new ring.
        ring: RingId,
        /// Its members including the local node, ascending.
        members: Vec<NodeId>,
    },
    /// The process phase. Returns [`SyncDone`](crate::Effect::SyncDone), or
    /// [`SyncWait`](crate::Effect::SyncWait): repeat it after
    /// [`SyncReleased`](crate::Effect::SyncReleased).
    SyncProcess,
    /// The activate phase, after every member has returned `SyncDone` and all messages sent until
    /// then are delivered.
    SyncActivate,
    /// The membership changed before `SyncActivate`; another `SyncInit` follows.
    SyncAbort,
    /// A multicast message, in the ring's total order.
    Deliver {
        /// The sender.
        from: NodeId,
        /// The message.
        message: Message,
    },
    /// A client's request. Returns one [`Reply`](crate::Effect::Reply); for a qdevice registration
    /// the reply follows when its message is delivered.
    Request {
        /// The connection.
        client: ClientId,
        /// The request.
        request: Request,
    },
    /// A client's connection was closed.
    Disconnect {
        /// The connection.
        client: ClientId,
    },
    /// A timer expired. Ignored if the timer is not armed.
    TimerExpired(Timer),
    /// The configuration changed at runtime, by a reload of corosync.conf or a cmap key under
    /// `quorum.` or `nodelist.`. Only `expected_votes`, `votes`, `nodelist`, `two_node` and
    /// `device` are applied.
    Reload(Box<QuorumConfig>),
    /// The cmap key `quorum.cancel_wait_for_all` was set to 1.
    CancelWaitForAll,
    /// The node is about to stop cleanly. Deliver what this multicasts before the node leaves the
    /// ring.
    Leave,
    /// Multicasting fails from now on (`false`), as with a full totem queue, or succeeds again.
    MulticastPossible(bool),
}

/// Flags of `trackstart`, with the numbers of `CS_TRACK_*`.
pub mod track {
    /// Notify of the current state once.
    pub const CURRENT: u8 = 1;
    /// Notify of the current state and of every change.
    pub const CHANGES: u8 = 2;
    /// Notify of every change.
    pub const CHANGES_ONLY: u8 = 4;
}

/// A request of a votequorum client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// `votequorum_getinfo`.
    GetInfo {
        /// The node; 0 is the local node.
        node: NodeId,
    },
    /// `votequorum_setexpected`.
    SetExpected {
        /// The new expected votes.
        expected_votes: u32,
    },
    /// `votequorum_setvotes`.
    SetVotes {
        /// The node; 0 is the *quorum device* (observed on corosync 3.1.7), not the local node as
        /// the manual page says.
        node: NodeId,
        /// Its new votes.
        votes: u32,
    },
    /// `votequorum_trackstart`.
    TrackStart {
        /// Returned with every notification.
        context: u64,
        /// See [`track`].
        flags: u8,
    },
    /// `votequorum_trackstop`.
    TrackStop,
    /// `votequorum_qdevice_register`.
    QdeviceRegister {
        /// The device's name, without a NUL.
        name: Vec<u8>,
    },
    /// `votequorum_qdevice_unregister`.
    QdeviceUnregister {
        /// The device's name.
        name: Vec<u8>,
    },
    /// `votequorum_qdevice_update`.
    QdeviceUpdate {
        /// The old name.
        old: Vec<u8>,
        /// The new name.
        new: Vec<u8>,
    },
    /// `votequorum_qdevice_poll`.
    QdevicePoll {
        /// The device's name.
        name: Vec<u8>,
        /// Whether it votes for the local node.
        cast_vote: bool,
        /// The ring that the device decided about.
        ring: RingId,
    },
    /// `votequorum_qdevice_master_wins`.
    QdeviceMasterWins {
        /// The device's name.
        name: Vec<u8>,
        /// Whether the device's vote alone makes a partition quorate.
        allow: bool,
    },
    /// `votequorum_set_qdevice_extra_info` (8.1).
    SetExtraInfo {
        /// At most [`EXTRA_INFO_MAX`](crate::EXTRA_INFO_MAX) bytes; empty removes it.
        data: Vec<u8>,
    },
    /// `votequorum_get_qdevice_extra_info` (8.1).
    GetExtraInfo {
        /// The node; 0 is the quorum device, which never has any.
        node: NodeId,
    },
}
