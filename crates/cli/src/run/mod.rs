//! `quorate run`: runs programs in a test cluster.
//!
//! The crate `quorate-programs` carries out the run itself. This module prepares the process for
//! it, and turns the verdict into messages, test reports and an exit status. With
//! `--check-determinism` it runs the same plan twice and compares the events.
//!
//! `quorate search` starts this subcommand for each of its runs, with the hidden option
//! `--in-search`. The verdict then goes to standard output as JSON, instead of being printed for a
//! user.
//!
//! `arguments` turns the command line into a `Plan`, and `debug` parses `--debug`. `event_log`
//! writes the events during the run, and `verdict` writes its result. `determinism` compares two
//! runs.

mod arguments;
mod debug;
mod determinism;
mod event_log;
mod verdict;

use std::cell::RefCell;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
pub(crate) use arguments::Arguments;
use arguments::Plan;
use determinism::Trace;
pub(crate) use event_log::EventLog;
use nix::sys::signalfd::SignalFd;
use quorate_event_loop::findings;
use quorate_programs::sweep::Sweeper;
use quorate_programs::{NotPreloaded, OutputMode, Setup, signals};
use quorate_scenario::log::{LogEvent, Record};
use quorate_scenario::{Check, Verdict};
use quorate_schedule::process::adopt_orphans;
use quorate_timeline::FailureExcerpt;
use verdict::Reports;
pub(crate) use verdict::print_verdict;

use crate::cluster_arguments::LoadedScenario;
use crate::exit::{CommandError, Exit};
use crate::{files, output};

pub(crate) fn run(mut arguments: Arguments) -> Result<Exit, CommandError> {
    let plan = arguments.plan().map_err(CommandError::usage)?;
    debug::advise_if_debugged(plan.options.node);
    if let Some(directory) = &plan.directory {
        let Arguments {
            log,
            tap,
            junit,
            keep,
            ..
        } = &mut arguments;
        files::change_directory(directory, [log, tap, junit, keep]).map_err(CommandError::usage)?;
    }
    // A search has confined its runs already. Real nodes need no confinement, because they have
    // their own network namespaces.
    if !arguments.in_search
        && plan.corosync.is_none()
        && (!plan.programs.is_empty() || plan.scenario.has_commands())
    {
        arguments.confinement.apply();
    }
    output::relayed(|| run_plan(&arguments, &plan).map_err(CommandError::internal))
}

/// Runs the plan once, or twice for `--check-determinism`, reports the verdict, and returns the
/// exit status.
fn run_plan(arguments: &Arguments, plan: &Plan) -> anyhow::Result<Exit> {
    let reports = Reports::open(arguments)?;
    let log = EventLog::open(arguments.quiet, arguments.log.as_deref())?;
    // A search reads the verdict from standard output, so nothing else may be printed there.
    let search_channel = arguments
        .in_search
        .then(verdict::take_standard_output)
        .transpose()?;
    // If a program's `quorate launch` is killed, the program's processes become children of this
    // process.
    adopt_orphans().context(
        "the programs' processes cannot be followed: the kernel refuses PR_SET_CHILD_SUBREAPER, \
         as old releases of gVisor do",
    )?;
    let signals = signals::block(&signals::termination_and_children())?;
    let result = run_once(arguments, plan, &signals, log, arguments.keep.as_deref());
    let (mut verdict, mut trace) = result.inspect_err(|error| {
        // Replace the report of an earlier run, which must not stand for this one. If that fails
        // too, the first error is the one to show.
        let _ = reports.write(&Verdict {
            checks: vec![Check::new(
                "the run is complete",
                Duration::ZERO,
                Some(output::describe(error)),
            )],
            ..Verdict::new(&plan.scenario)
        });
    })?;
    // With `--replay`, add a failed check for each place where the recording cannot be reproduced.
    let deviations = plan
        .deviations
        .iter()
        .map(|deviation| deviation.check(&plan.scenario.file));
    verdict.checks.extend(deviations);
    // Keep the expectations together, before the checks of exit statuses.
    verdict.checks.sort_by_key(|check| check.is_of_exit);
    match search_channel {
        Some(channel) => verdict::send_to_search(&verdict, channel)?,
        None => print_verdict(&verdict),
    }
    let daemon_logs = std::mem::take(&mut trace.daemon_logs);
    // For `--check-determinism`, run again without writing `--log` or `--keep`, and compare.
    if plan.options.has_second_run && !signals::is_terminating() {
        let log = EventLog::open(arguments.quiet, None)?;
        let (second_verdict, second) = run_once(arguments, plan, &signals, log, None)?;
        if verdict.is_success() && !second_verdict.is_success() {
            output::failure("only the second run has failed");
            print_verdict(&second_verdict);
            verdict = second_verdict;
        }
        verdict.checks.extend(compare_runs([trace, second]));
    }
    let mut retried = Exit::Success;
    if let (Some(find), Exit::Success) = (&plan.old_find, Exit::of_run(&verdict)) {
        retried = retry(arguments, find, &mut verdict);
    }
    // In the test reports, the programs that have failed come first.
    verdict
        .checks
        .sort_by_key(|check| !(check.is_of_exit && check.failure.is_some()));
    reports.write(&verdict)?;
    if verdict.has_timed_out() {
        // After a timeout, do not wait for a reader of the output that does not read.
        signals::begin_termination();
    }
    let exit = match Exit::of_run(&verdict) {
        _ if !retried.is_success() => retried,
        // A find fails with the status of its search, unless a program cannot be executed.
        Exit::Program(..126 | 128..)
            if plan.scenario.found_by.is_some() && verdict.failed_program.is_some() =>
        {
            Exit::Expectation
        }
        exit => exit,
    };
    if !exit.is_success() {
        crate::real_daemons::keep_logs(&daemon_logs);
    }
    Ok(exit)
}

/// Compares the events of the two runs of `--check-determinism`. If they differ, prints the first
/// difference and its probable cause, and returns a failed check.
fn compare_runs(traces: [Trace; 2]) -> Option<Check> {
    let (difference, cause) = determinism::difference(traces)?;
    output::failure(format_args!("the second run differs: {difference}"));
    output::report(format_args!("the cause: {cause}"));
    Some(Check::new(
        "the second run is the same",
        Duration::ZERO,
        Some(difference),
    ))
}

/// Runs a find of another release with other seeds, as `quorate search --retry` does.
fn retry(arguments: &Arguments, find: &LoadedScenario, verdict: &mut Verdict) -> Exit {
    output::report("another release has stored this find; trying other seeds");
    let exit = crate::search::retry(arguments, find.clone()).unwrap_or_else(|error| {
        output::failure(output::describe(&error.cause));
        error.exit
    });
    let failure = (!exit.is_success()).then(|| "see 'quorate search --retry'".to_owned());
    let name = "the find passes with other seeds";
    verdict
        .checks
        .push(Check::new(name, Duration::ZERO, failure));
    exit
}

/// Starts a test cluster, and runs the programs of `plan` in it. Returns the verdict, and the
/// events and logs that explain it. `keep` is the directory in which to save the nodes' files.
fn run_once(
    arguments: &Arguments,
    plan: &Plan,
    signals: &SignalFd,
    mut log: EventLog,
    keep: Option<&Path>,
) -> anyhow::Result<(Verdict, Trace)> {
    // The sweeper removes the cluster's directory if this process is killed. A search has one
    // sweeper for all its runs.
    let _sweeper = (!arguments.in_search).then(Sweeper::start).transpose()?;
    let is_compared = plan.options.has_second_run;
    // A search and a test report both need a copy of the programs' output.
    let has_log = arguments.log.is_some() || plan.scenario.shares_log;
    let plain_output = if arguments.in_search && !has_log {
        OutputMode::Excerpted
    } else if arguments.in_search {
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
    // The callback `log` receives the events of the run. Besides writing them, it keeps an excerpt
    // with which a search explains a failure, and the events by which two runs are compared.
    let events = RefCell::new(Vec::new());
    let excerpt = RefCell::new(FailureExcerpt::default());
    let log = Box::new(|records: &[Record]| {
        if arguments.in_search {
            records
                .iter()
                .for_each(|record| excerpt.borrow_mut().add(record));
        }
        if is_compared {
            // Do not compare refused calls. Without a seeded schedule, the speed of the machine
            // decides how often a program's retry loop is refused.
            let compared = records
                .iter()
                .filter(|record| !matches!(record.event, LogEvent::CallRefused { .. }));
            let new = compared.map(|record| (record.at, record.to_json()));
            events.borrow_mut().extend(new);
        }
        log.write(records)
    });
    let (mut event_loop, mut programs) = setup.start(log)?;
    if arguments.in_search && plan.scenario.schedule.is_seeded() {
        findings::begin_observations(&mut event_loop.testbed);
    }
    // Watch for programs into which the preload library cannot be loaded, and report them even if
    // the run ends with an error.
    let not_preloaded = NotPreloaded::from_now(event_loop.testbed.directory());
    let result = quorate_programs::run(
        &mut event_loop,
        &mut programs,
        &plan.options,
        plan.debugging.as_ref(),
        signals,
    );
    not_preloaded.report(&output::Terminal);
    let mut verdict = result?;
    if arguments.in_search && !verdict.is_success() {
        verdict.excerpt = excerpt.borrow().text();
        verdict.last_words = excerpt.borrow().last_words();
    }
    let testbed = &mut event_loop.testbed;
    let needs_logs = keep.is_none() && !arguments.in_search;
    let trace = Trace {
        events: events.take(),
        activities: findings::take_activities(testbed),
        notices: testbed.scheduler().notices.all.iter().cloned().collect(),
        daemon_logs: if needs_logs {
            testbed.backend.daemon_logs()
        } else {
            Vec::new()
        },
    };
    Ok((verdict, trace))
}
