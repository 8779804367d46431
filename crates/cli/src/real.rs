//! `--real`: the arguments, and what is left of real daemons after a failure.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use quorate_real::Corosync;
use quorate_scenario::Scenario;

use crate::environment::{RUN_DIR, Variable};

/// For the programs of a real node, in place of [`RUN_DIR`], which would lead them away from its corosync.
const REAL_DIR: &str = "QUORATE_REAL_DIR";

/// The file in a cluster's directory that says that its daemons are real.
pub(crate) const MARK: &str = "real";

#[derive(Debug, clap::Args)]
pub(crate) struct RealArguments {
    /// Run the installed corosync on each node, in namespaces and in real time; needs no root
    #[arg(long, conflicts_with_all = ["compat", "allow_users"])]
    pub(crate) real: bool,
    /// The corosync of --real [default: the one in PATH]
    #[arg(long, value_name = "FILE", requires = "real")]
    pub(crate) corosync: Option<PathBuf>,
}

impl RealArguments {
    /// The daemon, with `--real`. Fails if the scenario needs the simulation.
    pub(crate) fn corosync(&self, scenario: &Scenario) -> Result<Option<Corosync>, String> {
        if !self.real {
            return Ok(None);
        }
        if let Some(part) = scenario.simulated_only() {
            return Err(format!(
                "{part}: only the simulation can do this; remove it, or --real"
            ));
        }
        let found = Corosync::find(self.corosync.as_deref());
        found.map(Some).map_err(|error| format!("--real: {error}"))
    }

    /// The options with which `quorate run` uses the same daemons, and skips time if it can.
    pub(crate) fn run_options(&self) -> Vec<OsString> {
        match (self.real, &self.corosync) {
            (false, _) => vec!["--pace=idle".into()],
            (true, None) => vec!["--real".into()],
            (true, Some(file)) => vec!["--real".into(), "--corosync".into(), file.into()],
        }
    }
}

/// Whether the node of this directory has a real corosync.
pub(crate) fn is_real(run_dir: &Path) -> bool {
    run_dir.with_file_name(MARK).exists()
}

/// Leads a program to the corosync in its namespaces, if the node of this directory is real.
pub(crate) fn adapt(variables: &mut Vec<Variable>, run_dir: &Path) {
    if is_real(run_dir) {
        variables.retain(|(name, _)| *name != RUN_DIR);
        variables.extend([(RUN_DIR, "".into()), (REAL_DIR, run_dir.into())]);
    }
}

/// The directory of the real node on which this command runs.
pub(crate) fn own_run_dir() -> Option<PathBuf> {
    std::env::var_os(REAL_DIR).map(PathBuf::from)
}

/// The logs of the daemons in a run's files, with names such as `node1-corosync.log`.
pub(crate) fn read_logs(files: &Path) -> Vec<(String, Vec<u8>)> {
    let entries = |directory: &Path| {
        directory
            .read_dir()
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
    };
    let log = |file: PathBuf| {
        let (machine, name) = (
            file.parent()?.file_name()?.to_str()?,
            file.file_name()?.to_str()?,
        );
        let is_log = name.starts_with("corosync") && name.ends_with(".log");
        Some((
            format!("{machine}-{name}"),
            is_log.then(|| std::fs::read(&file))?.ok()?,
        ))
    };
    Vec::from_iter(entries(files))
        .iter()
        .flat_map(|machine| entries(machine))
        .filter_map(log)
        .collect()
}

/// Writes logs to a new directory, and says so.
pub(crate) fn keep_logs(logs: &[(String, Vec<u8>)]) {
    let save = || {
        let directory = nix::unistd::mkdtemp(&std::env::temp_dir().join("corosync-logs-XXXXXX"))?;
        logs.iter()
            .try_for_each(|(name, text)| std::fs::write(directory.join(name), text))?;
        Ok::<_, std::io::Error>(directory)
    };
    match (!logs.is_empty()).then(save) {
        Some(Ok(directory)) => crate::output::report(format_args!(
            "the daemons' logs are in {}",
            directory.display()
        )),
        Some(Err(error)) => {
            crate::output::warn(format_args!("the daemons' logs cannot be kept: {error}"))
        }
        None => {}
    }
}
