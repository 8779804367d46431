//! Handles the exit of a program: judges it, keeps the evidence of a failure, and schedules the
//! restart.

use std::time::Duration;

use nix::sys::signal::Signal::{SIGKILL, SIGTERM};
use quorate_event_loop::Testbed;
use quorate_event_loop::evidence::{Backtrace, CoreFile, is_crash};
use quorate_event_loop::judge::{self, EndedBy, Record, has_lost_corosync};
use quorate_scenario::DaemonState;
use quorate_scenario::log::LogEvent;

use super::failed::Failed;
use super::program::{Ended, Program};
use super::sanitizers::SanitizerReport;
use super::{Supervisor, backtrace_file, sanitizer_log, usage};
use crate::launch::Leftovers;
use crate::syslog::Syslog;

/// The exit statuses by which shells and `quorate launch` say that they cannot execute a program.
pub(super) const NOT_EXECUTED: [i32; 2] = [126, 127];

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

        let is_running = self.shutdown_signals.is_empty();
        let record = self.exit_record(testbed, index, ended);
        let program = &mut self.all[index];
        // `restart_after` brings a program back after an error, and has its own delay.
        let is_restarted = program.spec.restart_after.is_some() && code != 0;
        if record.has_lost_service && record.ended_by == EndedBy::Itself && !is_restarted {
            program.life.has_followed_corosync = is_running;
            program.life.awaits_corosync = is_running;
        }

        // Only the program's first failure is kept.
        let mut has_failed = record.breach(&self.scenario.allow).is_some();
        if program.failure.is_none() {
            self.all[index].failure = self.examine(testbed, index, ended, record);
            has_failed = self.all[index].failure.is_some();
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
        if is_running {
            program.first_end.get_or_insert(ended);
            if permits_restart(program, ended, has_failed)
                && program.failures_in_a_row < MAX_FAILURES
            {
                program.restart_at = program.spec.restart_after.map(|after| ended.at + after);
            }
        }
        if self.scenario.has_labels {
            testbed.log_event(program.spec.node, exit_event(program, ended, has_failed));
        }
        self.register(testbed);
    }

    fn exit_record(&self, testbed: &mut Testbed<'_>, index: usize, ended: Ended) -> Record {
        let program = &self.all[index];
        let is_paused =
            testbed.nodes().daemon_state(program.spec.node) == Some(DaemonState::Paused);
        let ended_by = match (ended.signal(), program.life.step_signal) {
            (Some(signal), _) if self.shutdown_signals.contains(&signal) => EndedBy::Request,
            (_, Some(SIGKILL)) | (None | Some(SIGTERM), Some(SIGTERM)) => EndedBy::Request,
            // A client cannot finalize while its corosync is frozen.
            (Some(SIGKILL), _) if program.life.has_outlasted_stop && is_paused => EndedBy::Request,
            (Some(SIGKILL), _) if program.life.has_outlasted_stop => {
                EndedBy::Timeout(program.time_to_stop())
            }
            _ => EndedBy::Itself,
        };
        let mut record = Record {
            status: Some(ended.code),
            is_of_orphan: ended.is_of_orphan,
            ended_by,
            ..program.record(ended.at)
        };
        if NOT_EXECUTED.contains(&ended.code) || ended.signal() == Some(SIGTERM) {
            record.role = judge::Role::Program;
        } else {
            record.has_lost_service = ended.signal().is_none() && may_exit(testbed, program, ended);
        }
        record
    }

    /// Judges an exit together with any sanitizer's report, and keeps what could explain a failure.
    fn examine(
        &self,
        testbed: &Testbed<'_>,
        index: usize,
        mut ended: Ended,
        mut record: Record,
    ) -> Option<Failed> {
        let program = &self.all[index];
        let output = self.output.borrow().last_of(index);
        let log = sanitizer_log(testbed, index);
        let backtrace = Backtrace::take(&backtrace_file(testbed, index));
        let last_line = output.trim_end().lines().last().unwrap_or_default();
        let last_line = match self.environments.syslogs.get(&program.spec.node) {
            Some(syslog) => syslog.last_words(last_line, ended.at),
            None => last_line.to_owned(),
        };
        let core_file = match (program.life.launched, ended.signal()) {
            (Some(start), Some(signal)) if is_crash(signal) => Some(CoreFile::since(start, &log)),
            _ => None,
        };
        // If the exit itself is no failure, only a sanitizer's report can make it one.
        if record.breach(&self.scenario.allow).is_none() {
            ended.code = REPORTED;
        }
        let report = SanitizerReport::find(&log, &output);
        ended.at = program.reported_at.unwrap_or(ended.at);
        record.at = ended.at;
        record.report = report.as_ref().map(|it| it.summary.clone());
        let is_late =
            matches!(record.ended_by, EndedBy::Timeout(_)) && program.life.stopping_since.is_some();
        let mut check = record.check(&self.scenario.allow)?;
        if let (Some(text), true) = (&mut check.failure, is_late) {
            *text += program.stop_advice();
        }
        Some(Failed {
            check,
            ended,
            report,
            last_line,
            core_file,
            backtrace,
            is_late,
        })
    }
}

/// Returns whether a program may exit and rely on its restart, because it has lost corosync, or
/// with `restart_after` its disk.
fn may_exit(testbed: &mut Testbed<'_>, program: &Program, ended: Ended) -> bool {
    let (node, life) = (program.spec.node, &program.life);
    if program.spec.restart_after.is_some() && ended.code != 0 {
        return usage::lacks_corosync(testbed, program)
            || testbed.state.has_disk_failed(node, life.began_at);
    }
    let is_expected = testbed
        .state
        .scenario
        .exit_code
        .is_some_and(|code| code != 0);
    if program.spec.leftovers != Leftovers::Follow || is_expected || life.stopping_since.is_some() {
        return false;
    }
    // Corosync may have ended again before the restarted program could connect.
    if life.connected.is_empty() {
        return program.has_ever_connected && !usage::has_corosync(testbed, node);
    }
    let process = if ended.is_of_orphan {
        None
    } else {
        life.background.first_process
    };
    let clients = Vec::from_iter(life.connected.iter().copied());
    has_lost_corosync(testbed, node, process, ended.code, &clients)
}

/// Like systemd's Restart=on-failure, `restart_after` does not apply after a success or a SIGTERM.
fn permits_restart(program: &Program, ended: Ended, has_failed: bool) -> bool {
    let has_obeyed = program.life.step_signal == Some(SIGTERM) && !has_failed;
    let is_final =
        ended.code == 0 || NOT_EXECUTED.contains(&ended.code) || ended.signal() == Some(SIGTERM);
    !has_obeyed && !is_final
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
