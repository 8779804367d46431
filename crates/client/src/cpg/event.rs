//! The events that a member of a group receives. An `Event` owns its data. A `CpgEvent` borrows the
//! receive buffer instead, so that libcpg need not copy.

use super::{CpgBuffer, CpgFragments};
use crate::Error;
use crate::session::{nodes, text};
use quorate_proto::NodeId;
use quorate_proto::cpg::{Address, Event as RawEvent, Message, RingId};
use std::mem;

/// A process in a cpg group, identified by its node and its process id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Member {
    /// The node on which the process runs.
    pub node: NodeId,
    /// The process id, or the number that the process has chosen with [`rename`](super::Cpg::rename).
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
    /// The process has joined the group.
    Join,
    /// The process has asked to leave the group.
    Leave,
    /// The process's node has left the cluster's membership.
    NodeDown,
    /// The process was in the group on a node that has joined the cluster's membership.
    NodeUp,
    /// The process has ended, or has closed its connection.
    ProcessDown,
    /// Corosync has sent a reason that this version of the crate does not know.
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

/// An event of the cpg service, which a session receives after it has joined a group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A message to the group.
    Deliver {
        /// The group's name.
        group: String,
        /// The process that has multicast the message.
        from: Member,
        /// The payload that the sender has multicast.
        data: Vec<u8>,
    },
    /// The group's members changed.
    Confchg {
        /// The group's name.
        group: String,
        /// The members after the change.
        members: Vec<Member>,
        /// The processes that have left the group in this change.
        left: Vec<(Member, Reason)>,
        /// The processes that have joined the group in this change.
        joined: Vec<(Member, Reason)>,
    },
    /// The cluster's membership has changed, so the nodes have formed a new ring.
    TotemConfchg {
        /// The id of the new ring.
        ring: quorate_proto::RingId,
        /// The nodes in the new ring.
        nodes: Vec<NodeId>,
    },
}

impl Event {
    /// Decodes the event that consists of `head`, which has at most `Message::FIXED_LEN` bytes, and
    /// `rest`. A message takes `rest` for its data. Returns `None` for an unknown event, and for a
    /// fragment of an unfinished message.
    pub(super) fn decode(
        head: &[u8],
        rest: &mut Vec<u8>,
        fragments: &mut CpgFragments,
    ) -> Result<Option<Self>, Error> {
        let further = RawEvent::payload_start(head).saturating_sub(head.len());
        let (further, payload) = rest.split_at(further.min(rest.len()));
        let mut buffer = CpgBuffer::default();
        let fields = match further {
            [] => head,
            _ => buffer.join(head, further)?,
        };
        let deliver = |group, node: u32, pid, data| Self::Deliver {
            group,
            from: Member {
                node: node.into(),
                pid,
            },
            data,
        };
        let reason = |address: &Address| (address.into(), address.reason.get().into());
        Ok(match RawEvent::decode_apart(fields, payload)? {
            Some(RawEvent::Deliver {
                group,
                nodeid,
                pid,
                data,
            }) => {
                let (group, len) = (text(group), data.len());
                rest.truncate(len);
                rest.shrink_to_fit();
                Some(deliver(group, nodeid, pid, mem::take(rest)))
            }
            Some(RawEvent::PartialDeliver {
                group,
                total,
                nodeid,
                pid,
                kind,
                data,
            }) => {
                let whole = fragments.add((nodeid, pid), total, kind, data)?;
                whole.map(|data| deliver(text(group), nodeid, pid, data))
            }
            Some(RawEvent::Confchg {
                group,
                members,
                left,
                joined,
            }) => {
                fragments.forget(left);
                Some(Self::Confchg {
                    group: text(group),
                    members: members.iter().map(Member::from).collect(),
                    left: left.iter().map(reason).collect(),
                    joined: joined.iter().map(reason).collect(),
                })
            }
            Some(RawEvent::TotemConfchg { ring, nodes: ids }) => Some(Self::TotemConfchg {
                ring: ring.into(),
                nodes: nodes(ids),
            }),
            None => None,
        })
    }
}

/// An [`Event`] whose data still lies in the buffer into which it was received.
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
        /// The processes that have left the group in this change, each with its reason.
        left: &'a [Address],
        /// The processes that have joined the group in this change, each with its reason.
        joined: &'a [Address],
    },
    /// The cluster's membership has changed, so the nodes have formed a new ring.
    TotemConfchg {
        /// The id of the new ring.
        ring: RingId,
        /// The nodes in the new ring.
        nodes: &'a [u32],
    },
    /// A fragment of an unfinished message has arrived. There is nothing to deliver.
    Fragment,
}
