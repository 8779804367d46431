//! Agrees on the side that continues in a new ring.
//!
//! Every member stops applying deliveries at a new ring. Once the current ring has quorum, the member asks `continuity.rs`
//! whether it may continue, and if so sends a [`Verdict`]. The first verdict that CPG delivers in that ring counts: members
//! that stayed together with its sender apply the rings as it says, and all other members leave. So at most one side
//! continues whatever the votes are, and one running member is enough to decide for its side.
//!
//! A majority sends its verdict at once. Any other side sends a [`Testimony`] and first hears the other sides, which may
//! complete its proof or have a better claim. A stopped process says nothing, so [`Input::Silence`](super::Input::Silence)
//! ends that wait.

use std::collections::BTreeMap;

use super::readiness::{Decision, Readiness};
use super::state_transfer::multicast;
use super::{Delivery, Effect, Machine, Phase, mask};
use crate::continuity::{JoinCounts, Journey, Ring, Standing, Survey, Testimony};
use crate::state::State;
use crate::types::{Address, View, node_bit};
use crate::wire::{Message, Verdict};

/// What has been said in the current ring.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Hearing {
    stage: Stage,
    testimonies: BTreeMap<Address, Testimony>,
}

/// This member's progress in a hearing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
enum Stage {
    #[default]
    NothingSent,
    /// The member does not give up before its testimony is delivered: other sides may need it, and only the delivery
    /// shows that the survey was not taken in a later ring.
    TestimonySent,
    Listening,
    TimeIsUp,
    VerdictSent,
    /// The ring has its verdict.
    Closed,
}

/// A member's next move in a hearing.
enum Move {
    Testify(Testimony),
    Continue(Verdict),
    Leave,
}

impl Machine {
    /// The ring for which the machine needs an [`Input::Survey`](super::Input::Survey).
    #[must_use]
    pub fn due_survey(&self) -> Option<u64> {
        let ring = self.view_change.known_ring()?;
        let is_due =
            self.current_survey().is_none() && self.reports.is_quorate(ring) && !self.is_lost();
        is_due.then_some(ring)
    }

    /// The ring in which the machine waits for other sides, until [`Input::Silence`](super::Input::Silence).
    #[must_use]
    pub fn awaits_peers(&self) -> Option<u64> {
        if self.hearing.stage == Stage::Listening && !self.is_lost() {
            self.view_change.known_ring()
        } else {
            None
        }
    }

    pub(super) fn current_survey(&self) -> Option<&Survey> {
        let ring = self.view_change.known_ring()?;
        self.survey.as_ref().filter(|survey| survey.ring == ring)
    }

    /// Takes the join counts of the applied ring from its survey, unless a verdict has supplied them.
    pub(super) fn note_join_counts(&mut self) {
        if let (Phase::Synced(synced), Some(survey)) = (&mut self.phase, &self.survey) {
            if synced.joins.is_none() && survey.ring == synced.state.ring {
                synced.joins = Some(survey.joins.clone());
            }
        }
    }

    pub(super) fn end_wait_for_peers(&mut self) {
        if self.hearing.stage == Stage::Listening {
            self.hearing.stage = Stage::TimeIsUp;
        }
    }

    fn has_open_hearing(&self, ring: u64) -> bool {
        self.view_change.known_ring() == Some(ring) && self.hearing.stage != Stage::Closed
    }

    pub(super) fn testimony_delivered(&mut self, from: Address, testimony: Testimony) {
        if !self.has_open_hearing(testimony.leg.to.number) {
            return;
        }
        if from != self.config.process {
            self.hearing.testimonies.insert(from, testimony);
        } else if self.hearing.stage == Stage::TestimonySent {
            self.hearing.stage = Stage::Listening;
        }
    }

    pub(super) fn verdict_delivered(&mut self, from: Address, verdict: Verdict) {
        if !self.has_open_hearing(verdict.ring) {
            return;
        }
        if self.view_change.has_released_library() {
            // The verdict is void, and is needed again if that library leaves before its rules have decided.
            if from == self.config.process {
                self.hearing.stage = Stage::NothingSent;
            }
            return;
        }
        self.hearing.stage = Stage::Closed;
        self.hearing.testimonies.clear();
        self.decide(Decision::Verdict(from, verdict));
    }

    /// Sends a testimony or a verdict, or leaves, when the time for that has come.
    pub(super) fn take_part_in_hearing(&mut self, out: &mut Vec<Effect>) {
        match self.next_move() {
            None => {}
            Some(Move::Testify(testimony)) => {
                self.hearing.stage = Stage::TestimonySent;
                out.push(multicast(&Message::Testimony(testimony)));
            }
            Some(Move::Continue(verdict)) => {
                self.hearing.stage = Stage::VerdictSent;
                out.push(multicast(&Message::Verdict(verdict)));
            }
            Some(Move::Leave) => self.lose_membership(out),
        }
    }

    fn next_move(&self) -> Option<Move> {
        let stage = self.hearing.stage;
        if stage == Stage::VerdictSent || !matches!(self.readiness(), Readiness::Hearing) {
            return None;
        }
        let state = self.member()?;
        let survey = self.current_survey()?;
        let joins = self.joins_since_applied_ring(survey);
        let start = Ring {
            number: state.ring,
            nodes: state.nodes,
        };
        let rings = self.reports.describe(&self.queue);
        let journey = Journey::trace(start, &rings, &joins.clone().unwrap_or_default(), survey)?;
        let is_own_side = |process: Address| node_bit(process.node) & journey.together != 0;
        let own = Testimony {
            leg: journey.last_leg,
            epoch: state.epoch,
            locks: state.locks.count_held(|owner| is_own_side(owner.process)),
        };

        let heard = &self.hearing.testimonies;
        let rivals = || {
            let processes = self.view_change.processes();
            processes.filter(|it| !is_own_side(*it) && !self.view_change.is_joining(*it))
        };
        let has_heard_all = rivals().all(|rival| heard.contains_key(&rival));
        let is_best = rivals().all(|rival| {
            let testimony = heard.get(&rival);
            testimony.is_some_and(|other| other.rank() <= own.rank())
        });
        let standing = journey.standing(heard.values().map(|other| other.leg), survey);
        let may_continue = match standing {
            Standing::Majority => true,
            Standing::Proven => is_best || stage == Stage::TimeIsUp,
            Standing::Unproven => false,
        };
        if may_continue {
            return Some(Move::Continue(self.verdict(state, journey, joins)));
        }
        match stage {
            Stage::NothingSent => Some(Move::Testify(own)),
            Stage::Listening if standing == Standing::Unproven && has_heard_all => {
                Some(Move::Leave)
            }
            Stage::TimeIsUp => Some(Move::Leave),
            Stage::TestimonySent | Stage::Listening | Stage::VerdictSent | Stage::Closed => None,
        }
    }

    fn joins_since_applied_ring(&self, survey: &Survey) -> Option<JoinCounts> {
        let Phase::Synced(synced) = &self.phase else {
            return None;
        };
        let before = synced.joins.as_ref()?;
        let mut joins = survey.joins.clone();
        for (node, count) in &mut joins {
            *count = count.wrapping_sub(before.get(node).copied().unwrap_or(0));
        }
        joins.retain(|_, count| *count != 0);
        Some(joins)
    }

    fn verdict(&self, state: &State, journey: Journey, joins: Option<JoinCounts>) -> Verdict {
        let mut addresses = self.addresses.clone();
        addresses.retain(|node, ip| {
            node_bit(*node) & journey.together == 0 && state.addresses.get(node) != Some(ip)
        });
        Verdict {
            ring: journey.last_leg.to.number,
            together: journey.together,
            steps: journey.steps,
            joins,
            addresses,
        }
    }

    /// Applies all deliveries up to the verdict's ring.
    pub(super) fn apply_verdict(&mut self, verdict: &Verdict, out: &mut Vec<Effect>) {
        self.adopt_findings(verdict);
        let mut due: Option<View> = None;
        while let Some(delivery) = self.queue.pop() {
            let Delivery::Ring { ring, nodes } = delivery else {
                self.apply(delivery, out);
                continue;
            };
            let step = verdict.steps.iter().find(|step| step.ring == ring);
            let (Some(step), Phase::Synced(synced)) = (step, &mut self.phase) else {
                return self.lose_membership(out);
            };
            synced.answers.clear();
            // CPG does not remove the processes of a node whose return it has not noticed.
            let granted = synced.state.remove_nodes(step.returned);
            if let Some(mut view) = synced.state.enter_ring(ring, mask(&nodes), step.returned) {
                view.failed |= due.map_or(0, |earlier| earlier.failed);
                due = Some(view);
            }
            self.granted(&granted, out);
            if step.has_callback {
                self.report_view(due.take(), out);
            }
            if ring == verdict.ring {
                break;
            }
        }
        self.reports.forget_before(verdict.ring);
    }

    /// Takes over the addresses and join counts that the verdict's sender has read.
    fn adopt_findings(&mut self, verdict: &Verdict) {
        let Phase::Synced(synced) = &mut self.phase else {
            return;
        };
        for (node, ip) in &verdict.addresses {
            synced.state.set_address(*node, *ip);
        }
        // Nodes that stay together count the same joins, so a stopped member needs no survey of a past ring.
        match (&mut synced.joins, &verdict.joins) {
            (Some(counts), Some(joins)) => {
                for (node, more) in joins {
                    let count = counts.entry(*node).or_default();
                    *count = count.wrapping_add(*more);
                }
            }
            (counts, _) => *counts = None,
        }
    }
}
