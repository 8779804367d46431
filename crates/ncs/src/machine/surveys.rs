//! Takes the surveys of quorate rings, and ends the membership in a ring that does not count.
//!
//! The last survey judges a new ring at once, because corosync may be too busy to answer the next.

use super::{Effect, Machine};
use crate::continuity::Survey;

impl Machine {
    /// Returns the current ring if it has quorum and the machine lacks a present survey of it. The
    /// caller must then read the votes and join counts from corosync, and feed them as
    /// [`Input::Survey`](super::Input::Survey).
    #[must_use]
    pub fn due_survey(&self) -> Option<u64> {
        let ring = self.view_change.known_ring()?;
        let is_missing = self.current_survey().is_none() || self.is_reconfigured;
        (is_missing && self.reports.is_quorate(ring) && !self.is_lost()).then_some(ring)
    }

    pub(super) fn current_survey(&self) -> Option<&Survey> {
        let ring = self.view_change.known_ring()?;
        self.survey.as_ref().filter(|survey| survey.ring == ring)
    }

    fn has_counted(&self, nodes: &[u32]) -> bool {
        let last = self.survey.as_ref();
        last.is_none_or(|survey| survey.electorate.counts(nodes))
    }

    pub(super) fn quorum_reported(&mut self, ring: u64, nodes: &[u32], out: &mut Vec<Effect>) {
        // After a change of the votes, the next survey judges the ring.
        if self.is_reconfigured || self.has_counted(nodes) {
            self.reports.quorate.insert(ring, nodes.to_vec());
        } else {
            self.lose_membership(out);
        }
    }

    pub(super) fn surveyed(&mut self, survey: &Survey, out: &mut Vec<Effect>) {
        if self.due_survey() != Some(survey.ring) {
            return;
        }
        let counts = |nodes: &[u32]| survey.electorate.counts(nodes);
        let last_surveyed = self.survey.as_ref().map_or(0, |last| last.ring);
        let mut since = self.reports.quorate.range(last_surveyed + 1..);
        let may_stay = counts(self.view_change.nodes())
            && since.all(|(_, nodes)| counts(nodes) || self.has_counted(nodes));
        if !may_stay {
            return self.lose_membership(out);
        }
        self.survey = Some(survey.clone());
        self.is_reconfigured = false;
    }
}
