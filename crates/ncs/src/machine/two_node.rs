//! Holds a lone node of a `two_node` cluster back until the other node is known to be down.
//!
//! Until then no member sends a verdict, so the ring is not applied and no lock changes hands.
//! Fencing may take for ever. So the machine meanwhile answers the program's calls by itself, and
//! keeps new requests for locks out of the group, whose deliveries would pile up.

use super::{Effect, Machine, mask};
use crate::types::{Code, LockCall, Owner, node_bit};

/// \[OURS\] What a node may do that has quorum alone because of `two_node`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Standing {
    /// The other node is down, so this node continues.
    Confirmed,
    /// The other node cannot continue without fencing this one. Locks stay, and none is granted.
    Undecided,
    /// The other node may continue at any time, so this node acts as if it had no quorum.
    Out,
}

impl Machine {
    /// Returns the current ring if the machine waits for [`Standing::Confirmed`] in it. The caller
    /// must then feed [`Input::Standing`](super::Input::Standing) at intervals.
    #[must_use]
    pub fn due_standing(&self) -> Option<u64> {
        let survey = self
            .current_survey()
            .filter(|survey| survey.electorate.is_pair())?;
        let is_applied = self.member().is_some_and(|state| state.ring == survey.ring);
        let is_due = self.view_change.nodes().len() == 1
            && self.reports.standings.get(&survey.ring) != Some(&Standing::Confirmed);
        (is_due && !is_applied && !self.is_lost()).then_some(survey.ring)
    }

    /// Whether the last answer in the current ring was [`Standing::Undecided`].
    #[must_use]
    pub fn awaits_fencing(&self) -> bool {
        self.due_standing()
            .is_some_and(|ring| self.reports.standings.contains_key(&ring))
    }

    pub(super) fn standing(&mut self, ring: u64, standing: Standing, out: &mut Vec<Effect>) {
        if self.due_standing() != Some(ring) {
            return;
        }
        let before = self.reports.standings.insert(ring, standing);
        match standing {
            Standing::Confirmed => {}
            Standing::Undecided if before.is_some() => {}
            Standing::Undecided if self.member().is_some() => {
                for request in Vec::from_iter(self.calls.keys().copied()) {
                    self.answer_alone(request, out);
                }
            }
            Standing::Undecided | Standing::Out => self.lose_membership(out),
        }
    }

    /// Answers a call while the machine awaits fencing.
    pub(super) fn answer_alone(&mut self, request: u64, out: &mut Vec<Effect>) {
        let (Some(call), Some(state)) = (self.calls.get(&request), self.member()) else {
            return;
        };
        let (process, handle) = (self.config.process, call.handle);
        let holder = state.locks.holder(&call.key);
        let holder = if self.doubts.withheld.contains(&request) {
            None
        } else {
            holder
        };
        match call.op {
            LockCall::Lock => self.report_queued(request, out),
            LockCall::TryLock => {
                // Nobody here can know whether the other node has taken a free lock.
                let absent = state.nodes & !mask(self.view_change.nodes());
                let holder = holder.map_or(absent, |owner| node_bit(owner.process.node));
                self.withdraw(request, out);
                out.push(Effect::Completed {
                    request,
                    code: Code::TryLockHeld,
                    holder,
                });
            }
            LockCall::Unlock if holder == Some(Owner { process, handle }) => {
                self.send_call(request, out);
                self.complete(request, Code::Success, 0, out);
            }
            LockCall::Unlock => self.complete(request, Code::BadParameter, 0, out),
        }
    }

    /// Sends the calls that were held back, once the wait for fencing is over.
    pub(super) fn resume_calls(&mut self, out: &mut Vec<Effect>) {
        for request in Vec::from_iter(self.calls.keys().copied()) {
            self.send_call(request, out);
        }
    }
}
