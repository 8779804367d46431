//! `quorate check`: judges a corosync.conf, and simulates the failures of its cluster.

mod report;
mod rows;
mod summary;

use std::path::PathBuf;

use quorate_sim::config::{Advice, ClusterConfig, ConfigError, Machine};
use quorate_sim::failures::{Failures, simulate_failures};
use serde::Serialize;

use crate::exit::{CommandError, Exit};
use crate::output::Color;

/// Check a corosync.conf, and show which failures its cluster survives.
///
/// Needs no corosync daemon, no root and no network. Reports every error that keeps corosync from
/// starting, advises on valid but dangerous settings, and simulates the failure of every node, link and
/// quorum device, of every two of them, and every split into two.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub(crate) struct Arguments {
    /// The corosync.conf
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Resolve the host names in the file with this file first; it has the form of /etc/hosts
    #[arg(long, value_name = "FILE")]
    hosts: Option<PathBuf>,
    /// The file is for other machines: make up addresses for unknown host names, and do not require
    /// the key, directories and users that it names
    #[arg(long)]
    other_machine: bool,
    /// Exit with 1 if there is advice
    #[arg(long)]
    strict: bool,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    /// Use colors; auto: on a terminal, unless NO_COLOR is set
    #[arg(long, value_enum, default_value_t = Color::Auto, conflicts_with = "json")]
    color: Color,
}

const HELP: &str = "\
Exit status:
   0  corosync starts with the file
   1  it does, but there is advice, with --strict
   2  corosync refuses the file
  64  invalid arguments, or the file can't be read

Examples:
  quorate check /etc/corosync/corosync.conf
  quorate check --other-machine --strict production.conf
  quorate check --json corosync.conf | jq '.failures.cases[] | select(.quorate | length > 1)'";

/// The result, as in the output of `--json`.
#[derive(Debug, Serialize)]
struct Verdict {
    file: String,
    /// Whether corosync starts with the file.
    valid: bool,
    errors: Vec<FileError>,
    advice: Vec<Advice>,
    /// `None` if corosync does not start, or without votequorum.
    failures: Option<Failures>,
}

#[derive(Debug, Serialize)]
struct FileError {
    line: Option<usize>,
    column: Option<usize>,
    reason: String,
    /// corosync's message.
    corosync: String,
    /// Whether `corosync -t` accepts the file although the daemon does not start.
    passes_test: bool,
}

impl From<&ConfigError> for FileError {
    fn from(error: &ConfigError) -> Self {
        let place = error.place.as_ref();
        FileError {
            line: place.map(|place| place.line),
            column: place.map(|place| place.column),
            reason: error.reason.clone(),
            corosync: error.corosync.clone(),
            passes_test: error.passes_test(),
        }
    }
}

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    let read = |path: &PathBuf| {
        let error = |error| format!("{}: {error}", path.display());
        quorate_sim::input::bytes(path).map_err(|cause| CommandError::usage(error(cause)))
    };
    let mut machine = Machine::default();
    if let Some(hosts) = &arguments.hosts {
        let warnings;
        (machine, warnings) = machine.with_hosts_file(&hosts.display().to_string(), &read(hosts)?);
        warnings.iter().for_each(crate::output::warn);
    }
    if arguments.other_machine {
        machine = machine.other();
    }
    let file = arguments.file.display().to_string();
    let config = ClusterConfig::parse_on(&machine, &file, read(&arguments.file)?);
    let verdict = Verdict::new(file, config.as_ref())?;
    if arguments.json {
        crate::json::print(&verdict)?;
    } else {
        report::report(&verdict, config.as_ref().ok(), arguments.color.is_on()).print()?;
    }
    Ok(match verdict {
        Verdict { valid: false, .. } => Exit::Refused,
        verdict if arguments.strict && !verdict.advice.is_empty() => Exit::Advice,
        _ => Exit::Success,
    })
}

impl Verdict {
    fn new(file: String, config: Result<&ClusterConfig, &ConfigError>) -> Result<Self, String> {
        let errors = config.err().into_iter();
        let errors = errors.flat_map(|first| [first].into_iter().chain(&first.others));
        let has_votequorum = |config: &&ClusterConfig| config.has_votequorum();
        let failures = config.ok().filter(has_votequorum).map(simulate_failures);
        Ok(Verdict {
            file,
            valid: config.is_ok(),
            errors: errors.map(FileError::from).collect(),
            advice: config.map_or(Vec::new(), ClusterConfig::advice),
            failures: failures.transpose().map_err(|error| error.to_string())?,
        })
    }
}
