//! Reads the files of `quorate search`, and decides what the search runs.
//!
//! A find must replay without the command line that has produced it. So this module merges the
//! programs, properties and options of the command line into the TOML table of the scenario. Every
//! history is that *base scenario* with further steps. For example:
//!
//! ```text
//! --nodes 5                   becomes   [cluster] with nodes = 5
//! -- ./daemon                 becomes   [main] with the command ./daemon
//! --node all -- ./daemon      becomes   a [[program]] on all nodes
//! ```
//!
//! A stored find already has programs and properties. For such finds, the module also collects what
//! the user has given explicitly ([`Given`]), because only that replaces the stored version.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, bail};
use quorate_scenario::{Main, Program, Scenario};
use quorate_search::base_scenario;
use quorate_search::histories::{BaseScenario, Generator, History, StepKind};
use quorate_search::stored::{AdoptError, Adopted, Given, GivenPrograms, StoredFind};
use toml::{Table, Value};

use super::arguments::Arguments;
use crate::cluster_arguments::LoadedScenario;
use crate::files::{named_by, validate_outputs};
use crate::program_arguments::Placement;

/// Everything that `quorate search` needs to start, after its files have been read and its
/// arguments validated.
pub(super) struct Plan {
    pub(super) work: Work,
    /// The programs, properties and settings that the user has given. When a find runs again, they
    /// replace the stored ones.
    pub(super) given: Given,
    /// The directory in which the programs run, if that is not the working directory.
    pub(super) directory: Option<PathBuf>,
}

pub(super) enum Work {
    /// Look for new failures in the histories of this generator.
    Explore(Generator),
    /// For `--retry`, run one scenario that has failed before, with other seeds and timings, to see
    /// whether it still fails.
    Retry(Adopted),
}

impl Work {
    /// Returns the scenario on which all runs of the search are based.
    pub(super) fn scenario(&self) -> &Scenario {
        match self {
            Self::Explore(generator) => generator.scenario(),
            Self::Retry(adopted) => adopted.history.base_scenario(),
        }
    }
}

/// The base scenario, after the command line has been merged into it.
pub(super) struct Combined {
    table: Table,
    pub(super) given: Given,
    /// Whether the user has named a program on the command line, after `--` or with `--on`. Its
    /// path is relative to the user's working directory, so the search must then stay in that
    /// directory.
    has_typed_program: bool,
}

impl Arguments {
    pub(super) fn plan(&self) -> anyhow::Result<Plan> {
        let file = self.cluster.scenario_file();
        let mut loaded = self.cluster.read_from(file)?;
        let directory = self.cluster.directory(&loaded.scenario);
        let mut inputs = loaded.inputs.clone();
        let (work, combined) = match file {
            // `--retry` of a stored find: describe the command line as a scenario of its own, which
            // is then merged into the find.
            Some(file) if self.retry && loaded.scenario.found_by.is_some() => {
                let mut options = self.cluster.read_from(None)?;
                inputs.append(&mut options.inputs);
                self.retry_find(file, loaded, options)?
            }
            _ => {
                self.cluster.refuse_second_cluster()?;
                self.real.corosync(&loaded.scenario)?;
                self.real.adapt(&mut loaded.scenario);
                loaded.scenario.validate_own_network()?;
                self.properties
                    .add_to(&mut loaded.scenario, directory.as_deref())?;
                let name = loaded.scenario.file.clone();
                let combined = self.combine(loaded, file.is_some())?;
                (self.work(&name, &combined)?, combined)
            }
        };
        self.validate(work.scenario(), inputs)?;
        Ok(Plan {
            work,
            given: combined.given,
            directory: if combined.has_typed_program {
                None
            } else {
                directory
            },
        })
    }

    /// Returns the work for `--retry` of a find, with the programs and options of the command line
    /// merged in. `find` was read from `file`. `options` is the scenario that the command line
    /// would describe without `--scenario`.
    pub(super) fn retry_find(
        &self,
        file: &Path,
        find: LoadedScenario,
        mut options: LoadedScenario,
    ) -> anyhow::Result<(Work, Combined)> {
        self.real.corosync(&find.scenario)?;
        if !self.cluster.has_cluster_option() {
            // `--node` and `--on` name the nodes of the find.
            options.scenario.config = find.scenario.config.clone();
        }
        options.scenario.properties = self.properties.given()?;
        let combined = self.combine(options, false)?;
        let adopted =
            StoredFind::new(file, find.scenario, &find.text, find.files)?.adopt(&combined.given);
        let adopted = adopted.map_err(|error| match error {
            AdoptError::ScriptGone { .. } => anyhow!(error),
            error => anyhow!(error).context(file.display().to_string()),
        })?;
        Ok((Work::Retry(adopted), combined))
    }

    /// Merges the programs and options of the command line into a scenario. `is_scenario` says
    /// whether the scenario comes from a file, rather than from `--nodes` or `--config`.
    fn combine(&self, loaded: LoadedScenario, is_scenario: bool) -> anyhow::Result<Combined> {
        let LoadedScenario {
            mut scenario,
            text,
            files,
            ..
        } = loaded;
        let mut table = base_scenario::table(&scenario, &text, files, self.cluster.compat())?;
        // `table` becomes the complete scenario. `keys` has only what the user has chosen, and so
        // may override a stored find.
        let mut keys = self.explicit_keys(table.clone(), is_scenario);
        let mut placement = self.programs.place(&mut scenario, None)?;
        base_scenario::update_replaceable(&mut table, &scenario);
        let node = placement.node;
        let typed = placement.typed.take();
        if let Some(node) = typed.as_ref().and_then(|typed| typed.node) {
            // As in a run, `--node` also moves the properties of a stored find.
            keys.insert("default_node".to_owned(), node.0.into());
        }
        let has_typed_program = typed.is_some() || !placement.others.is_empty();
        // Write the programs and the properties into the table.
        let (main, programs) = as_scenario_programs(placement, &scenario);
        base_scenario::set_main(&mut table, main.as_ref());
        base_scenario::set_default_node(&mut table, &scenario, node, main.is_some());
        base_scenario::add_programs(&mut table, &scenario, &programs);
        base_scenario::set_properties(&mut table, &scenario.properties);
        let given = Given {
            keys,
            is_scenario,
            programs: GivenPrograms::new(&table, &scenario, typed),
            properties: scenario.properties,
            // The timeout of a simulated find is too short for real daemons.
            has_timeout: self.timeout.is_some() || self.real.real,
        };
        Ok(Combined {
            table,
            given,
            has_typed_program,
        })
    }

    /// Returns the settings that the user has chosen explicitly, which alone may override a find.
    ///
    /// The result is `keys` without a number of nodes that is only the default, and with the values
    /// of `--libraries` and `--within`. `is_scenario` says whether `keys` come from a scenario
    /// file.
    fn explicit_keys(&self, mut keys: Table, is_scenario: bool) -> Table {
        if !is_scenario
            && !self.cluster.has_cluster_option()
            && let Some(Value::Table(cluster)) = keys.get_mut("cluster")
        {
            cluster.remove("nodes");
        }
        if let Some(libraries) = self.cluster.given_libraries() {
            keys.insert("libraries".to_owned(), libraries.name().into());
        }
        if let Some(within) = self.properties.within {
            let text = humantime::format_duration(within).to_string();
            keys.insert("within".to_owned(), text.into());
        }
        keys
    }

    /// Decides what the search does with the scenario in `combined`: it appends random steps, or
    /// with `--retry` repeats the scenario itself. `name` is the scenario's name in error messages.
    ///
    /// `--retry` of a find uses `retry_find` instead.
    fn work(&self, name: &str, combined: &Combined) -> anyhow::Result<Work> {
        let text = toml::to_string(&combined.table)?;
        let read = |name: &str| {
            quorate_conf::input::bytes(Path::new(name)).map_err(|error| error.to_string())
        };
        let base =
            BaseScenario::parse(name, &text, &read).map_err(|error| anyhow!(error.render()))?;
        if self.retry {
            let history = History::complete(&combined.table, None)?;
            return Ok(Work::Retry(Adopted {
                history,
                remarks: Vec::new(),
            }));
        }
        self.generator(base).map(Work::Explore)
    }

    /// Returns the generator that appends random steps to `base`, with the kinds of `--operations`
    /// and at most `--steps` of them.
    fn generator(&self, base: BaseScenario) -> anyhow::Result<Generator> {
        let kinds = self.kinds(base.scenario())?;
        // Failures of quorum devices and changes of votes can make two partitions quorate by
        // design. Generate such histories only if `--operations` names these steps explicitly.
        let mut named = self
            .operations
            .iter()
            .filter_map(|name| StepKind::named(name));
        let base = if named.clone().any(|kind| kind == StepKind::Qdevice) {
            base.with_device_overlaps()
        } else {
            base
        };
        let base = if named.any(StepKind::changes_votes) {
            base
        } else {
            base.with_safe_votes()
        };
        let mut generator = Generator::new(base, &kinds, self.steps.into());
        if self.real.real {
            generator.use_real_daemons();
        }
        Ok(generator)
    }

    /// Fails if the search has nothing to run, if an output would overwrite an input, or if
    /// `--keep` or `--confirm` cannot work.
    fn validate(&self, scenario: &Scenario, mut inputs: Vec<PathBuf>) -> anyhow::Result<()> {
        let only_runs_finds = self.finds.is_some() && self.runs == Some(0);
        if scenario.main.is_none() && scenario.programs.is_empty() && !only_runs_finds {
            bail!("expected -- PROGRAM, or a scenario with [[program]] or [main]; see --help");
        }
        if let (Some(finds), true) = (&self.finds, only_runs_finds)
            && !finds.exists()
        {
            bail!(
                "--finds: {} does not exist, so --runs 0 has nothing to examine; correct the name, or create the directory with mkdir, and commit a file .gitkeep there, because git keeps no empty directory",
                finds.display()
            );
        }
        let words = scenario
            .main
            .iter()
            .flat_map(|main| &main.words)
            .map(AsRef::as_ref);
        inputs.extend(named_by(scenario, words));
        validate_outputs(
            &[("--output", &self.output), ("--junit", &self.junit)],
            &inputs,
        )?;
        if let Some(keep) = &self.keep {
            quorate_programs::validate_keep(keep, scenario, self.real.real)?;
        }
        if self.confirm {
            quorate_machines::Corosync::find(None).context("--confirm")?;
        }
        Ok(())
    }
}

/// Converts the programs of the command line to a scenario's `[main]` and `[[program]]` entries.
///
/// The programs of `--on` become `[[program]]` entries. In `quorate run` they run in the foreground
/// like the main program, but a scenario can have only one `[main]`.
fn as_scenario_programs(placement: Placement, scenario: &Scenario) -> (Option<Main>, Vec<Program>) {
    let Placement {
        words,
        node,
        list,
        others,
        ..
    } = placement;
    let is_alone = others.is_empty() && scenario.programs.is_empty();
    let mut main = None;
    let mut programs = Vec::new();
    // The main program becomes `[main]` if it runs on one node, and either is the only program or
    // the scenario has a `[main]` already. Otherwise it becomes a `[[program]]` that a later
    // command line can replace.
    match list {
        _ if words.is_empty() => {}
        None if is_alone || scenario.main.is_some() => {
            // The first node is the default, and is therefore left out.
            let node = (scenario.nodes().first() != Some(&node)).then_some(node);
            main = Some(Main { words, node });
        }
        list => programs.push(Program {
            is_replaceable: true,
            ..Program::new(words, list.unwrap_or(vec![node]))
        }),
    }
    programs.extend(others);
    (main, programs)
}
