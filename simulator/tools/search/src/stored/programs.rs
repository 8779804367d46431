//! Writes the programs that run in a stored find into its scenario.
//!
//! The find names its *stored* programs, and the user's scenario and command line name the
//! *present* ones. The *typed* program is the one after `--`. A stored program without a
//! [replacement](super::replacement) still runs, since the bug may need it.

use std::ffi::OsString;

use quorate_scenario::{NodeId, Program, Scenario};
use toml::{Table, Value};

use super::{AdoptError, GivenPrograms, Merge, Remark, command, list, section, set_list};
use crate::base_scenario::{self, table_of, tables};

/// The typed program, with the options that say where it runs and which stored program it replaces.
#[derive(Clone, Debug)]
pub struct TypedProgram {
    pub words: Vec<OsString>,
    /// The first of the nodes that the option `--node` names.
    pub node: Option<NodeId>,
    /// The name of the stored program to replace, from the option `--replace`.
    pub replaces: Option<String>,
}

/// One program as a scenario file describes it, in a table `[[program]]` or `[main]`.
#[derive(Clone, Debug)]
pub(super) struct ProgramTable {
    pub(super) name: String,
    keys: Table,
    /// The key `nodes` of a `[[program]]`, which defaults to `all`, or `node` of `[main]`. `None`
    /// if `[main]` names no node, or if the program is to inherit the nodes of the stored program.
    pub(super) nodes: Option<Value>,
    is_main: bool,
}

impl ProgramTable {
    /// Lists each `[[program]]` of `table`, and then `[main]`. The parsed `scenario` supplies the
    /// names that the TOML leaves out.
    fn list(table: &Table, scenario: &Scenario) -> Vec<Self> {
        let mut all = Vec::new();
        for (index, keys) in list(table, "program").into_iter().enumerate() {
            let name = keys.get("name").and_then(Value::as_str);
            let default_name = scenario.programs.get(index).map(|it| it.name.as_str());
            all.push(Self {
                name: name.or(default_name).unwrap_or_default().to_owned(),
                nodes: Some(keys.get("nodes").cloned().unwrap_or("all".into())),
                keys,
                is_main: false,
            });
        }
        if table.contains_key("main") {
            let mut keys = section(table, "main");
            all.push(Self {
                name: command::name(&command_line(&keys["command"]))
                    .unwrap_or("main")
                    .to_owned(),
                nodes: keys.remove("node"),
                keys,
                is_main: true,
            });
        }
        all
    }

    pub(super) fn of(program: &Program) -> Self {
        let command = base_scenario::command(&program.words);
        let has_nodes = !program.nodes.is_empty();
        Self {
            name: program.name.clone(),
            keys: table_of([("command", command), ("client", program.is_client.into())]),
            nodes: has_nodes.then(|| base_scenario::node_list(&program.nodes)),
            is_main: false,
        }
    }

    pub(super) fn command(&self) -> String {
        command_line(&self.keys["command"])
    }

    pub(super) fn has_nodes_of(&self, other: &Self) -> bool {
        // `[main]` has one node in place of a list.
        let list = |program: &Self| match program.nodes.clone()? {
            node @ Value::Integer(_) => Some(vec![node].into()),
            nodes => Some(nodes),
        };
        list(self).is_some_and(|own: Value| Some(own) == list(other))
    }

    /// Returns whether a boolean key of the program, such as `client`, is set to true.
    pub(super) fn has(&self, flag: &str) -> bool {
        self.keys.get(flag) == Some(&true.into())
    }

    /// Returns the name by which the program replaces another. A wrapper such as `sh` or `env` could
    /// start anything, so the name is then that of what it starts.
    pub(super) fn own_name(&self) -> String {
        if !command::is_wrapper(&self.name) && self.name != "cd" {
            return self.name.clone();
        }
        self.file()
    }

    /// Returns the name of the file or module that the command starts, or else the whole command.
    pub(super) fn file(&self) -> String {
        let line = self.command();
        let name = command::name(&line).or_else(|| command::module(&line));
        name.unwrap_or(&line).to_owned()
    }

    /// Returns this stored program with the keys of its replacement `new` written over its own: the
    /// command, and the nodes if `new` names any. The other keys stay.
    fn overlaid(&self, new: &Self) -> Self {
        let mut keys = self.keys.clone();
        keys.extend(new.keys.clone());
        let is_main = self.is_main && (new.is_main || new.nodes.is_none());
        // Take the new name unless the user has chosen one. New histories name a program after its
        // file, and their failures must match the find's failure.
        let keeps_name = new.is_main || self.keys.contains_key("name");
        Self {
            name: if keeps_name { &self.name } else { &new.name }.clone(),
            keys,
            nodes: new.nodes.clone().or(self.nodes.clone()),
            is_main,
        }
    }
}

/// Joins the value of a key `command`, which is a string or a list of words, into one line.
fn command_line(command: &Value) -> String {
    match command {
        Value::Array(words) => Vec::from_iter(words.iter().filter_map(Value::as_str)).join(" "),
        other => other.as_str().unwrap_or_default().to_owned(),
    }
}

impl GivenPrograms {
    /// Collects the present programs. `table` contains all of them, whereas `scenario` lacks those
    /// of the command line.
    #[must_use]
    pub fn new(table: &Table, scenario: &Scenario, typed: Option<TypedProgram>) -> Self {
        let mut given = Self {
            all: ProgramTable::list(table, scenario),
            typed: None,
            replaces: None,
        };
        let Some(typed) = typed else {
            return given;
        };
        let command = base_scenario::command(&typed.words);
        let is_typed = |it: &ProgramTable| {
            (it.is_main || it.has("replaceable")) && it.keys["command"] == command
        };
        given.typed = given.all.iter().position(is_typed);
        given.replaces = typed.replaces;
        // If the typed program is none of the scenario's `[[program]]` tables, `--node` chooses its
        // nodes. Without that option, a program other than `[main]` inherits the nodes of the
        // program that it replaces.
        let scenario_count = scenario.programs.len();
        if let Some(index) = given.typed.filter(|index| *index >= scenario_count) {
            let program = &mut given.all[index];
            match typed.node {
                Some(node) if program.is_main => program.nodes = Some(node.0.into()),
                None if !program.is_main => program.nodes = None,
                _ => {}
            }
        }
        given
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }
}

impl Merge<'_> {
    /// Replaces each stored program by its replacement, if it has one, and adds the present programs
    /// that replace nothing.
    pub(super) fn programs(&mut self) -> Result<(), AdoptError> {
        let given = &self.given.programs;
        let stored = ProgramTable::list(&self.table, &self.find.scenario);
        let replacements = given.replacements(&stored, self.given.is_scenario)?;
        let mut merged = Vec::new();
        for (old, replacement) in stored.iter().zip(&replacements) {
            let Some(index) = *replacement else {
                self.remarks.push(Remark::Kept {
                    kind: "program",
                    command: old.command(),
                });
                merged.push(old.clone());
                continue;
            };
            let mut new = given.all[index].clone();
            // A stored program that still runs keeps its name.
            let mut pairs = stored.iter().zip(&replacements);
            if pairs.any(|(it, replacement)| replacement.is_none() && it.name == new.name) {
                new.name.clone_from(&old.name);
            }
            // If one program replaces several, each copy keeps its stored name and nodes.
            let replaced_count = replacements.iter().filter(|it| *it == replacement).count();
            if replaced_count > 1 {
                new.name.clone_from(&old.name);
                new.nodes = None;
            }
            // A `[[program]]` of a scenario file replaces the stored table completely, unless it is
            // the typed program. Any other program inherits the keys that it lacks.
            if given.typed == Some(index) || new.is_main || !self.given.is_scenario {
                new = old.overlaid(&new);
            }
            self.remarks
                .extend(Remark::replaced(&old.command(), &new.command()));
            if new.nodes != old.nodes {
                self.remarks.push(Remark::Present("nodes of the program"));
            }
            self.rename_in_steps(&old.name, &new.name);
            merged.push(new);
        }
        // Add the present programs that replace nothing, under names that are not taken.
        for index in (0..given.all.len()).filter(|index| !replacements.contains(&Some(*index))) {
            let mut added = given.all[index].clone();
            if merged.iter().any(|it| it.name == added.name) {
                added.name += &format!("-{}", merged.len() + 1);
            }
            self.remarks.push(Remark::Added(added.command()));
            merged.push(added);
        }
        self.write_programs(merged);
        Ok(())
    }

    /// Makes the steps that name the program `old` refer to the program `new`.
    fn rename_in_steps(&mut self, old: &str, new: &str) {
        let operations = tables(&mut self.table, "step").flat_map(|step| step.iter_mut());
        for name in operations.filter_map(|(_, value)| value.get_mut("program")) {
            if name.as_str() == Some(old) {
                *name = new.into();
            }
        }
    }

    fn write_programs(&mut self, merged: Vec<ProgramTable>) {
        self.table.remove("main");
        let mut programs = Vec::new();
        for program in merged {
            let mut keys = program.keys;
            if program.is_main {
                keys.retain(|key, _| key == "command");
                keys.extend(program.nodes.map(|node| ("node".to_owned(), node)));
                self.table.insert("main".to_owned(), keys.into());
            } else {
                keys.insert("name".to_owned(), program.name.into());
                keys.extend(program.nodes.map(|nodes| ("nodes".to_owned(), nodes)));
                programs.push(keys);
            }
        }
        set_list(&mut self.table, "program", programs);
    }
}
