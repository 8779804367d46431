//! Explains what a run waits for: after a time-out, and if it may never end.

use std::time::Duration;

use quorate_sim::scenario::Due;

use crate::driver::{Driver, Pace};
use crate::process;

impl Driver<'_> {
    /// What the scenario waits for, and what keeps it waiting: `the step at FILE:LINE waits for …`.
    #[must_use]
    pub fn waits_for(&self) -> String {
        let step = self.player.waits_for();
        let Some(step) = step else {
            return match self.is_past_settling() {
                true => "the scenario is over, and the run waits for the program to exit".into(),
                false => format!("the end of the scenario waits for {}", self.obstacle()),
            };
        };
        match self.player.due() {
            Due::Call | Due::Finished => step,
            Due::Idle | Due::At(_) | Due::Command => {
                format!(
                    "{step}; at {:?} it waits for {}",
                    self.cluster().now(),
                    self.obstacle()
                )
            }
        }
    }

    fn is_past_settling(&self) -> bool {
        match self.is_real() {
            true => self.has_settled_real(),
            false => self.cluster().now() >= self.settling.end() || self.is_settled(),
        }
    }

    fn obstacle(&self) -> String {
        let is_real = self.in_real_time || matches!(self.pace(), Pace::Real(_));
        if let Some(process) = self.idle.computing().filter(|_| !is_real) {
            format!("{} (pid {process}) to block", process::name(process))
        } else if !self.cluster().is_stable() || (self.is_real() && !self.nodes().is_idle()) {
            "the cluster to finish a change".into()
        } else if is_real {
            "virtual time, which passes as real time does".into()
        } else if matches!(self.player.due(), Due::Idle | Due::Finished) {
            format!("programs to settle, until {:?}", self.settling.end())
        } else {
            "virtual time, which stops whenever a program runs".into()
        }
    }

    /// Says whether the caller bounds what follows the last step: it awaits a property for a time, or ends the programs.
    pub fn expect_end(&mut self, is_expected: bool) {
        self.stall.is_excused = is_expected;
    }

    /// Adds a [notice](Self::take_notices), once for each step, if the run may never end. Returns when to call this again.
    pub(crate) fn report_stall(&mut self) -> Option<Duration> {
        let step = self.player.position();
        let is_long = self.stall.is_long(step, self.cluster().now());
        // Without a scenario, a run is meant to last as long as its program.
        let has_scenario = self.pace() == Pace::Idle || step > 0;
        let is_unbounded = match self.player.due() {
            Due::Call => true,
            Due::Finished => has_scenario && self.is_past_settling(),
            Due::Idle if self.cluster().is_stable() => false,
            Due::Idle => is_long || self.cluster().next_event_at().is_none(),
            Due::At(_) | Due::Command => false,
        };
        let rest = self.stall.until_report(is_unbounded)?;
        if rest.is_zero() {
            let remedy = match self.player.due() {
                Due::Finished => "--stop-at-end ends a daemon",
                _ => "--timeout limits the run",
            };
            let notice = format!("this run may never end: {}; {remedy}", self.waits_for());
            self.notices.push(notice);
        }
        Some(rest)
    }
}
