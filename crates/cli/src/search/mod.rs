//! `quorate search`: reads the arguments, and prints what the crate `quorate-search` finds.
//!
//! A search runs the user's programs through histories. With `--finds`, the search is part of a
//! *campaign*: it keeps its finds in a directory, and first tries the finds of earlier searches
//! again.
//!
//! `arguments` declares the options, and `plan` decides from them what to run. `printer` and
//! `progress` report while the search runs, and `results` writes the files at the end. They use
//! `coverage` for the table of what the runs have done, `find_status` for the state of a find in
//! words, and `html_overview` for the page that lists all finds.

mod arguments;
mod coverage;
mod find_status;
mod html_overview;
mod plan;
mod printer;
mod progress;
mod results;

use std::path::PathBuf;
use std::sync::Arc;

pub(crate) use arguments::Arguments;
use plan::Work;
use printer::Printer;
use quorate_programs::sweep::Sweeper;
use quorate_search::runner::{HistoryRunner, Interrupt};
use quorate_search::stored::Given;
use quorate_search::{Campaign, Find, Options, Search, SearchError, synopsis_of};

use crate::cluster_arguments::LoadedScenario;
use crate::exit::{CommandError, Exit};
use crate::files;
use crate::output::{describe, report, warn};

pub(crate) fn run(mut arguments: Arguments) -> Result<Exit, CommandError> {
    let plan = arguments.plan().map_err(CommandError::usage)?;
    arguments
        .ensure_writable()
        .map_err(CommandError::internal)?;
    if let Some(directory) = &plan.directory {
        let Arguments {
            output,
            junit,
            keep,
            finds,
            real,
            ..
        } = &mut arguments;
        files::change_directory(directory, [output, junit, keep, finds, &mut real.corosync])
            .map_err(CommandError::usage)?;
    }
    if !arguments.real.real {
        arguments.confinement.apply();
    }
    execute(&arguments, plan.work, plan.given)
}

/// Does for `quorate run` what `--retry` does, with the run's programs and properties.
pub(crate) fn retry(
    run: &crate::run::Arguments,
    find: LoadedScenario,
) -> Result<Exit, CommandError> {
    let mut arguments = Arguments::defaults();
    arguments.cluster = run.cluster.clone();
    // The run has passed alone, and its programs may share a file or a port with any other.
    arguments.jobs = Some(1);
    arguments.programs = run.programs.with_main_of(&find.scenario);
    arguments.properties = run.properties.clone();
    arguments.timeout = run.timeout;
    let file = PathBuf::from(&find.scenario.file);
    let options = run
        .cluster
        .read_from(None)
        .map_err(CommandError::internal)?;
    let planned = arguments.retry_find(&file, find, options);
    let (work, combined) = planned.map_err(CommandError::internal)?;
    execute(&arguments, work, combined.given)
}

fn execute(arguments: &Arguments, work: Work, given: Given) -> Result<Exit, CommandError> {
    let options = &arguments.options(work.scenario());
    // With `--finds`, load the finds of earlier searches, and warn of entries that cannot be used.
    let campaign = arguments
        .finds
        .as_deref()
        .map(|finds| Campaign::open(finds, given));
    let campaign = campaign.transpose().map_err(CommandError::usage)?;
    let ignored = Vec::from_iter(campaign.iter().flat_map(Campaign::ignored));
    for path in &ignored {
        warn(format_args!(
            "not examined: {} has no find.json; run it with --retry",
            path.display()
        ));
    }
    // Prepare the runs, each of which is a `quorate run` subprocess. The sweeper removes their
    // clusters' directories if this process is killed.
    let _sweeper = Sweeper::start().map_err(CommandError::internal)?;
    let interrupt = Interrupt::catch().map_err(CommandError::internal)?;
    let mut run_options = arguments.real.run_options();
    run_options.extend(arguments.cluster.run_options());
    let runner = HistoryRunner::new(
        run_options,
        options.timeout,
        options.jobs,
        Arc::clone(&interrupt),
        |notice| progress::report(notice),
    );
    let printer = Printer { arguments, options };
    let mut search = Search::new(campaign, options, &runner, &printer);
    let error = match run_work(&mut search, work, arguments.runs) {
        Ok(()) => None,
        Err(SearchError::Broken(cause)) => Some(CommandError::internal(cause)),
        Err(cause @ SearchError::Usage(_)) => Some(CommandError::usage(cause)),
        Err(reason @ (SearchError::Interrupted | SearchError::Cancelled)) => {
            report(reason);
            None
        }
    };

    // Write the results even if the search has ended with an error or was interrupted.
    report_finds(search.finds(), options);
    let error_text = error.as_ref().map(|error| describe(&error.cause));
    let written = results::write_results(arguments, options, &search, error_text.as_deref());
    // An error of the search itself takes precedence over an error in writing its results.
    if let Some(error) = error {
        return Err(error);
    }
    written.map_err(CommandError::internal)?;
    Ok(match interrupt.take_status() {
        _ if search.has_failure() => Exit::Expectation,
        _ if search.doubt().is_some() => Exit::Internal,
        Some(status) => Exit::Program(status),
        // `--runs 0` only examines stored finds, and must not succeed if it has ignored some of
        // them.
        None if !ignored.is_empty() && !options.explores() => Exit::Expectation,
        None => Exit::Success,
    })
}

/// Runs new histories, or with `--retry` the one failing scenario. `runs` is the value of `--runs`.
fn run_work(search: &mut Search<'_>, work: Work, runs: Option<u64>) -> Result<(), SearchError> {
    match work {
        Work::Explore(generator) => search.run(generator),
        Work::Retry(adopted) => {
            crate::find_overrides::show(&adopted.remarks);
            let result = search.retry(&adopted.history, runs.map(|runs| runs as usize));
            if search.passed.is_some() {
                printer::show_steps(&synopsis_of(adopted.history.base_scenario()));
            }
            result
        }
    }
}

/// Lists the finds at the end of a search. A stored find was already reported when it was tried, so
/// its line is repeated only if the output of new histories has come in between.
fn report_finds(finds: &[Find], options: &Options) {
    for find in finds {
        if options.explores() || !find_status::was_tried(find) {
            report(find_status::line(find));
        }
    }
}
