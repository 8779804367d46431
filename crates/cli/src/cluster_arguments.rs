//! The arguments with which `run`, `search` and `serve` describe their cluster.
//!
//! All ways to describe a cluster end in a [`Scenario`]. `--scenario` names a file. Without that
//! option, this module writes the text of a scenario without steps from `--nodes` or `--config`,
//! and parses that text like a file. So both ways get the same validation, and a search can store
//! either in a find.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, bail};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use quorate_conf::input;
use quorate_engine::Compat;
use quorate_programs::{Setup, Spec};
use quorate_scenario::{
    Allowed, Libraries, Scenario, ScenarioError, ScenarioErrorKind, add_compat, find_files,
};
use quorate_schedule::Pace;
use quorate_search::find_text;

use crate::value_parsers;

#[derive(Clone, Debug, clap::Args)]
pub(crate) struct ClusterArguments {
    /// The number of nodes, up to 2000 [default: 3]; corosync supports 384
    #[arg(long, value_name = "N", conflicts_with = "config",
          value_parser = clap::value_parser!(u32).range(1..=2000), help_heading = "Cluster")]
    nodes: Option<u32>,
    /// Use the nodes and settings of this corosync.conf
    #[arg(long, value_name = "FILE", help_heading = "Cluster")]
    config: Option<PathBuf>,
    /// Look up the host names of corosync.conf in this copy of a node's /etc/hosts
    #[arg(
        long,
        value_name = "FILE",
        requires = "config",
        help_heading = "Cluster",
        hide_short_help = true
    )]
    hosts: Option<PathBuf>,
    /// Accept a corosync.conf of other machines: make up addresses for unknown host names, and
    /// do not require the key, directories and users that it names
    #[arg(
        long,
        requires = "config",
        help_heading = "Cluster",
        hide_short_help = true
    )]
    other_machine: bool,
    /// Run a scenario, see quorate-scenario(5), or the directory of a find
    #[arg(long, value_name = "FILE", value_parser = value_parsers::file_of_find(find_files::SCENARIO), help_heading = "Cluster")]
    scenario: Option<PathBuf>,
    /// The random seed
    #[arg(long, value_name = "SEED", help_heading = "Cluster")]
    seed: Option<u64>,
    /// Add to the behaviour of corosync 3.1: corosync-3.2 or dead-members
    #[arg(
        long,
        value_name = "WORD",
        value_delimiter = ',',
        help_heading = "Cluster",
        hide_short_help = true
    )]
    compat: Vec<String>,
    /// Admit the users of the uidgid section, like corosync; requires root
    #[arg(long, help_heading = "Cluster", hide_short_help = true)]
    allow_users: bool,
    /// 'installed' prefers the system's corosync libraries; 'quorate' always uses Quorate's
    #[arg(long, value_name = "WHICH", help_heading = "Cluster")]
    libraries: Option<Libraries>,
}

#[derive(Clone, Debug)]
pub(crate) struct LoadedScenario {
    pub(crate) scenario: Scenario,
    /// The TOML text of the scenario. Without `--scenario`, the text is generated from the options.
    pub(crate) text: String,
    /// All files that were read for the scenario. No output may overwrite these files.
    pub(crate) inputs: Vec<PathBuf>,
    /// The content of each file that the scenario names, such as its corosync.conf, by that name.
    pub(crate) files: BTreeMap<String, Vec<u8>>,
}

impl ClusterArguments {
    pub(crate) fn has_scenario(&self) -> bool {
        self.scenario.is_some()
    }

    /// Returns the default settings with which to start `scenario`'s cluster and `programs`:
    /// simulated nodes at the real pace. Each subcommand overrides what it needs. Also raises this
    /// process's open-file limit as far as the nodes require.
    pub(crate) fn setup<'a>(
        &'a self,
        scenario: &'a Scenario,
        programs: &'a [Spec],
    ) -> anyhow::Result<Setup<'a>> {
        raise_open_file_limit(scenario.config.nodes().len())?;
        Ok(Setup {
            scenario,
            programs,
            name: None,
            pace: Pace::Real(1.0),
            corosync: None,
            config_file: self.config.as_deref(),
            allows_users: self.allow_users,
            keep: None,
            plain_output: quorate_programs::OutputMode::Inherited,
            records_activities: false,
            console: &crate::output::Terminal,
        })
    }

    /// Reads the scenario, and applies `--seed` and `--compat` to it. Without `--scenario`, returns
    /// a scenario without steps for the cluster of the other options.
    pub(crate) fn scenario(&self) -> anyhow::Result<LoadedScenario> {
        self.refuse_second_cluster()?;
        let mut loaded = self.read_from(self.scenario.as_deref())?;
        if let Some(seed) = self.seed {
            loaded.scenario.seed = seed;
        }
        self.add_compat(&mut loaded.scenario.compat)?;
        Ok(loaded)
    }

    /// Returns the directory in which the scenario's programs must run, or `None` to stay in the
    /// working directory.
    ///
    /// The result is the scenario's key `directory`, but only if that is needed. The test is the
    /// first file that the programs' command lines name: it must exist in that directory, and be
    /// missing from the working directory. So a find replays from anywhere, and also after it was
    /// copied to another build of its programs.
    pub(crate) fn directory(&self, scenario: &Scenario) -> Option<PathBuf> {
        let beside = input::directory_of(self.scenario.as_ref()?);
        let directory = beside.join(scenario.directory.as_ref()?);
        let main = scenario.main.iter().map(|main| &main.words);
        let commands = main.chain(scenario.programs.iter().map(|program| &program.words));
        let words = commands.flatten().filter_map(|word| word.to_str());
        // A word may be a whole line for `sh -c`, so look at its parts too.
        let parts = words
            .flat_map(|word| std::iter::once(word).chain(word.split([' ', '\n', ';', '\'', '"'])));
        let mut files = parts.map(Path::new).filter(|file| file.is_relative());
        let first = files.find(|file| file.is_file() || directory.join(file).is_file())?;
        (!first.is_file()).then_some(directory)
    }

    /// Returns the options that a search must repeat for each `quorate run` that it starts, because
    /// a scenario has no key for them.
    pub(crate) fn run_options(&self) -> Vec<OsString> {
        Vec::from_iter(self.allow_users.then(|| "--allow-users".into()))
    }

    /// Turns on, in `compat`, the defects of corosync that `--compat` names.
    pub(crate) fn add_compat(&self, compat: &mut Compat) -> anyhow::Result<()> {
        for word in &self.compat {
            // This is the function of `quorate_scenario`, not this method.
            add_compat(compat, word)
                .with_context(|| format!("--compat {word}: {}", ScenarioErrorKind::Compat))?;
        }
        Ok(())
    }

    pub(crate) fn libraries(&self, scenario: &Scenario) -> Libraries {
        self.libraries.unwrap_or(scenario.libraries)
    }

    pub(crate) fn seed(&self) -> Option<u64> {
        self.seed
    }

    /// Returns the defects of corosync that `--compat` names, without validating them.
    pub(crate) fn compat(&self) -> &[String] {
        &self.compat
    }

    pub(crate) fn scenario_file(&self) -> Option<&Path> {
        self.scenario.as_deref()
    }

    pub(crate) fn has_cluster_option(&self) -> bool {
        self.nodes.is_some() || self.config.is_some()
    }

    pub(crate) fn given_libraries(&self) -> Option<Libraries> {
        self.libraries
    }

    /// Fails if `--nodes` or `--config` is combined with `--scenario`, which describes its own
    /// cluster.
    pub(crate) fn refuse_second_cluster(&self) -> anyhow::Result<()> {
        if self.has_scenario() && self.has_cluster_option() {
            let option = if self.nodes.is_some() {
                "--nodes"
            } else {
                "--config"
            };
            bail!(
                "{option} cannot be used with --scenario, which has its own cluster; \
                 to give a find another cluster, use 'quorate search --retry'"
            );
        }
        Ok(())
    }

    /// Reads the scenario in the file `source`, or for `None` builds a scenario from `--nodes` or
    /// `--config`. Does not apply `--seed` and `--compat`.
    pub(crate) fn read_from(&self, source: Option<&Path>) -> anyhow::Result<LoadedScenario> {
        if self.allow_users && !nix::unistd::geteuid().is_root() {
            bail!("--allow-users: requires root");
        }
        let (file, text) = match source {
            Some(path) => {
                let file = path.display().to_string();
                let text = input::text(path).map_err(|error| {
                    let file = file.clone();
                    let reason = error.to_string();
                    anyhow!(ScenarioError::Unreadable { file, reason }.render())
                });
                (file, text?)
            }
            None => ("cluster".to_owned(), self.table().to_string()),
        };
        // Finds a file that the scenario names.
        let path = |name: &str| match source {
            Some(scenario) => input::directory_of(scenario).join(name),
            None => {
                // The generated scenario has the option's path as Unicode, which may have lost
                // bytes. Use the original path.
                let mut options = self.config.iter().chain(&self.hosts);
                let option = options.find(|path| path.to_string_lossy() == name);
                option.cloned().unwrap_or(name.into())
            }
        };
        let files = RefCell::new(BTreeMap::<String, Vec<u8>>::new());
        let scenario = Scenario::parse(&file, &text, &|name| {
            let mut files = files.borrow_mut();
            // Keep the content, because the file may be a pipe, which can be read only once.
            if !files.contains_key(name) {
                let bytes = input::bytes(&path(name)).map_err(|error| error.to_string())?;
                files.insert(name.to_owned(), bytes);
            }
            Ok(files[name].clone())
        });
        let mut scenario = scenario.map_err(|error| anyhow!(error.render()))?;
        // If the scenario is a find, note which release of Quorate has stored it.
        scenario.found_by = find_text::release_of(&scenario, &text);
        scenario.migrate_own_network();
        if source.is_none() {
            // The rules for how a program must use corosync apply only if the user has written a
            // scenario.
            scenario.allow = Allowed::without_scenario();
        }
        scenario.libraries = self.libraries(&scenario);
        scenario.warnings.iter().for_each(crate::output::warn);
        let files = files.into_inner();
        let mut inputs = Vec::from_iter(source.map(Path::to_owned));
        inputs.extend(files.keys().map(|name| path(name)));
        Ok(LoadedScenario {
            scenario,
            text,
            inputs,
            files,
        })
    }

    /// Returns the TOML table of a scenario without steps, whose cluster the options describe.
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

/// Raises the soft open-file limit if it is too low for this number of nodes. Fails if the hard
/// limit is too low.
fn raise_open_file_limit(nodes: usize) -> anyhow::Result<()> {
    /// The number of descriptors that are budgeted for each node.
    const PER_NODE: u64 = 10;
    /// The number of further descriptors that are budgeted for the programs and their connections.
    const FOR_PROGRAMS: u64 = 1024;
    let needed = PER_NODE * (nodes as u64 + 1);
    match getrlimit(Resource::RLIMIT_NOFILE) {
        Ok((_, hard)) if hard < needed => Err(anyhow!(
            "{nodes} nodes require {needed} open files, and the limit is {hard}; raise it with ulimit -n"
        )),
        Ok((soft, hard)) if soft < needed + 4 * PER_NODE => {
            let raised = setrlimit(
                Resource::RLIMIT_NOFILE,
                hard.min(needed + FOR_PROGRAMS),
                hard,
            );
            raised.context("the limit of open files")
        }
        _ => Ok(()),
    }
}
