//! Follows each cpg message from its sender to the programs that receive it.
//!
//! The page connects a message with its deliveries, and highlights a message that is lost or that
//! arrives in another ring. The log spreads a message over three kinds of events:
//!
//! ```text
//! CpgSent       the sender's corosync accepts the message, and numbers it
//! CpgDelivered  a receiver's corosync queues the message with that number for a client
//! Notification  the client receives its next message, without the number
//! ```
//!
//! A client receives its messages in the order in which they were queued. So a queue of ids for
//! each client tells which message a notification is.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;

use crate::timeline::names;

/// The number of sent messages that are remembered. The oldest messages are forgotten first.
const MAX_MESSAGES: usize = 50_000;

/// Identifies a cpg message by the node that has sent it and its number on that node. The page
/// shows the id as `2#17`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MessageId {
    pub(super) node: u32,
    pub(super) number: u64,
}

impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.node, self.number)
    }
}

#[derive(Debug)]
struct Message {
    /// The ring in which the message was sent.
    ring: String,
    /// The nodes on which a program has received the message.
    receivers: BTreeSet<u32>,
    /// The ring in which a program has received the message, if that differs from `ring`.
    later_ring: Option<String>,
}

/// Records in which ring each cpg message is sent, and which nodes receive it.
#[derive(Debug, Default)]
pub(super) struct MessageTracker {
    all: BTreeMap<MessageId, Message>,
    /// The keys of `all` in the order of sending, by which the oldest messages are forgotten.
    order: VecDeque<MessageId>,
    /// The id of each node's current ring.
    rings: BTreeMap<u32, String>,
    /// The messages that corosync has queued but a client has not received yet, by node id and
    /// client number.
    queued: BTreeMap<(u32, u64), VecDeque<MessageId>>,
}

impl MessageTracker {
    pub(super) fn form_ring(&mut self, ring: &str, members: &[u32]) {
        self.rings
            .extend(members.iter().map(|node| (*node, ring.to_owned())));
    }

    pub(super) fn send(&mut self, id: MessageId) {
        let ring = self.rings.get(&id.node).cloned().unwrap_or_default();
        self.all.insert(
            id,
            Message {
                ring,
                receivers: BTreeSet::new(),
                later_ring: None,
            },
        );
        self.order.push_back(id);
        let surplus = self.order.len().saturating_sub(MAX_MESSAGES);
        for oldest in self.order.drain(..surplus) {
            self.all.remove(&oldest);
        }
    }

    pub(super) fn queue(&mut self, node: u32, client: u64, id: MessageId) {
        self.queued.entry((node, client)).or_default().push_back(id);
    }

    /// Records that a client receives its next queued message, and returns the message's id.
    /// Returns `None` if the log does not contain the numbers of messages.
    pub(super) fn receive(&mut self, node: u32, client: u64) -> Option<MessageId> {
        let id = self.queued.get_mut(&(node, client))?.pop_front()?;
        if let Some(message) = self.all.get_mut(&id) {
            message.receivers.insert(node);
            if let Some(ring) = self.rings.get(&node).filter(|ring| **ring != message.ring) {
                message.later_ring = Some(ring.clone());
            }
        }
        Some(id)
    }

    /// Returns whether the page shows a message's lines unfolded: it was received in another ring,
    /// or has reached no program.
    pub(super) fn is_notable(&self, id: MessageId) -> bool {
        self.all
            .get(&id)
            .is_some_and(|message| message.later_ring.is_some() || message.receivers.is_empty())
    }

    /// Returns the text to append to a line such as `sends message 2#17`: the message's ring, and
    /// the nodes that it has reached. Returns `None` if the message has been forgotten.
    pub(super) fn describe_delivery(&self, id: MessageId) -> Option<String> {
        let Message {
            ring,
            receivers,
            later_ring,
        } = self.all.get(&id)?;
        let nodes = names(&Vec::from_iter(receivers.iter().copied()));
        Some(match later_ring {
            _ if receivers.is_empty() => format!(" in ring {ring}; no program receives it"),
            Some(later) => {
                format!(" in ring {ring}; it reaches {nodes}, across the change to ring {later}")
            }
            None => format!(" in ring {ring}; it reaches {nodes}"),
        })
    }
}
