//! `quorate run`: runs programs in a simulated cluster.

mod arguments;
mod command;
mod determinism;
mod event_log;
mod exit_status;
mod program_output;
mod programs;
mod result;
mod runner;
mod usage;

use std::cell::RefCell;
use std::path::PathBuf;
use std::time::Duration;

pub(crate) use arguments::Arguments;
use arguments::Plan;
use determinism::Trace;
pub(crate) use event_log::EventLog;
use exit_status::{ExitContext, ProgramExit};
use nix::sys::prctl::set_child_subreaper;
use nix::sys::signalfd::SignalFd;
use program_output::ProgramOutput;
use programs::Programs;
use quorate_control::{ClusterServer, Pace, base, new_cluster};
use quorate_sim::Record;
use quorate_sim::daemon::SimDaemons;
use quorate_sim::scenario::Report;
pub(crate) use result::{FailedCheck, RunResult};
use runner::Runner;

use crate::exit::{CommandError, Exit};
use crate::not_preloaded::NotPreloaded;
use crate::output;
use crate::signals;

/// An error of the operating system or of quorate itself.
#[derive(Debug)]
pub(crate) struct Failure(pub(crate) String);

impl<E: std::fmt::Display> From<E> for Failure {
    fn from(error: E) -> Self {
        Failure(error.to_string())
    }
}

/// The outcome of a run.
#[derive(Debug)]
struct Outcome {
    report: Report,
    /// The exit status of the main program, or 128 + N if signal N ended quorate.
    code: Option<i32>,
    exits: Vec<ProgramExit>,
    context: ExitContext,
    log_failed: bool,
    /// Without the events.
    trace: Trace,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    let plan = arguments.plan().map_err(CommandError::usage)?;
    run_plan(arguments, &plan).map_err(|Failure(message)| CommandError::internal(message))
}

fn run_plan(arguments: &Arguments, plan: &Plan) -> Result<Exit, Failure> {
    let log = EventLog::open(arguments.quiet, arguments.log.as_deref())?;
    if !arguments.in_search && (!plan.commands.is_empty() || plan.scenario.has_commands()) {
        arguments.confinement.apply();
    }
    let search = arguments
        .in_search
        .then(result::take_standard_output)
        .transpose()?;
    // Adopts the programs of a launch process that was killed.
    set_child_subreaper(true)?;
    let signals = signals::block(&signals::termination_and_children())?;
    let mut events = Vec::new();
    let mut outcome = run_once(arguments, plan, &signals, log, &mut events)?;
    let file = &plan.scenario.file;
    let deviations = plan.deviations.iter();
    let deviations = deviations.map(|deviation| deviation.check(file));
    outcome.report.checks.extend(deviations);
    let mut success = match search {
        Some(_) => outcome.report.is_success(),
        None => report_failures(&outcome.report),
    };
    let other_failure = exit_status::report(&outcome.exits, &outcome.context, &mut outcome.report);
    if let Some(search) = search {
        serde_json::to_writer(
            std::io::BufWriter::new(search),
            &RunResult::of(&outcome.report),
        )?;
    }
    let write = |file: &Option<PathBuf>, text: String| match file {
        Some(file) => signals::unblocked(|| crate::files::write(file, &text))?,
        None => Ok(()),
    };
    write(&arguments.tap, crate::report::tap(&outcome.report))?;
    write(&arguments.junit, crate::report::junit(&outcome.report))?;
    if arguments.check_determinism {
        let log = EventLog::open(arguments.quiet, None)?;
        let mut again = Vec::new();
        let second = run_once(arguments, plan, &signals, log, &mut again)?;
        let runs = [(outcome.trace, events), (second.trace, again)];
        let runs = runs.map(|(trace, events)| Trace { events, ..trace });
        if let Some((difference, cause)) = determinism::difference(runs) {
            output::report(format_args!("the second run differs: {difference}"));
            output::report(format_args!("the cause: {cause}"));
            success = false;
        }
    }
    let expected = plan.scenario.exit_code.is_some();
    Ok(match outcome.code {
        _ if !success => Exit::Expectation,
        _ if outcome.log_failed => Exit::Internal,
        Some(code) if !expected && code != 0 => Exit::Program(code as u8),
        _ => other_failure.map_or(Exit::Success, |code| Exit::Program(code as u8)),
    })
}

/// Reports the expectations that did not hold; returns whether all did.
pub(crate) fn report_failures(report: &Report) -> bool {
    for check in report.failures() {
        output::eprint(format_args!(
            "quorate: expectation failed at {:?}: {check}",
            check.at
        ));
    }
    let success = report.is_success();
    if !success {
        output::eprint(format_args!("quorate: seed {}", report.seed));
    }
    success
}

/// Runs the plan; `events` receives the event log for `--check-determinism`.
fn run_once(
    arguments: &Arguments,
    plan: &Plan,
    signals: &SignalFd,
    mut log: EventLog,
    events: &mut Vec<(Duration, String)>,
) -> Result<Outcome, Failure> {
    let scenario = &plan.scenario;
    let mut daemons = SimDaemons::new(new_cluster(scenario), &base())?;
    arguments.cluster.prepare(&mut daemons)?;
    daemons.record_client_processes();
    let check = arguments.check_determinism;
    let pace = if check {
        Pace::Idle
    } else {
        arguments.pace().into()
    };
    let is_reported = arguments.tap.is_some() || arguments.junit.is_some();
    let output = is_reported.then(|| RefCell::new(ProgramOutput::default()));
    let log = Box::new(|records: &[Record]| {
        if let Some(output) = &output {
            output.borrow_mut().forward();
        }
        if check {
            events.extend(records.iter().map(|record| (record.at, record.to_json())));
        }
        log.write(records)
    });
    let not_preloaded = NotPreloaded::from_now(daemons.server().runtime_dir());
    let mut server = ClusterServer::start(daemons, None, scenario, pace, log)?;
    if check {
        server.driver.record_activities();
    }
    let mut programs = Programs::default();
    for command in &plan.commands {
        let run_dir = server.driver.daemons().run_dir(command.node);
        programs.start(command, &run_dir, output.as_ref())?;
    }
    let output = output.as_ref();
    let mut runner = Runner::new(server, programs, output, signals, arguments, plan);
    let outcome = runner.run(scenario.exit_code.is_some());
    not_preloaded.report();
    outcome
}
