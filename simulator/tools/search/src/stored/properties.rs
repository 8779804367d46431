//! Decides which properties judge a stored find.
//!
//! A property is of the kind `invariant`, `progress` or `eventually`. The *stored* properties come
//! from the find, and the *present* or *given* ones from the current scenario and command line.
//!
//! The present properties always run. The stored property that has failed runs too, unless a
//! present property of its kind is a [version](command) of it, or its script is gone and a new
//! property has appeared. Other stored properties run only if the command gives none of their kind.

use std::path::Path;

use quorate_scenario::{Properties, Property, PropertyNodes, Scenario};

use super::{Merge, Remark, command};
use crate::base_scenario;

impl Merge<'_> {
    pub(super) fn properties(&mut self) {
        let stored = StoredProperties {
            properties: &self.find.scenario.properties,
            essential: &self.find.essential_commands,
            directory: self.find.directory.as_deref(),
        };
        let properties = stored.merge(&self.given.properties, &mut self.remarks);
        base_scenario::set_properties(&mut self.table, &properties);
    }
}

/// Merges the properties of `find` with the `given` properties, and says which were replaced or
/// kept. `directory` is where the find first ran, and is searched for the scripts of its
/// properties.
#[must_use]
pub fn merged_properties(
    find: &Scenario,
    given: &Properties,
    directory: Option<&Path>,
) -> (Properties, Vec<Remark>) {
    let stored = StoredProperties {
        properties: &find.properties,
        essential: &Vec::from_iter(find.commands().map(str::to_owned)),
        directory,
    };
    let mut remarks = Vec::new();
    (stored.merge(given, &mut remarks), remarks)
}

/// The properties of a find, with the facts that decide which of them still run.
struct StoredProperties<'a> {
    properties: &'a Properties,
    /// The commands that may have caused the stored failure.
    essential: &'a [String],
    /// The working directory of the search that has made the find.
    directory: Option<&'a Path>,
}

impl StoredProperties<'_> {
    /// Returns the `given` properties and the stored properties that must still run. Adds `remarks`
    /// on which were replaced or kept.
    fn merge(&self, given: &Properties, remarks: &mut Vec<Remark>) -> Properties {
        let stored = self.properties;
        let mut merge = |kind, stored, given| self.merge_kind(kind, stored, given, remarks);
        Properties {
            invariants: merge("invariant", &stored.invariants, &given.invariants),
            progress: merge("progress", &stored.progress, &given.progress),
            eventually: merge("eventually", &stored.eventually, &given.eventually),
            within: stored.within,
        }
    }

    /// Like `merge`, for one `kind`, such as `invariant`.
    fn merge_kind(
        &self,
        kind: &'static str,
        stored: &[Property],
        given: &[Property],
        remarks: &mut Vec<Remark>,
    ) -> Vec<Property> {
        let commands = |list: &[Property]| Vec::from_iter(list.iter().map(|it| it.command.clone()));
        let successors = successors(&commands(stored), &commands(given), self.directory);
        let mut merged = given.to_vec();
        for (old, successor) in stored.iter().zip(successors) {
            // Without a replacement, a stored property stays if it may have caused the failure, or
            // if none of its kind is given and its script still exists.
            let is_wanted = self.essential.contains(&old.command)
                || (given.is_empty() && !command::is_gone(&old.command, self.directory));
            if let Some(index) = successor {
                let new = &mut merged[index];
                if new.nodes == PropertyNodes::Default {
                    new.nodes = old.nodes.clone();
                }
                remarks.extend(Remark::of_property(&old.command, &new.command));
            } else if is_wanted {
                merged.push(old.clone());
                remarks.push(Remark::Kept {
                    kind,
                    command: old.command.clone(),
                });
                let same_tool = |new: &Property| Remark::of_same_tool(&old.command, &new.command);
                remarks.extend(given.iter().find_map(same_tool));
            }
        }
        merged
    }
}

/// Returns, for each `stored` command, the index of the `present` command that replaces it.
///
/// Equal commands are paired first, then those that differ only in paths, then those that start the
/// same script. Finally, a stored command whose script no longer exists takes any present command
/// that is left.
pub(super) fn successors(
    stored: &[String],
    present: &[String],
    directory: Option<&Path>,
) -> Vec<Option<usize>> {
    let is_same = |old: usize, new: usize| command::are_same_rule(&stored[old], &present[new]);
    let matches: [&dyn Fn(usize, usize) -> bool; 4] = [
        &|old, new| stored[old] == present[new],
        &|old, new| is_same(old, new) && command::differ_only_in_paths(&stored[old], &present[new]),
        &is_same,
        &|old, _| command::is_gone(&stored[old], directory),
    ];
    let mut successors = vec![None; stored.len()];
    for is_match in matches {
        super::pair(&mut successors, present.len(), is_match);
    }
    successors
}
