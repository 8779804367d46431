//! The exit statuses of the command.

use std::ffi::OsStr;
use std::path::Path;
use std::process::ExitCode;

use quorate_scenario::Verdict;

/// How a subcommand ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    Success,
    /// It could not do what it was asked to.
    Failure,
    /// `check --strict` has advice.
    Advice,
    /// `check`: corosync refuses the file.
    Refused,
    /// `status`: the node is not quorate.
    NotQuorate,
    /// `fence`: the node has no power.
    PoweredOff,
    /// Invalid arguments or files.
    Usage,
    /// There is no cluster of this name.
    NoCluster,
    /// An expectation did not hold.
    Expectation,
    /// quorate itself failed.
    Internal,
    /// A program cannot be executed.
    NotRunnable,
    /// A program was not found.
    NotFound,
    /// The status of a program, as a shell shows it.
    Program(u8),
}

impl Exit {
    pub(crate) fn is_success(self) -> bool {
        matches!(self, Self::Success | Self::Program(0))
    }

    /// Returns the status of a `quorate run` or `quorate serve` that has reached a verdict. A run
    /// for which the machine has lacked memory, descriptors or disk space has none, and ends with
    /// 125.
    ///
    /// The header of `simulator/model/scenario/src/verdict.rs` lists the expectations that give
    /// 123. A run also ends with 123 if a failed program's own status is 123; it then prints no
    /// "expectation failed".
    pub(crate) fn of_run(verdict: &Verdict) -> Self {
        if verdict.failed_expectations().next().is_some() {
            Self::Expectation
        } else if verdict.is_log_incomplete {
            Self::Internal
        } else if let Some(status) = verdict.failed_status {
            Self::Program(status as u8)
        } else {
            Self::Success
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(match exit {
            Exit::Success => 0,
            Exit::Failure | Exit::Advice => 1,
            Exit::Refused | Exit::NotQuorate | Exit::PoweredOff => 2,
            // EX_USAGE and EX_UNAVAILABLE of sysexits.h.
            Exit::Usage => 64,
            Exit::NoCluster => 69,
            Exit::Expectation => 123,
            // As env(1) and timeout(1).
            Exit::Internal => 125,
            Exit::NotRunnable => 126,
            Exit::NotFound => 127,
            Exit::Program(status) => status,
        })
    }
}

/// The error with which a subcommand fails, and the exit status that it gives.
#[derive(Debug)]
pub(crate) struct CommandError {
    pub(crate) cause: anyhow::Error,
    pub(crate) exit: Exit,
}

impl CommandError {
    pub(crate) fn new(cause: impl Into<anyhow::Error>, exit: Exit) -> Self {
        Self {
            cause: cause.into(),
            exit,
        }
    }

    pub(crate) fn usage(cause: impl Into<anyhow::Error>) -> Self {
        Self::new(cause, Exit::Usage)
    }

    /// A program has not been started.
    pub(crate) fn not_executed(program: &OsStr, error: std::io::Error) -> Self {
        let exit = match error.kind() {
            std::io::ErrorKind::NotFound => Exit::NotFound,
            _ => Exit::NotRunnable,
        };
        let name = program.to_string_lossy();
        if exit == Exit::NotFound && !name.contains('/') && Path::new(program).is_file() {
            return Self::new(
                anyhow::anyhow!("{name} is not in PATH; write ./{name}"),
                exit,
            );
        }
        Self::new(anyhow::Error::new(error).context(name.into_owned()), exit)
    }

    pub(crate) fn internal(cause: impl Into<anyhow::Error>) -> Self {
        Self::new(cause, Exit::Internal)
    }
}

impl From<anyhow::Error> for CommandError {
    fn from(cause: anyhow::Error) -> Self {
        Self::new(cause, Exit::Failure)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_scenario::Check;
    use std::time::Duration;

    #[test]
    fn expectation_outranks_incomplete_log_which_outranks_program() {
        let failed = Check::new("check", Duration::ZERO, Some("failed".to_owned()));
        let mut verdict = Verdict::default();
        verdict
            .checks
            .push(Check::skipped("check", Duration::ZERO, "skipped"));
        assert_eq!(Exit::of_run(&verdict), Exit::Success);
        verdict.failed_status = Some(7);
        verdict.checks.push(Check {
            is_of_exit: true,
            ..failed.clone()
        });
        assert_eq!(Exit::of_run(&verdict), Exit::Program(7));
        verdict.is_log_incomplete = true;
        assert_eq!(Exit::of_run(&verdict), Exit::Internal);
        verdict.checks.push(failed);
        assert_eq!(Exit::of_run(&verdict), Exit::Expectation);
    }
}
