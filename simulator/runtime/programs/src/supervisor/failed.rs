//! Keeps a program's first failure: the judge's check, and the evidence that may explain it.

use nix::sys::signal::Signal;
use quorate_event_loop::evidence::{Backtrace, CoreFile, is_crash};
use quorate_event_loop::judge::{Record, describe_missed_steps, end_with};
use quorate_scenario::{Check, FailedProgram, ProgramEnd};

use super::sanitizers::SanitizerReport;
use super::{Ended, Program};

#[derive(Debug)]
pub(crate) struct Failed {
    pub(crate) ended: Ended,
    pub(crate) check: Check,
    pub(crate) report: Option<SanitizerReport>,
    pub(crate) last_line: String,
    pub(crate) core_file: Option<CoreFile>,
    pub(crate) backtrace: Backtrace,
    /// Whether the program was killed because it had not exited in time after SIGTERM.
    pub(crate) is_late: bool,
}

impl Failed {
    /// Judges an exit by its status alone, whoever has caused it.
    pub(crate) fn of_status(program: &Program, ended: Ended) -> Option<Self> {
        let record = Record {
            status: Some(ended.code),
            ..program.record(ended.at)
        };
        Some(Self {
            ended,
            check: record.check(&[])?,
            report: None,
            last_line: String::new(),
            core_file: None,
            backtrace: Backtrace::default(),
            is_late: false,
        })
    }

    /// Returns whether the scenario's `exit_code` expects this failure. That key never excuses a
    /// sanitizer's report.
    pub(crate) fn is_expected(&self, exit_code: Option<i32>) -> bool {
        self.report.is_none() && Some(self.ended.code) == exit_code
    }

    /// Says which process has failed, how and when, and appends what may explain the failure.
    pub(crate) fn message(&self, missed_steps: usize) -> String {
        let ended = self.ended;
        let end = match &self.report {
            Some(report) => ProgramEnd::Sanitizer(report.summary.clone()),
            None => end_with(ended.code),
        };
        let subject = ended.subject().map_or_default(|it| format!("{it} "));
        let mut message = format!("{subject}{end} at {:?}", ended.at);
        if missed_steps > 0 {
            message += ", before the scenario was over: ";
            message += &describe_missed_steps(missed_steps);
        }
        message.extend(self.core_file.as_ref().map(|core| format!("; {core}")));
        if let (Some(text), true) = (&self.check.failure, self.is_late) {
            message += &format!("; {text}");
        }
        // A process in the background may be a helper that a script has forgotten.
        if ended.is_of_orphan && !ended.signal().is_some_and(is_crash) {
            message +=
                "; a script that leaves such a process behind can `kill` it and `wait` for it";
        }
        message
    }

    /// Returns the details for the verdict. Looking up the names of a backtrace is slow.
    pub(crate) fn evidence(&self) -> FailedProgram {
        let backtrace = self.backtrace.clone().with_names();
        // A program that exits or aborts has usually printed the reason. After any other signal,
        // its last line is unrelated.
        let has_said_why =
            self.report.is_none() && matches!(self.ended.signal(), None | Some(Signal::SIGABRT));
        FailedProgram {
            steps_run: self.ended.steps,
            last_line: String::from(if has_said_why { &self.last_line } else { "" }),
            sanitizer_report: self.report.iter().map(|it| it.text.as_str()).collect(),
            has_outlasted_stop: self.is_late,
            crash_site: backtrace.place(),
            backtrace: backtrace.to_string(),
        }
    }
}
