//! `quorate run`: runs programs in a simulated cluster.

mod arguments;
mod debug;
mod determinism;
mod event_log;

use std::cell::RefCell;
use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

pub(crate) use arguments::Arguments;
use arguments::Plan;
use determinism::Trace;
pub(crate) use event_log::EventLog;
use nix::sys::prctl::set_child_subreaper;
use nix::sys::signalfd::SignalFd;
use quorate_conf::input::is_standard;
use quorate_programs::sweep::Sweeper;
use quorate_programs::{Cluster, Exits, NotPreloaded, OutputMode, Setup, signals};
use quorate_scenario::log::{LogEvent, Record};
use quorate_scenario::{Check, Coverage, Observations, Report, Scenario};
use quorate_search::find_text::RELEASE;
use quorate_search::trial::{self, RunResult};
use quorate_timeline::FailureExcerpt;

use crate::exit::{CommandError, Exit};
use crate::{files, output};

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
    exits: Exits,
    log_is_complete: bool,
    /// Those of real daemons, unless they are kept anyway.
    daemon_logs: Vec<(String, Vec<u8>)>,
    coverage: Coverage,
    observations: Observations,
    trace: Trace,
    excerpt: FailureExcerpt,
}

pub(crate) fn run(mut arguments: Arguments) -> Result<Exit, CommandError> {
    let plan = arguments.plan().map_err(CommandError::usage)?;
    if let Some(directory) = &plan.directory {
        let Arguments {
            log,
            tap,
            junit,
            keep,
            ..
        } = &mut arguments;
        files::enter(directory, [log, tap, junit, keep]).map_err(CommandError::usage)?;
    }
    run_plan(&arguments, &plan).map_err(|Failure(message)| CommandError::internal(message))
}

fn run_plan(arguments: &Arguments, plan: &Plan) -> Result<Exit, Failure> {
    let reports = Reports::open(arguments)?;
    let log = EventLog::open(arguments.quiet, arguments.log.as_deref())?;
    // Real nodes have networks of their own.
    if !arguments.in_search
        && plan.corosync.is_none()
        && (!plan.programs.is_empty() || plan.scenario.has_commands())
    {
        arguments.confinement.apply();
    }
    let search = arguments
        .in_search
        .then(trial::take_standard_output)
        .transpose()?;
    // Adopts the programs of a launch process that was killed.
    set_child_subreaper(true).map_err(|error| {
        Failure(format!("the programs' processes cannot be followed: the kernel refuses PR_SET_CHILD_SUBREAPER, \
            as old releases of gVisor do: {error}"))
    })?;
    let signals = signals::block(&signals::termination_and_children())?;
    let outcome = run_once(arguments, plan, &signals, log, arguments.keep.as_deref());
    let mut outcome = outcome.inspect_err(|Failure(message)| {
        // The report of an earlier run must not stand for this one. The first error is the one to show.
        let _ = reports.write(&Report {
            name: plan.scenario.name.clone(),
            seed: plan.scenario.seed,
            checks: vec![Check::new(
                "the run is complete",
                Duration::ZERO,
                Some(message.clone()),
            )],
            output: String::new(),
        });
    })?;
    let file = &plan.scenario.file;
    let deviations = plan.deviations.iter();
    let deviations = deviations.map(|deviation| deviation.check(file));
    outcome.report.checks.extend(deviations);
    let mut success = outcome.report.is_success();
    let has_program_failed = outcome
        .exits
        .checks
        .iter()
        .any(|check| check.failure.is_some());
    if search.is_none() && !(success && has_program_failed) {
        report_checks(&outcome.report);
    } else if search.is_none() {
        outcome.report.limits().for_each(output::warn);
    }
    if search.is_none() {
        outcome.exits.messages.iter().for_each(output::failure);
    }
    outcome
        .report
        .checks
        .extend_from_slice(&outcome.exits.checks);
    if let Some(search) = search {
        serde_json::to_writer(
            std::io::BufWriter::new(search),
            &RunResult::of(
                &outcome.report,
                &outcome.exits,
                &outcome.excerpt,
                outcome.coverage,
                outcome.observations,
            ),
        )?;
    }
    if plan.ending.has_second_run && !signals::is_terminating() {
        let log = EventLog::open(arguments.quiet, None)?;
        let second = run_once(arguments, plan, &signals, log, None)?;
        let difference = determinism::difference([outcome.trace, second.trace]);
        if let Some((difference, cause)) = difference {
            output::failure(format_args!("the second run differs: {difference}"));
            output::report(format_args!("the cause: {cause}"));
            let check = Check::new(
                "the second run is the same",
                Duration::ZERO,
                Some(difference),
            );
            outcome.report.checks.push(check);
            success = false;
        }
    }
    reports.write(&outcome.report)?;
    let exit = Exit::of_run(success, outcome.log_is_complete, outcome.exits.failure);
    if !matches!(exit, Exit::Success | Exit::Program(0)) {
        crate::real::keep_logs(&outcome.daemon_logs);
    } else if !arguments.in_search {
        warn_of_old_find(&plan.scenario);
    }
    Ok(exit)
}

fn warn_of_old_find(scenario: &Scenario) {
    if let Some(release) = scenario.found_by.as_ref().filter(|it| *it != RELEASE) {
        let file = &scenario.file;
        output::warn(format_args!(
            "{file} was found by {release}, and a seed repeats a run only within one release, so this pass proves little; \
             try other seeds with 'quorate search --retry --scenario {file}'"
        ));
    }
}

/// The destinations of `--tap` and `--junit`.
struct Reports<'a> {
    arguments: &'a Arguments,
    /// Standard output, if a report goes there. Programs then print to standard error, so that the report stays valid.
    standard_output: Option<File>,
}

impl<'a> Reports<'a> {
    fn open(arguments: &'a Arguments) -> std::io::Result<Self> {
        let mut files = arguments.tap.iter().chain(&arguments.junit);
        let is_reserved = files.any(|file| is_standard(file));
        let standard_output = is_reserved.then(trial::take_standard_output).transpose()?;
        Ok(Self {
            arguments,
            standard_output,
        })
    }

    fn write(&self, report: &Report) -> Result<(), String> {
        let write = |file: &Option<PathBuf>, text: String| {
            let Some(file) = file else { return Ok(()) };
            signals::unblocked(|| match self.standard_output.as_ref() {
                Some(mut output) if is_standard(file) => output
                    .write_all(text.as_bytes())
                    .map_err(|error| format!("-: {error}")),
                _ => files::write(file, &text),
            })?
        };
        write(&self.arguments.tap, crate::report::tap(report))?;
        write(&self.arguments.junit, crate::report::junit(report))
    }
}

/// Reports the expectations that did not hold; if all did, warns of what was not examined. A limit
/// of the simulation may explain a failure, and so is always named.
pub(crate) fn report_checks(report: &Report) {
    for check in report.failures() {
        output::failure(format_args!(
            "expectation failed at {:?}: {check}",
            check.at
        ));
    }
    if report.is_success() {
        report.warnings().for_each(output::warn);
    } else {
        report.limits().for_each(output::warn);
        output::report(format_args!("seed {}", report.seed));
    }
}

/// Runs the plan. `keep` receives the nodes' files.
fn run_once(
    arguments: &Arguments,
    plan: &Plan,
    signals: &SignalFd,
    mut log: EventLog,
    keep: Option<&Path>,
) -> Result<Outcome, Failure> {
    // A search has one for all its runs.
    let _sweeper = (!arguments.in_search).then(Sweeper::start).transpose()?;
    let is_compared = plan.ending.has_second_run;
    let plain_output = if arguments.in_search {
        OutputMode::Logged
    } else if arguments.tap.is_some() || arguments.junit.is_some() {
        OutputMode::Forwarded
    } else {
        OutputMode::Inherited
    };
    let setup = Setup {
        pace: plan.pace,
        corosync: plan.corosync.as_ref(),
        keep,
        plain_output,
        records_activities: is_compared,
        ..arguments.cluster.setup(&plan.scenario, &plan.programs)?
    };
    let events = RefCell::new(Vec::new());
    let excerpt = RefCell::new(FailureExcerpt::default());
    let log = Box::new(|records: &[Record]| {
        if arguments.in_search {
            records
                .iter()
                .for_each(|record| excerpt.borrow_mut().add(record));
        }
        if is_compared {
            // With the plain schedule, the machine decides how often a loop is refused.
            let compared = records
                .iter()
                .filter(|it| !matches!(it.event, LogEvent::CallRefused { .. }));
            let new = compared.map(|record| (record.at, record.to_json()));
            events.borrow_mut().extend(new);
        }
        log.write(records)
    });
    let mut cluster = Cluster::start(setup, log)?;
    if arguments.in_search && plan.scenario.schedule.is_seeded() {
        cluster.driver().begin_observations();
    }
    let not_preloaded = NotPreloaded::from_now(cluster.driver().directory());
    let result = cluster.run(&plan.ending, plan.debugging.as_ref(), signals);
    not_preloaded.report(&output::Terminal);
    let (report, exits) = result?;
    let needs_logs = keep.is_none() && !arguments.in_search;
    let daemon_logs = if needs_logs {
        cluster.driver().backend().daemon_logs()
    } else {
        Vec::new()
    };
    let driver = cluster.driver();
    Ok(Outcome {
        report,
        exits,
        daemon_logs,
        excerpt: excerpt.take(),
        coverage: driver.coverage(),
        observations: driver.observations(),
        log_is_complete: driver.log_error().is_none(),
        trace: Trace {
            events: events.take(),
            activities: driver.take_activities(),
            notices: driver.scheduler().notices.all.iter().cloned().collect(),
        },
    })
}
