//! Whether the next delivery may be applied.
//!
//! A new ring waits for the first [`Decision`] that CPG delivers after the ring. Members that stay
//! together see the same order, so they apply each ring by the same rules, even if a process with
//! version 0.1.0 joins or leaves meanwhile.

use super::delivery_queue::{Front, RingChange};
use super::{Machine, Phase};
use crate::state::State;
use crate::types::{Address, node_bit};
use crate::v0_1_0::Branch;
use crate::wire::Verdict;

/// A delivery that decides how the rings before it are applied.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Decision {
    /// A verdict, and the member that has sent it.
    Verdict(Address, Verdict),
    /// A process of the group runs version 0.1.0, so the 0.1.0 rules apply. A merge must also wait
    /// for [`Self::Winner`].
    CompatRules,
    /// The given branch has won a merge by the 0.1.0 rules.
    Winner(Branch),
}

#[derive(Debug)]
pub(super) enum Readiness {
    Ready,
    /// Information from corosync is missing.
    Blocked,
    /// A new ring waits for a verdict.
    AwaitingVerdict,
    /// This member's side continues.
    VerdictWon(Verdict),
    /// A new ring formed before this process was admitted, so the process cannot prove that the
    /// state it has received is still valid.
    MustRejoin,
    /// Branches merge by the 0.1.0 rules; the members' states will decide.
    Merging,
    /// Branches have merged by the 0.1.0 rules, and this branch has won.
    MergeWon(Branch),
    /// This membership is over.
    Lost,
}

impl Machine {
    /// Records a decision at the current end of the queue.
    pub(super) fn decide(&mut self, decision: Decision) {
        self.decisions.push((self.queue.end(), decision));
    }

    pub(super) fn readiness(&self) -> Readiness {
        let Phase::Synced(synced) = &self.phase else {
            return Readiness::Blocked;
        };
        match self.queue.front() {
            Front::Nothing | Front::Plain => Readiness::Ready,
            Front::Incomplete => Readiness::Blocked,
            Front::Ring(change) => self.ring_readiness(&synced.state, &change),
        }
    }

    fn ring_readiness(&self, state: &State, change: &RingChange) -> Readiness {
        let decision = self
            .decisions
            .iter()
            .filter(|(position, _)| *position >= change.end)
            .map(|(_, decision)| decision)
            .find(|decision| !change.merge || **decision != Decision::CompatRules);
        match decision {
            Some(Decision::CompatRules) => self.compat_readiness(state, change, None),
            Some(Decision::Winner(winner)) => self.compat_readiness(state, change, Some(*winner)),
            None if self.view_change.known_ring().is_none() => Readiness::Blocked,
            None if self.view_change.has_v0_1_0_process() => {
                self.compat_readiness(state, change, None)
            }
            _ if self.member().is_none() => Readiness::MustRejoin,
            None => Readiness::AwaitingVerdict,
            Some(Decision::Verdict(from, verdict)) => self.verdict_readiness(state, *from, verdict),
        }
    }

    fn verdict_readiness(&self, state: &State, from: Address, verdict: &Verdict) -> Readiness {
        let own_node = node_bit(self.config.process.node);
        if !state.is_member(from) || verdict.together & own_node == 0 {
            Readiness::Lost
        } else if self.reports.next_quorate(verdict.ring).is_none() {
            // With a quorum device, the nodes of one ring can get different results.
            Readiness::Blocked
        } else {
            Readiness::VerdictWon(verdict.clone())
        }
    }
}
