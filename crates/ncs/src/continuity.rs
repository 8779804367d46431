//! Whether a group has kept quorum throughout when the ring's sequence number skips a ring.
//!
//! A new ring's number follows the highest one that any of its nodes has stored. A node that was restarted or suspended
//! while it was cut off therefore makes the number skip, and so does a ring that the group itself has missed, in which
//! another group may have come and gone. The nodes that come from the group's last ring tell the two apart: if they are
//! that whole ring, or have most of the votes, no other nodes had quorum meanwhile.
//!
//! Only corosync 3.1 names these nodes, and earlier versions of this library do not ask. All members must compute the same
//! epoch, so every skipped ring counts as missed while the group has a *legacy* process, one of those two kinds. The others
//! mark their instance, which every version passes on. A legacy process that sends the state can't say which members are
//! marked: then all count as legacy until they have sent their [`Votes`] again.

use std::collections::{BTreeMap, BTreeSet};

use crate::types::{Address, nodes_of};
use crate::wire::structs;

/// The upper half of a marked instance.
const MARK: u64 = u32::from_be_bytes(*b"NCS2") as u64;

/// \[OURS\] The [`Config::instance`](crate::Config::instance) of a process that feeds its machine
/// [`Input::NodeList`](crate::Input::NodeList) and [`Input::Votes`](crate::Input::Votes).
#[must_use]
pub fn marked_instance(random: u32) -> u64 {
    MARK << 32 | u64::from(random)
}

pub(crate) fn is_marked(instance: u64) -> bool {
    instance >> 32 == MARK
}

/// \[OURS\] The votes of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Votes {
    /// Those of each configured node.
    pub nodes: BTreeMap<u32, u32>,
    /// Those of the complete cluster with its quorum device; 0 if unknown.
    pub expected: u32,
}

impl Votes {
    /// Whether `part` has more than half of the votes. Nodes of `seen` that were added to the cluster later have one.
    fn is_majority(&self, part: u32, seen: u32) -> bool {
        let of = |node| self.nodes.get(&node).map(|votes| u64::from(*votes));
        let added = nodes_of(seen).filter(|node| of(*node).is_none()).count();
        let all = u64::from(self.expected) + added as u64;
        let own: u64 = nodes_of(part).map(|node| of(node).unwrap_or(1)).sum();
        self.expected != 0 && own * 2 > all
    }
}

/// The part of the shared state that legacy processes do not have.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Continuity {
    /// Members and joining processes that are not known to be marked.
    pub(crate) legacy: BTreeSet<Address>,
    pub(crate) votes: Votes,
}

structs! {
    Votes { nodes, expected }
    Continuity { legacy, votes }
}

impl Continuity {
    /// Of a group in which no process is known to be marked.
    pub(crate) fn unknown(processes: impl Iterator<Item = Address>) -> Self {
        Self {
            legacy: processes.collect(),
            votes: Votes::default(),
        }
    }

    /// Whether no other nodes can have had quorum between the rings of the nodes `before` and `now`, of which `stayed` have
    /// gone from one directly to the other.
    pub(crate) fn is_unbroken(&self, before: u32, stayed: u32, now: u32) -> bool {
        // Then corosync has abandoned the skipped ring before it reported which nodes that one had merged.
        let is_unexplained = before == stayed && stayed == now;
        self.legacy.is_empty()
            && !is_unexplained
            && (stayed == before || self.votes.is_majority(stayed, before | now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_votes(votes: &[u32], expected: u32) -> Continuity {
        let nodes = (1..).zip(votes.iter().copied()).collect();
        Continuity {
            legacy: BTreeSet::new(),
            votes: Votes { nodes, expected },
        }
    }

    #[test]
    fn is_unbroken_requires_whole_ring_or_most_votes() {
        for (votes, expected, [before, stayed, now], is_unbroken) in [
            (&[][..], 0, [0b011, 0b011, 0b111], true),
            (&[], 0, [0b111, 0b011, 0b111], false),
            (&[1, 1, 1], 3, [0b111, 0b011, 0b111], true),
            (&[1, 1, 1], 3, [0b111, 0b001, 0b111], false),
            (&[1, 1, 1], 3, [0b111, 0b111, 0b111], false),
            (&[1, 1, 5], 7, [0b111, 0b011, 0b111], false),
            (&[1, 1, 5], 7, [0b111, 0b100, 0b111], true),
            // A quorum device with two votes.
            (&[1, 1, 1], 5, [0b111, 0b011, 0b111], false),
            // Two nodes were added.
            (&[1, 1, 1], 3, [0b11111, 0b00011, 0b11111], false),
        ] {
            let found = with_votes(votes, expected).is_unbroken(before, stayed, now);
            assert_eq!(found, is_unbroken, "{votes:?} {before:b} {stayed:b}");
        }
    }
}
