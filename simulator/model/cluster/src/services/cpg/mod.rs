//! Simulates the cpg service, which provides closed process groups as corosync 3.1's `cpg.c` does.
//!
//! Every node has a list of all processes in all groups, and the nodes of a ring must agree on that
//! list. So the list changes in only two ways. Joins and leaves are messages in the ring's total
//! order. And when a new ring synchronizes, every node multicasts its own processes; at the end,
//! each node removes the processes of lost nodes, and then adds those of new nodes.
//!
//! # Differences from corosync
//!
//! These differences protect the daemon and its other clients:
//!
//! - A node has at most [`PROCESSES_MAX`] processes in groups, and a connection has at most
//!   [`ITERATORS_MAX`](iteration::ITERATORS_MAX) iterators. corosync has no limits.
//! - A group with more than 128 members works, and the run warns of it. corosync corrupts its heap
//!   when a node joins such a group's cluster.
//! - Fragments that exceed the announced size of their message are rejected. With corosync they
//!   overflow the buffer of the receiver's C library.
//! - Zero-copy requests are rejected, as in newer versions of corosync. Older versions open and
//!   remove any file that the client names.
//! - If a process ends while its node synchronizes, its leave message is sent afterwards, behind
//!   the process's own messages, unless `Compat::dead_members` is set.
//!
//! # Dead members
//!
//! corosync sends the leave message of such a process at once, and so does the model with
//! `Compat::dead_members`. If the leave overtakes the process's join, all nodes keep the process
//! until its node stops. If the leave comes between the node's list of processes and the end of
//! cpg's synchronization, the other nodes add the process again from that list, and keep it until
//! the next ring.

mod iteration;
mod membership;
mod requests;
mod service;

use quorate_engine::ClientId;
use quorate_proto::cpg::Event;
use quorate_scenario::log::KeptUntil;

pub use requests::CpgReply;
pub(crate) use service::CpgService;
use service::GroupName;

/// The reasons for which a process joins or leaves a group: the values of `cpg_reason_t`.
mod reason {
    pub(super) const JOIN: u32 = 1;
    pub(super) const LEAVE: u32 = 2;
    pub(super) const NODE_DOWN: u32 = 3;
    pub(super) const NODE_UP: u32 = 4;
    pub(super) const PROCESS_DOWN: u32 = 5;
}

/// The maximum number of processes that one node may have in all groups together.
pub(crate) const PROCESSES_MAX: usize = 4096;

/// A message between the cpg services of a ring's nodes, which concerns one process of the sending
/// node and one group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct CpgMessage {
    group: GroupName,
    pid: u32,
    content: Content,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Content {
    Join,
    Leave {
        /// Why the process leaves, as one of the constants in [`reason`].
        reason: u32,
    },
    /// Lists the process as a member while a ring synchronizes. `ring` is that ring's sequence
    /// number, by which outdated messages are recognized.
    Process {
        ring: u64,
    },
    Data(Vec<u8>),
    /// A part of a large message of `total` bytes. `kind` marks the first, a middle or the last
    /// part.
    Fragment {
        total: u32,
        kind: u32,
        data: Vec<u8>,
    },
}

impl CpgMessage {
    /// Returns whether the message carries a program's data, and not a change of membership.
    pub(crate) fn is_data(&self) -> bool {
        matches!(self.content, Content::Data(_) | Content::Fragment { .. })
    }

    /// Returns whether the message is the leave that cpg sends when a member's connection has
    /// ended.
    pub(crate) fn is_of_closed_connection(&self) -> bool {
        let reason = reason::PROCESS_DOWN;
        self.content == Content::Leave { reason }
    }

    /// Returns the number of bytes in the group's name and in the program's data, which count
    /// towards filling the node's send queue.
    pub(crate) fn size(&self) -> usize {
        let data = match &self.content {
            Content::Data(data) | Content::Fragment { data, .. } => data.len(),
            _ => 0,
        };
        self.group.len() + data
    }
}

/// Collects the results of one call into cpg: messages to multicast, and events for local clients.
#[derive(Debug, Default)]
pub(crate) struct CpgOutbox {
    pub(crate) messages: Vec<CpgMessage>,
    pub(crate) events: Vec<(ClientId, Vec<u8>)>,
    /// The sending node's id and the message's serial number, if `events` deliver a program's
    /// multicast. With this pair, the log shows which multicast each delivery belongs to.
    pub(crate) delivers: Option<(u32, u64)>,
    /// The groups that have grown beyond [`MEMBERS_MAX`](quorate_proto::cpg::MEMBERS_MAX) members,
    /// of which the run warns.
    pub(crate) oversized_groups: Vec<Vec<u8>>,
    /// The groups in which an ended process of this node will stay as a dead member, each with how
    /// long it stays. They are only logged.
    pub(crate) dead_members: Vec<(GroupName, KeptUntil)>,
}

impl CpgOutbox {
    fn multicast(&mut self, group: &GroupName, pid: u32, content: Content) {
        let group = GroupName::clone(group);
        self.messages.push(CpgMessage {
            group,
            pid,
            content,
        });
    }

    fn notify(&mut self, clients: &[ClientId], event: &Event<'_>) {
        if !clients.is_empty() {
            let message = event.encode();
            let events = clients.iter().map(|client| (*client, message.clone()));
            self.events.extend(events);
        }
    }
}
