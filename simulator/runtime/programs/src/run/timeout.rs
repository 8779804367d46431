//! Decides when a run has exceeded `--timeout`.
//!
//! For `quorate run`, the timeout limits the whole run. A search must tell a hang from a slow
//! machine, so its runs get the whole timeout again whenever they make progress. Reaching the next
//! step is progress. So is each further second of virtual time, but only until the run has waited
//! for [`ENDLESS_AFTER`] at one step: a program that polls for ever also lets virtual time advance.

use std::time::{Duration, Instant};

use super::lifecycle::Part;
use crate::launch::TERMINATION_TIMEOUT;

/// The least advance of virtual time that counts as progress.
const MIN_ADVANCE: Duration = Duration::from_secs(1);

/// The virtual time, on top of the scenario's `settle`, after which a run that stays at one step is
/// taken to hang.
const ENDLESS_AFTER: Duration = Duration::from_mins(2);

/// The number of passes of the event loop for which all programs must stay blocked after SIGTERM to
/// count as deadlocked. Unlike real time, passes do not add up while the machine gives the run no
/// processor.
const DEADLOCK_PASSES: u32 = 200;

/// How far a run has come in its scenario and in virtual time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Position {
    pub(super) step: usize,
    pub(super) part: Part,
    /// The virtual time, or `None` if it follows the wall clock and so says nothing about the
    /// programs' progress.
    pub(super) virtual_time: Option<Duration>,
    /// Whether the run waits for something with a time limit in the scenario, such as a step's
    /// `after` or a property's `within`. Such a wait is no sign of a hang, however long it is.
    pub(super) is_wait_bounded: bool,
    /// Whether all programs are blocked, and nothing is due that would wake one of them.
    pub(super) are_programs_blocked: bool,
}

/// The real time at which `--timeout` expires, with the record of the run's progress that can
/// postpone it.
#[derive(Debug)]
pub(super) struct Deadline {
    timeout: Duration,
    end: Instant,
    /// `ENDLESS_AFTER` plus the scenario's `settle`.
    endless_after: Duration,
    step: usize,
    part: Part,
    /// The virtual time at which the run reached its present step or part, or was last in a bounded
    /// wait.
    waiting_since: Duration,
    /// The virtual time at which progress last restarted the timeout.
    advanced_at: Duration,
    has_waited_too_long: bool,
    /// The consecutive passes in which all programs were blocked while the run was terminating.
    blocked_passes: u32,
}

impl Deadline {
    pub(super) fn new(timeout: Duration, settle: Duration) -> Self {
        Self {
            timeout,
            end: Instant::now() + timeout,
            endless_after: ENDLESS_AFTER.saturating_add(settle),
            step: 0,
            part: Part::Steps,
            waiting_since: Duration::ZERO,
            advanced_at: Duration::ZERO,
            has_waited_too_long: false,
            blocked_passes: 0,
        }
    }

    pub(super) fn time_left(&self) -> Duration {
        self.end.saturating_duration_since(Instant::now())
    }

    pub(super) fn has_passed(&self) -> bool {
        self.time_left().is_zero()
    }

    pub(super) fn restart(&mut self) {
        self.end = Instant::now() + self.timeout;
    }

    /// Restarts the timeout if the run has made progress. While the run is terminating, virtual
    /// time counts as progress only for `TERMINATION_TIMEOUT`.
    pub(super) fn extend_on_advance(&mut self, position: Position) {
        let now = position.virtual_time.unwrap_or_default();
        let is_new_step = position.step != self.step || position.part != self.part;
        self.step = position.step;
        self.part = position.part;
        if is_new_step || position.is_wait_bounded {
            self.waiting_since = now;
        }
        let waited = now.saturating_sub(self.waiting_since);
        self.has_waited_too_long = waited >= self.endless_after;

        let is_terminating = position.part == Part::Terminating;
        if is_terminating && position.are_programs_blocked {
            self.blocked_passes = self.blocked_passes.saturating_add(1);
        } else {
            self.blocked_passes = 0;
        }

        let is_overdue =
            self.has_waited_too_long || (is_terminating && waited > TERMINATION_TIMEOUT);
        if is_new_step || (now >= self.advanced_at + MIN_ADVANCE && !is_overdue) {
            self.advanced_at = now;
            self.restart();
        }
    }

    /// Returns whether a run that has timed out really hangs, and was not merely slow: it has
    /// waited at one step for minutes of virtual time, or its programs stay blocked after SIGTERM.
    pub(super) fn is_run_endless(&self) -> bool {
        self.has_waited_too_long || self.blocked_passes >= DEADLOCK_PASSES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deadline_moves_with_steps_and_with_virtual_time_until_that_is_ample() {
        let mut deadline = Deadline::new(Duration::from_hours(1), Duration::ZERO);
        for (step, seconds, is_wait_bounded, advances, is_endless) in [
            (0, 0, false, false, false),
            (1, 0, false, true, false),
            (1, 5, false, true, false),
            (1, 5, false, false, false),
            (1, 500, false, false, true),
            (2, 500, true, true, false),
            (2, 9000, true, true, false),
        ] {
            deadline.end = Instant::now();
            deadline.extend_on_advance(Position {
                step,
                part: Part::Steps,
                virtual_time: Some(Duration::from_secs(seconds)),
                is_wait_bounded,
                are_programs_blocked: false,
            });
            assert_eq!(!deadline.has_passed(), advances, "{step} at {seconds}");
            assert_eq!(deadline.is_run_endless(), is_endless, "{step} at {seconds}");
        }
    }
}
