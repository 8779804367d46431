//! Decides what the end of a program means for its run, in one table.

use nix::sys::signal::Signal;

use super::program::Ended;

/// The exit statuses by which shells and `quorate launch` say that they cannot execute a program.
pub(super) const NOT_EXECUTED: [i32; 2] = [126, 127];

/// What the run has done to a program, and what it permits.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Circumstances<'a> {
    /// The signal by which a step has told it to end.
    pub(super) told: Option<Signal>,
    /// The signals by which the run ends.
    pub(super) ending: &'a [Signal],
    /// Whether it may exit with an error because it is restarted, as a service may that leaves reconnecting to systemd.
    pub(super) may_exit: bool,
}

/// The meaning of a program's end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// It has succeeded, or ended as it was told to.
    Finished,
    /// It has not failed, and `restart_after` applies.
    Interrupted,
    /// It has failed, and `restart_after` applies.
    Failed,
    /// It has failed, and is not restarted.
    FailedForGood,
}

impl Verdict {
    pub(super) fn of(ended: Ended, circumstances: Circumstances<'_>) -> Self {
        use Signal::{SIGKILL, SIGTERM};
        let Circumstances {
            told,
            ending,
            may_exit,
        } = circumstances;
        match (ended.code, ended.signal(), told) {
            (0, ..) => Self::Finished,
            (_, Some(signal), _) if ending.contains(&signal) => Self::Finished,
            (_, _, Some(SIGKILL)) => Self::Interrupted,
            (_, None | Some(SIGTERM), Some(SIGTERM)) => Self::Finished,
            (code, ..) if NOT_EXECUTED.contains(&code) => Self::FailedForGood,
            // As with systemd's Restart=on-failure.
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
    use Signal::{SIGKILL, SIGTERM};
    use Verdict::{Failed, FailedForGood, Finished, Interrupted};

    #[test]
    fn verdict_depends_on_status_and_circumstances() {
        let plain = Circumstances::default();
        let columns = [
            plain,
            Circumstances {
                may_exit: true,
                ..plain
            },
            Circumstances {
                told: Some(SIGTERM),
                ..plain
            },
            Circumstances {
                told: Some(SIGKILL),
                ..plain
            },
            Circumstances {
                ending: &[SIGTERM],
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
                columns.map(|column| Verdict::of(ended, column)),
                expected,
                "{code}"
            );
        }
    }
}
