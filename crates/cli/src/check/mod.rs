//! `quorate check`: judges a corosync.conf, and simulates the failures of its cluster.

mod advice;
mod outcome;
mod report;
mod rows;
mod rules;
mod scenarios;
mod summary;
mod verdict;

use std::path::PathBuf;
use std::time::Duration;

use quorate_conf::{Machine, Review};

use crate::exit::{CommandError, Exit};
use crate::output::Color;
use verdict::Verdict;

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
    /// The timeout of the nodes' watchdog, which a stall must not come near [default: 60s, as in Proxmox]
    #[arg(long, value_name = "TIME", value_parser = crate::values::timeout)]
    watchdog: Option<Duration>,
    /// Write each row of the table into this new directory, as a scenario for quorate run
    #[arg(long, value_name = "DIRECTORY")]
    scenarios: Option<PathBuf>,
    /// Exit with 1 if there is advice; notes do not count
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
   2  corosync 3 refuses the file
  64  invalid arguments, or the file can't be read

Examples:
  quorate check /etc/corosync/corosync.conf
  quorate check --other-machine --strict production.conf
  quorate check --watchdog 30s --scenarios rows corosync.conf
  quorate check --json corosync.conf | jq '.failures.cases[] | select(.quorate | length > 1)'";

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    let read = |path: &PathBuf| {
        let error = |error| format!("{}: {error}", path.display());
        quorate_conf::input::bytes(path).map_err(|cause| CommandError::usage(error(cause)))
    };
    let mut machine = Machine::default();
    let hosts = arguments.hosts.as_ref().map(read).transpose()?;
    if let Some((path, hosts)) = arguments.hosts.as_ref().zip(hosts.as_ref()) {
        let warnings;
        (machine, warnings) = machine.with_hosts_file(&path.display().to_string(), hosts);
        warnings.iter().for_each(crate::output::warn);
    }
    if arguments.other_machine {
        machine = machine.other();
    }
    let (file, text) = (arguments.file.display().to_string(), read(&arguments.file)?);
    let mut review = Review::of(&machine, &file, &text);
    let verdict = Verdict::new(file, &mut review, arguments.watchdog)?;
    if let Some(directory) = &arguments.scenarios {
        match verdict
            .failures
            .as_ref()
            .filter(|_| !verdict.rows.is_empty())
        {
            None => crate::output::warn("--scenarios: there is no table, so nothing is written"),
            Some(failures) => {
                let cluster = scenarios::Cluster {
                    config: review.upgraded.as_ref().map_or(&text[..], String::as_bytes),
                    hosts: hosts.as_deref(),
                    is_other_machine: arguments.other_machine,
                    splits_brain: verdict.advice.iter().any(|advice| advice.split_brain),
                    failures,
                };
                let failed = |error| {
                    CommandError::usage(format!("--scenarios {}: {error}", directory.display()))
                };
                scenarios::write(directory, &cluster, &verdict.rows).map_err(failed)?;
            }
        }
    }
    if arguments.json {
        crate::json::print(&verdict)?;
    } else {
        report::report(&verdict, arguments.color.is_on()).print()?;
    }
    Ok(match verdict {
        Verdict { valid: false, .. } => Exit::Refused,
        verdict if arguments.strict && !verdict.advice.is_empty() => Exit::Advice,
        _ => Exit::Success,
    })
}
