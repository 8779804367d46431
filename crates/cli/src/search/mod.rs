//! `quorate search`: searches random histories for one in which a program fails.
//!
//! Every history runs in a `quorate run` of its own: the printed scenario reproduces exactly what the search
//! saw, and a program that damages its host process ends one run only.

mod arguments;
mod test_run;

use std::ffi::OsString;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

pub(crate) use arguments::Arguments;
use parking_lot::Mutex;
use quorate_sim::scenario::{Check, Report};
use quorate_sim::search::{Generator, History, shrink};
use test_run::{Failed, Trial};

use crate::exit::{CommandError, Exit};
use crate::files::write;
use crate::output::{self, report};
use crate::values::timeout_text;

/// The interval of progress messages.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// The number of runs that repeat a failure.
const REPETITIONS: usize = 3;

/// A run that failed.
struct Found {
    run: u64,
    history: History,
    failed: Failed,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    let generator = arguments.generator().map_err(CommandError::usage)?;
    search(arguments, &generator).map_err(CommandError::internal)
}

fn search(arguments: &Arguments, generator: &Generator) -> Result<Exit, String> {
    arguments.confinement.apply();
    let trial = Trial::new(arguments);
    let seed = arguments.seed();
    let nothing = generator.nothing();
    if let Some(failed) = trial.run(&nothing.to_toml())? {
        output::eprint(&failed.output);
        report(format_args!(
            "the program fails without any steps: {}",
            failed.first()
        ));
        return conclude(arguments, seed, Some((&nothing, &failed)));
    }
    report(format_args!("{} runs from seed {seed}", arguments.runs));
    let Some(found) = find_failure(arguments, generator, &trial, seed)? else {
        report(format_args!("none of {} runs failed", arguments.runs));
        return conclude(arguments, seed, None);
    };
    report(format_args!(
        "run {} (seed {}) failed: {}",
        found.run,
        seed.wrapping_add(found.run),
        found.failed.first()
    ));
    let (history, failed) = shrink_failure(&trial, found)?;
    let mut times = 0;
    for _ in 0..REPETITIONS {
        times += usize::from(trial.run(&history.to_toml())?.is_some());
    }
    if !failed.output.is_empty() {
        report("output of the last failed run:");
    }
    output::eprint(&failed.output);
    if times < REPETITIONS {
        report(format_args!(
            "the failure is not deterministic: {times} of {REPETITIONS} repetitions failed"
        ));
    }
    conclude(arguments, seed, Some((&history, &failed)))
}

/// Runs random histories in parallel. Returns the failure with the lowest number, so that the result
/// does not depend on timing.
fn find_failure(
    arguments: &Arguments,
    generator: &Generator,
    trial: &Trial,
    seed: u64,
) -> Result<Option<Found>, String> {
    let next = AtomicU64::new(0);
    let end = AtomicU64::new(arguments.runs);
    let found: Mutex<Result<Option<Found>, String>> = Mutex::new(Ok(None));
    let reported = Mutex::new(Instant::now());
    let work = || loop {
        let run = next.fetch_add(1, Ordering::Relaxed);
        if run >= end.load(Ordering::Relaxed) {
            return;
        }
        report_progress(&reported, run, arguments.runs);
        let history = generator.history(seed.wrapping_add(run));
        let outcome = trial.run(&history.to_toml());
        if matches!(outcome, Ok(None)) {
            continue;
        }
        // Later runs cannot change the result.
        end.fetch_min(run, Ordering::Relaxed);
        let mut found = found.lock();
        let is_first = !matches!(&*found, Ok(Some(other)) if other.run < run);
        *found = match (outcome, is_first) {
            (Err(error), _) => Err(error),
            (Ok(Some(failed)), true) if found.is_ok() => Ok(Some(Found {
                run,
                history,
                failed,
            })),
            _ => continue,
        };
    };
    std::thread::scope(|scope| {
        for _ in 1..arguments.jobs() {
            scope.spawn(work);
        }
        work();
    });
    found.into_inner()
}

fn report_progress(reported: &Mutex<Instant>, run: u64, runs: u64) {
    let mut reported = reported.lock();
    if reported.elapsed() >= PROGRESS_INTERVAL {
        *reported = Instant::now();
        report(format_args!("{run} of {runs} runs, none failed"));
    }
}

/// Shrinks the history while it fails in the same way.
fn shrink_failure(trial: &Trial, found: Found) -> Result<(History, Failed), String> {
    let why = found.failed.first().to_owned();
    let (mut last, mut tried, mut broken) = (found.failed, 0, None);
    let history = shrink(&found.history, &mut |history| {
        if broken.is_some() {
            return false;
        }
        tried += 1;
        match trial.run(&history.to_toml()) {
            Ok(Some(failed)) if failed.why.contains(&why) => {
                last = failed;
                true
            }
            Ok(_) => false,
            Err(error) => {
                broken = Some(error);
                false
            }
        }
    });
    report(format_args!(
        "{} steps, shrunk to {} in {tried} runs",
        found.history.len(),
        history.len()
    ));
    broken.map_or(Ok((history, last)), Err)
}

/// Writes the report and the scenario of the failure, if there is one. Returns the exit status.
fn conclude(
    arguments: &Arguments,
    seed: u64,
    failure: Option<(&History, &Failed)>,
) -> Result<Exit, String> {
    let scenario = failure.map(|(history, failed)| scenario(arguments, history, failed));
    if let Some(file) = &arguments.junit {
        let failed = failure.map(|(_, failed)| failed);
        let check = Check::new(
            format!("none of {} runs fails", arguments.runs),
            Duration::ZERO,
            failed.map(|failed| failed.first().to_owned()),
        );
        let output = failed.map_or("", |failed| &failed.output);
        let report = Report {
            name: "quorate search".to_owned(),
            seed,
            checks: vec![check],
            output: format!("{}\n{output}", scenario.as_deref().unwrap_or_default()),
        };
        write(file, &crate::report::junit(&report))?;
    }
    match (scenario, &arguments.output) {
        (None, _) => return Ok(Exit::Success),
        (Some(scenario), Some(file)) => write(file, &scenario)?,
        (Some(scenario), None) => output::print(scenario)?,
    }
    Ok(Exit::Expectation)
}

/// The scenario that reproduces a failure.
fn scenario(arguments: &Arguments, history: &History, failed: &Failed) -> String {
    let node = arguments.node.as_ref().map(OsString::from);
    let node = node.map_or(String::new(), |node| format!(" --node {}", quoted(&node)));
    let timeout = timeout_text(arguments.timeout);
    let words: Vec<_> = arguments.words.iter().map(quoted).collect();
    format!(
        "# {}.\n#\n#   quorate run --scenario FILE --pace idle --stop-at-end --timeout {timeout}{node} -- {}\n\n{}",
        quorate_sim::escape(failed.first()),
        words.join(" "),
        history.to_toml()
    )
}

/// A word for a shell, in one line of a comment: what that cannot hold is in the notation `$'\xNN'`.
fn quoted(word: &OsString) -> String {
    let plain = word
        .to_str()
        .filter(|text| !text.contains('\t') && quorate_sim::escape(text) == *text);
    match plain.and_then(|text| shlex::try_quote(text).ok()) {
        Some(text) => text.into_owned(),
        None => format!("$'{}'", word.as_encoded_bytes().escape_ascii()),
    }
}
