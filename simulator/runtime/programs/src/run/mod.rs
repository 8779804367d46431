//! Takes the programs through a scenario, and puts the [`Verdict`] together.
//!
//! [`run()`] is a whole run. It runs the event loop once for each of the three phases in
//! [`lifecycle`]. After each, [`conclusion`] takes what the verdict needs. The command's `exit.rs`
//! turns the verdict into the exit status.
//!
//! The other modules serve the run while the loop turns:
//!
//! * `controller` implements the loop's hooks, and carries out each phase.
//! * `properties` runs `invariant`, `progress` and `eventually`, on the nodes that `property_task`
//!   chooses. `invariant_times` chooses when the invariants are due, and `repairs` undoes the
//!   scenario's faults before the other two.
//! * `command` runs the shell command of a check or a property, and `check_delay` postpones it
//!   until the programs have reacted.
//! * `timeout` and `interrupt` end a run early, after `--timeout` or a signal.
//! * `termination` ends the programs.

mod check_delay;
mod command;
mod conclusion;
mod controller;
mod interrupt;
mod invariant_times;
mod lifecycle;
mod options;
mod properties;
mod property_task;
mod repairs;
mod supervised_exits;
mod termination;
mod timeout;

use std::io;
use std::os::fd::AsFd as _;

use nix::sys::signalfd::SignalFd;
use quorate_event_loop::{DriverError, EventLoop, Testbed};
use quorate_scenario::{Schedule, Verdict};

use crate::debugger::{Debugger, Debugging};
use crate::supervisor::Supervisor;
pub(crate) use command::caller_of;
use controller::Run;
pub use options::RunOptions;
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
    event_loop.testbed.watch_fd(signals.as_fd())?;
    let debugger = start_programs(&mut event_loop.testbed, programs, debugging)?;
    let mut run = Run::new(options, programs, signals, debugger, &event_loop.testbed);

    // The scenario runs until the programs end, a property fails, or the timeout expires.
    let remainder = run.finish_phase(event_loop)?;
    let mut end = conclusion::begin(&mut run, &mut event_loop.testbed)?;

    // The steps and properties that are left run without waiting for programs.
    run.enter(remainder, &mut event_loop.testbed)?;
    let cleanup = run.finish_phase(event_loop)?;
    let before_cleanup = conclusion::judge_exits(&mut run, &mut event_loop.testbed, &mut end)?;

    // The programs that still run are terminated.
    run.enter(cleanup, &mut event_loop.testbed)?;
    run.finish_phase(event_loop)?;
    if let Some(debugger) = &mut run.debugger {
        debugger.conclude(end.at)?;
        run.wait_for_debugger(&mut event_loop.testbed)?;
    }
    conclusion::complete(before_cleanup, run, &mut event_loop.testbed, &end)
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
    if testbed.state.scenario.schedule == Schedule::SeededWithStalls
        && let Some(daemons) = testbed.backend.daemons()
    {
        daemons.slow_starts.enable();
    }
    programs.prepare(testbed)?;
    programs.follow(testbed)?;
    Ok(debugger)
}
