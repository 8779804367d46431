//! What processes tell each other for the sake of version 0.1.0 of this library: their version, a
//! mark, and the cluster's votes. `machine/v0_1_0.rs` contains the rules that use them.
//!
//! Under those rules, a skipped ring does not always make the epoch jump.
//! That exception requires corosync 3.1 and a library after commit 77765fc. So every skipped ring
//! makes the epoch jump while the group contains a process that lacks either. A process that meets
//! both requirements is *marked*: it sets a mark in its instance number, which every version passes
//! on. An *unmarked* process that sends the state can't say which members are marked, so all
//! members then count as unmarked until they have sent their [`Votes`] again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::types::{Address, nodes_of};
use crate::wire::structs;

/// The process numbers of versions after 0.1.0. Version 0.1.0 joins with a process id, which is
/// below 2^22, or with a substitute from 2^30 on.
const PROCESS_NUMBERS: Range<u32> = 1_000_000_000..1 << 30;

/// \[OURS\] The number with which the process `pid` joins the group. The number's last digits show
/// the process id in corosync-cpgtool.
#[must_use]
pub const fn process_number(pid: u32) -> u32 {
    PROCESS_NUMBERS.start + pid % (PROCESS_NUMBERS.end - PROCESS_NUMBERS.start)
}

/// \[OURS\] The process id from which [`process_number`] has made a number.
#[must_use]
pub fn process_id(number: u32) -> u32 {
    if PROCESS_NUMBERS.contains(&number) {
        number - PROCESS_NUMBERS.start
    } else {
        number
    }
}

/// Whether a process runs version 0.1.0 of this library.
pub(crate) fn runs_v0_1_0(process: Address) -> bool {
    !PROCESS_NUMBERS.contains(&process.pid)
}

/// A part of the group that a ring merged with others, identified by its lowest process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Branch {
    pub(crate) ring: u64,
    pub(crate) head: Address,
}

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
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Votes {
    /// The votes of each configured node.
    pub nodes: BTreeMap<u32, u32>,
    /// The votes of the complete cluster, including a quorum device; 0 if unknown.
    pub expected: u32,
}

impl Votes {
    /// Whether `part` has more than half of the votes. Nodes of `seen` that were added to the
    /// cluster later count as one vote each.
    fn is_majority(&self, part: u32, seen: u32) -> bool {
        let of = |node| self.nodes.get(&node).map(|votes| u64::from(*votes));
        let added = nodes_of(seen).filter(|node| of(*node).is_none()).count();
        let all = u64::from(self.expected) + added as u64;
        let own: u64 = nodes_of(part).map(|node| of(node).unwrap_or(1)).sum();
        self.expected != 0 && own * 2 > all
    }
}

/// The part of the shared state that only the 0.1.0 rules use. Unmarked processes do not receive
/// this part.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct CompatState {
    /// Members and joining processes that are not known to be marked.
    pub(crate) unmarked: BTreeSet<Address>,
    pub(crate) votes: Votes,
}

structs! {
    Branch { ring, head }
    Votes { nodes, expected }
    CompatState { unmarked, votes }
}

impl CompatState {
    /// The state of a group whose votes are unknown, and in which no process is known to be marked.
    pub(crate) fn unknown(processes: impl Iterator<Item = Address>) -> Self {
        Self {
            unmarked: processes.collect(),
            votes: Votes::default(),
        }
    }

    /// Records whether a process that requests the state from `sender` is marked. `processes` are
    /// all members and joining processes.
    pub(crate) fn record_request(
        &mut self,
        from: Address,
        instance: u64,
        sender: Option<Address>,
        processes: impl Iterator<Item = Address>,
    ) {
        if !is_marked(instance) {
            self.unmarked.insert(from);
        } else if sender.is_some_and(|sender| self.unmarked.contains(&sender)) {
            // An unmarked sender can't tell the joining process who is marked. All members forget
            // the marks and votes too, so that their states stay equal.
            *self = Self::unknown(processes);
        } else {
            self.unmarked.remove(&from);
        }
    }

    /// Whether it is certain that no other nodes had quorum between two rings. `before` and `now`
    /// are the nodes of these rings, and `stayed` went directly from the first ring to the second.
    pub(crate) fn is_continuous(&self, before: u32, stayed: u32, now: u32) -> bool {
        // If no node seems to have changed, corosync abandoned the skipped ring before reporting
        // which nodes had merged in that ring.
        let is_unexplained = before == stayed && stayed == now;
        self.unmarked.is_empty()
            && !is_unexplained
            && (stayed == before || self.votes.is_majority(stayed, before | now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_votes(votes: &[u32], expected: u32) -> CompatState {
        let nodes = (1..).zip(votes.iter().copied()).collect();
        CompatState {
            unmarked: BTreeSet::new(),
            votes: Votes { nodes, expected },
        }
    }

    #[test]
    fn is_continuous_requires_whole_ring_or_most_votes() {
        for (votes, expected, [before, stayed, now], is_continuous) in [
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
            let found = with_votes(votes, expected).is_continuous(before, stayed, now);
            assert_eq!(found, is_continuous, "{votes:?} {before:b} {stayed:b}");
        }
    }
}
