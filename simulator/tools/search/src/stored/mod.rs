//! The rule for a stored find: what it contributes to a run, and what the present command does.
//!
//! 1. The find contributes its generated steps and faults, its seed and its schedule.
//! 2. What the command gives explicitly replaces its counterpart in the find: programs, properties,
//!    expectations, the scenario's own steps, and the cluster. A default replaces nothing.
//! 3. What the command lacks comes from the find, and runs with the present programs.
//! 4. A find of other programs runs as it was stored.
//!
//! [`StoredFind::adopt`] applies the rule for `--finds` and `--retry`. `quorate run` can give only
//! a program and properties, and calls [`replaced_programs`] and [`merged_properties`] for them.

mod command;
mod programs;
mod properties;
mod steps;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use quorate_conf::input;
use quorate_scenario::{Operation, Properties, Scenario};
use toml::{Table, Value};

pub use programs::{GivenPrograms, TypedProgram, replaced_programs};
pub use properties::merged_properties;

use crate::base_scenario;
use crate::histories::{ADDED_NODE, History, RunSettings};

/// What the present command gives explicitly.
#[derive(Clone, Debug)]
pub struct Given {
    /// The keys of `--scenario`, and those that options stand for.
    pub keys: Table,
    /// Whether the keys come from a scenario, whose `[cluster]` is complete.
    pub is_scenario: bool,
    /// The programs of the scenario and of the command line.
    pub programs: GivenPrograms,
    /// The properties of the scenario and of the command line.
    pub properties: Properties,
    /// Whether the command has `--timeout`.
    pub has_timeout: bool,
    /// The command of `--check`.
    pub check: Option<String>,
}

/// The scenario of a find, as it was stored.
#[derive(Clone, Debug)]
pub struct StoredFind {
    pub(crate) scenario: Scenario,
    table: Table,
    /// The working directory of the search that has made the find.
    directory: Option<PathBuf>,
    /// The properties and checks that may be the one that has failed. They are never dropped.
    pub(crate) essential_commands: Vec<String>,
    /// The number of tables `[[step]]` that precede the generated steps, if it is known.
    pub(crate) own_steps: Option<usize>,
}

/// A stored find, ready to run for the present command.
#[derive(Clone, Debug)]
pub struct Adopted {
    /// What runs.
    pub history: History,
    /// Where that differs from the find or from the command.
    pub remarks: Vec<Remark>,
}

/// Something that the user must know to understand the verdict on a stored find.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants explain their fields")]
pub enum Remark {
    /// The command of a program, a property or a check has taken the place of another one.
    Replaced { stored: String, present: String },
    /// As `Replaced`, for a property or check that may now examine something else.
    Rewritten { stored: String, present: String },
    /// The command of a present program that has no counterpart in the find.
    Added(String),
    /// The present command lacks this program, property or check.
    Kept { kind: &'static str, command: String },
    /// A part of the scenario differs, and the present version counts.
    Present(&'static str),
    /// A part of the scenario differs, and the stored version counts.
    Stored(&'static str),
    /// The find has run as it was stored, because it is a find of these other programs.
    OtherPrograms(Vec<String>),
    /// The program after `--` has not run, for this reason.
    Unused(String),
}

impl Remark {
    fn of_property(stored: &str, present: &str) -> Option<Self> {
        if command::differ_only_in_paths(stored, present) {
            return Self::replaced(stored, present);
        }
        Some(Self::Rewritten {
            stored: stored.to_owned(),
            present: present.to_owned(),
        })
    }

    fn replaced(stored: &str, present: &str) -> Option<Self> {
        (stored != present).then(|| Self::Replaced {
            stored: stored.to_owned(),
            present: present.to_owned(),
        })
    }
}

/// Why a find cannot run for the present command.
#[derive(Debug, thiserror::Error)]
pub enum AdoptError {
    /// None of the programs with these names is clearly the counterpart of the program after `--`.
    #[error("it is unclear which program to replace; pass --replace with one of these names: {}", .0.join(", "))]
    Unclear(Vec<String>),
    /// The present scenario has none of the programs with these names.
    #[error("it is a find of other programs: {}", .0.join(", "))]
    OtherPrograms(Vec<String>),
    /// The steps of the find do not fit the present cluster or programs.
    #[error("the find does not fit the present cluster and programs: {0}")]
    Invalid(String),
}

impl StoredFind {
    /// A find that has been read from `file`, with the content of the files that it names.
    pub fn new(
        file: &Path,
        scenario: Scenario,
        text: &str,
        files: BTreeMap<String, Vec<u8>>,
    ) -> Result<Self, String> {
        let directory = scenario.directory.as_ref();
        Ok(Self {
            table: base_scenario::table(&scenario, text, files, &[])?,
            directory: directory
                .and_then(|it| input::directory_of(file).join(it).canonicalize().ok()),
            essential_commands: scenario.commands().map(str::to_owned).collect(),
            own_steps: None,
            scenario,
        })
    }

    pub(crate) fn load(file: &Path) -> Result<Self, String> {
        let name = file.display().to_string();
        let text = input::text(file).map_err(|error| format!("{name}: {error}"))?;
        let files = RefCell::new(BTreeMap::new());
        let scenario = Scenario::parse(&name, &text, &|name| {
            let content = input::bytes(&input::directory_of(file).join(name))?;
            files.borrow_mut().insert(name.to_owned(), content.clone());
            Ok(content)
        });
        let scenario = scenario.map_err(|error| error.render())?;
        Self::new(file, scenario, &text, files.into_inner())
    }

    /// The number of tables `[[step]]`.
    pub(crate) fn step_count(&self) -> usize {
        list(&self.table, "step").len()
    }

    /// Applies the rule of this module.
    pub fn adopt(&self, given: &Given) -> Result<Adopted, AdoptError> {
        let mut merge = Merge {
            find: self,
            given,
            table: self.table.clone(),
            remarks: Vec::new(),
        };
        merge.programs()?;
        merge.properties();
        let own_steps = merge.steps();
        merge.faults();
        merge.cluster();
        merge.expectations();
        merge.other_keys();
        let history = runnable(&merge.table, own_steps)?;
        if history.base_scenario().config != self.scenario.config {
            merge.remarks.push(Remark::Present("cluster"));
        }
        let mut settings = self.settings(given);
        if !given.programs.is_empty() {
            settings.directory = None;
        }
        Ok(Adopted {
            history: history.with_settings(settings),
            remarks: merge.remarks,
        })
    }

    /// As [`Self::adopt`], but a find of other programs stays as it was stored.
    pub(crate) fn adopt_or_keep(&self, given: &Given) -> Result<Adopted, AdoptError> {
        let remarks = match self.adopt(given) {
            Err(AdoptError::OtherPrograms(names)) => vec![Remark::OtherPrograms(names)],
            Err(ref error @ AdoptError::Unclear(ref names)) => vec![
                Remark::OtherPrograms(names.clone()),
                Remark::Unused(error.to_string()),
            ],
            result => return result,
        };
        let history = runnable(&self.table, self.own_steps)?.with_settings(self.settings(given));
        Ok(Adopted { history, remarks })
    }

    fn settings(&self, given: &Given) -> RunSettings {
        RunSettings {
            directory: self.directory.clone(),
            timeout: if given.has_timeout {
                None
            } else {
                self.scenario.timeout
            },
        }
    }
}

fn runnable(table: &Table, own_steps: Option<usize>) -> Result<History, AdoptError> {
    let history = History::complete(table, own_steps).map_err(AdoptError::Invalid)?;
    let scenario = history.base_scenario();
    if scenario.main.is_none() {
        quorate_programs::specs(scenario, Vec::new()).map_err(AdoptError::Invalid)?;
    }
    Ok(history)
}

/// Changes a copy of the find's table into the scenario that runs, one part after another.
struct Merge<'a> {
    find: &'a StoredFind,
    given: &'a Given,
    table: Table,
    remarks: Vec<Remark>,
}

impl Merge<'_> {
    fn cluster(&mut self) {
        let mut present = section(&self.given.keys, "cluster");
        present.remove("seed");
        let mut cluster = section(&self.table, "cluster");
        cluster.retain(|key, _| match key {
            "seed" => true,
            _ if self.given.is_scenario => false,
            "nodes" | "votes" | "quorum" => !present.contains_key("config"),
            "config" | "hosts" | "other_machine" => {
                !(present.contains_key("config") || present.contains_key("nodes"))
            }
            _ => true,
        });
        if cluster.contains_key("config") {
            self.remarks.push(Remark::Stored("corosync.conf"));
        }
        cluster.extend(present);
        let mut files = section(&self.table, "files");
        files.extend(section(&self.given.keys, "files"));
        // A generated reload adds a node to the configuration, and must not bring the old one back.
        if files.contains_key(ADDED_NODE) {
            files.extend(
                with_added_node(&cluster, &files).map(|text| (ADDED_NODE.to_owned(), text.into())),
            );
        }
        self.table.insert("cluster".to_owned(), cluster.into());
        if !files.is_empty() {
            self.table.insert("files".to_owned(), files.into());
        }
    }

    fn expectations(&mut self) {
        // Every search adds this default.
        let without_default = |mut expect: Table| {
            expect.retain(|key, value| !(key == "exit_code" && value.as_integer() == Some(0)));
            expect
        };
        let stored = without_default(section(&self.table, "expect"));
        if !self.given.keys.contains_key("expect") {
            if self.given.is_scenario && !stored.is_empty() {
                self.remarks.push(Remark::Stored("[expect]"));
            }
            return;
        }
        let mut present = without_default(section(&self.given.keys, "expect"));
        // A search that changes votes permits two quorate partitions, which belongs to those steps.
        let mut operations = self.find.scenario.operations();
        let changes_votes =
            operations.any(|it| matches!(it, Operation::SetVotes(_) | Operation::SetExpected(_)));
        if changes_votes && self.find.scenario.violations.is_none() {
            present.entry("violations").or_insert("any".into());
        }
        if present != stored {
            self.remarks.push(Remark::Present("[expect]"));
        }
        self.table.insert("expect".to_owned(), present.into());
    }

    fn other_keys(&mut self) {
        for (key, value) in &self.given.keys {
            match key.as_str() {
                // The other methods have dealt with these keys.
                "main" | "program" | "invariant" | "progress" | "eventually" | "step" | "fault"
                | "cluster" | "files" | "expect" => continue,
                "schedule" | "random" | "lose_writes" => continue,
                // The find keeps its schedule, except for the delays that the user has turned off.
                "stalls" | "slow_children" if value.as_bool() == Some(true) => continue,
                "stalls" | "slow_children" => {
                    let removed = [self.table.remove(key), self.table.remove("slow_children")];
                    if removed.contains(&Some(true.into())) {
                        self.remarks
                            .push(Remark::Present("setting of stalls and slow_children"));
                    }
                }
                "setup" | "before" => self
                    .table
                    .retain(|key, _| !matches!(key, "setup" | "before")),
                _ => {}
            }
            self.table.insert(key.clone(), value.clone());
        }
    }
}

/// The corosync.conf of a cluster with one more node.
fn with_added_node(cluster: &Table, files: &Table) -> Option<String> {
    let sections = [("cluster", cluster), ("files", files)];
    let table = Table::from_iter(sections.map(|(key, keys)| (key.to_owned(), keys.clone().into())));
    let history = History::complete(&table, None).ok()?;
    let (_, text) = history.base_scenario().config.with_added_node()?;
    Some(text)
}

/// Gives each stored item that has no successor yet the first of `count` present items that
/// matches it and is still free. Items are named by their indices.
fn pair(successors: &mut [Option<usize>], count: usize, is_match: impl Fn(usize, usize) -> bool) {
    for old in 0..successors.len() {
        if successors[old].is_none() {
            successors[old] =
                (0..count).find(|&new| !successors.contains(&Some(new)) && is_match(old, new));
        }
    }
}

/// A copy of a table such as `[cluster]`, which is empty if the scenario lacks the table.
fn section(scenario: &Table, key: &str) -> Table {
    scenario
        .get(key)
        .and_then(Value::as_table)
        .cloned()
        .unwrap_or_default()
}

/// A copy of the tables of a list such as `[[step]]`.
fn list(scenario: &Table, key: &str) -> Vec<Table> {
    let values = scenario.get(key).and_then(Value::as_array);
    values
        .into_iter()
        .flatten()
        .filter_map(Value::as_table)
        .cloned()
        .collect()
}

fn set_list(scenario: &mut Table, key: &str, tables: Vec<Table>) {
    if tables.is_empty() {
        scenario.remove(key);
    } else {
        scenario.insert(key.to_owned(), tables.into());
    }
}
