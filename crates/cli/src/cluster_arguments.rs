//! The arguments that select the simulated cluster.

use std::path::{Path, PathBuf};

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use quorate_engine::Compat;
use quorate_sim::daemon::{DaemonError, SimDaemons};
use quorate_sim::input;
use quorate_sim::scenario::{Allowed, Scenario, ScenarioErrorKind, add_compat};

#[derive(Debug, clap::Args)]
pub(crate) struct ClusterArguments {
    /// The number of nodes, up to 2000 [default: 3]; corosync supports 384
    #[arg(long, value_name = "N", conflicts_with_all = ["config", "scenario"],
          value_parser = clap::value_parser!(u32).range(1..=2000))]
    nodes: Option<u32>,
    /// Use the nodes and settings of this corosync.conf
    #[arg(long, value_name = "FILE", conflicts_with = "scenario")]
    config: Option<PathBuf>,
    /// Resolve the host names in corosync.conf with this file first; it has the form of /etc/hosts
    #[arg(long, value_name = "FILE", requires = "config")]
    hosts: Option<PathBuf>,
    /// Accept a corosync.conf of other machines: make up addresses for unknown host names, and
    /// do not require the key, directories and users that it names
    #[arg(long, requires = "config")]
    other_machine: bool,
    /// Run a scenario, see quorate-scenario(5)
    #[arg(long, value_name = "FILE")]
    scenario: Option<PathBuf>,
    /// The random seed
    #[arg(long, value_name = "SEED")]
    seed: Option<u64>,
    /// Reproduce defects of corosync: uint8-quorum, lost-tracking, wrapping-votes, no-extra-info, or
    /// corosync-3.1 for all
    #[arg(long, value_name = "WORD", value_delimiter = ',')]
    compat: Vec<String>,
    /// Admit the users of the uidgid section, like corosync; requires root
    #[arg(long)]
    allow_users: bool,
}

impl ClusterArguments {
    /// Whether there is a scenario.
    pub(crate) fn has_scenario(&self) -> bool {
        self.scenario.is_some()
    }

    /// Configures the daemons before the nodes start.
    pub(crate) fn prepare(&self, daemons: &mut SimDaemons) -> Result<(), DaemonError> {
        if let Some(file) = &self.config {
            daemons.set_config_file(file);
        }
        if self.allow_users {
            daemons.allow_other_users()?;
        }
        Ok(())
    }

    /// Reads the files. Without `--scenario`, returns one without steps.
    pub(crate) fn scenario(&self) -> Result<Scenario, String> {
        if self.allow_users && !nix::unistd::geteuid().is_root() {
            return Err("--allow-users: requires root".to_owned());
        }
        let (mut scenario, _) = self.read()?;
        if let Some(seed) = self.seed {
            scenario.seed = seed;
        }
        self.add_compat(&mut scenario.compat)?;
        allow_open_files(scenario.config.nodes().len())?;
        Ok(scenario)
    }

    /// Applies `--compat`.
    pub(crate) fn add_compat(&self, compat: &mut Compat) -> Result<(), String> {
        for word in &self.compat {
            add_compat(compat, word)
                .ok_or_else(|| format!("--compat {word}: {}", ScenarioErrorKind::Compat))?;
        }
        Ok(())
    }

    /// The seed, if one was given.
    pub(crate) fn seed(&self) -> Option<u64> {
        self.seed
    }

    /// The name and text of the scenario, with absolute paths of the files that it names.
    pub(crate) fn scenario_text(&self) -> Result<(String, String), String> {
        // Reports errors with line and column.
        let (_, text) = self.read()?;
        let mut table = toml::from_str(&text).map_err(|error| error.to_string())?;
        let (file, directory) = match &self.scenario {
            Some(path) => (path.display().to_string(), input::directory_of(path)),
            None => ("cluster".to_owned(), Path::new("")),
        };
        for name in file_names(&mut table) {
            let path = std::path::absolute(directory.join(&*name));
            let path = path.map_err(|error| format!("{name}: {error}"))?;
            if !path.is_file() {
                return Err(format!(
                    "{name}: every run of a search reads it again; expected a regular file"
                ));
            }
            *name = path
                .to_str()
                .ok_or(format!("{name}: not UTF-8"))?
                .to_owned();
        }
        let cluster = table.get_mut("cluster").filter(|_| !self.compat.is_empty());
        if let Some(toml::Value::Table(cluster)) = cluster {
            let words = cluster
                .entry("compat")
                .or_insert(toml::Value::Array(Vec::new()));
            if let Some(words) = words.as_array_mut() {
                words.extend(self.compat.iter().map(|word| word.as_str().into()));
            }
        }
        let text = toml::to_string(&table).map_err(|error| error.to_string())?;
        Ok((file, text))
    }

    /// The scenario and its text.
    fn read(&self) -> Result<(Scenario, String), String> {
        let read = match &self.scenario {
            Some(file) => Scenario::load_with_text(file),
            None => {
                let text = self.table().to_string();
                // Only a scenario says how a program has to use corosync.
                let allow = Allowed::ALL.to_vec();
                // A name in a scenario is Unicode, that of an option need not be.
                let read = |name: &str| {
                    let mut options = self.config.iter().chain(&self.hosts);
                    let option = options.find(|path| path.to_string_lossy() == name);
                    input::bytes(option.map_or(Path::new(name), PathBuf::as_path))
                };
                Scenario::parse("cluster", &text, &read)
                    .map(|scenario| (Scenario { allow, ..scenario }, text))
            }
        };
        let (scenario, text) = read.map_err(|error| error.render())?;
        scenario.warnings.iter().for_each(crate::output::warn);
        Ok((scenario, text))
    }

    /// A scenario without steps.
    fn table(&self) -> toml::Table {
        let (key, value) = match &self.config {
            Some(config) => ("config", config.display().to_string().into()),
            None => ("nodes", self.nodes.unwrap_or(3).into()),
        };
        let mut cluster = toml::Table::from_iter([(key.to_owned(), value)]);
        if let Some(hosts) = &self.hosts {
            cluster.insert("hosts".to_owned(), hosts.display().to_string().into());
        }
        if self.other_machine {
            cluster.insert("other_machine".to_owned(), true.into());
        }
        toml::Table::from_iter([("cluster".to_owned(), cluster.into())])
    }
}

/// Raises the limit of open files if it is too low for this number of nodes.
fn allow_open_files(nodes: usize) -> Result<(), String> {
    const PER_NODE: u64 = 10;
    const FOR_PROGRAMS: u64 = 1024;
    let needed = PER_NODE * (nodes as u64 + 1);
    match getrlimit(Resource::RLIMIT_NOFILE) {
        Ok((_, hard)) if hard < needed => Err(format!(
            "{nodes} nodes require {needed} open files, and the limit is {hard}; raise it with ulimit -n"
        )),
        Ok((soft, hard)) if soft < needed + 4 * PER_NODE => {
            let raised = setrlimit(
                Resource::RLIMIT_NOFILE,
                hard.min(needed + FOR_PROGRAMS),
                hard,
            );
            raised.map_err(|error| format!("the limit of open files: {error}"))
        }
        _ => Ok(()),
    }
}

/// The file names in a scenario.
fn file_names(table: &mut toml::Table) -> Vec<&mut String> {
    let mut names = Vec::new();
    for (key, value) in table.iter_mut() {
        let (words, tables) = match (key.as_str(), value) {
            ("cluster", cluster) => (&["config", "hosts"][..], vec![cluster]),
            ("step" | "setup" | "before", toml::Value::Array(steps)) => {
                (&["reload"][..], steps.iter_mut().collect())
            }
            _ => continue,
        };
        for table in tables.into_iter().filter_map(toml::Value::as_table_mut) {
            names.extend(table.iter_mut().filter_map(|(key, value)| match value {
                toml::Value::String(name) if words.contains(&key.as_str()) => Some(name),
                _ => None,
            }));
        }
    }
    names
}
