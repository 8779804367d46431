//! Puts the programs' failures into the verdict, and chooses the run's exit status.
//!
//! The judge's table has decided which exits are failures. The scenario's `exit_code` is compared
//! with the exit status of the main program. In a run without a main program, it is compared with
//! the status of the first program that has failed. A program that the run itself has stopped
//! counts as having exited with 0.

use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_event_loop::judge::Record;
use quorate_scenario::{Check, Failure, Verdict};

use crate::node_environments::Role;
use crate::supervisor::{Ended, Failed, Program};

/// The circumstances in which a run has ended, by which the exits of its programs are judged.
#[derive(Debug, Default)]
pub(super) struct RunEnd {
    /// The virtual time at which the run has ended.
    pub(super) at: Duration,
    /// The exit that counts as the main program's result; see `exit_of_main`. It is `None` if there
    /// is no main program, or if the run was cut short.
    pub(super) main_exit: Option<Ended>,
    /// Whether a timeout, a property or a program that could not be executed has ended the run
    /// early.
    pub(super) is_cut_short: bool,
    /// The signal with which the user has interrupted `quorate run`.
    pub(super) interrupted: Option<Signal>,
    /// What the run has left untested because a signal has interrupted it, as in
    /// `progress had not held`.
    pub(super) unexamined: Option<String>,
    /// Whether the main program is expected to run until the scenario is over, as with
    /// `--stop-at-end`. If it exits earlier, the user is told how many steps ran without it.
    pub(super) is_main_to_last: bool,
    /// The exit status that the scenario expects with its key `exit_code`.
    pub(super) expected_code: Option<i32>,
}

/// Returns the exit that counts as the result of the main program, which may have been restarted:
/// its first failure, or else its last exit. `has_stopped_programs` says that the run itself has
/// ended the programs with SIGTERM after the scenario. In that case, and after an end on
/// purpose, the status is 0 unless the program has failed.
pub(super) fn exit_of_main(main: &Program, has_stopped_programs: bool) -> Option<Ended> {
    let mut ended = main.failure.as_ref().map(|it| it.ended).or(main.ended())?;
    if (has_stopped_programs && main.failure.is_none()) || main.has_ended_on_purpose() {
        ended.code = 0;
    }
    if main.was_ended_by_step() || main.has_ended_on_purpose() {
        ended.steps_left = 0;
    }
    Some(ended)
}

impl RunEnd {
    /// Adds a check for the exit of each program to the verdict, with the earliest failure first.
    pub(super) fn judge(&self, programs: &[Program], verdict: &mut Verdict) {
        let main = Program::main_of(programs);
        let mut exits = Vec::new();
        // A main program that a step or a signal has ended has no result, unless the run went on.
        let ended = main
            .zip(self.main_exit)
            .and_then(|(main, ended)| Failed::of_status(main, ended));
        let failed = main
            .and_then(|main| main.failure.as_ref())
            .or(ended.as_ref());
        if let (Some(main), true) = (main, self.judges_main(failed)) {
            verdict.failed_status = failed.map(|it| it.ended.code);
            exits.push((main, failed, self.missed_steps()));
        }
        // The main program, if there is one, is the first in the list.
        for program in &programs[main.is_some().into()..] {
            let counts = |it: &&Failed| main.is_some() || !it.is_expected(self.expected_code);
            exits.push((program, program.failure.as_ref().filter(counts), 0));
        }
        exits.sort_by_key(|(_, failed, _)| failed.map_or(Duration::MAX, |it| it.ended.at));
        for (program, failed, missed_steps) in exits {
            match failed {
                Some(failed) => add_failure(verdict, program, failed, missed_steps),
                None => verdict.checks.push(self.success(program)),
            }
        }
        if let Some(signal) = self.interrupted {
            self.judge_interrupt(signal, verdict);
        }
    }

    /// Adds the failures that appear only during the run's final SIGTERM to the verdict, such as
    /// the crash of a `[[program]]` that had not failed before.
    pub(super) fn judge_cleanup(&self, programs: &[Program], verdict: &mut Verdict) {
        for program in programs
            .iter()
            .filter(|it| it.spec.role == Role::Service && it.has_crashed())
        {
            let name = self.success(program).name;
            let passed = verdict
                .checks
                .iter()
                .position(|it| it.name == name && it.failure.is_none());
            let failed = program
                .failure
                .as_ref()
                .filter(|it| !it.is_expected(self.expected_code));
            if let Some((passed, failed)) = passed.zip(failed) {
                verdict.checks.remove(passed);
                add_failure(verdict, program, failed, 0);
            }
        }
    }

    /// Returns the exit status that is compared with the scenario's `exit_code`: that of the main
    /// program, or without one, that of the first program to fail, or else 0. With a main program,
    /// returns `None` if `main_exit` is `None`. Without one, returns `None` if the run has no
    /// programs, was interrupted, or was cut short before a program had failed.
    pub(super) fn exit_code(&self, programs: &[Program]) -> Option<i32> {
        if Program::main_of(programs).is_some() {
            return self.main_exit.map(|ended| ended.code);
        }
        if programs.is_empty() || self.interrupted.is_some() {
            return None;
        }
        match Program::first_failed_status(programs.iter()) {
            Some(status) => Some(status),
            None if self.is_cut_short => None,
            None => Some(0),
        }
    }

    /// Corrects who is blamed in the message in `checks` about an unexpected `exit_code`. That
    /// message names the main program. If the status came from a process that the program has left
    /// in the background, the message is rewritten to say so.
    pub(super) fn correct_subject(&self, checks: &mut [Check]) {
        let Some(subject) = self.main_exit.and_then(|ended| ended.subject()) else {
            return;
        };
        for check in checks.iter_mut().filter(|check| check.failure.is_some()) {
            if let Some(Failure::ExitStatus { found, .. }) = check.cause {
                check.failure = Some(format!("{subject} ended with {found}"));
            }
        }
    }

    /// Returns a failed expectation if a program that has to last has exited with 0 before the
    /// scenario was over, so that the remaining steps have not tested it.
    pub(super) fn early_exit(&self, programs: &[Program]) -> Option<Check> {
        let of_main = Program::main_of(programs).zip(self.main_exit);
        let of_main = of_main.map(|(main, ended)| (main, ended, self.missed_steps()));
        let must_last = |it: &&Program| {
            it.spec.is_searched
                && !it.spec.is_client
                && !it.was_ended_by_step()
                && self.expected_code.is_none()
        };
        let others = programs.iter().filter(must_last);
        let others = others.filter_map(|it| Some((it, it.ended()?, it.ended()?.steps_left)));
        let mut successes = of_main
            .into_iter()
            .chain(others)
            .filter(|(_, ended, _)| ended.code == 0);
        successes.find_map(|(program, ended, missed_steps)| {
            Record {
                missed_steps,
                ..program.record(ended.at)
            }
            .check(&[])
        })
    }

    /// Returns false if the main program has not ended, or if its status is compared with the
    /// scenario's `exit_code` elsewhere.
    fn judges_main(&self, failed: Option<&Failed>) -> bool {
        let Some(failed) = failed else {
            return self.main_exit.is_some() && self.expected_code.is_none();
        };
        // A sanitizer's report fails the program even if it exits with the expected status.
        let is_compared = self.expected_code.is_some_and(|code| code != 0) && !self.is_cut_short;
        failed.report.is_some() || !(is_compared || failed.is_expected(self.expected_code))
    }

    /// Marks the run as incomplete because `signal` has interrupted it, unless the main program had
    /// ended and nothing was left to test. The exit status becomes 128 plus the signal, unless the
    /// main program had ended and the run already has a failing status.
    fn judge_interrupt(&self, signal: Signal, verdict: &mut Verdict) {
        let has_main_ended = self.main_exit.is_some();
        let rest = match &self.unexamined {
            Some(rest) => rest,
            None if has_main_ended => return,
            None => "the programs had not ended",
        };
        if !has_main_ended || verdict.failed_status.is_none() {
            verdict.failed_status = Some(128 + signal as i32);
        }
        let failure = format!("{signal} has ended it: {rest}");
        verdict
            .messages
            .push(format!("the run is incomplete: {failure}"));
        verdict.checks.push(Check {
            is_of_exit: true,
            ..Check::new("the run is complete", self.at, Some(failure))
        });
    }

    fn success(&self, program: &Program) -> Check {
        let name = format!("{}: exits successfully", program.title());
        let at = program.ended().map_or(self.at, |ended| ended.at);
        Check {
            is_of_exit: true,
            ..Check::new(name, at, None)
        }
    }

    /// Returns how many steps ran after the main program had exited, or 0 if it was allowed to exit
    /// early.
    fn missed_steps(&self) -> usize {
        match self.main_exit {
            Some(ended) if self.is_main_to_last && self.expected_code.is_none() => ended.steps_left,
            _ => 0,
        }
    }
}

fn add_failure(verdict: &mut Verdict, program: &Program, failed: &Failed, missed_steps: usize) {
    let mut message = format!("{}: {}", program.title(), failed.message(missed_steps));
    // Only the first failure gets a backtrace, and can set the run's exit status.
    if verdict.failed_program.is_none() {
        let evidence = failed.evidence();
        message += format!("\n{}", evidence.backtrace).trim_end();
        verdict.failed_status.get_or_insert(failed.ended.code);
        verdict.failed_program = Some(evidence);
    }
    verdict.messages.push(message);
    verdict.checks.push(failed.check.clone());
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node_environments::Role::{Foreground, Service};
    use crate::supervisor::sanitizers::SanitizerReport;

    /// Returns the status with which the programs fail a run that has ended in this way.
    fn failed_status(end: &RunEnd, programs: &[Program]) -> Option<i32> {
        let end = RunEnd {
            main_exit: Program::main_of(programs).and_then(|main| exit_of_main(main, false)),
            unexamined: end.unexamined.clone(),
            ..*end
        };
        let mut verdict = Verdict::default();
        end.judge(programs, &mut verdict);
        assert_eq!(verdict.is_success(), verdict.failed_status.is_none());
        assert_eq!(verdict.failed_expectations().next(), None);
        verdict.failed_status
    }

    #[test]
    fn status_is_that_of_main_program_or_else_of_earliest_failure() {
        for (role, code, expected) in [(Foreground, 3, 3), (Foreground, 0, 4), (Service, 3, 4)] {
            let programs = [
                Program::exited(role, code, 9),
                Program::exited(Service, 4, 1),
            ];
            assert_eq!(failed_status(&RunEnd::default(), &programs), Some(expected));
        }
    }

    #[test]
    fn expected_status_excuses_no_other_status() {
        let end = RunEnd {
            expected_code: Some(3),
            ..RunEnd::default()
        };
        let programs = [
            Program::exited(Service, 3, 1),
            Program::exited(Service, 139, 2),
        ];
        assert_eq!(failed_status(&end, &programs[..1]), None);
        assert_eq!(failed_status(&end, &programs), Some(139));
        assert_eq!(end.exit_code(&programs), Some(3));
    }

    #[test]
    fn sanitizer_report_fails_despite_expected_status() {
        let end = RunEnd {
            expected_code: Some(1),
            ..RunEnd::default()
        };
        for role in [Foreground, Service] {
            let mut program = Program::exited(role, 1, 1);
            program.failure.as_mut().unwrap().report = Some(SanitizerReport {
                summary: "LeakSanitizer: memory leak".to_owned(),
                text: String::new(),
            });
            assert_eq!(failed_status(&end, &[program]), Some(1));
        }
    }

    #[test]
    fn main_program_that_run_has_stopped_counts_as_zero() {
        let mut main = Program::exited(Foreground, 143, 1);
        assert_eq!(exit_of_main(&main, true).unwrap().code, 143);
        main.failure = None;
        assert_eq!(exit_of_main(&main, true).unwrap().code, 0);
    }

    #[test]
    fn success_before_last_step_fails_unless_expected() {
        for (steps_left, expected_code, fails) in
            [(2, None, true), (2, Some(0), false), (0, None, false)]
        {
            let end = RunEnd {
                main_exit: Some(Ended {
                    steps_left,
                    ..Ended::default()
                }),
                is_main_to_last: true,
                expected_code,
                ..RunEnd::default()
            };
            assert_eq!(end.missed_steps() > 0, fails);
        }
    }

    #[test]
    fn interrupted_run_succeeds_only_if_complete() {
        for (role, code, is_complete, expected) in [
            (Foreground, 0, true, None),
            (Foreground, 0, false, Some(130)),
            (Foreground, 3, false, Some(3)),
            (Service, 3, true, Some(130)),
        ] {
            let end = RunEnd {
                interrupted: Some(Signal::SIGINT),
                unexamined: (!is_complete).then(|| "1 step was not reached".to_owned()),
                ..RunEnd::default()
            };
            assert_eq!(
                failed_status(&end, &[Program::exited(role, code, 1)]),
                expected
            );
        }
    }
}
