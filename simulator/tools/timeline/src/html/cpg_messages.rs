//! Follows each cpg message from its sender to the programs that receive it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;

use crate::timeline::names;

/// Bounds the memory. The oldest messages are forgotten first.
const MAX_MESSAGES: usize = 50_000;

/// A message, shown as `2#17`: its sender and its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MessageId(pub(super) u32, pub(super) u64);

impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}#{}", self.0, self.1)
    }
}

#[derive(Debug)]
struct Message {
    /// The ring of the sender.
    ring: String,
    receivers: BTreeSet<u32>,
    /// Another ring in which a program has received the message.
    later_ring: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct Messages {
    all: BTreeMap<MessageId, Message>,
    order: VecDeque<MessageId>,
    rings: BTreeMap<u32, String>,
    /// What corosync has queued, by node and client.
    queued: BTreeMap<(u32, u64), VecDeque<MessageId>>,
}

impl Messages {
    pub(super) fn form_ring(&mut self, ring: &str, members: &[u32]) {
        self.rings
            .extend(members.iter().map(|node| (*node, ring.to_owned())));
    }

    pub(super) fn send(&mut self, id: MessageId) {
        let ring = self.rings.get(&id.0).cloned().unwrap_or_default();
        self.all.insert(
            id,
            Message {
                ring,
                receivers: BTreeSet::new(),
                later_ring: None,
            },
        );
        self.order.push_back(id);
        for oldest in self
            .order
            .drain(..self.order.len().saturating_sub(MAX_MESSAGES))
        {
            self.all.remove(&oldest);
        }
    }

    pub(super) fn queue(&mut self, node: u32, client: u64, id: MessageId) {
        self.queued.entry((node, client)).or_default().push_back(id);
    }

    /// The message of a client's next delivery; `None` in a log without their numbers.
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

    /// Whether a message has crossed a ring change, or has reached no program.
    pub(super) fn is_notable(&self, id: MessageId) -> bool {
        self.all
            .get(&id)
            .is_some_and(|it| it.later_ring.is_some() || it.receivers.is_empty())
    }

    /// What has become of a message, as the end of the line that sends it.
    pub(super) fn fate(&self, id: MessageId) -> Option<String> {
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
