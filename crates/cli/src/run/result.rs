//! What a run tells the `quorate search` that has started it.

use std::fs::File;
use std::io;
use std::os::fd::AsFd as _;

use quorate_programs::Exits;
use quorate_scenario::{Check, Coverage, Observations, Report};
use quorate_timeline::FailureExcerpt;
use serde::{Deserialize, Serialize};

/// The result of a run, as JSON on its standard output.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RunResult {
    /// The earliest first.
    pub(crate) failures: Vec<FailedCheck>,
    /// The summaries of the checks that have examined nothing.
    pub(crate) skipped: Vec<String>,
    pub(crate) has_timed_out: bool,
    /// The number of steps that had run when the last program ended, if that was before the end.
    pub(crate) steps_seen: Option<usize>,
    /// See [`Exits::reason`].
    pub(crate) reason: Option<String>,
    /// See [`Exits::messages`] and [`Exits::sanitizer_report`].
    pub(crate) messages: Vec<String>,
    pub(crate) sanitizer_report: String,
    /// The labelled lines that lead to the first failure.
    pub(crate) excerpt: String,
    pub(crate) coverage: Coverage,
    pub(crate) observations: Observations,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FailedCheck {
    /// The same for the same failure in another history.
    pub(crate) summary: String,
    /// What the check's command printed, or the details that the summary leaves out.
    pub(crate) output: String,
    /// Whether a command has printed that.
    pub(crate) is_command: bool,
}

impl RunResult {
    pub(super) fn of(
        report: &Report,
        exits: &Exits,
        excerpt: &FailureExcerpt,
        coverage: Coverage,
        observations: Observations,
    ) -> Self {
        let mut failures = Vec::from_iter(report.failures());
        // A property may fail only because a program has crashed before it. A timeout ends the programs itself.
        if !exits.has_timed_out {
            failures.sort_by_key(|check| (check.at, !exits.checks.contains(check)));
        }
        let excerpt = if failures.is_empty() {
            String::new()
        } else {
            excerpt.text()
        };
        let failures = failures.into_iter().map(|check| FailedCheck {
            summary: check.summary(),
            is_command: check.command.is_some(),
            output: match (&check.command, &check.summary) {
                (Some(command), _) => command.output.clone(),
                (None, Some(_)) if exits.has_timed_out || exits.failure.is_none() => {
                    format!("{check}\n")
                }
                (None, _) => String::new(),
            },
        });
        Self {
            failures: failures.collect(),
            skipped: report.skipped().map(Check::summary).collect(),
            has_timed_out: exits.has_timed_out,
            steps_seen: exits.steps_seen,
            reason: exits.reason.clone(),
            messages: exits.messages.clone(),
            sanitizer_report: exits.sanitizer_report.clone(),
            excerpt,
            coverage,
            observations,
        }
    }
}

/// Reserves standard output for the result. Programs print to standard error instead.
pub(super) fn take_standard_output() -> io::Result<File> {
    let result = io::stdout().as_fd().try_clone_to_owned()?;
    nix::unistd::dup2_stdout(io::stderr())?;
    Ok(result.into())
}
