//! What a run tells the `quorate search` that has started it.

use std::fs::File;
use std::io;
use std::os::fd::AsFd as _;

use quorate_programs::Exits;
use quorate_scenario::{Check, Coverage, Observations, Report};
use serde::{Deserialize, Serialize};

/// The result of a run, as JSON on its standard output.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RunResult {
    /// In the order of the report.
    pub(crate) failures: Vec<FailedCheck>,
    /// The summaries of the checks that have examined nothing.
    pub(crate) skipped: Vec<String>,
    pub(crate) has_timed_out: bool,
    /// The number of steps that had run when the last program ended, if that was before the end.
    pub(crate) steps_seen: Option<usize>,
    /// See [`Exits::reason`].
    pub(crate) reason: Option<String>,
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
        coverage: Coverage,
        observations: Observations,
    ) -> Self {
        let failures = report.failures().map(|check| FailedCheck {
            summary: check.summary(),
            is_command: check.command.is_some(),
            output: match (&check.command, &check.summary) {
                (Some(command), _) => command.output.clone(),
                (None, Some(_)) => format!("{check}\n"),
                (None, None) => String::new(),
            },
        });
        Self {
            failures: failures.collect(),
            skipped: report.skipped().map(Check::summary).collect(),
            has_timed_out: exits.has_timed_out,
            steps_seen: exits.steps_seen,
            reason: exits.reason.clone(),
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
