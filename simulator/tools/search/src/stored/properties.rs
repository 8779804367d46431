//! Decides which properties judge a stored find.
//!
//! The *stored* properties always run, and the *given* ones of the present scenario and command line
//! are added. A given property replaces a stored one only if that one's script has moved.

use std::path::Path;

use quorate_scenario::{Properties, Property, PropertyNodes};

use super::{AdoptError, Merge, Remark, command};
use crate::base_scenario;

impl Merge<'_> {
    pub(super) fn properties(&mut self) -> Result<(), AdoptError> {
        let stored = &self.find.scenario.properties;
        let (properties, mut remarks) =
            merged_properties(stored, &self.given.properties, self.directory)?;
        self.remarks.append(&mut remarks);
        base_scenario::set_properties(&mut self.table, &properties);
        Ok(())
    }
}

/// Adds the `given` properties to the `stored` ones of a find, and says which were replaced or kept.
/// Their scripts may also be in `directory`.
///
/// # Errors
///
/// If the script of a stored property is gone, and no given property says where it is now.
pub fn merged_properties(
    stored: &Properties,
    given: &Properties,
    directory: Option<&Path>,
) -> Result<(Properties, Vec<Remark>), AdoptError> {
    let mut remarks = Vec::new();
    let mut merge = |kind, stored, given| merge_kind(kind, stored, given, directory, &mut remarks);
    let properties = Properties {
        invariants: merge("invariant", &stored.invariants, &given.invariants)?,
        progress: merge("progress", &stored.progress, &given.progress)?,
        eventually: merge("eventually", &stored.eventually, &given.eventually)?,
        within: stored.within,
    };
    Ok((properties, remarks))
}

fn merge_kind(
    kind: &'static str,
    stored: &[Property],
    given: &[Property],
    directory: Option<&Path>,
    remarks: &mut Vec<Remark>,
) -> Result<Vec<Property>, AdoptError> {
    let mut merged = stored.to_vec();
    let [stored_commands, given_commands] =
        [stored, given].map(|list| Vec::from_iter(list.iter().map(|it| it.command.as_str())));
    for old in &mut merged {
        match command::counterpart(&old.command, &stored_commands, &given_commands, directory) {
            Some(present) => {
                remarks.extend(Remark::replaced(&old.command, present));
                present.clone_into(&mut old.command);
            }
            None if command::is_gone(&old.command, directory) => {
                return Err(AdoptError::ScriptGone {
                    place: old.place.as_ref().map_or_default(ToString::to_string),
                    command: old.command.clone(),
                });
            }
            None => remarks.push(Remark::Kept {
                kind,
                command: old.command.clone(),
            }),
        }
    }
    for new in given {
        let is_covered = |old: &Property| {
            old.command == new.command
                && [&old.nodes, &PropertyNodes::Default].contains(&&new.nodes)
        };
        if !merged[..stored.len()].iter().any(is_covered) {
            merged.push(new.clone());
        }
    }
    Ok(merged)
}
