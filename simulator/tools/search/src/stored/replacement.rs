//! Decides which given program replaces which program of a stored find.
//!
//! A program replaces the stored one of its name, or that of `--replace`. The *typed* program, which
//! follows `--`, otherwise replaces the only one that is no client. Whatever has another reading is
//! refused, because a wrong guess would let a broken program pass.

use std::ffi::OsString;

use quorate_scenario::{NodeId, Program, Scenario};

use super::AdoptError;
use super::programs::{ProgramTable, TypedProgram};

/// The programs that the present command gives.
#[derive(Clone, Debug)]
pub struct GivenPrograms {
    pub(super) all: Vec<ProgramTable>,
    /// The index of the typed program in `all`.
    pub(super) typed: Option<usize>,
    /// The value of `--replace`.
    pub(super) replaces: Option<String>,
}

impl GivenPrograms {
    /// Returns, for each stored program, the index of the given program that replaces it.
    /// `is_scenario` says whether the programs come from a scenario file, and not from `--on`.
    pub(super) fn replacements(
        &self,
        stored: &[ProgramTable],
        is_scenario: bool,
    ) -> Result<Vec<Option<usize>>, AdoptError> {
        let mut replacements = vec![None; stored.len()];
        // Tables of one name are told apart by their nodes. Only a scenario's may have moved.
        self.pair(stored, &mut replacements, |old, new| {
            old.has_nodes_of(new) && old.name == new.name
        });
        self.pair(stored, &mut replacements, ProgramTable::has_nodes_of);
        if is_scenario {
            self.pair(stored, &mut replacements, |_, _| true);
        }
        if let Some(typed) = self.typed {
            for old in self.replaced_by_typed(&self.all[typed], stored, &replacements)? {
                replacements[old] = Some(typed);
            }
        }
        if is_scenario && !self.all.is_empty() {
            self.ensure_related(stored, &replacements)?;
        }
        Ok(replacements)
    }

    /// Pairs the stored and the untyped programs of one name that are still free and that `fit`,
    /// unless one of the two would have a choice.
    fn pair(
        &self,
        stored: &[ProgramTable],
        replacements: &mut [Option<usize>],
        fit: impl Fn(&ProgramTable, &ProgramTable) -> bool,
    ) {
        let mut pairs = Vec::new();
        for old in (0..stored.len()).filter(|old| replacements[*old].is_none()) {
            for (new, given) in self.all.iter().enumerate() {
                let is_free = self.typed != Some(new) && !replacements.contains(&Some(new));
                if is_free && stored[old].own_name() == given.own_name() && fit(&stored[old], given)
                {
                    pairs.push((old, new));
                }
            }
        }
        for &(old, new) in &pairs {
            if pairs.iter().filter(|it| it.0 == old || it.1 == new).count() == 1 {
                replacements[old] = Some(new);
            }
        }
    }

    fn replaced_by_typed(
        &self,
        typed: &ProgramTable,
        stored: &[ProgramTable],
        taken: &[Option<usize>],
    ) -> Result<Vec<usize>, AdoptError> {
        let select = |test: &dyn Fn(&ProgramTable) -> bool| {
            let free = (0..stored.len()).filter(|old| taken[*old].is_none());
            Vec::from_iter(free.filter(|old| test(&stored[*old])))
        };
        // Among programs of one name, `--node` chooses.
        let select_named = |name: &str| {
            let is_named = |it: &ProgramTable| it.name == name || it.own_name() == name;
            let on_nodes = select(&|it| is_named(it) && it.has_nodes_of(typed));
            if on_nodes.is_empty() {
                select(&is_named)
            } else {
                on_nodes
            }
        };
        let unclear = || AdoptError::Unclear(names(stored));
        if let Some(name) = &self.replaces {
            let named = select_named(name);
            return (!named.is_empty()).then_some(named).ok_or_else(unclear);
        }
        // If every stored program has its replacement, only `--node` says that this is a further one.
        if !taken.contains(&None) && (stored.is_empty() || typed.nodes.is_some()) {
            return Ok(Vec::new());
        }
        let mut chosen = select_named(&typed.own_name());
        // What starts the file of a client may be that client under another name.
        let may_be_client = |it: &ProgramTable| it.has("client") && it.file() == typed.file();
        if chosen.is_empty() && !stored.iter().any(may_be_client) {
            chosen = select(&|it| !it.has("client"));
        }
        // Tables with the same command are one program.
        let command = stored[*chosen.first().ok_or_else(unclear)?].command();
        let is_one = chosen.iter().all(|old| stored[*old].command() == command);
        is_one.then_some(chosen).ok_or_else(unclear)
    }

    /// Fails if a find belongs to another scenario, or if a program may have been renamed.
    fn ensure_related(
        &self,
        stored: &[ProgramTable],
        replacements: &[Option<usize>],
    ) -> Result<(), AdoptError> {
        let pairs = || stored.iter().zip(replacements);
        // Two services can share a client, so a client alone does not show that they are the same.
        let has_namesake =
            |old: &ProgramTable| self.all.iter().any(|it| it.own_name() == old.own_name());
        let is_related = pairs().any(|(old, new)| {
            (new.is_some() && *new == self.typed) || (!old.has("client") && has_namesake(old))
        });
        if !is_related && replacements.contains(&None) {
            return Err(AdoptError::OtherPrograms(names(stored)));
        }
        let left = pairs().find(|(old, new)| new.is_none() && !old.has("client"));
        let mut given = self.all.iter().enumerate();
        let added =
            given.find(|(new, it)| !replacements.contains(&Some(*new)) && !it.has("client"));
        match (left, added) {
            (Some((old, _)), Some((_, new))) => Err(AdoptError::Renamed {
                stored: old.command(),
                present: new.command(),
            }),
            _ => Ok(()),
        }
    }
}

fn names(stored: &[ProgramTable]) -> Vec<String> {
    let mut names = Vec::from_iter(stored.iter().map(ProgramTable::own_name));
    names.dedup();
    names
}

/// What is left of a command line once its programs have replaced the tables `[[program]]` of a
/// find. A program that replaces `[main]` is left, too.
#[derive(Debug)]
pub struct Remaining {
    pub has_typed: bool,
    pub others: Vec<Program>,
}

/// Puts the `typed` program and the `others`, which are those of `--on`, into a parsed find. `nodes`
/// is the value of `--node`.
///
/// # Errors
///
/// If it is unclear which program the typed one replaces.
pub fn replace_programs(
    find: &mut Scenario,
    typed: Option<&TypedProgram>,
    nodes: &[NodeId],
    others: Vec<Program>,
) -> Result<Remaining, AdoptError> {
    let as_program = |words: &[OsString]| Program::new(words.to_vec(), Vec::new());
    let main = find.main.as_ref().map(|main| as_program(&main.words));
    let stored = Vec::from_iter(find.programs.iter().chain(&main).map(ProgramTable::of));
    let mut programs = others;
    let typed_index = typed.map(|_| programs.len());
    programs.extend(typed.map(|it| Program::new(it.words.clone(), nodes.to_vec())));
    let given = GivenPrograms {
        all: programs.iter().map(ProgramTable::of).collect(),
        typed: typed_index,
        replaces: typed.and_then(|it| it.replaces.clone()),
    };
    let mut replacements = given.replacements(&stored, false)?;
    replacements.truncate(find.programs.len());
    for (old, replacement) in find.programs.iter_mut().zip(&replacements) {
        let Some(new) = replacement.map(|index| &programs[index]) else {
            continue;
        };
        old.words.clone_from(&new.words);
        old.is_replaceable = true;
        let replaces_one = replacements.iter().filter(|it| *it == replacement).count() == 1;
        if replaces_one && !new.nodes.is_empty() {
            old.nodes.clone_from(&new.nodes);
        }
    }
    let is_left = |index: &usize| !replacements.contains(&Some(*index));
    let others = (0..typed_index.unwrap_or(programs.len())).filter(is_left);
    Ok(Remaining {
        has_typed: typed_index.as_ref().is_some_and(is_left),
        others: others.map(|index| programs[index].clone()).collect(),
    })
}
