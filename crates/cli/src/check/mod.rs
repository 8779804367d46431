//! `quorate check`: validates a corosync.conf, and simulates the failures of its cluster.
//!
//! The crate `quorate-check` does the analysis. This module reads the files, prints the result, and
//! chooses the exit status.

mod report;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::anyhow;
use quorate_check::{Assessment, CheckError, Question, SourceFile, write_scenarios};

use crate::exit::{CommandError, Exit};
use crate::output::{self, Color};

/// Check a corosync.conf, and show which failures its cluster survives.
///
/// Needs no corosync daemon, no root and no network. Reports every error that keeps corosync from
/// starting, advises on valid but dangerous settings, and simulates the failure of every node, link and
/// quorum device, of every two of them, and every split into two.
#[derive(Debug, clap::Args)]
#[command(after_help = HELP)]
pub(crate) struct Arguments {
    /// The corosync.conf [default: /etc/pve/corosync.conf, or else /etc/corosync/corosync.conf]
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// The file that the cluster runs with: list the steps that change it to FILE without losing quorum
    #[arg(long, value_name = "OLD")]
    from: Option<PathBuf>,
    /// Start from a cluster in which this has already failed: a node's name or id, a link such as link1, or device.
    /// Repeat the option, or separate several names by commas
    #[arg(long, value_name = "WHAT", value_delimiter = ',')]
    down: Vec<String>,
    /// Look up the host names of corosync.conf in this copy of a node's /etc/hosts
    #[arg(long, value_name = "FILE")]
    hosts: Option<PathBuf>,
    /// The file is for other machines: accept unknown host names, and do not require
    /// the key, directories and users that it names
    #[arg(long)]
    other_machine: bool,
    /// The timeout of the nodes' watchdog, which a stall must not come near [default: 60s, as in Proxmox]
    #[arg(long, value_name = "TIME", value_parser = crate::value_parsers::timeout)]
    watchdog: Option<Duration>,
    /// Write each row of the table, each history of a split brain, and the edit of --from into this new directory
    /// as scenarios for quorate run, along with the intermediate files of the edit
    #[arg(long, value_name = "DIRECTORY")]
    scenarios: Option<PathBuf>,
    /// Exit with 1 if there is advice, or if no simulated procedure for --from keeps quorum; notes do not count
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
   1  with --strict: there is advice, or the edit is not known to be
      safe
   2  corosync 3 refuses the file
  64  invalid arguments, a file can't be read, or corosync refuses the
      old file of --from

Examples:
  quorate check /etc/corosync/corosync.conf
  quorate check --other-machine --strict production.conf
  quorate check new.conf --from /etc/corosync/corosync.conf
  quorate check --down node3 corosync.conf
  quorate check --watchdog 30s --scenarios rows corosync.conf
  quorate check --json corosync.conf | jq \\
      '.failures.cases[] | select(.quorate | length > 1)'";

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    let question = Question {
        hosts: arguments.hosts.as_deref().map(read).transpose()?,
        file: read(&arguments.file.clone().map_or_else(installed_file, Ok)?)?,
        from: arguments.from.as_deref().map(read).transpose()?,
        is_other_machine: arguments.other_machine,
        down: arguments.down.clone(),
        watchdog: arguments.watchdog,
    };
    // Analyse the file. A file that corosync would refuse is a result, and not an error here.
    let (machine, warnings) = question.machine();
    warnings.iter().for_each(output::warn);
    let verdict = Assessment::new(&question, &machine).map_err(|error| match error {
        CheckError::OldFile(_) | CheckError::Down(_) => CommandError::usage(error),
        CheckError::Simulation(_) => CommandError::new(error, Exit::Failure),
    })?;
    // Write the scenarios with which the user can replay what the report describes.
    match &arguments.scenarios {
        Some(directory) if verdict.has_scenarios() => {
            write_scenarios(directory, &question, &verdict).map_err(|error| {
                CommandError::usage(anyhow!("--scenarios {}: {error}", directory.display()))
            })?
        }
        Some(_) => output::warn("--scenarios: there is no table, so nothing is written"),
        None => {}
    }
    if arguments.json {
        crate::json::print(&verdict)?;
    } else {
        output::print_text(&report::report(&verdict, arguments.color.is_on()))?;
    }
    Ok(if !verdict.valid {
        Exit::Refused
    } else if arguments.strict && !verdict.is_safe() {
        Exit::Advice
    } else {
        Exit::Success
    })
}

/// Reads a corosync.conf or a hosts file.
fn read(path: &Path) -> Result<SourceFile, CommandError> {
    let name = path.display().to_string();
    match quorate_conf::input::bytes(path) {
        Ok(text) => Ok(SourceFile { name, text }),
        Err(error) => Err(CommandError::usage(anyhow!("{name}: {error}"))),
    }
}

/// Returns the path of this machine's corosync.conf. On Proxmox the original is in `/etc/pve`,
/// where only root can read it, and other users get the copy in `/etc/corosync`.
fn installed_file() -> Result<PathBuf, CommandError> {
    let [proxmox, plain] = ["/etc/pve/corosync.conf", "/etc/corosync/corosync.conf"];
    let found = [proxmox, plain]
        .into_iter()
        .find(|file| std::fs::File::open(file).is_ok());
    let reason = format!(
        "neither {proxmox} nor {plain} can be read; name the file, as in 'quorate check FILE'"
    );
    found
        .map(PathBuf::from)
        .ok_or_else(|| CommandError::usage(anyhow!(reason)))
}
