//! Decides whether the exit of a program is a failure, and whether the program is restarted.

use nix::sys::signal::Signal;

use super::program::Ended;

/// The exit statuses by which shells and `quorate launch` say that they cannot execute a program.
pub(super) const NOT_EXECUTED: [i32; 2] = [126, 127];

/// The facts, besides its exit status, that decide whether a program's exit is a failure.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Circumstances<'a> {
    /// The signal with which a step has ended the program, or has asked it to end.
    pub(super) step_signal: Option<Signal>,
    /// The signals that have been used to end the whole run.
    pub(super) shutdown_signals: &'a [Signal],
    /// Whether an error status is excused. The program must have a `restart_after`, and either it
    /// has lost corosync or its disk, or the scenario allows restarts. Such a program is like a
    /// service that exits and lets systemd restart it instead of reconnecting.
    pub(super) may_exit: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ExitKind {
    /// The program has succeeded, or has ended because of a step's SIGTERM or the end of the run.
    /// It is not restarted.
    Finished,
    /// The program has not failed: a step has killed it, or its error status or abort is excused.
    /// It is restarted if it has `restart_after`.
    Interrupted,
    /// The program has failed, and is restarted if it has `restart_after`.
    Failed,
    /// The program has failed, and is not restarted.
    FailedForGood,
}

impl ExitKind {
    /// Classifies an exit by its status, and by the signals that the program was sent.
    pub(super) fn of(ended: Ended, circumstances: Circumstances<'_>) -> Self {
        use Signal::{SIGKILL, SIGTERM};
        let Circumstances {
            step_signal,
            shutdown_signals,
            may_exit,
        } = circumstances;
        // The columns are the exit status, the signal that has killed the program, and the signal
        // that a step has sent.
        match (ended.code, ended.signal(), step_signal) {
            (0, ..) => Self::Finished,
            (_, Some(signal), _) if shutdown_signals.contains(&signal) => Self::Finished,
            (_, _, Some(SIGKILL)) => Self::Interrupted,
            (_, None | Some(SIGTERM), Some(SIGTERM)) => Self::Finished,
            (_, _, Some(SIGTERM)) if ended.is_allowed_abort => Self::Finished,
            _ if ended.is_allowed_abort => Self::Interrupted,
            (code, ..) if NOT_EXECUTED.contains(&code) => Self::FailedForGood,
            // Like systemd's Restart=on-failure, the run does not restart a program that SIGTERM
            // has killed.
            (_, Some(SIGTERM), _) => Self::FailedForGood,
            (_, None, _) if may_exit => Self::Interrupted,
            _ => Self::Failed,
        }
    }

    pub(super) fn is_failure(self) -> bool {
        matches!(self, Self::Failed | Self::FailedForGood)
    }

    pub(super) fn permits_restart(self) -> bool {
        matches!(self, Self::Interrupted | Self::Failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ExitKind::{Failed, FailedForGood, Finished, Interrupted};
    use Signal::{SIGKILL, SIGTERM};

    #[test]
    fn kind_depends_on_status_and_circumstances() {
        let plain = Circumstances::default();
        let columns = [
            plain,
            Circumstances {
                may_exit: true,
                ..plain
            },
            Circumstances {
                step_signal: Some(SIGTERM),
                ..plain
            },
            Circumstances {
                step_signal: Some(SIGKILL),
                ..plain
            },
            Circumstances {
                shutdown_signals: &[SIGTERM],
                ..plain
            },
        ];
        for (code, expected) in [
            (0, [Finished; 5]),
            (1, [Failed, Interrupted, Finished, Interrupted, Failed]),
            (
                127,
                [
                    FailedForGood,
                    FailedForGood,
                    Finished,
                    Interrupted,
                    FailedForGood,
                ],
            ),
            (139, [Failed, Failed, Failed, Interrupted, Failed]),
            (
                143,
                [
                    FailedForGood,
                    FailedForGood,
                    Finished,
                    Interrupted,
                    Finished,
                ],
            ),
        ] {
            let ended = Ended {
                code,
                ..Ended::default()
            };
            assert_eq!(
                columns.map(|column| ExitKind::of(ended, column)),
                expected,
                "{code}"
            );
        }
    }
}
