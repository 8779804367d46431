//! Merges a stored find with the present command line into the scenario that runs.
//!
//! The commands and settings in a find are called *stored*. To test a fix, the find must run with
//! today's programs and properties, which are called *present* or *given*. For example, a find that
//! stores `./old/server` runs `./new/server` if that follows `--`. The rules are:
//!
//! 1. The find contributes its generated steps and faults, its seed and its schedule.
//! 2. What the command gives explicitly replaces its counterpart in the find: programs,
//!    expectations, the scenario's own steps, and the cluster. A default replaces nothing. Properties
//!    are added instead.
//! 3. What the command lacks comes from the find, and runs with the present programs.
//! 4. A find of other programs runs as it was stored.
//!
//! [`StoredFind::adopt`] applies the rules for `--retry`, and `adopt_or_keep` adds rule 4 for
//! `--finds`. `quorate run` can give only programs and properties, and calls
//! [`replace_programs`] and [`merged_properties`].

mod programs;
mod properties;
mod replacement;
mod steps;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use quorate_conf::input;
use quorate_scenario::{Allowed, Operation, Properties, Scenario};
use toml::{Table, Value};

pub use programs::TypedProgram;
pub use properties::merged_properties;
pub use replacement::{GivenPrograms, Remaining, replace_programs};

use crate::histories::{ADDED_NODE, History, RunSettings};
use crate::{base_scenario, command};

/// The programs, properties and settings that the present command gives explicitly.
#[derive(Clone, Debug)]
pub struct Given {
    /// The content of the `--scenario` file, plus the keys that options such as `--nodes` set.
    pub keys: Table,
    /// Whether the user has passed a `--scenario` file. Its table `[cluster]` then replaces that of
    /// a find, instead of changing single keys.
    pub is_scenario: bool,
    pub programs: GivenPrograms,
    pub properties: Properties,
    /// Whether the command line has `--timeout`, which then overrides a find's stored timeout.
    pub has_timeout: bool,
}

/// A find with its stored programs and properties. `adopt` merges it with the present command.
#[derive(Clone, Debug)]
pub struct StoredFind {
    pub(crate) scenario: Scenario,
    table: Table,
    /// The working directory of the search that has made the find.
    directory: Option<PathBuf>,
    /// The commands of the properties and checks that may have caused the stored failure.
    pub(crate) essential_commands: Vec<String>,
    /// How many leading `[[step]]` tables the user wrote, if that is known.
    pub(crate) own_steps: Option<usize>,
}

/// A find that has been merged with the present command, and is ready to run.
#[derive(Clone, Debug)]
pub struct Adopted {
    pub history: History,
    pub remarks: Vec<Remark>,
}

/// A note that tells the user how a find was merged with the present command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Remark {
    /// A program, property or check runs with another command.
    Replaced { stored: String, present: String },
    /// The program with this command runs in addition, because it replaces no stored program.
    Added(String),
    /// A stored program, property or check still runs, because it has no replacement. `kind` is a
    /// word such as `check`.
    Kept { kind: &'static str, command: String },
    /// The named part, such as `[expect]`, differs, and the present version is used.
    Present(&'static str),
    /// The named part differs, and the stored version is used.
    Stored(&'static str),
    /// The find runs unchanged, because its programs, whose names these are, could not be matched
    /// with the present programs.
    OtherPrograms(Vec<String>),
}

impl Remark {
    fn replaced(stored: &str, present: &str) -> Option<Self> {
        (stored != present).then(|| Self::Replaced {
            stored: stored.to_owned(),
            present: present.to_owned(),
        })
    }
}

#[derive(Debug, thiserror::Error)]
pub enum AdoptError {
    /// It is unclear which stored program the command after `--` replaces. The list has their
    /// names.
    #[error("it is unclear which program to replace; pass --replace with one of these names: {}", .0.join(", "))]
    Unclear(Vec<String>),
    /// The find tests other programs than the present command does. The list has their names.
    #[error("it is a find of other programs: {}", .0.join(", "))]
    OtherPrograms(Vec<String>),
    #[error(
        "it is unclear whether '{present}' replaces the stored program '{stored}'; give the two one name that no other program has, or add the new one to the find"
    )]
    Renamed { stored: String, present: String },
    #[error(
        "{place}: the script of '{command}' is gone; give the same command with its new directory, or edit that line"
    )]
    ScriptGone { place: String, command: String },
    /// The steps of the present scenario replace the step with this failed `check`.
    #[error(
        "it failed in the check '{0}', which your scenario no longer has; put that check back, or leave out --scenario"
    )]
    CheckLost(String),
    /// The merged scenario is invalid, for example because its steps do not fit the present
    /// cluster.
    #[error("the find does not fit the present cluster and programs: {0:#}")]
    Invalid(anyhow::Error),
}

impl StoredFind {
    /// Creates a find from its file. `text` is the content of `file`, and `scenario` is its parsed
    /// form. `files` has the contents of the other files that it names, such as corosync.conf.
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
        let mut scenario = scenario.map_err(|error| anyhow!(error.render()))?;
        scenario.migrate_own_network();
        Self::new(file, scenario, &text, files.into_inner())
    }

    pub(crate) fn step_count(&self) -> usize {
        list(&self.table, "step").len()
    }

    /// Merges this find with the present command. Returns the history to run, with remarks on what
    /// was replaced or kept.
    pub fn adopt(&self, given: &Given) -> Result<Adopted, AdoptError> {
        let mut settings = self.settings(given);
        // The stored directory is for finding the stored programs. Present programs do not need it.
        if !given.programs.is_empty() {
            settings.directory = None;
        }
        let directory = settings.directory.clone();
        let mut merge = Merge {
            find: self,
            given,
            directory: directory.as_deref(),
            table: self.table.clone(),
            remarks: Vec::new(),
        };
        merge.programs()?;
        merge.properties()?;
        let own_steps = merge.steps()?;
        merge.faults();
        merge.cluster();
        merge.expectations();
        merge.other_keys();
        let history = runnable(&merge.table, own_steps)?;
        if history.base_scenario().config != self.scenario.config {
            merge.remarks.push(Remark::Present("cluster"));
        }
        Ok(Adopted {
            history: history.with_settings(settings),
            remarks: merge.remarks,
        })
    }

    /// Like `adopt`, but returns the find unchanged, with a remark, if its programs are unrelated.
    pub(crate) fn adopt_or_keep(&self, given: &Given) -> Result<Adopted, AdoptError> {
        let remarks = match self.adopt(given) {
            Err(AdoptError::OtherPrograms(names)) => vec![Remark::OtherPrograms(names)],
            result => return result,
        };
        let history = runnable(&self.table, self.own_steps)?.with_settings(self.settings(given));
        Ok(Adopted { history, remarks })
    }

    /// Returns the directory and the timeout with which the find runs again.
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

/// Parses the TOML of a find into a history. Fails if the scenario is invalid, or if its programs
/// cannot be set up.
fn runnable(table: &Table, own_steps: Option<usize>) -> Result<History, AdoptError> {
    let history = History::complete(table, own_steps).map_err(AdoptError::Invalid)?;
    let scenario = history.base_scenario();
    if scenario.main.is_none() {
        quorate_programs::specs(scenario, Vec::new()).map_err(AdoptError::Invalid)?;
    }
    Ok(history)
}

/// A merge of a find with the present command, while it is in progress. `table` begins as the
/// find's TOML. Each method merges one part of it, and notes the differences in `remarks`.
struct Merge<'a> {
    find: &'a StoredFind,
    given: &'a Given,
    /// Where the find's commands may run in place of the working directory.
    directory: Option<&'a Path>,
    table: Table,
    remarks: Vec<Remark>,
}

impl Merge<'_> {
    /// Merges `[cluster]` and `[files]`. The find keeps its seed. A `--scenario` file replaces all
    /// other keys of `[cluster]`, whereas options such as `--nodes` replace only the keys that they
    /// set or contradict.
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
        if files.contains_key(ADDED_NODE)
            && let Some(text) = with_added_node(&cluster, &files)
        {
            files.insert(ADDED_NODE.to_owned(), text.into());
        }
        self.table.insert("cluster".to_owned(), cluster.into());
        if !files.is_empty() {
            self.table.insert("files".to_owned(), files.into());
        }
    }

    /// Replaces `[expect]` if the present scenario has that table, but keeps tolerating what the
    /// generated steps themselves cause: violated invariants after a change of votes, and a brief
    /// split.
    fn expectations(&mut self) {
        // Up to release 0.1.5, every search has stored `exit_code = 0`.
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
        let mut present = section(&self.given.keys, "expect");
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
        if without_default(present.clone()) != stored {
            self.remarks.push(Remark::Present("[expect]"));
        }
        self.table.insert("expect".to_owned(), present.into());
    }

    /// Copies the present top-level keys that have no merging rules of their own. Keys such as
    /// `schedule` and `random` keep their stored values, because the failure would not recur
    /// without them.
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

/// Returns the text of a corosync.conf that lists one node more than `cluster` has, for a generated
/// reload. `cluster` and `files` are the tables `[cluster]` and `[files]`.
fn with_added_node(cluster: &Table, files: &Table) -> Option<String> {
    let sections = [("cluster", cluster), ("files", files)];
    let table = base_scenario::table_of(sections.map(|(key, keys)| (key, keys.clone().into())));
    let history = History::complete(&table, None).ok()?;
    let (_, text) = history.base_scenario().config.with_added_node()?;
    Some(text)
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
