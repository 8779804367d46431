//! `quorate check`: judges a corosync.conf, and simulates the failures of its cluster.

mod advice;
mod edit;
mod outcome;
mod procedure;
mod report;
mod rows;
mod rules;
mod scenarios;
mod summary;
mod verdict;

use std::path::PathBuf;
use std::time::Duration;

use quorate_conf::{ClusterConfig, ConfigError, Edit, Machine, Review};

use crate::exit::{CommandError, Exit};
use crate::output::Color;
use advice::Watchdog;
use edit::EditVerdict;
use verdict::Verdict;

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
    /// The file that the cluster runs with: say how to change to FILE, and whether quorum holds meanwhile
    #[arg(long, value_name = "OLD")]
    from: Option<PathBuf>,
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
    /// Write each row of the table, and the edit of --from, into this new directory as scenarios for quorate run
    #[arg(long, value_name = "DIRECTORY")]
    scenarios: Option<PathBuf>,
    /// Exit with 1 if there is advice, or if the edit of --from stops the cluster; notes do not count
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
   1  it does, but there is advice or the edit stops the cluster, with --strict
   2  corosync 3 refuses the file
  64  invalid arguments, a file can't be read, or corosync refuses that of --from

Examples:
  quorate check /etc/corosync/corosync.conf
  quorate check --other-machine --strict production.conf
  quorate check new.conf --from /etc/corosync/corosync.conf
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
    let path = arguments.file.clone().map_or_else(installed_file, Ok)?;
    let (file, text) = (path.display().to_string(), read(&path)?);
    let old_text = arguments.from.as_ref().map(read).transpose()?;
    let old = arguments
        .from
        .as_ref()
        .zip(old_text.as_ref())
        .map(|(path, text)| {
            let name = path.display().to_string();
            let refused = |error: ConfigError| {
                CommandError::usage(format!(
                    "--from: no cluster runs with this file: {}",
                    error.render()
                ))
            };
            ClusterConfig::parse_on(&machine, &name, text)
                .map(|config| (name, config))
                .map_err(refused)
        });
    let old = old.transpose()?;
    let mut review = Review::of(&machine, &file, &text);
    let watchdog = Watchdog {
        timeout: arguments
            .watchdog
            .map(|time| u64::try_from(time.as_millis()).unwrap_or(u64::MAX)),
        is_proxmox: path.starts_with("/etc/pve")
            || review.config.as_ref().is_some_and(is_of_proxmox),
    };
    let mut verdict = Verdict::new(file, &mut review, watchdog)?;
    if let (Some((name, old)), Some(new), true) = (old, review.config.clone(), verdict.valid) {
        let edit = EditVerdict::new(name, &Edit::new(&old, &new), verdict.failures.as_ref());
        edit.advice()
            .into_iter()
            .for_each(|advice| review.advise(advice));
        (verdict.advice, verdict.edit) = (review.advice.clone(), Some(edit));
    }
    if let Some(directory) = &arguments.scenarios {
        let steps = verdict
            .edit
            .as_ref()
            .and_then(|edit| edit.scenario.as_deref());
        match &verdict.failures {
            Some(failures) if !verdict.rows.is_empty() || steps.is_some() => {
                let cluster = scenarios::Cluster {
                    config: review.upgraded.as_ref().map_or(&text[..], String::as_bytes),
                    hosts: hosts.as_deref(),
                    is_other_machine: arguments.other_machine,
                    splits_brain: verdict.advice.iter().any(|advice| advice.split_brain),
                    failures,
                    edit: old_text.as_deref().zip(steps),
                };
                let failed = |error| {
                    CommandError::usage(format!("--scenarios {}: {error}", directory.display()))
                };
                scenarios::write(directory, &cluster, &verdict.rows).map_err(failed)?;
            }
            _ => crate::output::warn("--scenarios: there is no table, so nothing is written"),
        }
    }
    if arguments.json {
        crate::json::print(&verdict)?;
    } else {
        crate::output::print_text(&report::report(&verdict, arguments.color.is_on()))?;
    }
    let is_risky = !verdict.advice.is_empty()
        || verdict
            .edit
            .as_ref()
            .is_some_and(EditVerdict::stops_cluster);
    Ok(if !verdict.valid {
        Exit::Refused
    } else if arguments.strict && is_risky {
        Exit::Advice
    } else {
        Exit::Success
    })
}

/// The corosync.conf of this machine. Proxmox copies its own to corosync's, and lets only root read it.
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
        .ok_or_else(|| CommandError::usage(reason))
}

/// pvecm writes a version and every node's votes, which pcs and crmsh leave out.
fn is_of_proxmox(config: &ClusterConfig) -> bool {
    let has = |key: &str| config.keys().get(key).is_some();
    let mut nodes = config.nodes().iter();
    has("totem.config_version")
        && nodes.all(|node| has(&format!("nodelist.node.{}.quorum_votes", node.position)))
}
