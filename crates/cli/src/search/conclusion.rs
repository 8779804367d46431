//! What a search leaves behind: the scenario that it has found, its warnings, and its report.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_conf::input::is_standard;
use quorate_scenario::{Check, Report};
use quorate_search::histories::History;
use quorate_search::trial::Failed;
use quorate_search::{Explored, Search, Standing, find_text};
use quorate_timeline::text::plural;

use super::printer::Printer;
use super::summary;
use crate::files::{create, write};
use crate::output;

/// Writes the files, also of a search that is `broken` for this reason. A find is printed if it cannot be written.
pub(super) fn write_results(
    printer: &Printer<'_>,
    search: &Search<'_>,
    broken: Option<&str>,
) -> Result<(), String> {
    let Printer { arguments, options } = printer;
    let file = arguments
        .output
        .as_deref()
        .filter(|file| !is_standard(file));
    let text = |file| Some(find_text::of_failure(options, search.found.as_ref()?, file));
    let scenario = text(file);
    let written = match (&scenario, file) {
        (None, _) => Ok(()),
        (Some(scenario), None) => {
            output::report(
                "the find follows; --output FILE saves it, and 'quorate run --scenario FILE' replays that",
            );
            output::print(scenario)
        }
        (Some(scenario), Some(file)) => write(file, scenario)
            .map(|()| output::report(find_text::whereabouts(options, file)))
            .or_else(|error| {
                output::print(text(None).unwrap_or_default())?;
                Err(format!("{error}; the scenario was printed instead"))
            }),
    };
    let failed = search.found.as_ref().map(|found| &found.failed);
    let failure = failed
        .map(|failed| failed.first().to_string())
        .or(broken.map(str::to_owned));
    let explored = search.explored.as_ref();
    let name = format!(
        "none of {} runs fails",
        explored.map_or(0, |explored| explored.runs)
    );
    let mut checks = Vec::new();
    let has_run = explored.is_none_or(|explored| explored.runs > 0);
    if failure.is_some() || (has_run && !search.has_failure()) {
        checks.push(Check::new(name, Duration::ZERO, failure));
    }
    checks.extend(search.finds().iter().map(|find| {
        let name = find.directory.display().to_string();
        if matches!(find.standing, Standing::Untried) {
            return Check::skipped(name, Duration::ZERO, "the search has ended before it");
        }
        Check::new(
            name,
            Duration::ZERO,
            find.failed().map(|failed| failed.first().to_string()),
        )
    }));
    if search.found.is_none() {
        checks.extend(explored.into_iter().flat_map(unexamined));
    }
    let output = failed.map(Failed::full_output);
    let report = Report {
        name: "quorate search".to_owned(),
        seed: options.seed,
        checks,
        output: format!(
            "{}\n{}{}",
            scenario.unwrap_or_default(),
            output.unwrap_or_default(),
            explored.map_or(String::new(), |explored| summary::text(
                explored,
                output::width()
            ))
        ),
    };
    report.warnings().for_each(output::warn);
    let junit = arguments.junit.as_ref();
    written.and(junit.map_or(Ok(()), |file| write(file, &crate::report::junit(&report))))
}

/// What the runs have not examined, as skipped checks.
fn unexamined(explored: &Explored) -> Vec<Check> {
    if explored.runs == 0 {
        return vec![Check::skipped(
            "random histories",
            Duration::ZERO,
            "none has run",
        )];
    }
    let runs = plural(explored.runs, "run");
    let skipped = explored.skipped.iter();
    skipped
        .map(|(what, times)| Check::skipped(what, Duration::ZERO, format!("in {times} of {runs}")))
        .collect()
}

/// Warns of a history that has exceeded the timeout beside others and passed alone, and keeps its scenario: beside
/// `--output`, or else among the temporary files.
pub(super) fn keep_slow(printer: &Printer<'_>, seed: Option<u64>, origin: &str, history: &History) {
    let Printer { arguments, options } = printer;
    let seed = seed.map_or("no-steps".to_owned(), |seed| seed.to_string());
    let why = format!("{origin} exceeded --timeout, and passed when it ran again alone");
    let is_file = |file: &&Path| !is_standard(file) && (file.is_file() || !file.exists());
    let beside = arguments
        .output
        .as_deref()
        .filter(is_file)
        .map(Path::to_owned);
    let beside = beside.unwrap_or_else(|| std::env::temp_dir().join("quorate"));
    let stem = beside.file_stem().unwrap_or_default().to_string_lossy();
    let numbers = [String::new()]
        .into_iter()
        .chain((2..).map(|number| format!("-{number}")));
    let mut files =
        numbers.map(|number| beside.with_file_name(format!("{stem}-slow-{seed}{number}.toml")));
    let file: PathBuf = files
        .find(|file| file.symlink_metadata().is_err())
        .unwrap_or_default();
    let text = find_text::text(options, history, &why, None, Some(&file));
    match create(&file, false).and_then(|mut new| new.write_all(text.as_bytes())) {
        Ok(()) => output::warn(format_args!("{why}; it is in {}", file.display())),
        Err(error) => output::warn(format_args!("{why}; {}: {error}\n{text}", file.display())),
    }
}
