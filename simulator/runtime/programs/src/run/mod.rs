//! Takes the programs through a scenario, and puts the [`Verdict`] together.
//!
//! [`run()`] is a whole run. It runs the event loop once for each of the three phases in
//! [`lifecycle`]. [`supervised_exits`] decides which programs have failed. The command's `exit.rs`
//! turns the verdict into the exit status.
//!
//! The other modules serve the run while the loop turns:
//!
//! * `controller` implements the loop's hooks, and carries out each phase.
//! * `properties` runs `invariant`, `progress` and `eventually`. `invariant_times` chooses when the
//!   invariants are due, and `repairs` undoes the scenario's faults before the other two.
//! * `command` runs the shell command of a check or a property, and `check_delay` postpones it
//!   until the programs have reacted.
//! * `timeout` and `interrupt` end a run early, after `--timeout` or a signal.
//! * `termination` ends the programs.

mod check_delay;
mod command;
mod controller;
mod interrupt;
mod invariant_times;
mod lifecycle;
mod options;
mod properties;
mod repairs;
mod supervised_exits;
mod termination;
mod timeout;

use std::io;
use std::os::fd::AsFd as _;
use std::time::Duration;

use nix::sys::signalfd::SignalFd;
use quorate_event_loop::{DriverError, EventLoop, Testbed, findings, judge};
use quorate_ipc::server::Shortage;
use quorate_scenario::{Check, Failure, Schedule, Verdict};

use crate::debugger::{Debugger, Debugging};
use crate::supervisor::{Supervisor, usage};
pub(crate) use command::is_check;
use controller::Run;
pub use options::RunOptions;
use supervised_exits::RunEnd;
pub(crate) use termination::Termination;

/// Runs the programs and the scenario to their ends, and returns the verdict. `signals` must
/// receive SIGCHLD and the signals that terminate the command.
///
/// # Errors
///
/// If the machine has refused or lacked something, so that the run says nothing about the programs.
pub fn run<'a>(
    event_loop: &mut EventLoop<'a>,
    programs: &mut Supervisor<'a>,
    options: &RunOptions,
    debugging: Option<&Debugging>,
    signals: &SignalFd,
) -> Result<Verdict, DriverError> {
    let scenario = event_loop.testbed.state.scenario;
    event_loop.testbed.watch_fd(signals.as_fd())?;
    let debugger = start_programs(&mut event_loop.testbed, programs, debugging)?;
    let mut run = Run::new(options, programs, signals, debugger, &event_loop.testbed);

    // In the first phase, the scenario runs until the programs end, a property fails, or the
    // timeout expires.
    let remainder = run.finish_phase(event_loop)?;
    let is_cut_short = run.timed_out.is_some() || run.is_abandoned();
    if !is_cut_short {
        event_loop.testbed.drain()?;
    }
    let has_stopped_programs = run.is_terminating();
    run.judge_usage(&mut event_loop.testbed, has_stopped_programs);
    // Take the main program's exit now, because a remaining step may start the program again.
    let main_exit = match run.programs.main() {
        Some(main) if !is_cut_short => supervised_exits::exit_of_main(main, has_stopped_programs),
        _ => None,
    };

    // In the second phase, the steps and properties that are left run without waiting for programs.
    run.enter(remainder, &mut event_loop.testbed)?;
    let cleanup = run.finish_phase(event_loop)?;
    let unexamined = run.left_unexamined(&event_loop.testbed);
    let interrupted = run.interrupt.as_ref().map(|it| it.signal);
    let hangs = options.restarts_timeout_on_progress && run.timed_out.is_some();
    if run.is_abandoned() || hangs {
        // Kill the programs at once, so that their files stay as they were at the failure.
        run.programs.abort(&mut event_loop.testbed)?;
    }
    run.programs.wait_launched(&mut event_loop.testbed)?;

    // Judge the programs' exits before the cleanup, whose signals must not count as failures.
    let end = RunEnd {
        at: event_loop.testbed.now(),
        main_exit,
        is_cut_short,
        interrupted,
        unexamined,
        is_main_to_last: options.stops_at_end && interrupted.is_none(),
        expected_code: scenario.exit_code,
    };
    let mut verdict = Verdict::new(scenario);
    verdict.timeliness = run.timeliness;
    verdict.steps_seen = run.programs.steps_seen();
    end.judge(&run.programs.all, &mut verdict);
    let exit_code = end.exit_code(&run.programs.all);
    let early_exit = end.early_exit(&run.programs.all, scenario);
    // Look for a full disk now, because the programs free their files when they end.
    let full_disk = run.programs.environments.shortage();

    // In the third phase, the programs that still run are terminated.
    let had_passed = Vec::from_iter(run.programs.iter().map(|it| it.failure.is_none()));
    run.enter(cleanup, &mut event_loop.testbed)?;
    run.finish_phase(event_loop)?;
    let testbed = &mut event_loop.testbed;
    if let Some(debugger) = &mut run.debugger {
        debugger.conclude(end.at)?;
        run.wait_for_debugger(testbed)?;
    }

    if !is_cut_short {
        end.judge_cleanup(&run.programs.all, &had_passed, &mut verdict);
    }
    judge::conclude(&mut verdict, testbed, exit_code);
    end.correct_subject(&mut verdict.checks);
    add_run_checks(&mut verdict, run, testbed, early_exit, end.at);
    fail_on_shortage(&verdict, testbed, full_disk)?;
    Ok(verdict)
}

/// Starts the programs, and returns the debugger of `--debug`, which has to be ready before the
/// programs start.
fn start_programs<'a>(
    testbed: &mut Testbed<'_>,
    programs: &mut Supervisor<'_>,
    debugging: Option<&'a Debugging>,
) -> io::Result<Option<Debugger<'a>>> {
    programs.environments.phases.begin(testbed, "steps")?;
    let console = programs.output.borrow().console;
    let debugger = debugging
        .map(|it| Debugger::new(it, testbed, console))
        .transpose()?;
    programs.environments.debugged = debugging.map(|it| it.node);
    if testbed.state.scenario.schedule == Schedule::SeededWithStalls {
        if let Some(daemons) = testbed.backend.daemons() {
            daemons.slow_starts.enable();
        }
    }
    programs.begin(testbed)?;
    Ok(debugger)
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
