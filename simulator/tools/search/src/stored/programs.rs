//! Decides which programs run in a stored find.
//!
//! The find names its *stored* programs, and the user's scenario and command line name the
//! *present* ones. The *typed* program is the one after `--`.
//!
//! A program of the present scenario replaces the stored program with its name. The typed program
//! may have any name, because it is often another build. The replacement of a stored program is
//! called its *successor*. A stored program without a successor still runs, since the bug may need
//! it. If no stored program has a successor, the find belongs to other programs.
//!
//! For example, with a find that stores a server and a client, `-- ./new/server` gives:
//!
//! ```text
//! stored           successor        what runs
//! ./old/server     ./new/server     ./new/server, on the stored nodes
//! ./client.py      none             ./client.py
//! ```

use std::ffi::OsString;

use quorate_scenario::{NodeId, Scenario};
use toml::{Table, Value};

use super::{AdoptError, Merge, Remark, command, list, pair, section, set_list};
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

/// The present programs, which may replace the stored programs.
#[derive(Clone, Debug)]
pub struct GivenPrograms {
    all: Vec<ProgramTable>,
    /// The index of the typed program in `all`.
    typed: Option<usize>,
    replaces: Option<String>,
}

/// One program as a scenario file describes it, in a table `[[program]]` or `[main]`.
#[derive(Clone, Debug)]
struct ProgramTable {
    name: String,
    keys: Table,
    /// The key `nodes` of a `[[program]]`, which defaults to `all`, or `node` of `[main]`. `None`
    /// if `[main]` names no node, or if the program is to inherit the nodes of the stored program.
    nodes: Option<Value>,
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

    fn command(&self) -> String {
        command_line(&self.keys["command"])
    }

    /// Returns whether a boolean key of the program, such as `client`, is set to true.
    fn has(&self, flag: &str) -> bool {
        self.keys.get(flag) == Some(&true.into())
    }

    /// Returns whether two programs have the same name. A name such as `sh` or `env` does not
    /// count, because such a wrapper could start anything.
    fn has_name_of(&self, other: &Self) -> bool {
        self.name == other.name && !command::is_wrapper(&self.name)
    }

    /// Returns whether the two programs' commands start a file of the same name, perhaps in another
    /// directory or with other arguments.
    fn is_version_of(&self, other: &Self) -> bool {
        command::are_versions(&self.command(), &other.command())
    }

    /// Returns this stored program with the keys of its successor `new` written over its own: the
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

/// Decides which programs of `find` the typed command `words` replaces. `name` is the value of
/// `--replace`. Returns indices of tables `[[program]]`, or an empty list if the command takes the
/// place of `[main]`.
pub fn replaced_programs(
    find: &Scenario,
    words: &[OsString],
    name: Option<&str>,
) -> Result<Vec<usize>, AdoptError> {
    let mut table = Table::new();
    let programs = find.programs.iter().map(|program| {
        table_of([
            ("command", base_scenario::command(&program.words)),
            ("client", program.is_client.into()),
            ("replaceable", program.is_replaceable.into()),
        ])
    });
    set_list(&mut table, "program", programs.collect());
    base_scenario::set_main(&mut table, find.main.as_ref());
    let stored = ProgramTable::list(&table, find);
    let all = Vec::from_iter(0..stored.len());
    let typed = command_line(&base_scenario::command(words));
    let mut chosen = choose_replaced(&stored, &all, &typed, name)?;
    chosen.retain(|index| !stored[*index].is_main);
    Ok(chosen)
}

/// Chooses the stored programs that `typed` replaces. `candidates` and the result are indices into
/// `stored`, and `name` is the value of `--replace`. Fails if no program fits, or if several
/// different programs fit equally well.
fn choose_replaced(
    stored: &[ProgramTable],
    candidates: &[usize],
    typed: &str,
    name: Option<&str>,
) -> Result<Vec<usize>, AdoptError> {
    if candidates.is_empty() {
        return Ok(Vec::new());
    }
    let select = |test: &dyn Fn(&ProgramTable) -> bool| {
        Vec::from_iter(candidates.iter().copied().filter(|it| test(&stored[*it])))
    };
    let is_version = |it: &ProgramTable| command::are_versions(&it.command(), typed);
    // The first of these selections that is not empty decides.
    let preferences = match name {
        Some(name) => vec![select(&|it| it.name == name)],
        None => vec![
            select(&|it| is_version(it) && (it.has("replaceable") || it.is_main)),
            select(&is_version),
            select(&|it| it.has("replaceable")),
            select(&|it| it.is_main),
            select(&|it| !it.has("client")),
        ],
    };
    // Several tables count as one program if they have the same command, or are replaceable.
    let is_one_program = |chosen: &Vec<usize>| {
        let is_same = |it: &ProgramTable| {
            it.has("replaceable") || it.command() == stored[chosen[0]].command()
        };
        name.is_some() || chosen.iter().all(|index| is_same(&stored[*index]))
    };
    let best = preferences.into_iter().find(|chosen| !chosen.is_empty());
    best.filter(is_one_program)
        .ok_or_else(|| AdoptError::Unclear(names(stored)))
}

fn names(stored: &[ProgramTable]) -> Vec<String> {
    let mut names = Vec::from_iter(stored.iter().map(|it| it.name.clone()));
    names.dedup();
    names
}

impl Merge<'_> {
    /// Replaces each stored program by its successor, if it has one, and adds the present programs
    /// that replace nothing.
    pub(super) fn programs(&mut self) -> Result<(), AdoptError> {
        let given = &self.given.programs;
        let stored = ProgramTable::list(&self.table, &self.find.scenario);
        let successors = self.program_successors(&stored)?;
        let mut merged = Vec::new();
        for (old, successor) in stored.iter().zip(&successors) {
            let Some(index) = *successor else {
                self.remarks.push(Remark::Kept {
                    kind: "program",
                    command: old.command(),
                });
                merged.push(old.clone());
                continue;
            };
            let mut new = given.all[index].clone();
            // A stored program that still runs keeps its name.
            let mut pairs = stored.iter().zip(&successors);
            if pairs.any(|(it, successor)| successor.is_none() && it.name == new.name) {
                new.name.clone_from(&old.name);
            }
            // If one program replaces several, each copy keeps its stored name and nodes.
            let replaced_count = successors.iter().filter(|it| *it == successor).count();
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
        for index in (0..given.all.len()).filter(|index| !successors.contains(&Some(*index))) {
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

    /// Returns the index of each stored program's successor. Fails if the find belongs to other
    /// programs, or if it is unclear which program the typed program replaces.
    fn program_successors(
        &self,
        stored: &[ProgramTable],
    ) -> Result<Vec<Option<usize>>, AdoptError> {
        let given = &self.given.programs;
        // Gives each stored program that has no successor yet the first free present program that
        // `is_match` accepts, leaving out the typed program.
        let pair_untyped =
            |successors: &mut Vec<_>, is_match: &dyn Fn(&ProgramTable, &ProgramTable) -> bool| {
                pair(successors, given.all.len(), |old, new| {
                    // A program of `--on` only replaces a stored program on the same nodes, and
                    // otherwise runs in addition.
                    let may_replace =
                        self.given.is_scenario || stored[old].nodes == given.all[new].nodes;
                    given.typed != Some(new)
                        && may_replace
                        && is_match(&stored[old], &given.all[new])
                });
            };
        // Pair by the strongest evidence first: the same name and the same file.
        let mut successors = vec![None; stored.len()];
        pair_untyped(&mut successors, &|old, new| {
            old.name == new.name && old.is_version_of(new)
        });
        // Any command that begins with `cd` can be named `cd`, so pair such programs by their files
        // before their names.
        pair_untyped(&mut successors, &|old, new| {
            old.has_name_of(new) && old.name != "cd"
        });
        pair_untyped(&mut successors, &ProgramTable::is_version_of);
        pair_untyped(&mut successors, &ProgramTable::has_name_of);
        // The typed program chooses among the stored programs that are left.
        if let Some(index) = given.typed {
            let typed = &given.all[index];
            let free = Vec::from_iter((0..stored.len()).filter(|old| successors[*old].is_none()));
            // All stored programs already have successors, so it is unclear whether the typed
            // program is another build or an addition.
            if free.is_empty() && !stored.is_empty() && typed.nodes.is_none() {
                return Err(AdoptError::Unclear(names(stored)));
            }
            let name = given.replaces.as_deref();
            for old in choose_replaced(stored, &free, &typed.command(), name)? {
                successors[old] = Some(index);
            }
        }

        // A matching client program alone does not make this a find of the present service, because
        // two services can share a client.
        let mut pairs = stored.iter().zip(&successors);
        let has_telling_match =
            pairs.any(|(old, new)| new.is_some() && (!old.has("client") || *new == given.typed));
        let is_related = has_telling_match || successors.iter().all(Option::is_some);
        let only_adds = given.is_empty() || (!self.given.is_scenario && given.typed.is_none());
        if !is_related && !only_adds {
            return Err(AdoptError::OtherPrograms(names(stored)));
        }
        // Pair whatever is left by its role: clients with clients, and other programs with each
        // other.
        if self.given.is_scenario {
            pair_untyped(&mut successors, &|old, new| {
                old.has("client") == new.has("client")
            });
        }
        Ok(successors)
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
