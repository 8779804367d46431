//! Keeps both nodes of a pair from getting one lock in the last messages of their ring.
//!
//! When a ring breaks, corosync delivers a node's own messages even if it lacks earlier messages of
//! the other node:
//!
//! ```text
//! order in the ring    node 1 receives    node 2 receives
//! 1. node 1 locks      at once: holds     never
//! 2. node 2 locks      never              when the ring has broken: holds
//! ```
//!
//! Likewise, each node can take its own verdict for the first. In a larger cluster, the side without
//! a majority is evicted a moment later. But both nodes of a pair keep their locks while they wait
//! for fencing.
//!
//! CPG does not mark such a delivery, but cmap has reported the other node's loss just before it.
//! At each such report, a member sends a [`Message::Barrier`], which is delivered in the next ring.
//! Whatever arrives before the barrier is in doubt:
//!
//! * A grant is withheld until the barrier is applied, which needs the next ring's verdict. The
//!   shared state changes as usual meanwhile.
//! * This node's verdict against processes of the other node waits for the barrier. If a new ring
//!   comes first, the membership ends.

use std::collections::BTreeSet;

use super::state_transfer::multicast;
use super::{Effect, Machine};
use crate::types::{Address, Code, node_bit};
use crate::wire::{Message, Verdict};

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Doubts {
    undelivered_barriers: u32,
    unapplied_barriers: u32,
    /// The calls that have won their locks, and wait for the barriers.
    pub(super) withheld: BTreeSet<u64>,
    /// Whether a verdict of the current ring waits for the barriers.
    pub(super) has_verdict: bool,
}

impl Machine {
    pub(super) fn ring_broke(&mut self, out: &mut Vec<Effect>) {
        let survey = self.survey.as_ref();
        // A process that becomes a member from now on sends its requests in a later ring.
        if self.member().is_some() && survey.is_some_and(|it| it.electorate.is_pair()) {
            self.doubts.undelivered_barriers += 1;
            self.doubts.unapplied_barriers += 1;
            out.push(multicast(&Message::Barrier {}));
        }
    }

    /// Completes a call that has won its lock, unless that is in doubt.
    pub(super) fn grant(&mut self, request: u64, out: &mut Vec<Effect>) {
        if self.doubts.unapplied_barriers == 0 {
            self.complete(request, Code::Success, 0, out);
        } else if self.calls.contains_key(&request) {
            self.doubts.withheld.insert(request);
        }
    }

    pub(super) fn examine_verdict(&mut self, from: Address, verdict: &Verdict) {
        let mut processes = self.view_change.processes();
        self.doubts.has_verdict = self.doubts.undelivered_barriers > 0
            && from.node == self.config.process.node
            && processes.any(|process| node_bit(process.node) & verdict.together == 0);
    }

    pub(super) fn barrier_delivered(&mut self) {
        let doubts = &mut self.doubts;
        doubts.undelivered_barriers = doubts.undelivered_barriers.saturating_sub(1);
        doubts.has_verdict &= doubts.undelivered_barriers > 0;
    }

    pub(super) fn barrier_applied(&mut self, out: &mut Vec<Effect>) {
        self.doubts.unapplied_barriers = self.doubts.unapplied_barriers.saturating_sub(1);
        for request in std::mem::take(&mut self.doubts.withheld) {
            self.grant(request, out);
        }
    }
}
