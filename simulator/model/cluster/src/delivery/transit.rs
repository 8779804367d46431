//! Messages that some members of a ring have received, and others have not.
//!
//! corosync's order is *agreed*, not *safe*: a node delivers its own messages when it sends them,
//! without waiting for any other. If the ring breaks then, each side has received a beginning of
//! the same sequence. Members that enter the next ring together first exchange what they have.

use std::collections::BTreeMap;

use super::order::OrderEntry;
use crate::node::Node;

#[derive(Clone, Debug, Default)]
pub(super) struct Transit {
    entries: Vec<OrderEntry>,
    /// How many of them each member has received.
    received: BTreeMap<Node, usize>,
}

impl Transit {
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn extend(&mut self, entries: Vec<OrderEntry>) {
        self.entries.extend(entries);
    }

    /// Each sender, with the number of entries up to its last one.
    pub(super) fn senders(&self) -> BTreeMap<Node, usize> {
        let sender = |(entry, count): (&OrderEntry, usize)| match entry {
            OrderEntry::Message(from, _) | OrderEntry::End(_, from) => Some((*from, count)),
            OrderEntry::Start(..) => None,
        };
        self.entries.iter().zip(1..).filter_map(sender).collect()
    }

    /// Whether not all members know that a phase has ended.
    pub(super) fn ends_phase(&self) -> bool {
        self.entries
            .iter()
            .any(|entry| matches!(entry, OrderEntry::End(..)))
    }

    /// The most that one of these members has received.
    pub(super) fn most_received(&self, members: &[Node]) -> usize {
        let counts = members
            .iter()
            .filter_map(|member| self.received.get(member));
        counts.copied().max().unwrap_or(0)
    }

    /// Returns what a member lacks of the first `count` entries; it has received them afterwards.
    pub(super) fn receive(&mut self, member: Node, count: usize) -> Vec<OrderEntry> {
        let received = self.received.entry(member).or_default();
        let missing = self.entries[*received..count.max(*received)].to_vec();
        *received += missing.len();
        missing
    }

    /// Forgets the entries if all members have received them.
    pub(super) fn forget_if_complete(&mut self, members: &[Node]) {
        if members
            .iter()
            .all(|member| self.received.get(member) == Some(&self.len()))
        {
            *self = Transit::default();
        }
    }
}
