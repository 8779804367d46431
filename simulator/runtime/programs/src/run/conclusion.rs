//! Puts the verdict of a run together. Each phase changes what the previous one has left, so the
//! verdict takes its facts at the end of each.

use std::io;
use std::time::Duration;

use quorate_event_loop::{DriverError, Testbed, findings, judge};
use quorate_ipc::server::Shortage;
use quorate_scenario::{Check, Failure, Verdict};

use super::controller::Run;
use super::supervised_exits::{RunEnd, exit_of_main};
use crate::supervisor::usage;

/// What the signals of the cleanup would falsify.
pub(super) struct BeforeCleanup {
    verdict: Verdict,
    exit_code: Option<i32>,
    early_exit: Option<Check>,
    /// The programs free their files when they end.
    full_disk: Option<Shortage>,
}

/// Judges how the programs use corosync, and takes the main program's exit before a remaining step
/// can start that program again.
pub(super) fn begin(
    run: &mut Run<'_, '_>,
    testbed: &mut Testbed<'_>,
) -> Result<RunEnd, DriverError> {
    let is_cut_short = run.timed_out.is_some() || run.is_abandoned();
    if !is_cut_short {
        testbed.drain()?;
    }
    run.judge_usage(testbed, run.is_terminating());
    let main_exit = match run.programs.main() {
        Some(main) if !is_cut_short => exit_of_main(main, run.is_terminating()),
        _ => None,
    };
    Ok(RunEnd {
        main_exit,
        is_cut_short,
        expected_code: testbed.state.scenario.exit_code,
        ..RunEnd::default()
    })
}

/// Judges the programs' exits at the end of the scenario.
pub(super) fn judge_exits(
    run: &mut Run<'_, '_>,
    testbed: &mut Testbed<'_>,
    end: &mut RunEnd,
) -> io::Result<BeforeCleanup> {
    end.unexamined = run.left_unexamined(testbed);
    end.interrupted = run.interrupt.as_ref().map(|it| it.signal);
    end.is_main_to_last = run.options.stops_at_end && end.interrupted.is_none();
    let hangs = run.options.restarts_timeout_on_progress && run.timed_out.is_some();
    if run.is_abandoned() || hangs {
        // Kill the programs at once, so that their files stay as they were at the failure.
        run.programs.abort(testbed)?;
    }
    run.programs.wait_launched(testbed)?;
    end.at = testbed.now();

    let mut verdict = Verdict::new(testbed.state.scenario);
    verdict.timeliness = run.timeliness;
    verdict.steps_seen = run.programs.steps_seen();
    end.judge(&run.programs.all, &mut verdict);
    Ok(BeforeCleanup {
        verdict,
        exit_code: end.exit_code(&run.programs.all),
        early_exit: end.early_exit(&run.programs.all),
        full_disk: run.programs.environments.shortage(),
    })
}

/// Completes the verdict once all programs have ended.
pub(super) fn complete(
    before: BeforeCleanup,
    run: Run<'_, '_>,
    testbed: &mut Testbed<'_>,
    end: &RunEnd,
) -> Result<Verdict, DriverError> {
    let mut verdict = before.verdict;
    if !end.is_cut_short {
        end.judge_cleanup(&run.programs.all, &mut verdict);
    }
    judge::conclude(&mut verdict, testbed, before.exit_code);
    end.correct_subject(&mut verdict.checks);
    add_run_checks(&mut verdict, run, testbed, before.early_exit, end.at);
    fail_on_shortage(&verdict, testbed, before.full_disk)?;
    Ok(verdict)
}

/// Adds to the verdict whether the run has ended within `--timeout`, whether the programs have used
/// corosync correctly, which invariants have held, and warnings about what was not tested. A
/// property that has failed is not added here, because it was recorded like a step's expectation.
fn add_run_checks(
    verdict: &mut Verdict,
    run: Run<'_, '_>,
    testbed: &mut Testbed<'_>,
    early_exit: Option<Check>,
    at: Duration,
) {
    verdict.observations.has_loaded_corosync =
        run.has_loaded_corosync || !verdict.coverage.calls.0.is_empty();
    verdict.notices = run.notices;
    verdict.repairs = run.repairs;
    let checks = &mut verdict.checks;
    checks.extend(run.properties.checks(at));
    if let Some(limit) = testbed.state.scenario.timeout {
        let name = format!("the program ends within {limit:?} of real time");
        checks.push(Check {
            cause: Some(Failure::Timeout(limit)),
            ..Check::new(name, at, run.timed_out)
        });
    }
    checks.extend(run.misuse.unwrap_or_default());
    checks.extend(early_exit);
    checks.extend(run.programs.untested(at));
    if testbed.backend.daemons().is_some() && !run.options.allows_no_connection {
        checks.extend(usage::ignored_corosync(&run.programs.all, at));
    }
    if run.programs.has_failed_to_start() {
        // No expectation can hold without its program.
        checks.retain(|check| check.is_of_exit && check.failure.is_some());
        checks.push(Check::skipped(
            "the scenario",
            at,
            "a program could not be executed",
        ));
    }
    verdict.has_tested_programs = run.programs.has_met_operation
        || findings::has_fault_applied(testbed)
        || run.properties.has_examined()
        || checks.iter().any(|check| check.command.is_some());

    verdict.withheld_output = run.programs.output.borrow_mut().end_flood();
    verdict.output = run.programs.output.borrow().last();
    if !verdict.is_success() {
        // Repeat the message about lost multicasts beside the failure, which it may explain.
        verdict.messages.extend(
            testbed
                .backend
                .daemons()
                .and_then(|it| it.last_loss.clone()),
        );
    }
}

/// Fails if the machine has lacked memory, descriptors or disk space, so that the verdict cannot be
/// trusted. The run then exits with 125.
fn fail_on_shortage(
    verdict: &Verdict,
    testbed: &Testbed<'_>,
    full_disk: Option<Shortage>,
) -> io::Result<()> {
    if let Some(shortage) = findings::shortage(testbed) {
        return Err(io::Error::other(shortage.to_string()));
    }
    match full_disk.zip(verdict.failures().next()) {
        Some((full, failed)) => Err(io::Error::other(format!(
            "{full}, so this may be no fault of the program: {failed}"
        ))),
        None => Ok(()),
    }
}
