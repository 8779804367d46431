//! Decides whether a process is broken, whoever has started it.
//!
//! The supervisor fills a [`Record`] from a launcher's exit status, and `unsupervised_exits` from
//! the preload library's reports. [`Record::breach`] is the table that quorate(1) prints under
//! "The verdict".

use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_scenario::{Allowed, Check, Failure, Misuse, NodeId, ProgramEnd};

use crate::evidence::crash_of;

/// The virtual time that a program gets from SIGTERM to SIGKILL by default, as from systemd.
pub const TIME_TO_STOP: Duration = Duration::from_secs(90);

/// What messages call a process that a program has left behind.
pub const ORPHAN: &str = "a process in its background";

/// What is known about one process.
#[derive(Clone, Debug, Default)]
pub struct Record {
    pub node: NodeId,
    pub name: String,
    /// The virtual time of the process's end or misuse.
    pub at: Duration,
    pub role: Role,
    /// Whether the status is that of a process which the program has left in the background.
    pub is_of_orphan: bool,
    /// The exit status as a shell shows it, or `None` if the process runs or the status is unknown.
    pub status: Option<i32>,
    /// One line of a sanitizer's report.
    pub report: Option<String>,
    pub ended_by: EndedBy,
    pub collector: Collector,
    /// Whether the process has lost corosync or its disk, and may end for that reason.
    pub has_lost_service: bool,
    /// How many steps have run without the process, if it had to last until the last one.
    pub missed_steps: usize,
    pub misuse: Option<Misuse>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// A program under test that nothing starts again after an error.
    #[default]
    Program,
    /// A program that `restart_after` or a test can start again.
    Restartable,
    /// A worker or a tool, whose exit status is an answer to its parent.
    Helper,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EndedBy {
    #[default]
    Itself,
    /// A step, the test or the end of the run has sent a signal that explains the status.
    Request,
    /// The process was still running this long after the final SIGTERM.
    Timeout(Duration),
}

/// Who has got the exit status of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Collector {
    /// Quorate, or nobody.
    #[default]
    Nobody,
    /// A parent that need not have looked at it, such as a shell or a test that only tidies up.
    Parent,
    /// The test, which has asked for it.
    Test,
}

/// A way in which a process is broken.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Breach {
    /// A crash, a sanitizer's report or an error status.
    End(ProgramEnd),
    LateStop(Duration),
    EarlyExit,
    Misuse(Misuse),
}

impl Record {
    /// Returns how the process is broken, with the word of `allow` that would excuse it.
    #[must_use]
    pub fn breach(&self, allowed: &[Allowed]) -> Option<(Breach, Option<Allowed>)> {
        let status = self.status.unwrap_or(0);
        let crash = crash_of(status);
        let is_signal = (129..255).contains(&status);
        let has_failed = status != 0 && (!is_signal || crash.is_some());
        let is_collected = self.collector != Collector::Nobody && status != 0;
        let of_worker = is_collected.then_some(Allowed::WorkerCrash);
        let end = Breach::End(end_with(status));
        let row = if self.collector == Collector::Test && has_failed {
            return None;
        } else if let Some(report) = &self.report {
            let end = ProgramEnd::Sanitizer(report.clone());
            (Breach::End(end), of_worker)
        } else if let EndedBy::Timeout(limit) = self.ended_by {
            (Breach::LateStop(limit), None)
        } else if status == 128 + Signal::SIGABRT as i32 && allowed.contains(&Allowed::Abort) {
            return None;
        } else if crash.is_some() {
            (end, of_worker)
        } else if self.ended_by == EndedBy::Request
            || self.role == Role::Helper
            || (self.collector == Collector::Test && status != 0)
            || (self.has_lost_service && !is_signal)
        {
            return None;
        } else if status != 0 {
            let is_restartable = self.role == Role::Restartable;
            (end, is_restartable.then_some(Allowed::Restart))
        } else if self.missed_steps > 0 {
            (Breach::EarlyExit, None)
        } else {
            let misuse = self.misuse.clone()?;
            (Breach::Misuse(misuse.clone()), Some(misuse.allowed_by()))
        };
        let is_allowed = row.1.is_some_and(|word| allowed.contains(&word));
        (!is_allowed).then_some(row)
    }

    /// Returns a failed check if the process is broken.
    #[must_use]
    pub fn check(&self, allowed: &[Allowed]) -> Option<Check> {
        let (breach, word) = self.breach(allowed)?;
        let (name, node) = (self.name.clone(), self.node.0);
        let (rule, mut text, cause) = match breach {
            Breach::End(end) => {
                let subject = if self.is_of_orphan { ORPHAN } else { "it" };
                let text = format!("{subject} {end}");
                (
                    "exits successfully",
                    text,
                    Some(Failure::Program { name, end }),
                )
            }
            Breach::LateStop(limit) => {
                let text = format!("it had not stopped {limit:?} after SIGTERM");
                let cause = self
                    .status
                    .map(end_with)
                    .map(|end| Failure::Program { name, end });
                ("stops in time", text, cause)
            }
            Breach::EarlyExit => {
                let text = format!(
                    "it ended with 0, and {}; if that is intended, add `exit_code = 0` to `[expect]`",
                    describe_missed_steps(self.missed_steps)
                );
                let cause = Failure::EarlyExit { name };
                ("runs until the scenario is over", text, Some(cause))
            }
            Breach::Misuse(misuse) => {
                let (rule, text) = (misuse.rule(), misuse.to_string());
                (rule, text, Some(Failure::Misuse { name, node, misuse }))
            }
        };
        if let (Some(word), Some(Failure::Program { .. })) = (word, &cause) {
            text += &format!("; if that is intended, {}", word.advice());
        }
        let title = format!("node {node}: {}: {rule}", self.name);
        Some(Check {
            is_of_exit: matches!(cause, Some(Failure::Program { .. })),
            cause,
            ..Check::new(title, self.at, Some(text))
        })
    }
}

/// Describes an exit status for a message, as in `ended with 139 (SIGSEGV)`.
#[must_use]
pub fn end_with(status: i32) -> ProgramEnd {
    let signal = Signal::try_from(status - 128).ok();
    ProgramEnd::Status(status, signal.map(|it| it.to_string()))
}

#[must_use]
pub fn describe_missed_steps(steps: usize) -> String {
    let s = if steps == 1 { "" } else { "s" };
    format!("{steps} step{s} ran without it")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns `-` if the record passes, and otherwise the word that excuses it or `fails`.
    fn result(record: &Record) -> &'static str {
        let Some((_, word)) = record.breach(&[]) else {
            return "-";
        };
        let is_excused = record.breach(&Allowed::ALL).is_none();
        assert!(is_excused || word.is_none(), "{record:?}");
        word.map_or("fails", Allowed::name)
    }

    #[test]
    #[rustfmt::skip]
    fn end_depends_on_who_has_the_status() {
        for (status, has_report, expected) in [
            (None,      false, ["-",       "-",            "-"]),
            (Some(0),   false, ["-",       "-",            "-"]),
            (Some(3),   false, ["restart", "restart",      "-"]),
            (Some(134), false, ["fails",   "worker-crash", "-"]),
            (Some(139), false, ["fails",   "worker-crash", "-"]),
            (Some(141), false, ["restart", "restart",      "-"]),
            (Some(255), false, ["restart", "restart",      "-"]),
            (None,      true,  ["fails",   "fails",        "fails"]),
            (Some(0),   true,  ["fails",   "fails",        "fails"]),
            (Some(1),   true,  ["fails",   "worker-crash", "-"]),
            (Some(137), true,  ["fails",   "worker-crash", "worker-crash"]),
        ] {
            let found = [Collector::Nobody, Collector::Parent, Collector::Test].map(|collector| {
                let (role, report) = (Role::Restartable, has_report.then(String::new));
                result(&Record { status, report, collector, role, ..Record::default() })
            });
            assert_eq!(found, expected, "{status:?} {has_report}");
        }
    }

    #[test]
    #[rustfmt::skip]
    fn end_depends_on_circumstances() {
        let plain = Record::default;
        let columns = [
            plain(),
            Record { role: Role::Helper, ..plain() },
            Record { has_lost_service: true, missed_steps: 1, ..plain() },
            Record { ended_by: EndedBy::Request, missed_steps: 1, ..plain() },
            Record { ended_by: EndedBy::Timeout(TIME_TO_STOP), ..plain() },
            Record { missed_steps: 1, ..plain() },
            Record { misuse: Some(Misuse::StoppedReading), ..plain() },
        ];
        for (status, expected) in [
            (0,   ["-",     "-",     "-",     "-",     "fails", "fails", "unread-events"]),
            (1,   ["fails", "-",     "-",     "-",     "fails", "fails", "fails"]),
            (139, ["fails", "fails", "fails", "fails", "fails", "fails", "fails"]),
            (143, ["fails", "-",     "fails", "-",     "fails", "fails", "fails"]),
        ] {
            let status = Some(status);
            let found = columns.clone().map(|column| result(&Record { status, ..column }));
            assert_eq!(found, expected, "{status:?}");
        }
    }

    #[test]
    fn allowed_abort_excuses_nothing_else() {
        for (status, report, passes) in [
            (134, None, true),
            (139, None, false),
            (134, Some(""), false),
        ] {
            let record = Record {
                status: Some(status),
                report: report.map(str::to_owned),
                ..Record::default()
            };
            assert_eq!(record.breach(&[Allowed::Abort]).is_none(), passes);
        }
    }
}
