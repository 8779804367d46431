//! Handles the exit of a program: judges it, keeps the evidence of a failure, and schedules the
//! restart.

use std::time::Duration;

use quorate_event_loop::Testbed;
use quorate_event_loop::evidence::{Backtrace, CoreFile, is_crash};
use quorate_scenario::Allowed;
use quorate_scenario::log::LogEvent;

use super::exit_kind::{Circumstances, ExitKind};
use super::program::{Ended, Program};
use super::sanitizers::SanitizerReport;
use super::{Supervisor, backtrace_file, sanitizer_log, usage};
use crate::syslog::Syslog;

/// After this many failures in a row, a program is no longer restarted. The run has failed anyway,
/// and more failures would bury the first.
const MAX_FAILURES: u32 = 3;

/// Only a failure within this virtual time after a program's start counts towards `MAX_FAILURES`,
/// as a sign of a crash loop.
const START_TIME: Duration = Duration::from_secs(10);

/// The exit status that is assumed for a program which has a sanitizer's report but no error
/// status. ThreadSanitizer uses the same number.
const REPORTED: i32 = 66;

impl Supervisor<'_> {
    /// Prints the last output of a program that has ended with `code`, judges the exit, and
    /// schedules the restart.
    pub(super) fn record_exit(&mut self, testbed: &mut Testbed<'_>, index: usize, code: i32) {
        self.output.borrow_mut().close(index);
        self.forward(testbed);
        Syslog::receive_all(&mut self.environments.syslogs);
        self.show_syslog(testbed);

        let program = &mut self.all[index];
        testbed.program_ended(program.spec.node, code);
        program.child = None;
        let circumstances = Circumstances {
            step_signal: program.life.step_signal,
            shutdown_signals: &self.shutdown_signals,
            may_exit: may_exit(testbed, program),
        };
        let background = &program.life.background;
        // If only helpers were left, the program has already ended with its last process that
        // counts.
        let ended = match (background.status, background.last_exit) {
            (None, Some(exit)) => exit,
            (status, _) => Ended {
                is_of_orphan: status.is_some(),
                ..Ended::now(code, testbed)
            },
        };
        program.life.ended = Some(ended);
        // Note whether any operation has hit the cluster while this program was running.
        let steps = &self.scenario.steps[program.life.steps_before..ended.steps];
        self.has_met_operation |=
            !program.spec.is_client && steps.iter().any(|step| step.operation.is_some());

        // Only the program's first failure is kept.
        let kind = ExitKind::of(ended, circumstances);
        let mut has_failed = kind.is_failure();
        if program.failure.is_none() {
            self.keep_evidence(testbed, index, ended);
            let program = &mut self.all[index];
            // If the exit itself is no failure, only a sanitizer's report can make it one.
            let code = if has_failed { code } else { REPORTED };
            let at = program.reported_at.unwrap_or(ended.at);
            has_failed |= program.report.is_some();
            program.failure = has_failed.then_some(Ended { code, at, ..ended });
        }

        let program = &mut self.all[index];
        // Schedule the restart, unless the program keeps failing right after its start.
        let is_unexpected = has_failed && self.scenario.exit_code != Some(code);
        if is_unexpected && ended.at < program.life.began_at + START_TIME {
            program.failures_in_a_row += 1;
        } else {
            program.failures_in_a_row = 0;
        }
        program.restart_at = None;
        if self.shutdown_signals.is_empty() {
            program.first_end.get_or_insert(ended);
            if kind.permits_restart() && program.failures_in_a_row < MAX_FAILURES {
                program.restart_at = program.spec.restart_after.map(|after| ended.at + after);
            }
        }
        if self.scenario.schedule.is_seeded() {
            testbed.log_event(program.spec.node, exit_event(program, ended, has_failed));
        }
        self.register(testbed);
    }

    /// Saves what could explain a program's exit: its last line, a sanitizer's report, and after a
    /// crash the backtrace and the core file.
    fn keep_evidence(&mut self, testbed: &Testbed<'_>, index: usize, ended: Ended) {
        let program = &mut self.all[index];
        let output = self.output.borrow().last_of(index);
        let log = sanitizer_log(testbed, index);
        let backtrace = Backtrace::take(&backtrace_file(testbed, index));
        program.report = SanitizerReport::find(&log, &output);
        let last_line = output.trim_end().lines().last().unwrap_or_default();
        program.last_line = match self.environments.syslogs.get(&program.spec.node) {
            Some(syslog) => syslog.last_words(last_line, ended.at),
            None => last_line.to_owned(),
        };
        if ended.signal().is_some_and(is_crash) {
            program.backtrace = backtrace;
            program.core_file = program
                .life
                .launched
                .map(|start| CoreFile::since(start, &log));
        }
    }
}

/// Returns whether a program may exit with an error and rely on its restart, as after losing
/// corosync or its disk.
fn may_exit(testbed: &mut Testbed<'_>, program: &Program) -> bool {
    program.spec.restart_after.is_some()
        && (testbed.state.scenario.allow.contains(&Allowed::Restart)
            || usage::lacks_corosync(testbed, program)
            || testbed
                .state
                .has_disk_failed(program.spec.node, program.life.began_at))
}

fn exit_event(program: &Program, ended: Ended, has_failed: bool) -> LogEvent {
    let mut text = match ended.signal() {
        Some(signal) => format!("was killed by {signal}"),
        None => format!("exited with {}", ended.code),
    };
    let failures = program.failures_in_a_row;
    if failures >= MAX_FAILURES && program.spec.restart_after.is_some() {
        text += &format!("; it has failed {failures} times in a row, and is not restarted");
    }
    LogEvent::ProgramEnded {
        program: program.spec.name.clone(),
        status: ended.code,
        text,
        failed: has_failed,
    }
}
