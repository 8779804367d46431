//! Merges a stored find with the present command line into the scenario that runs.
//!
//! A *find* is a failing scenario that an earlier search has saved, with the commands and settings
//! of that time, which are called *stored*. To test a fix, it must run with today's programs and
//! properties, which are called *present* or *given*. For example, a find that stores
//! `./old/server` runs `./new/server` if that follows `--`. The rules are:
//!
//! 1. The find contributes its generated steps and faults, its seed and its schedule.
//! 2. What the command gives explicitly replaces its counterpart in the find: programs, properties,
//!    expectations, the scenario's own steps, and the cluster. A default replaces nothing.
//! 3. What the command lacks comes from the find, and runs with the present programs.
//! 4. A find of other programs runs as it was stored.
//!
//! [`StoredFind::adopt`] applies the rules for `--finds` and `--retry`. `quorate run` can give only
//! a program and properties, and calls [`replaced_programs`] and [`merged_properties`].

mod programs;
mod properties;
mod steps;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use quorate_conf::input;
use quorate_scenario::{Allowed, Operation, Properties, Scenario};
use toml::{Table, Value};

pub use programs::{GivenPrograms, TypedProgram, replaced_programs};
pub use properties::merged_properties;

use crate::histories::{ADDED_NODE, History, RunSettings};
use crate::{base_scenario, command};

/// The programs, properties and settings that the command line of this search gives explicitly.
/// When a saved failing scenario runs again, they replace those that were saved with it.
#[derive(Clone, Debug)]
pub struct Given {
    /// The scenario settings of the current command line, as TOML: the content of the `--scenario`
    /// file, plus the keys that options such as `--nodes` set.
    pub keys: Table,
    /// Whether the user has passed a `--scenario` file. Its table `[cluster]` then replaces that of
    /// a saved failing scenario, instead of changing single keys.
    pub is_scenario: bool,
    /// The programs that this search tests, from its `--scenario` file and its command line.
    pub programs: GivenPrograms,
    /// The test commands (`invariant`, `progress`, `eventually`) of this search, from its
    /// `--scenario` file and its command line.
    pub properties: Properties,
    /// Whether the command line has `--timeout`, which then overrides a find's stored timeout.
    pub has_timeout: bool,
    /// The shell command that the option `--check` gives.
    pub check: Option<String>,
}

/// A failing scenario that an earlier search has saved (a find), with its original programs and
/// properties. `adopt` combines it with those of the current command line.
#[derive(Clone, Debug)]
pub struct StoredFind {
    pub(crate) scenario: Scenario,
    table: Table,
    /// The working directory of the search that has made the find.
    directory: Option<PathBuf>,
    /// The shell commands of the properties and checks that may have caused the saved failure. They
    /// keep running even if the current command line omits them, unless it has a replacement.
    pub(crate) essential_commands: Vec<String>,
    /// How many `[[step]]` tables at the start of the saved scenario the user wrote. A search has
    /// generated the rest. `None` if the number is unknown.
    pub(crate) own_steps: Option<usize>,
}

/// A saved failing scenario with the programs, properties and settings of the current command line
/// put in, ready to run.
#[derive(Clone, Debug)]
pub struct Adopted {
    pub history: History,
    /// Notes for the user on what the command line has replaced in the saved scenario, and what was
    /// kept.
    pub remarks: Vec<Remark>,
}

/// A note that tells the user how a saved failing scenario was combined with the current command
/// line, such as which command was replaced or kept. "Stored" means from the saved scenario, and
/// "present" from the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Remark {
    /// A program, property or check runs with the `present` command of the command line, instead of
    /// the command that was `stored` with the saved scenario.
    Replaced { stored: String, present: String },
    /// Like `Replaced`, but the new command of the property or check differs from the saved one in
    /// more than paths, and so may test something else.
    Rewritten { stored: String, present: String },
    /// The program with this command runs in addition to those of the saved scenario, because it
    /// replaces none of them.
    Added(String),
    /// A program, property or check of the saved scenario still runs with its saved `command`,
    /// because the command line has no replacement for it. `kind` is a word such as `check`.
    Kept { kind: &'static str, command: String },
    /// This command of the saved scenario still runs, although a command on the command line starts
    /// the same tool and may be meant as its replacement.
    SameTool(String),
    /// The named part, such as `[expect]`, differs between the saved scenario and the command line,
    /// and the command line's version is used.
    Present(&'static str),
    /// The named part, such as `[expect]`, differs between the saved scenario and the command line,
    /// and the saved version is used.
    Stored(&'static str),
    /// The saved scenario runs unchanged, because its programs, whose names these are, could not be
    /// matched with those of the command line.
    OtherPrograms(Vec<String>),
    /// The program that the user has typed after `--` was left out when the saved scenario ran
    /// again. The text says why.
    Unused(String),
}

impl Remark {
    /// Returns the remark for a property or check whose `stored` command is replaced by the
    /// `present` command, or `None` if the two are equal.
    fn of_property(stored: &str, present: &str) -> Option<Self> {
        if command::differ_only_in_paths(stored, present) {
            return Self::replaced(stored, present);
        }
        Some(Self::Rewritten {
            stored: stored.to_owned(),
            present: present.to_owned(),
        })
    }

    /// Returns a `SameTool` warning if two shell commands start the same tool, such as grep.
    /// `stored` comes from a saved scenario and still runs, and `present` comes from the current
    /// command line. The user may have meant `present` to replace `stored`.
    fn of_same_tool(stored: &str, present: &str) -> Option<Self> {
        (command::name(stored) == command::name(present)).then(|| Self::SameTool(stored.to_owned()))
    }

    fn replaced(stored: &str, present: &str) -> Option<Self> {
        (stored != present).then(|| Self::Replaced {
            stored: stored.to_owned(),
            present: present.to_owned(),
        })
    }
}

/// The reason why a saved failing scenario cannot run again with the programs and settings of the
/// current command line.
#[derive(Debug, thiserror::Error)]
pub enum AdoptError {
    /// It is unclear which program of the saved scenario the command after `--` should replace. The
    /// list has the names of the saved programs.
    #[error("it is unclear which program to replace; pass --replace with one of these names: {}", .0.join(", "))]
    Unclear(Vec<String>),
    /// The saved scenario tests other programs than the current command line does. The list has the
    /// names of the saved programs.
    #[error("it is a find of other programs: {}", .0.join(", "))]
    OtherPrograms(Vec<String>),
    /// The saved scenario is invalid once the current cluster and programs are put in, for example
    /// because its steps do not fit them.
    #[error("the find does not fit the present cluster and programs: {0:#}")]
    Invalid(anyhow::Error),
}

impl StoredFind {
    /// Creates a `StoredFind` from a saved failing scenario. `text` is the content of `file`, and
    /// `scenario` is its parsed form. `files` has the contents of the other files that it names,
    /// such as corosync.conf.
    pub fn new(
        file: &Path,
        scenario: Scenario,
        text: &str,
        files: BTreeMap<String, Vec<u8>>,
    ) -> anyhow::Result<Self> {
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

    pub(crate) fn load(file: &Path) -> anyhow::Result<Self> {
        let name = file.display().to_string();
        let text = input::text(file).with_context(|| name.clone())?;
        let files = RefCell::new(BTreeMap::new());
        let scenario = Scenario::parse(&name, &text, &|name| {
            let content = input::bytes(&input::directory_of(file).join(name))
                .map_err(|error| error.to_string())?;
            files.borrow_mut().insert(name.to_owned(), content.clone());
            Ok(content)
        });
        let scenario = scenario.map_err(|error| anyhow!(error.render()))?;
        Self::new(file, scenario, &text, files.into_inner())
    }

    /// Returns the number of tables `[[step]]` in the stored scenario.
    pub(crate) fn step_count(&self) -> usize {
        list(&self.table, "step").len()
    }

    /// Puts the programs, properties and cluster of the current command line into this saved
    /// failing scenario. Returns the scenario to run, with notes on what was replaced or kept.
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
        // The stored directory is for finding the stored programs. Present programs do not need it.
        if !given.programs.is_empty() {
            settings.directory = None;
        }
        Ok(Adopted {
            history: history.with_settings(settings),
            remarks: merge.remarks,
        })
    }

    /// Prepares this saved failing scenario to run with the programs and test commands of the
    /// current command line, as `adopt` does.
    ///
    /// Where `adopt` cannot match the programs, this method returns the saved scenario unchanged,
    /// with a note for the user. That happens if the programs are unrelated, or if it is unclear
    /// which one to replace.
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

    /// Returns the working directory and the timeout with which this saved failing scenario runs
    /// again. The saved timeout is left out if the command line has `--timeout`.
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

/// Parses the TOML of a saved scenario into a `History`, the form in which a search runs it. Fails
/// if the scenario is invalid, or if its programs cannot be set up. `own_steps` is the number of
/// steps that the user wrote, if known.
fn runnable(table: &Table, own_steps: Option<usize>) -> Result<History, AdoptError> {
    let history = History::complete(table, own_steps).map_err(AdoptError::Invalid)?;
    let scenario = history.base_scenario();
    if scenario.main.is_none() {
        quorate_programs::specs(scenario, Vec::new()).map_err(AdoptError::Invalid)?;
    }
    Ok(history)
}

/// The work in progress of combining a saved failing scenario (`find`) with the current command
/// line (`given`). `table` begins as the find's TOML, and each method merges one part of it and
/// notes the differences in `remarks`.
struct Merge<'a> {
    find: &'a StoredFind,
    given: &'a Given,
    table: Table,
    remarks: Vec<Remark>,
}

impl Merge<'_> {
    /// Puts the current cluster settings and `[files]` into a saved failing scenario, which keeps
    /// its seed. A `--scenario` file replaces all other keys of `[cluster]`, whereas options such
    /// as `--nodes` replace only the keys that they set or contradict.
    fn cluster(&mut self) {
        let mut present = section(&self.given.keys, "cluster");
        present.remove("seed");
        let mut cluster = section(&self.table, "cluster");
        // A cluster is described either by a corosync.conf or by keys such as `nodes`. Drop the
        // stored keys that conflict with the present description.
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
        // A generated reload adds a node to corosync.conf. Derive its file again, so that it does
        // not bring back the stored configuration.
        if files.contains_key(ADDED_NODE) {
            if let Some(text) = with_added_node(&cluster, &files) {
                files.insert(ADDED_NODE.to_owned(), text.into());
            }
        }
        self.table.insert("cluster".to_owned(), cluster.into());
        if !files.is_empty() {
            self.table.insert("files".to_owned(), files.into());
        }
    }

    /// Replaces the table `[expect]` of a saved failing scenario by that of the current scenario,
    /// if it has one. Keeps tolerating what the generated steps themselves cause: violated
    /// invariants after a change of votes, and a brief split.
    fn expectations(&mut self) {
        // Ignore `exit_code = 0` in the comparison, because every search adds that default.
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
        // Generated steps that change votes can make two partitions quorate, so the find's
        // permission for that must stay.
        let mut operations = self.find.scenario.operations();
        let changes_votes =
            operations.any(|it| matches!(it, Operation::SetVotes(_) | Operation::SetExpected(_)));
        if changes_votes && self.find.scenario.violations.is_none() {
            present.entry("violations").or_insert("any".into());
        }
        // Likewise keep the permission for generated steps that end a split before the programs can
        // fence.
        if self.find.scenario.allow.contains(&Allowed::BriefSplit) {
            base_scenario::allow(&mut present, Allowed::BriefSplit);
        }
        if present != stored {
            self.remarks.push(Remark::Present("[expect]"));
        }
        self.table.insert("expect".to_owned(), present.into());
    }

    /// Copies the remaining top-level keys of the current scenario into the saved failing scenario:
    /// those without merging rules of their own, as programs and steps have.
    ///
    /// Keys such as `schedule` and `random` keep their saved values, because the failure would not
    /// recur without them.
    fn other_keys(&mut self) {
        for (key, value) in &self.given.keys {
            match key.as_str() {
                // These keys have already been merged by their own rules.
                "main" | "program" | "invariant" | "progress" | "eventually" | "step" | "fault"
                | "cluster" | "files" | "expect" => continue,
                "schedule" | "random" | "lose_writes" => continue,
                // The find keeps its schedule, except for the delays that the user has turned off.
                "stalls" | "slow_children" if value.as_bool() == Some(true) => continue,
                "stalls" | "slow_children" => {
                    // Turning off `stalls` removes `slow_children` too.
                    let removed = [self.table.remove(key), self.table.remove("slow_children")];
                    if removed.contains(&Some(true.into())) {
                        self.remarks
                            .push(Remark::Present("setting of stalls and slow_children"));
                    }
                }
                // Either present key replaces both stored keys.
                "setup" | "before" => self
                    .table
                    .retain(|key, _| !matches!(key, "setup" | "before")),
                _ => {}
            }
            self.table.insert(key.clone(), value.clone());
        }
    }
}

/// Returns the text of a corosync.conf that lists one node more than a scenario's cluster has, for
/// a generated step that adds a node. `cluster` and `files` are the scenario's tables `[cluster]`
/// and `[files]`.
fn with_added_node(cluster: &Table, files: &Table) -> Option<String> {
    let sections = [("cluster", cluster), ("files", files)];
    let table = base_scenario::table_of(sections.map(|(key, keys)| (key, keys.clone().into())));
    let history = History::complete(&table, None).ok()?;
    let (_, text) = history.base_scenario().config.with_added_node()?;
    Some(text)
}

/// Decides which item (program, property or check) of the current command line replaces each item
/// of a saved scenario. The result goes into `successors`, where `successors[old]` is the index of
/// the replacement for saved item `old`.
///
/// Each entry that is still `None` gets the first of the `count` current items that is unused, and
/// for which `is_match(old, new)` is true.
fn pair(successors: &mut [Option<usize>], count: usize, is_match: impl Fn(usize, usize) -> bool) {
    for old in 0..successors.len() {
        if successors[old].is_none() {
            successors[old] =
                (0..count).find(|&new| !successors.contains(&Some(new)) && is_match(old, new));
        }
    }
}

/// Returns a copy of a table such as `[cluster]`, or an empty table if the scenario lacks the key.
fn section(scenario: &Table, key: &str) -> Table {
    scenario
        .get(key)
        .and_then(Value::as_table)
        .cloned()
        .unwrap_or_default()
}

/// Returns a copy of the tables of a list such as `[[step]]`.
fn list(scenario: &Table, key: &str) -> Vec<Table> {
    let values = scenario.get(key).and_then(Value::as_array);
    values
        .into_iter()
        .flatten()
        .filter_map(Value::as_table)
        .cloned()
        .collect()
}

/// Replaces a list of tables such as `[[step]]`, or removes the key if `tables` is empty.
fn set_list(scenario: &mut Table, key: &str, tables: Vec<Table>) {
    if tables.is_empty() {
        scenario.remove(key);
    } else {
        scenario.insert(key.to_owned(), tables.into());
    }
}
