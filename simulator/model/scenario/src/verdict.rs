//! Defines the verdict of a run.
//!
//! A run fills in one [`Verdict`]. The exit status, the messages, TAP and JUnit are all computed
//! from it, and a search receives it as JSON from each of its runs.
//!
//! A verdict is mainly a list of [`Check`]s. A failed check is either about the
//! [exit](Check::is_of_exit) of a program, whose status `quorate run` passes on, or is an
//! *expectation*, which gives the status 123. A skipped check is a warning, unless it
//! [voids](Check::voids) the result. The run then has no verdict, and exits with 125.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{
    Allowed, Check, Coverage, Failure, Observations, Operation, ProgramEnd, Scenario, Voids,
};

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Verdict {
    pub name: String,
    pub seed: u64,
    pub checks: Vec<Check>,
    /// The kinds of skipped checks that do not void this run's result.
    pub excused: Vec<Voids>,
    /// A text for the user with the backtraces and the core files of the crashed programs of a
    /// served cluster.
    pub evidence: String,
    /// The exit status of the program that has failed, if one has. As in a shell, it is 128 + N if
    /// signal N has killed the program. It is also 128 + N if signal N has ended the run early.
    pub failed_status: Option<i32>,
    /// The first program that has failed.
    pub failed_program: Option<FailedProgram>,
    /// The messages that a program has failed, that the run was interrupted, or that an overflowed
    /// queue or lost multicasts may explain the failure.
    pub messages: Vec<String>,
    /// A copy of the notices that the run has printed, for example that a program forces it to use
    /// real time.
    pub notices: Vec<String>,
    /// The operations with which the run has undone the remaining faults after the last step, such
    /// as `heal`, with their virtual times.
    pub repairs: Vec<(Duration, Operation)>,
    pub timeliness: Timeliness,
    pub is_log_incomplete: bool,
    /// The last part of what the programs have printed.
    pub output: String,
    /// How many bytes of a flood of output the run has not passed on to its search.
    pub withheld_output: u64,
    /// Selected lines of the event log that help to explain the run's first failure, such as the
    /// latest changes of the cluster and unusual output of programs. Each line names its origin.
    /// Only the failed runs of a search fill this in.
    pub excerpt: String,
    /// The last few lines that the programs have printed before the run's first failure. Only the
    /// failed runs of a search fill this in.
    pub last_words: String,
    /// How many steps had run by the time that all programs had ended. Later steps cannot have
    /// affected any program. It is `None` if a program was still running at the end of the
    /// scenario.
    pub steps_seen: Option<usize>,
    /// Whether the run has tested the programs at all: a step or a fault has reached a running
    /// program, or the command of a check or property has run. If not, a pass proves nothing.
    pub has_tested_programs: bool,
    /// The counts of what the programs have experienced: operations such as `kill`, calls, errors
    /// such as `CS_ERR_TRY_AGAIN`, and events.
    pub coverage: Coverage,
    pub observations: Observations,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FailedProgram {
    /// The number of steps that had run when the program failed.
    pub steps_run: usize,
    /// The last line that the program has printed, if it has exited or aborted. That line probably
    /// says why.
    pub last_line: String,
    /// The lines of a sanitizer's report, or nothing if there is no report.
    pub sanitizer_report: String,
    /// Whether the program was killed because it had not ended after SIGTERM.
    pub has_outlasted_stop: bool,
    /// Where the program has crashed, as in `renew at lease.c:12`.
    pub crash_site: Option<String>,
    /// The backtrace of the program's crash, with one line for each frame.
    pub backtrace: String,
}

/// The outcome of a run with regard to its real-time limit `--timeout`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum Timeliness {
    #[default]
    InTime,
    /// The run has exceeded its timeout, but has passed when a search repeated it.
    Slow,
    /// The run has timed out, perhaps only because the machine was too busy, so it may pass when it
    /// is repeated.
    TimedOut,
    /// The run has timed out for a reason that more time or a faster machine would not cure, such
    /// as a deadlock.
    Endless,
}

impl Verdict {
    #[must_use]
    pub fn new(scenario: &Scenario) -> Self {
        let excused = if scenario.allow.contains(&Allowed::Untested) {
            vec![Voids::Pass, Voids::PassOfOwnFault, Voids::Failure]
        } else if scenario.found_by.is_some() {
            // A search has written the steps, and a repair may take the program elsewhere.
            vec![Voids::Pass, Voids::PassOfOwnFault]
        } else {
            Vec::new()
        };
        Self {
            excused,
            name: scenario.name.clone(),
            seed: scenario.seed,
            ..Self::default()
        }
    }

    #[must_use]
    pub fn is_success(&self) -> bool {
        self.failures().next().is_none()
    }

    pub fn failures(&self) -> impl Iterator<Item = &Check> {
        self.checks.iter().filter(|check| check.failure.is_some())
    }

    pub fn failed_expectations(&self) -> impl Iterator<Item = &Check> {
        self.failures().filter(|check| !check.is_of_exit)
    }

    /// Returns the failed checks in the order of their times, so that the likely root cause comes
    /// first: a shell command may fail only because a program has crashed before it.
    #[must_use]
    pub fn failures_by_cause(&self) -> Vec<&Check> {
        let mut failures = Vec::from_iter(self.failures());
        // After a timeout the run ends the programs itself, so their exits are not the cause.
        if !self.has_timed_out() {
            // Among failures at the same time, a program's exit comes first.
            failures.sort_by_key(|check| (check.at, !check.is_of_exit));
        }
        failures
    }

    #[must_use]
    pub fn has_timed_out(&self) -> bool {
        matches!(self.timeliness, Timeliness::TimedOut | Timeliness::Endless)
    }

    /// Returns whether the run has timed out, and a busy machine may be the only cause. Such a run
    /// is worth repeating before it counts as a failure.
    #[must_use]
    pub fn may_be_load(&self) -> bool {
        self.timeliness == Timeliness::TimedOut
    }

    pub fn skipped(&self) -> impl Iterator<Item = &Check> {
        self.checks.iter().filter(|check| check.skipped.is_some())
    }

    /// Returns a text `NAME: REASON` for each skipped check. The texts contain no times or nodes,
    /// so that a search can count equal texts over many runs.
    pub fn unexamined(&self) -> impl Iterator<Item = String> {
        self.checks
            .iter()
            .filter_map(|check| Some(format!("{}: {}", check.name, check.skipped.as_ref()?)))
    }

    pub fn expectation_messages(&self) -> impl Iterator<Item = String> {
        let failures = self.failures_by_cause().into_iter();
        failures
            .filter(|check| !check.is_of_exit)
            .map(|check| format!("expectation failed at {:?}: {check}", check.at))
    }

    pub fn failure_messages(&self) -> impl Iterator<Item = String> {
        let of_programs = self.messages.iter().cloned();
        of_programs
            .chain(self.expectation_messages())
            .chain(self.doubt_messages())
    }

    /// Returns the skipped checks for which the run has no verdict.
    pub fn doubts(&self) -> impl Iterator<Item = &Check> {
        let is_success = self.is_success();
        // No limit of the simulation makes a correct program crash, but one may abort on an error.
        let is_certain = self.failures().any(|check| match &check.cause {
            Some(Failure::Program { end, .. }) => match end {
                ProgramEnd::Status(_, signal) => matches!(
                    signal.as_deref(),
                    Some("SIGSEGV" | "SIGBUS" | "SIGFPE" | "SIGILL")
                ),
                ProgramEnd::Sanitizer(_) => true,
            },
            _ => false,
        });
        self.skipped().filter(move |check| match check.voids {
            voids if self.excused.contains(&voids) => false,
            Voids::Nothing => false,
            Voids::Pass | Voids::PassOfOwnFault => is_success,
            Voids::Failure => !is_success && !is_certain,
            Voids::PassAndFailure | Voids::UncutTraffic => !is_certain,
        })
    }

    #[must_use]
    pub fn is_void(&self) -> bool {
        self.doubts().next().is_some()
    }

    pub fn doubt_messages(&self) -> impl Iterator<Item = String> {
        self.doubts().map(|check| {
            let (condition, word) = match check.voids {
                Voids::PassAndFailure => return format!("no verdict: {check}"),
                Voids::UncutTraffic => {
                    ("if corosync has a separate network", Allowed::UncutTraffic)
                }
                _ => ("to accept that", Allowed::Untested),
            };
            format!("no verdict: {check}; {condition}, {}", word.advice())
        })
    }

    /// Returns the skipped checks that the user should know of, although they void nothing. In a
    /// failed run, those are the limits of the simulation, which may explain the failure.
    pub fn caveats(&self) -> impl Iterator<Item = &Check> {
        let is_success = self.is_success();
        self.skipped().filter(move |check| {
            let is_accepted = match check.voids {
                Voids::Pass => self.excused.contains(&Voids::Failure),
                voids => voids == Voids::PassOfOwnFault,
            };
            let is_relevant = if is_success {
                !is_accepted
            } else {
                check.occasion.is_some()
            };
            is_relevant && !self.doubts().any(|doubt| std::ptr::eq(doubt, *check))
        })
    }

    pub fn warnings(&self) -> impl Iterator<Item = String> {
        self.caveats().map(Check::warning)
    }
}
