//! Detects a run that may never end, and explains to the user what the run is waiting for.
//!
//! Some waits have no time limit: a step may wait for a call that no program makes, or the run may
//! wait for a daemon to exit. Real time alone cannot tell such a hang from a slow machine. So the
//! user is warned only if the wait has lasted for some real seconds, and if either nothing is left
//! that could end the wait, or much virtual time has passed at the same step. The run continues
//! after the warning.
//!
//! The same explanation is printed when `--timeout` expires.

use std::time::{Duration, Instant};

use quorate_cluster::player::Due;
use quorate_schedule::{Agenda, Findings as _, Pace};

use crate::advance;
use crate::testbed::Testbed;

/// The real time that a wait without a time limit must have lasted before it is examined for signs
/// that it is endless.
const EXAMINE_AFTER: Duration = Duration::from_secs(4);

/// The virtual time at one step after which a run looks endless, even though its cluster or its
/// programs are still active.
const LONGEST_STEP: Duration = Duration::from_mins(10);
/// The limit that replaces [`LONGEST_STEP`] if virtual time follows the wall clock. It is shorter,
/// because the user has to sit through this time.
const LONGEST_REAL_STEP: Duration = Duration::from_mins(1);

/// The interval at which a slow run is examined for signs that it is endless. The signs must also
/// last that long, because the processes of a busy script are all blocked for a moment now and then.
const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The most threads that the explanation of a hang lists.
const LISTED_THREADS: usize = 40;

#[derive(Debug, Default)]
pub struct HangDetector {
    /// The number of steps that had run at the last call of `observe`. A different number resets
    /// the detector.
    step: usize,
    /// The virtual time at which the run reached its present step.
    began_at: Duration,
    /// The real time at which a wait without a time limit began, or `None` if the run is in no such
    /// wait.
    unbounded_since: Option<Instant>,
    /// The real time since which the run has looked endless without interruption.
    endless_since: Option<Instant>,
    is_reported: bool,
}

impl HangDetector {
    /// Calls `report` with a warning if the run looks endless, at most once for each step.
    /// `is_bounded` says that the run waits for something with a time limit, such as a `progress`
    /// command, which causes no warning. Returns the real time after which to call this function
    /// again.
    pub fn observe(
        &mut self,
        testbed: &Testbed<'_>,
        is_bounded: bool,
        report: impl FnOnce(&str),
    ) -> Option<Duration> {
        let (step, due) = (testbed.player().position(), testbed.player().due());
        // A new step of the scenario is progress, so start measuring anew.
        if step != self.step {
            *self = Self {
                step,
                began_at: testbed.now(),
                ..Self::default()
            };
        }
        // Note when a wait without a time limit has begun.
        if is_bounded {
            self.unbounded_since = None;
        } else if self.unbounded_since.is_none() && self.is_unbounded(testbed) {
            self.unbounded_since = Some(Instant::now());
        }
        if self.is_reported {
            return None;
        }
        let rest = EXAMINE_AFTER.saturating_sub(self.unbounded_since?.elapsed());
        if !rest.is_zero() || !self.looks_endless(testbed) {
            self.endless_since = None;
            return Some(rest.max(RECHECK_INTERVAL));
        }
        let since = self.endless_since.get_or_insert_with(Instant::now);
        let rest = RECHECK_INTERVAL.saturating_sub(since.elapsed());
        // Warn, and name the option that would end this kind of wait.
        if rest.is_zero() {
            self.is_reported = true;
            let remedy = match due {
                Due::Finished => "--stop-at-end ends a daemon",
                _ => "--timeout limits the run",
            };
            report(&format!(
                "this run may never end: {}; {remedy}",
                Self::explain(testbed)
            ));
        }
        Some(rest)
    }

    /// Returns whether the run seems stuck at its present step: all programs are blocked for good
    /// in an inactive cluster, or the step has lasted for `LONGEST_STEP` or `LONGEST_REAL_STEP` of
    /// virtual time.
    fn looks_endless(&self, testbed: &Testbed<'_>) -> bool {
        let scheduler = testbed.scheduler();
        let agenda = advance::agenda(testbed, Agenda::default());
        let is_cluster_active = agenda.is_event_awaited && agenda.event.is_some();
        let (has_stopped, longest) = if scheduler.follows_wall_clock() {
            (false, LONGEST_REAL_STEP)
        } else {
            (
                testbed.is_blocked_for_good() && !is_cluster_active,
                LONGEST_STEP,
            )
        };
        self.is_unbounded(testbed) && (has_stopped || testbed.now() >= self.began_at + longest)
    }

    /// Returns whether the scenario waits for something that may never happen: a call of a program,
    /// the end of a change in the cluster, or the program's exit after the last step.
    fn is_unbounded(&self, testbed: &Testbed<'_>) -> bool {
        // Without a scenario, a run is meant to last as long as its program.
        let has_scenario = testbed.scheduler().pace() == Pace::Idle || self.step > 0;
        match testbed.player().due() {
            Due::Call => true,
            Due::Finished => has_scenario && has_had_time_to_settle(testbed),
            Due::Idle => !testbed.backend.pending_work().is_stable,
            Due::At(_) | Due::Command => false,
        }
    }

    /// Explains what the run waits for, and lists the programs' threads. If one thread keeps
    /// virtual time from advancing, only that thread is listed.
    #[must_use]
    pub fn explain_fully(testbed: &Testbed<'_>) -> String {
        let text = Self::explain(testbed);
        let threads = testbed.scheduler().findings();
        let mut lines = threads
            .holder()
            .map_or_else(|| threads.describe(), |holder| vec![holder]);
        lines.retain(|line| !text.contains(line));
        if lines.len() > LISTED_THREADS {
            let more = lines.drain(LISTED_THREADS..).count();
            lines.push(format!("and {more} more threads"));
        }
        lines.iter().fold(text, |text, line| text + "\n  " + line)
    }

    /// Explains in one sentence what the scenario waits for, as in
    /// `the step at FILE:LINE waits for …`.
    #[must_use]
    pub fn explain(testbed: &Testbed<'_>) -> String {
        match (testbed.player().waits_for(), testbed.player().due()) {
            (None, _) if has_had_time_to_settle(testbed) => {
                "the scenario is over, and the run waits for the program to exit".into()
            }
            (None, _) => format!("the end of the scenario waits for {}", obstacle(testbed)),
            (Some(step), Due::Call | Due::Finished) => step,
            (Some(step), Due::Idle | Due::At(_) | Due::Command) => {
                format!(
                    "{step}; at {:?} it waits for {}",
                    testbed.now(),
                    obstacle(testbed)
                )
            }
        }
    }
}

fn has_had_time_to_settle(testbed: &Testbed<'_>) -> bool {
    (testbed.backend.pending_work().is_stable && testbed.now() >= testbed.state.settling.end())
        || advance::agenda(testbed, Agenda::default()).is_settled
}

/// Names what keeps the scenario from continuing, as the end of the sentence "it waits for …".
fn obstacle(testbed: &Testbed<'_>) -> String {
    let follows_wall_clock = testbed.scheduler().follows_wall_clock();
    match testbed.scheduler().findings().holder() {
        Some(thread) if !follows_wall_clock => format!("a program to block: {thread}"),
        _ if !testbed.backend.pending_work().is_stable => "the cluster to finish a change".into(),
        _ if follows_wall_clock => "virtual time, which passes as real time does".into(),
        _ if matches!(testbed.player().due(), Due::Idle | Due::Finished) => {
            format!(
                "programs to settle, until {:?}",
                testbed.state.settling.end()
            )
        }
        _ => "virtual time, which stops whenever a program runs".into(),
    }
}
