//! The cpg service: closed process groups, as in corosync 3.1's `cpg.c`.
//!
//! Every node has a list of all processes in all groups. The list changes only by messages in the
//! ring's total order and when cpg's synchronization ends: processes of lost nodes are removed
//! first, then those of new nodes are added, from the lists that all nodes have multicast.
//!
//! Differences from corosync, which protect the daemon and other clients:
//!
//! - A node has at most [`PROCESSES_MAX`] processes in groups, a connection at most
//!   [`ITERATORS_MAX`](iteration::ITERATORS_MAX) iterators. corosync has no limits.
//! - A group with more than 128 members works, and the run warns of it. corosync corrupts its heap
//!   when a node joins such a group's cluster.
//! - Fragments that exceed the announced size of their message are rejected. With corosync they
//!   overflow the buffer of the receiver's C library.
//! - Zero-copy requests are rejected, as by newer versions. Older ones open and remove any file
//!   that the client names.
//! - If a process ends while its node synchronizes, its leave message is sent afterwards, behind
//!   the process's own messages, unless `Compat::dead_members` is set.
//!
//! # Dead members
//!
//! In corosync, and with `Compat::dead_members`, that leave message is sent at once. If it
//! overtakes the process's join, all nodes keep the process until its node stops. If it comes
//! between the node's list of processes and the end of cpg's synchronization, the other nodes add
//! the process again from that list, and keep it until the next ring.

mod iteration;
mod membership;
mod service;
mod requests;

use quorate_engine::ClientId;
use quorate_proto::cpg::Event;
use quorate_scenario::log::KeptUntil;

use service::GroupName;
pub(crate) use service::CpgService;
pub use requests::CpgReply;

/// Maximum number of processes of one node in groups.
pub(crate) const PROCESSES_MAX: usize = 4096;

/// A message between the cpg services of a ring's nodes.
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
        reason: u32,
    },
    /// A process of the sender, multicast while the ring with this sequence number synchronizes.
    Process {
        ring: u64,
    },
    Data(Vec<u8>),
    Fragment {
        total: u32,
        kind: u32,
        data: Vec<u8>,
    },
}

impl CpgMessage {
    /// Whether a program has sent the message, and not the service itself.
    pub(crate) fn is_data(&self) -> bool {
        matches!(self.content, Content::Data(_) | Content::Fragment { .. })
    }

    /// Whether the message is the leave that follows the end of a connection.
    pub(crate) fn is_of_closed_connection(&self) -> bool {
        let reason = membership::reason::PROCESS_DOWN;
        self.content == Content::Leave { reason }
    }

    /// Size of the group's name and the data.
    pub(crate) fn size(&self) -> usize {
        let data = match &self.content {
            Content::Data(data) | Content::Fragment { data, .. } => data.len(),
            _ => 0,
        };
        self.group.len() + data
    }
}

/// Messages that a node multicasts, and events for its clients.
#[derive(Debug, Default)]
pub(crate) struct CpgOutbox {
    pub(crate) messages: Vec<CpgMessage>,
    /// The client and the encoded event.
    pub(crate) events: Vec<(ClientId, Vec<u8>)>,
    /// The sender and the number of the program's message that the events deliver.
    pub(crate) delivers: Option<(u32, u64)>,
    /// The groups that have grown beyond [`MEMBERS_MAX`](quorate_proto::cpg::MEMBERS_MAX).
    pub(crate) oversized_groups: Vec<Vec<u8>>,
    /// The groups that keep a dead process of this node.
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
