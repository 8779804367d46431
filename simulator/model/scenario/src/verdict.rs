//! Defines the verdict of a run: what the run has found, and what it has not examined.
//!
//! A run fills in one [`Verdict`]. The exit status, the messages, TAP and JUnit are all computed
//! from it, and `quorate search` receives it as JSON from each of its runs.
//!
//! A verdict is mainly a list of [`Check`]s. A failed *expectation* makes `quorate run` print
//! "expectation failed" with the check's name, and exit with 123. These are the expectations:
//!
//! | the check fails if | it comes from |
//! |---|---|
//! | a step's `expect`, `received` or `callbacks` does not hold | `player/steps/expectations.rs` |
//! | `exit_code` or another key of `[expect]` does not hold | `player/steps/expectations.rs` |
//! | the cluster breaks an invariant (two quorate partitions) | `player/steps/expectations.rs` |
//! | a step's `check` or `connected` does not come to hold | `player/steps/conditions.rs` |
//! | a step is late or impossible, or its trigger does not come | `player/steps/mod.rs` |
//! | `invariant`, `progress` or `eventually` does not hold | `run/properties.rs` |
//! | `--timeout` expires | `run/mod.rs` |
//! | the main program exits with 0 before the steps are over | `run/exits.rs` |
//! | a program does not connect, reconnect, or read its events | `supervisor/usage.rs` |
//! | two threads multicast on one handle at once | `event-loop/src/program_state.rs` |
//! | `--replay` or `--check-determinism` shows a difference | `cli/src/run/mod.rs` |
//!
//! The other checks are about the [exits](Check::is_of_exit) of programs. A skipped check never
//! changes the exit status, and is printed as a warning.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{Check, Coverage, Observations, Operation, Scenario};

/// The result of one test run: the checks that have held, have failed or were skipped, and the
/// details that explain a failure.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Verdict {
    /// The name of the scenario that has run.
    pub name: String,
    /// The seed that reproduces the run.
    pub seed: u64,
    /// All checks, whether they have held, have failed or were skipped.
    pub checks: Vec<Check>,
    /// The failed checks that are only reported as warnings, and do not fail the run. Only
    /// `quorate serve` has such checks. There an external test controls the cluster, and it may
    /// have made a program exit or misuse corosync on purpose.
    pub tolerated: Vec<Check>,
    /// A text for the user with the backtraces and the core files of crashed programs. It is for
    /// `quorate serve`, which runs a cluster for an external test.
    pub evidence: String,
    /// The exit status of the program that has failed, if one has. As in a shell, it is 128 + N if
    /// signal N has killed the program. It is also 128 + N if signal N has ended the run early.
    pub failed_status: Option<i32>,
    /// What is known about the first program that has failed.
    pub failed_program: Option<FailedProgram>,
    /// Error messages to show with the run's result. They say that a program has failed, that the
    /// run was interrupted, or that a queue of corosync's events has overflowed.
    pub messages: Vec<String>,
    /// A copy of the informational messages that Quorate has printed during the run. An example is
    /// that a program forces the run to use real time instead of virtual time.
    pub notices: Vec<String>,
    /// The operations with which the run has undone the remaining faults after the last step, such
    /// as `heal`, with their virtual times.
    pub repairs: Vec<(Duration, Operation)>,
    pub timeliness: Timeliness,
    /// Whether writing the event log has failed.
    pub is_log_incomplete: bool,
    /// The last part of what the programs have printed, which is shown to explain a failure.
    pub output: String,
    /// Selected lines of the event log that help to explain the run's first failure, such as the
    /// latest changes of the cluster and unusual output of programs. Each line names its origin.
    /// Only runs that `quorate search` starts fill this in.
    pub excerpt: String,
    /// The last few lines that the programs under test have printed before the run's first failure,
    /// for quoting in the failure report. Only runs that `quorate search` starts fill this in.
    pub last_words: String,
    /// How many of the scenario's steps had run by the time that all programs under test had ended.
    /// Later steps cannot have affected any program. It is `None` if a program was still running at
    /// the end of the scenario.
    pub steps_seen: Option<usize>,
    /// Whether the run has disturbed or examined the programs under test at all. That is so if a
    /// scenario step or an injected fault has reached a running program, or if one of the
    /// scenario's checking shell commands has run. If not, a pass proves nothing.
    pub has_tested_programs: bool,
    /// Counts of what the programs under test have experienced in this run: operations such as
    /// `kill`, errors such as `CS_ERR_TRY_AGAIN`, and corosync's events.
    pub coverage: Coverage,
    /// When the steps ran, and which calls and events followed them. `quorate search` uses this to
    /// choose the moments at which further runs inject failures.
    pub observations: Observations,
}

/// What is known about the failure of a program under test, such as its last output and its
/// backtrace.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct FailedProgram {
    /// The number of the scenario's steps that had been executed when this program failed.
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

/// The outcome of a run with regard to its real-time limit `--timeout`: it has ended in time, or it
/// has timed out, with the likely cause.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub enum Timeliness {
    #[default]
    InTime,
    /// The run is merely slow and does not hang. It has exceeded its timeout, but has passed when
    /// `quorate search` repeated it with twice the timeout and no other runs in parallel.
    Slow,
    /// The run has timed out, perhaps only because the machine was too busy, so it may pass when it
    /// is repeated.
    TimedOut,
    /// The run has timed out for a reason that more time or a faster machine would not cure, such
    /// as a deadlock.
    Endless,
}

impl Verdict {
    /// Creates an empty result for a run of `scenario`, which has only the scenario's name and
    /// seed.
    #[must_use]
    pub fn new(scenario: &Scenario) -> Self {
        Self {
            name: scenario.name.clone(),
            seed: scenario.seed,
            ..Self::default()
        }
    }

    /// Returns whether no expectation and no program has failed.
    #[must_use]
    pub fn is_success(&self) -> bool {
        self.failures().next().is_none()
    }

    pub fn failures(&self) -> impl Iterator<Item = &Check> {
        self.checks.iter().filter(|check| check.failure.is_some())
    }

    /// Returns the checks that have failed, without those that are about a program's exit status.
    /// Any of the returned checks makes `quorate run` exit with 123.
    pub fn failed_expectations(&self) -> impl Iterator<Item = &Check> {
        self.failures().filter(|check| !check.is_of_exit)
    }

    /// Returns the failed checks in the order of their times, so that the likely root cause comes
    /// first: a shell command may fail only because a program has crashed before it. After a
    /// timeout the checks are not sorted.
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

    /// Returns whether the run has exceeded its real-time limit, and high load on the test machine
    /// may be the only cause. Such a run is worth repeating before it counts as a failure.
    #[must_use]
    pub fn may_be_load(&self) -> bool {
        self.timeliness == Timeliness::TimedOut
    }

    /// Returns the checks that were skipped, and so have neither held nor failed.
    pub fn skipped(&self) -> impl Iterator<Item = &Check> {
        self.checks.iter().filter(|check| check.skipped.is_some())
    }

    /// Lists what the run has left untested, as one text `NAME: REASON` for each skipped check. The
    /// texts contain no times or nodes, so that `quorate search` can count equal texts over many
    /// runs.
    pub fn unexamined(&self) -> impl Iterator<Item = String> {
        self.checks
            .iter()
            .filter_map(|check| Some(format!("{}: {}", check.name, check.skipped.as_ref()?)))
    }

    /// Returns a message about each failed expectation, with the likely root cause first.
    pub fn expectation_messages(&self) -> impl Iterator<Item = String> {
        let failures = self.failures_by_cause().into_iter();
        failures
            .filter(|check| !check.is_of_exit)
            .map(|check| format!("expectation failed at {:?}: {check}", check.at))
    }

    /// Returns a message about each failed program, and then about each failed expectation.
    pub fn failure_messages(&self) -> impl Iterator<Item = String> {
        let of_programs = self.messages.iter().cloned();
        of_programs.chain(self.expectation_messages())
    }

    /// Returns a warning for the user about each skipped check, and about each failed check that is
    /// `tolerated` and so does not fail the run.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        let tolerated = self.tolerated.iter().map(Check::to_string);
        tolerated.chain(self.skipped().map(Check::warning))
    }

    /// Returns the warnings to print with a failed run, because they may explain the failure. There
    /// is one for each check in `tolerated`, which has failed without failing the run. There is
    /// also one for each check that was skipped because the simulation cannot model what a program
    /// did.
    pub fn limits(&self) -> impl Iterator<Item = String> {
        let tolerated = self.tolerated.iter().map(Check::to_string);
        let limits = self.skipped().filter(|check| check.occasion.is_some());
        tolerated.chain(limits.map(Check::warning))
    }
}
