//! Writes the text of a find: a scenario that `quorate run --scenario FILE` replays. A replay can
//! also need `--real`, `--corosync` or `--allow-users`, which a scenario cannot express, so the
//! command in the find's first comment includes them.
//!
//! The text begins like this:
//!
//! ```text
//! # <the failure>.
//! #
//! #   quorate run --scenario FILE
//!
//! found_by = "quorate <version>"
//! directory = "."
//! ```

use std::ops::Range;
use std::path::{Path, PathBuf};

use quorate_conf::input::resolve;
use quorate_conf::{escape, shell_word};
use quorate_scenario::Scenario;
use toml::Value;
use toml::de::{DeTable, DeValue};

use crate::failed_run::FailedRun;
use crate::histories::History;
use crate::options::Options;

/// The value of a find's key `found_by`.
pub const RELEASE: &str = concat!("quorate ", env!("CARGO_PKG_VERSION"));

/// The comment line that says how to replay a find. Every release writes it, so it also marks a
/// file as a find.
const RUN: &str = "#   quorate run --scenario FILE";

/// Returns the release that has written a find, or `None` if the scenario is no find. Release 0.1.0
/// wrote no key `found_by`, so its finds are recognized by a comment in their `text`.
#[must_use]
pub fn release_of(scenario: &Scenario, text: &str) -> Option<String> {
    let is_find = text.lines().any(|line| line.starts_with(RUN));
    scenario
        .found_by
        .clone()
        .or(is_find.then(|| "quorate 0.1.0".to_owned()))
}

/// Returns the text of a find. `file` is where the text will be saved, or `None` if it is printed.
#[must_use]
pub fn of_failure(options: &Options, found: &FailedRun, file: Option<&Path>) -> String {
    let why = found.failure.to_string();
    text(options, &found.history, &why, Some(found), file)
}

/// Like `of_failure`, but also for a history that has not failed. `why` becomes the first comment,
/// and `found` adds details such as a backtrace.
pub fn text(
    options: &Options,
    history: &History,
    why: &str,
    found: Option<&FailedRun>,
    file: Option<&Path>,
) -> String {
    // Begin with the keys that a replay needs besides the history: the release, the working
    // directory and, for a hang, the timeout.
    let hangs = found.is_some_and(|it| it.verdict.has_timed_out());
    let mut text = format!("found_by = \"{RELEASE}\"\n");
    if let Some(directory) = working_directory(history, file) {
        text += &format!("directory = {}\n", Value::from(directory));
    }
    if hangs {
        let timeout = history.settings().timeout.unwrap_or(options.timeout);
        text += &format!("timeout = \"{}\"\n", humantime::format_duration(timeout));
    }
    text += &history.to_toml();
    let scenario = Scenario::parse("", &text, &|name| Err(name.to_owned())).ok();
    let text = printable(Scenario::without_defaults(&text));
    // Suggest real daemons only if the scenario can run on them.
    let mut real = String::new();
    if !options.is_real && scenario.is_some_and(|it| it.simulated_only().is_none()) {
        let timeout = if hangs { " --timeout 600" } else { "" };
        real = format!("#\n# To try it on real daemons:\n#\n{RUN} --real{timeout}\n");
    }
    let report = found.map_or_default(report_comment);
    format!(
        "# {}.\n{report}#\n{RUN}{}\n{real}\n{text}",
        escape(why),
        replay_options(options)
    )
}

/// Returns the comment lines that explain a failure at the top of its find: which threads or child
/// processes the run delays on purpose, and the backtrace or a sanitizer's report.
fn report_comment(found: &FailedRun) -> String {
    let delays = found.synopsis().delays;
    let crash = found.crash_report().trim_end().lines();
    let lines = delays.iter().map(String::as_str).chain(crash);
    String::from_iter(lines.map(|line| format!("# {}", escape(line)).trim_end().to_owned() + "\n"))
}

/// Returns the message that tells the user where a find is saved, and which command replays it.
pub fn replay_hint(options: &Options, file: &Path) -> String {
    let name = shell_word(file);
    format!(
        "the find is in {name}; replay it with:\n  {}",
        replay_command(options, file)
    )
}

#[must_use]
pub fn replay_command(options: &Options, file: &Path) -> String {
    format!(
        "quorate run --scenario {}{}",
        shell_word(file),
        replay_options(options)
    )
}

/// Returns the options that a replay needs, each quoted for the shell and preceded by a space.
fn replay_options(options: &Options) -> String {
    options
        .replay_options
        .iter()
        .map(|word| format!(" {}", shell_word(word)))
        .collect()
}

/// Returns the value of the key `directory`: the programs' working directory, relative to the
/// directory of `file`. If `file` is `None`, the find is printed, and the user is assumed to save
/// it in the current directory.
fn working_directory(history: &History, file: Option<&Path>) -> Option<String> {
    let here = std::env::current_dir().ok()?;
    let from = match file {
        Some(file) => resolve(file).ok()?.parent()?.to_owned(),
        None => here.clone(),
    };
    let here = history.settings().directory.as_deref().unwrap_or(&here);
    // Climb from the find's directory to the common ancestor, and descend from there.
    let common = from
        .ancestors()
        .find(|ancestor| here.starts_with(ancestor))?;
    let up = from
        .strip_prefix(common)
        .ok()?
        .iter()
        .map(|_| "..".as_ref());
    let path = PathBuf::from_iter(up.chain(here.strip_prefix(common).ok()?));
    let path = path.to_str()?;
    Some(if path.is_empty() { "." } else { path }.to_owned())
}

/// Rewrites each string that contains control characters with escapes in double quotes. Otherwise
/// printing to a terminal would alter those strings, and a printed find would not mean the same as
/// a saved find.
fn printable(mut text: String) -> String {
    // Collects every key and string below `value`, with its position in the text.
    fn strings(value: &DeValue<'_>, span: Range<usize>, all: &mut Vec<(Range<usize>, String)>) {
        match value {
            DeValue::String(string) => all.push((span, string.to_string())),
            DeValue::Array(values) => values
                .iter()
                .for_each(|value| strings(value.get_ref(), value.span(), all)),
            DeValue::Table(table) => {
                for (key, value) in table {
                    all.push((key.span(), key.get_ref().to_string()));
                    strings(value.get_ref(), value.span(), all);
                }
            }
            _ => {}
        }
    }
    let mut all = Vec::new();
    if let Ok(table) = DeTable::parse(&text) {
        strings(&DeValue::Table(table.into_inner()), 0..0, &mut all);
    }
    all.sort_by_key(|(span, _)| span.start);
    // Replace from the end of the text, so that the earlier spans stay valid.
    for (span, string) in all.into_iter().rev() {
        if text[span.clone()]
            .split('\n')
            .any(|line| escape(line) != line)
        {
            // JSON's notation for a string is also valid TOML.
            text.replace_range(span, &escape(&serde_json::Value::from(string).to_string()));
        }
    }
    text
}
