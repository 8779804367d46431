//! Writes the results of a search: the find, the warnings, the HTML overview and the JUnit report.
//!
//! A search may have run for hours, so its results must not get lost. A failure is saved before it
//! is shrunk, a scenario that cannot be written is printed instead, and an error in one output does
//! not keep the others from being written.
//!
//! The JUnit report consists of `Check`s, each of which is one test case.

use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::anyhow;
use quorate_conf::input::is_stdio;
use quorate_scenario::{Check, Verdict};
use quorate_search::histories::History;
use quorate_search::{FailedRun, Find, FindStatus, Options, Search, find_text};
use quorate_timeline::text::plural;

use super::arguments::Arguments;
use super::find_status::passed;
use super::{coverage, html_overview};
use crate::files::{create, write};
use crate::output;

/// Writes a failed run to `--output` before it is shrunk, in case the search is killed meanwhile.
pub(super) fn save_early(arguments: &Arguments, options: &Options, found: &FailedRun) {
    // A busy machine may have caused this timeout, and the replays may yet show that there is no
    // failure.
    if found.verdict.may_be_load() {
        return;
    }
    if let Some(file) = arguments.output.as_deref().filter(is_regular) {
        // Ignore an error, because the end of the search writes the file again and reports errors
        // then.
        let _ = write(file, &find_text::of_failure(options, found, Some(file)));
    }
}

/// Returns whether the output path `file` is a regular file or does not exist yet. A search can
/// write such a file twice, unlike a pipe or `/dev/stdout`.
fn is_regular(file: &&Path) -> bool {
    !is_stdio(file) && file.symlink_metadata().map_or(true, |meta| meta.is_file())
}

/// Writes all results at the end of a search, and prints its warnings. `error_text` describes the
/// error that has ended the search early, if any.
pub(super) fn write_results(
    arguments: &Arguments,
    options: &Options,
    search: &Search<'_>,
    error_text: Option<&str>,
) -> anyhow::Result<()> {
    // Write the find first. An error is returned only after the other outputs are done.
    let mut scenario = String::new();
    let mut scenario_result = Ok(());
    if let Some(found) = &search.found {
        // The text depends on the file's name, because it says how to replay the scenario.
        let file = arguments.output.as_deref().filter(|file| !is_stdio(file));
        scenario = find_text::of_failure(options, found, file);
        scenario_result = write_scenario(options, found, &scenario, file);
    }

    let explored = search.explored.as_ref();
    let error_text = error_text.or(search.doubt());
    if let Some(retried) = &search.passed {
        output::report(format_args!(
            "the scenario no longer fails; {}",
            passed(retried.variants)
        ));
    }

    // Describe the search like a run, whose verdict yields both the warnings and the JUnit report.
    let run_output = search.found.as_ref().map(FailedRun::full_output);
    let coverage_table = explored.map(|explored| coverage::text(explored, output::width()));
    let report = Verdict {
        name: "quorate search".to_owned(),
        seed: options.seed,
        checks: test_cases(arguments, options, search, error_text),
        output: format!(
            "{}\n{}{}",
            scenario,
            run_output.unwrap_or_default(),
            coverage_table.unwrap_or_default()
        ),
        ..Verdict::default()
    };
    let warnings = Vec::from_iter(report.skipped().map(Check::warning));
    warnings.iter().for_each(output::warn);

    // Write the HTML overview and the JUnit report, and return the first error of all three
    // outputs.
    let mut notes = Vec::from_iter(error_text.map(str::to_owned));
    notes.extend(warnings);
    let stage = html_overview::Stage::Ended { explored, notes };
    let overview_result = html_overview::write(arguments, options, search.finds(), &stage);
    if let Ok(Some(file)) = &overview_result {
        output::report(format_args!("open {} for an overview", file.display()));
    }
    let junit_result = match &arguments.junit {
        Some(file) => write(file, &crate::tap_junit::junit(&report)),
        None => Ok(()),
    };
    scenario_result.and(overview_result).and(junit_result)
}

/// Writes `scenario`, the text of the failed run `found`, to `file`. Prints the scenario instead if
/// there is no file, or if the file cannot be written. The latter is still an error.
fn write_scenario(
    options: &Options,
    found: &FailedRun,
    scenario: &str,
    file: Option<&Path>,
) -> anyhow::Result<()> {
    let Some(file) = file else {
        output::report(
            "the find follows; --output FILE saves it, and 'quorate run --scenario FILE' replays that",
        );
        return output::print(scenario);
    };
    if let Err(error) = write(file, scenario) {
        // Print a version that does not refer to the file.
        output::print(find_text::of_failure(options, found, None))?;
        return Err(anyhow!("{error:#}; the scenario was printed instead"));
    }
    output::report(find_text::replay_hint(options, file));
    Ok(())
}

/// Returns the test cases of the JUnit report: one for the runs as a whole, one for each find, and
/// a skipped case for everything that the search has not examined.
fn test_cases(
    arguments: &Arguments,
    options: &Options,
    search: &Search<'_>,
    error_text: Option<&str>,
) -> Vec<Check> {
    let explored = search.explored.as_ref();
    let failed = search.found.as_ref();
    let failure = failed
        .map(|failed| failed.failure.to_string())
        .or(error_text.map(str::to_owned));
    // `--retry` has run the stored seed, and then the variants.
    let retries = search.passed.as_ref().map(|it| 1 + it.variants as u64);
    let runs = retries
        .or(explored.map(|explored| explored.runs))
        .unwrap_or(0);

    let mut checks = Vec::new();
    // The case for the runs as a whole is left out if only finds have failed, because these have
    // their own cases.
    if failure.is_some() || (runs > 0 && !search.has_failure() && search.doubt().is_none()) {
        checks.push(Check::new(
            format!("none of {runs} runs fails"),
            Duration::ZERO,
            failure,
        ));
    } else if runs == 0 && (options.explores() || search.finds().is_empty()) {
        checks.push(Check::skipped(
            "random histories",
            Duration::ZERO,
            "none has run",
        ));
    }
    // `--runs 0` with an empty directory of finds has examined nothing at all.
    if let Some(directory) = &arguments.finds
        && search.finds().is_empty()
        && !options.explores()
    {
        let reason = format!("{} contains none", directory.display());
        checks.push(Check::skipped("stored finds", Duration::ZERO, reason));
    }
    checks.extend(search.finds().iter().map(test_case_of_find));
    if let Some(retried) = &search.passed {
        let skipped = |what| Check::skipped(what, Duration::ZERO, "with the stored seed");
        checks.extend(retried.skipped.iter().map(skipped));
    }
    if search.found.is_none() {
        let warnings = explored.into_iter().flat_map(|it| &it.warnings);
        checks.extend(warnings.map(|(name, reason)| Check::skipped(name, Duration::ZERO, reason)));
    }
    checks
}

/// Returns the test case of a find. The case fails if the find has failed or could not run, and is
/// skipped if the search has ended before examining the find fully.
fn test_case_of_find(find: &Find) -> Check {
    let name = find.directory.display().to_string();
    let failure = match &find.status {
        FindStatus::Untried => {
            return Check::skipped(name, Duration::ZERO, "the search has ended before it");
        }
        FindStatus::Passes(passes) if passes.missing > 0 => {
            let reason = format!(
                "--duration left no time for {}; the next search continues, and --runs 0 runs them all",
                plural(passes.missing, "more seed")
            );
            return Check::skipped(name, Duration::ZERO, reason);
        }
        FindStatus::NotExamined(reason) => Some(format!("not examined: {reason}")),
        _ => find.found().map(|found| found.failure.to_string()),
    };
    Check::new(name, Duration::ZERO, failure)
}

/// Saves a history that has exceeded `--timeout` in parallel with other runs, but has passed alone,
/// and prints a warning with the file's path. `origin` names its run in the warning. The file goes
/// next to that of `--output`, or else into the directory for temporary files.
pub(super) fn keep_slow(arguments: &Arguments, options: &Options, origin: &str, history: &History) {
    let seed = history.seed();
    let why = format!("{origin} exceeded --timeout, and passed when it ran again alone");
    let beside = arguments
        .output
        .as_deref()
        .filter(is_regular)
        .map(Path::to_owned);
    let beside = beside.unwrap_or_else(|| std::env::temp_dir().join("quorate"));
    let stem = beside.file_stem().unwrap_or_default().to_string_lossy();
    // Take the first name that is free: `STEM-slow-SEED.toml`, `STEM-slow-SEED-2.toml`, and so on.
    let path_for = |number: &str| beside.with_file_name(format!("{stem}-slow-{seed}{number}.toml"));
    let mut file = path_for("");
    let mut number = 2;
    while file.symlink_metadata().is_ok() {
        file = path_for(&format!("-{number}"));
        number += 1;
    }
    let text = find_text::text(options, history, &why, None, Some(&file));
    match create(&file, false).and_then(|mut new| new.write_all(text.as_bytes())) {
        Ok(()) => output::warn(format_args!("{why}; it is in {}", file.display())),
        Err(error) => output::warn(format_args!("{why}; {}: {error}\n{text}", file.display())),
    }
}
