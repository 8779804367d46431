//! What a search leaves behind: the scenario that it has found, its warnings, and its report.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_cluster::search::History;
use quorate_conf::input::is_standard;
use quorate_programs::trial::Failed;
use quorate_scenario::{Check, Report};

use super::arguments::Arguments;
use super::{Search, find};
use crate::files::{create, write};
use crate::output;

/// Writes the files, also of a search that is `broken` for this reason. A find is printed if it cannot be written.
pub(super) fn write_results(search: &Search<'_>, broken: Option<&str>) -> Result<(), String> {
    let arguments = search.arguments;
    let file = arguments
        .output
        .as_deref()
        .filter(|file| !is_standard(file));
    let text = |file| {
        let found = search.found.as_ref()?;
        Some(find::text(
            arguments,
            &found.history,
            found.failed.first(),
            Some(&found.failed),
            file,
        ))
    };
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
            .map(|()| output::report(find::whereabouts(arguments, file)))
            .or_else(|error| {
                output::print(text(None).unwrap_or_default())?;
                Err(format!("{error}; the scenario was printed instead"))
            }),
    };
    let failed = search.found.as_ref().map(|found| &found.failed);
    let failure = failed
        .map(|failed| failed.first().to_string())
        .or(broken.map(str::to_owned));
    let name = format!("none of {} runs fails", search.runs);
    let mut checks = Vec::new();
    let finds = search.campaign.iter().flat_map(|campaign| &campaign.finds);
    let has_run = search.runs > 0 || search.skipped.is_empty();
    if failure.is_some() || (has_run && !search.has_failure()) {
        checks.push(Check::new(name, Duration::ZERO, failure));
    }
    checks.extend(finds.map(|find| {
        let name = find.directory.display().to_string();
        if !find.is_tried() {
            return Check::skipped(name, Duration::ZERO, "the search has ended before it");
        }
        Check::new(
            name,
            Duration::ZERO,
            find.failed
                .as_ref()
                .map(|failed| failed.first().to_string()),
        )
    }));
    checks.extend_from_slice(&search.skipped);
    let output = failed.map(Failed::full_output);
    let report = Report {
        name: "quorate search".to_owned(),
        seed: search.plan.seed,
        checks,
        output: format!(
            "{}\n{}{}",
            scenario.unwrap_or_default(),
            output.unwrap_or_default(),
            search.summary
        ),
    };
    report.warnings().for_each(output::warn);
    let junit = arguments.junit.as_ref();
    written.and(junit.map_or(Ok(()), |file| write(file, &crate::report::junit(&report))))
}

/// Warns of a history that has exceeded the timeout beside others and passed alone, and keeps its scenario: beside
/// `--output`, or else among the temporary files.
pub(super) fn keep_slow(arguments: &Arguments, seed: &str, origin: &str, history: &History) {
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
    let text = find::text(arguments, history, &why, None, Some(&file));
    match create(&file, false).and_then(|mut new| new.write_all(text.as_bytes())) {
        Ok(()) => output::warn(format_args!("{why}; it is in {}", file.display())),
        Err(error) => output::warn(format_args!("{why}; {}: {error}\n{text}", file.display())),
    }
}
