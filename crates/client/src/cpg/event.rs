//! The events of a group, and the processes that they name.

use crate::session::{nodes, text};
use quorate_proto::NodeId;
use quorate_proto::cpg::{Address, Message, RingId};

/// A process in a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Member {
    /// Its node.
    pub node: NodeId,
    /// Its process id.
    pub pid: u32,
}

#[doc(hidden)]
impl From<&Address> for Member {
    fn from(address: &Address) -> Self {
        Self {
            node: address.nodeid.get().into(),
            pid: address.pid.get(),
        }
    }
}

/// `cpg_reason_t`: why a process has joined or left a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// It has joined.
    Join,
    /// It has left.
    Leave,
    /// Its node has left the ring.
    NodeDown,
    /// Its node has joined the ring.
    NodeUp,
    /// It has ended, or closed its connection.
    ProcessDown,
    /// A number that this version does not know.
    Unknown(u32),
}

impl From<u32> for Reason {
    fn from(reason: u32) -> Self {
        match reason {
            1 => Self::Join,
            2 => Self::Leave,
            3 => Self::NodeDown,
            4 => Self::NodeUp,
            5 => Self::ProcessDown,
            other => Self::Unknown(other),
        }
    }
}

/// An event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A message to the group.
    Deliver {
        /// The group's name.
        group: String,
        /// The sender.
        from: Member,
        /// The message.
        data: Vec<u8>,
    },
    /// The group's members changed.
    Confchg {
        /// The group's name.
        group: String,
        /// The members after the change.
        members: Vec<Member>,
        /// Former members.
        left: Vec<(Member, Reason)>,
        /// New members.
        joined: Vec<(Member, Reason)>,
    },
    /// The ring changed.
    TotemConfchg {
        /// The ring.
        ring: quorate_proto::RingId,
        /// Its nodes.
        nodes: Vec<NodeId>,
    },
}

impl Event {
    /// `None` for a fragment.
    pub(super) fn new(event: CpgEvent<'_>) -> Option<Self> {
        let reason = |address: &Address| (address.into(), address.reason.get().into());
        Some(match event {
            CpgEvent::Deliver(message) => Self::Deliver {
                group: text(message.group),
                from: Member {
                    node: message.nodeid.into(),
                    pid: message.pid,
                },
                data: message.data.to_vec(),
            },
            CpgEvent::Confchg {
                group,
                members,
                left,
                joined,
            } => Self::Confchg {
                group: text(group),
                members: members.iter().map(Member::from).collect(),
                left: left.iter().map(reason).collect(),
                joined: joined.iter().map(reason).collect(),
            },
            CpgEvent::TotemConfchg { ring, nodes: ids } => Self::TotemConfchg {
                ring: ring.into(),
                nodes: nodes(ids),
            },
            CpgEvent::Fragment => return None,
        })
    }
}

/// An event that borrows the buffer.
#[derive(Debug, PartialEq, Eq)]
pub enum CpgEvent<'a> {
    /// A message to the group.
    Deliver(Message<'a>),
    /// The group's members changed.
    Confchg {
        /// The group's name.
        group: &'a [u8],
        /// The members after the change.
        members: &'a [Address],
        /// Former members, with the reason.
        left: &'a [Address],
        /// New members, with the reason.
        joined: &'a [Address],
    },
    /// The ring changed.
    TotemConfchg {
        /// The ring.
        ring: RingId,
        /// Its nodes.
        nodes: &'a [u32],
    },
    /// A fragment of a message that is not complete yet.
    Fragment,
}
