//! What a run tells the `quorate search` that has started it.

use std::fs::File;
use std::io;
use std::os::fd::AsFd as _;

use quorate_scenario::Report;
use serde::{Deserialize, Serialize};

/// The result of a run, as JSON on its standard output.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RunResult {
    /// In the order of the report.
    pub(crate) failures: Vec<FailedCheck>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FailedCheck {
    /// The same for the same failure in another history.
    pub(crate) summary: String,
    /// What the check's command printed.
    pub(crate) output: String,
}

impl RunResult {
    pub(super) fn of(report: &Report) -> Self {
        let failures = report.failures().map(|check| FailedCheck {
            summary: check.summary(),
            output: check
                .command
                .iter()
                .map(|command| command.output.as_str())
                .collect(),
        });
        let failures = failures.collect();
        Self { failures }
    }
}

/// Reserves standard output for the result. Programs print to standard error instead.
pub(super) fn take_standard_output() -> io::Result<File> {
    let result = io::stdout().as_fd().try_clone_to_owned()?;
    nix::unistd::dup2_stdout(io::stderr())?;
    Ok(result.into())
}
