//! Parses the values of options that several subcommands have: paths, times and shell commands.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use clap::builder::{PathBufValueParser, TypedValueParser};
use quorate_scenario::find_files;
use quorate_scenario::is_empty_command;
use quorate_scenario::parse_time;

/// The longest timeout that an option accepts.
const MAX_SECONDS: u64 = 1_000_000_000_000;

/// Returns a parser for a path. If the path is the directory of a find, the parser returns the file
/// `name` in that directory.
pub(crate) fn file_of_find(name: &'static str) -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().map(move |path| find_files::resolve(&path, name))
}

/// Parses a timeout such as `1m30s`, which must be above zero. A plain number means seconds.
pub(crate) fn timeout(text: &str) -> anyhow::Result<Duration> {
    let time = text
        .parse()
        .map(Duration::from_secs)
        .ok()
        .or_else(|| parse_time(text));
    time.filter(|time| !time.is_zero() && time.as_secs() <= MAX_SECONDS)
        .with_context(|| {
            format!(
                "expected a time like 90, 10s or 1m30s, above 0 and at most {MAX_SECONDS} seconds"
            )
        })
}

/// Parses a point in time, counted from the start of a run or log, such as `1m30s`. A plain number
/// means seconds, and may have a fraction.
pub(crate) fn moment(text: &str) -> anyhow::Result<Duration> {
    let time = parse_time(text).or_else(|| parse_time(&format!("{text}s")));
    time.context("expected a time like 90, 10.5s or 1m30s")
}

/// Parses a polling interval between 10 ms and one hour. A plain number means milliseconds.
pub(crate) fn interval(text: &str) -> anyhow::Result<Duration> {
    let time = text
        .parse()
        .map(Duration::from_millis)
        .ok()
        .or_else(|| parse_time(text));
    let time = time.filter(|time| (10..=3_600_000).contains(&time.as_millis()));
    time.context("expected a time like 500ms or 2s, from 10ms to 1h")
}

/// Parses the shell command of an option such as `--invariant`. An empty command is
/// refused, because it would always succeed.
pub(crate) fn command(text: &str) -> Result<String, &'static str> {
    if is_empty_command(text) {
        return Err("expected a shell command");
    }
    Ok(text.to_owned())
}
