//! Keeps the messages that some members of a ring have received, and others have not.
//!
//! corosync's order is *agreed*, not *safe*: a node delivers its own messages when it sends them,
//! without waiting for any other node. If the ring breaks at that moment, each side has received a
//! different prefix of the same sequence. Members that enter the next ring together first exchange
//! what they have. [`broken_ring`](super::broken_ring) has an example.

use std::collections::BTreeMap;

use super::order::OrderEntry;
use crate::node::Node;

/// The messages and synchronization steps (*entries*) that are under way in a ring, in their total
/// order. They are kept until all members have received them.
#[derive(Clone, Debug, Default)]
pub(super) struct Transit {
    entries: Vec<OrderEntry>,
    /// The length of the prefix of `entries` that each member has received.
    received: BTreeMap<Node, usize>,
}

impl Transit {
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn extend(&mut self, entries: Vec<OrderEntry>) {
        self.entries.extend(entries);
    }

    /// Returns each sender with the length of the prefix that ends with its last message or
    /// barrier. The sender receives that prefix at once.
    pub(super) fn senders(&self) -> BTreeMap<Node, usize> {
        let sender = |(entry, count): (&OrderEntry, usize)| match entry {
            OrderEntry::Message(from, _) | OrderEntry::End(_, from) => Some((*from, count)),
            OrderEntry::Start(..) => None,
        };
        self.entries.iter().zip(1..).filter_map(sender).collect()
    }

    /// Returns whether the end of a synchronization phase (`OrderEntry::End`) is in transit, in
    /// which case the ring has not finished synchronizing.
    pub(super) fn ends_phase(&self) -> bool {
        self.entries
            .iter()
            .any(|entry| matches!(entry, OrderEntry::End(..)))
    }

    /// Returns the length of the longest prefix that any of `members` has received.
    pub(super) fn most_received(&self, members: &[Node]) -> usize {
        let counts = members
            .iter()
            .filter_map(|member| self.received.get(member));
        counts.copied().max().unwrap_or(0)
    }

    /// Records that `member` has received the first `count` entries. Returns the entries that are
    /// new to it, for the caller to deliver.
    pub(super) fn receive(&mut self, member: Node, count: usize) -> Vec<OrderEntry> {
        let received = self.received.entry(member).or_default();
        let missing = self.entries[*received..count.max(*received)].to_vec();
        *received += missing.len();
        missing
    }

    /// Discards the entries if each of the ring's `members` has received all of them.
    pub(super) fn forget_if_complete(&mut self, members: &[Node]) {
        if members
            .iter()
            .all(|member| self.received.get(member) == Some(&self.len()))
        {
            *self = Transit::default();
        }
    }
}
