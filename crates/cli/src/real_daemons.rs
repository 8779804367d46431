//! Handles the option `--real`, which runs corosync itself on each node in place of the simulation,
//! and saves the logs of these daemons after a failure.

use std::ffi::OsString;
use std::path::PathBuf;

use anyhow::{Context as _, bail};
use quorate_machines::Corosync;
use quorate_scenario::{Scenario, SimulatedOnly};

use crate::output::{report, warn};

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct RealArguments {
    /// Run the installed corosync on each node, in namespaces and in real time; needs no root
    #[arg(long, conflicts_with = "compat", help_heading = "Cluster")]
    pub(crate) real: bool,
    /// The corosync executable for --real [default: found in PATH]
    #[arg(
        long,
        value_name = "FILE",
        requires = "real",
        help_heading = "Cluster",
        hide_short_help = true
    )]
    pub(crate) corosync: Option<PathBuf>,
}

impl RealArguments {
    /// Finds the corosync executable for `--real`, or returns `None` without that option. Fails if
    /// the scenario has a key that only the simulation supports.
    pub(crate) fn corosync(&self, scenario: &Scenario) -> anyhow::Result<Option<Corosync>> {
        if !self.real {
            return Ok(None);
        }
        if let Some(SimulatedOnly { place, key }) = scenario.simulated_only() {
            bail!("{place}: {key}: only the simulation can do this; remove it, or --real");
        }
        let found = Corosync::find(self.corosync.as_deref());
        found.map(Some).context("--real")
    }

    /// Removes the key `own_network` with `--real`, because each real node has a network anyway.
    pub(crate) fn adapt(&self, scenario: &mut Scenario) {
        if self.real {
            scenario.own_network = None;
        }
    }

    /// Returns the options that make a `quorate run` use the same kind of daemons as this command.
    /// With simulated daemons, the options also let the run skip idle time.
    pub(crate) fn run_options(&self) -> Vec<OsString> {
        match (self.real, &self.corosync) {
            (false, _) => vec!["--pace=idle".into()],
            (true, None) => vec!["--real".into()],
            (true, Some(file)) => vec!["--real".into(), "--corosync".into(), file.into()],
        }
    }
}

/// Saves the logs of real daemons, given as file names and contents, in a new temporary directory,
/// and tells the user where they are.
pub(crate) fn keep_logs(logs: &[(String, Vec<u8>)]) {
    let save = || {
        let directory = nix::unistd::mkdtemp(&std::env::temp_dir().join("corosync-logs-XXXXXX"))?;
        logs.iter()
            .try_for_each(|(name, text)| std::fs::write(directory.join(name), text))?;
        Ok::<_, std::io::Error>(directory)
    };
    if logs.is_empty() {
        return;
    }
    match save() {
        Ok(path) => report(format_args!("the daemons' logs are in {}", path.display())),
        Err(error) => warn(format_args!("the daemons' logs cannot be kept: {error}")),
    }
}
