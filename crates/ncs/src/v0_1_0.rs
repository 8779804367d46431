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

/// The range from which this library takes its *process number*, which it gives CPG in place of its
/// process id. A number in this range tells other processes that the library is newer than 0.1.0.
/// That version reports its process id, which is below 2^22, or a substitute from 2^30 on.
const PROCESS_NUMBERS: Range<u32> = 1_000_000_000..1 << 30;

/// \[OURS\] Returns the number that the process `pid` gives CPG in place of its process id. The
/// last digits still show the process id in corosync-cpgtool.
#[must_use]
pub const fn process_number(pid: u32) -> u32 {
    PROCESS_NUMBERS.start + pid % (PROCESS_NUMBERS.end - PROCESS_NUMBERS.start)
}

/// \[OURS\] Recovers the process id by reversing [`process_number`]. A number of version 0.1.0 is
/// returned as it is.
#[must_use]
pub fn process_id(number: u32) -> u32 {
    if PROCESS_NUMBERS.contains(&number) {
        number - PROCESS_NUMBERS.start
    } else {
        number
    }
}

pub(crate) fn runs_v0_1_0(process: Address) -> bool {
    !PROCESS_NUMBERS.contains(&process.pid)
}

/// One side of a healed partition: the processes that have moved together until they merge with
/// others in the ring `ring`. `head` is the lowest of them. Under the 0.1.0 rules, only one branch
/// keeps its locks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Branch {
    pub(crate) ring: u64,
    pub(crate) head: Address,
}

/// The mark: the upper 32 bits of a marked process's instance number, which is otherwise random.
const MARK: u64 = u32::from_be_bytes(*b"NCS2") as u64;

/// \[OURS\] Builds a marked [`Config::instance`](crate::Config::instance). The mark promises that
/// this process knows the cluster's votes, and which nodes join and leave. So use it only if the
/// machine is given [`Input::NodeList`](crate::Input::NodeList) and
/// [`Input::Votes`](crate::Input::Votes).
#[must_use]
pub fn marked_instance(random: u32) -> u64 {
    MARK << 32 | u64::from(random)
}

pub(crate) fn is_marked(instance: u64) -> bool {
    instance >> 32 == MARK
}

/// \[OURS\] The quorum votes that corosync.conf gives each node and the whole cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Votes {
    /// The votes of each configured node, by its id.
    pub nodes: BTreeMap<u32, u32>,
    /// The votes of the complete cluster, including a quorum device; 0 if unknown.
    pub expected: u32,
}

impl Votes {
    /// Returns whether the nodes in the mask `part` have more than half of the cluster's votes.
    /// `seen` is the mask of the nodes that are known to exist. If one of them was added to the
    /// cluster after these votes were read, it counts as one more vote.
    fn is_majority(&self, part: u32, seen: u32) -> bool {
        let of = |node| self.nodes.get(&node).map(|votes| u64::from(*votes));
        let added = nodes_of(seen).filter(|node| of(*node).is_none()).count();
        let all = u64::from(self.expected) + added as u64;
        let own: u64 = nodes_of(part).map(|node| of(node).unwrap_or(1)).sum();
        self.expected != 0 && own * 2 > all
    }
}

/// The part of the shared state that only the 0.1.0 rules need: the cluster's votes, and the
/// unmarked processes. Those processes are sent the state without this part.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct CompatState {
    /// The members and joining processes that are not known to be marked.
    pub(crate) unmarked: BTreeSet<Address>,
    pub(crate) votes: Votes,
}

structs! {
    Branch { ring, head }
    Votes { nodes, expected }
    CompatState { unmarked, votes }
}

impl CompatState {
    /// Returns a value without votes, in which all `processes` are unmarked. This is the safe
    /// assumption when the state comes from an unmarked process.
    pub(crate) fn unknown(processes: impl Iterator<Item = Address>) -> Self {
        Self {
            unmarked: processes.collect(),
            votes: Votes::default(),
        }
    }

    /// Records whether the joining process `from` is marked, when it asks the member `sender` for
    /// the state. `processes` are all members and joining processes.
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

    /// Returns true if the cluster cannot have continued with quorum elsewhere between two rings
    /// that this node has seen. False means that it may have. The arguments are node masks:
    /// `before` is the first ring, `now` is the second, and `stayed` has the nodes that went
    /// directly from one to the other.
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
