//! Defines the exit statuses of the command, and the error type that carries an exit status.

use std::ffi::OsStr;
use std::path::Path;
use std::process::ExitCode;

use quorate_scenario::Verdict;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exit {
    Success,
    /// The subcommand could not do what the user asked for.
    Failure,
    /// `quorate check --strict` has found a dangerous setting, or an edit of corosync.conf that is
    /// not known to be safe.
    Advice,
    /// `quorate check` has found that corosync would refuse the configuration file.
    Refused,
    /// `quorate status` has found that the local node is not quorate.
    NotQuorate,
    /// `quorate fence --action status` has found that the node has no power.
    PoweredOff,
    /// An argument, or a file that an argument names, is invalid.
    Usage,
    /// No cluster is running under the name that the subcommand should use.
    NoCluster,
    /// A test has failed, such as an expectation or a property of a run, or a history of a search.
    Expectation,
    /// Quorate itself has failed, or has no verdict on the user's programs.
    Internal,
    /// The user's program cannot be executed.
    NotRunnable,
    /// The user's program was not found.
    NotFound,
    /// The exit status of the user's program is passed on. As in a shell, signal N gives 128 + N.
    Program(u8),
}

impl Exit {
    pub(crate) fn is_success(self) -> bool {
        matches!(self, Self::Success | Self::Program(0))
    }

    /// Returns the exit status for the verdict of a `quorate run` or `quorate serve`: 125 if it is
    /// void, else 123 if an expectation has failed, else 125 if the event log is incomplete, else the status of a failed
    /// program, or 0. A run for which the machine has lacked memory, descriptors or disk space has
    /// no verdict, and ends with the status 125.
    ///
    /// A run also ends with 123 if a failed program's own status is 123; the run then prints no
    /// "expectation failed".
    pub(crate) fn of_run(verdict: &Verdict) -> Self {
        if verdict.is_void() {
            Self::Internal
        } else if verdict.failed_expectations().next().is_some() {
            Self::Expectation
        } else if verdict.is_log_incomplete {
            Self::Internal
        } else if let Some(status) = verdict.failed_status {
            Self::Program(status as u8)
        } else if verdict.is_success() {
            Self::Success
        } else {
            Self::Expectation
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
            // env(1) and timeout(1) use these three statuses with the same meanings.
            Exit::Internal => 125,
            Exit::NotRunnable => 126,
            Exit::NotFound => 127,
            Exit::Program(status) => status,
        })
    }
}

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

    /// Converts the error of a failed `exec` of `program`. If the user has forgotten the `./`
    /// before a file in the working directory, the message says so.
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
