//! Puts the present scenario's own steps and faults before those that the search has generated.
//!
//! The steps of a find are the user's *own* steps as they were then, followed by the generated
//! steps. If the user has since edited the scenario, its *present* steps replace the first part.
//! A find that thereby loses the check that has failed cannot be examined.

use std::collections::BTreeSet;

use quorate_scenario::STEP_KEYS;
use toml::{Table, Value};

use super::{AdoptError, Merge, Remark, command, list, set_list};

impl Merge<'_> {
    /// Replaces the find's own steps by the present steps, and keeps the generated steps after
    /// them. Returns the number of own steps in the result, if that is known.
    pub(super) fn steps(&mut self) -> Result<Option<usize>, AdoptError> {
        let present = list(&self.given.keys, "step");
        let mut own = list(&self.table, "step");
        let mut count = self
            .find
            .own_steps
            .or_else(|| count_own_steps(&own, &present));
        // If the boundary is unknown, treat all steps as generated, and replace none.
        let mut generated = own.split_off(count.unwrap_or(0));

        let can_replace = count.is_some() && self.given.keys.contains_key("step");
        if can_replace {
            self.follow_checks(&own, &present)?;
        }
        if without_defaults(&own) != without_defaults(&present) {
            if can_replace {
                self.remarks.push(Remark::Present("steps of the scenario"));
            } else if self.given.is_scenario {
                self.remarks.push(Remark::Stored("steps of the scenario"));
            }
        }
        if can_replace {
            count = Some(present.len());
            own = present;
        }
        own.append(&mut generated);
        set_list(&mut self.table, "step", own);
        Ok(count)
    }

    /// Adds a remark on each check of the `stored` own steps whose script has moved. Fails if the
    /// `present` steps lack a check that may have caused the failure.
    fn follow_checks(&mut self, stored: &[Table], present: &[Table]) -> Result<(), AdoptError> {
        let [stored, present] =
            [stored, present].map(|it| Vec::from_iter(it.iter().filter_map(check)));
        for old in BTreeSet::from_iter(stored.iter().copied()) {
            let is_essential = self.find.essential_commands.iter().any(|it| it == old);
            match command::counterpart(old, &stored, &present, self.directory) {
                Some(new) => self.remarks.extend(Remark::replaced(old, new)),
                None if is_essential => return Err(AdoptError::CheckLost(old.to_owned())),
                None => {}
            }
        }
        Ok(())
    }

    /// Replaces the `[[fault]]` tables if the present scenario has any. A stored fault stays if a
    /// step switches it on or off, and no present fault has its name.
    pub(super) fn faults(&mut self) {
        let mut faults = list(&self.given.keys, "fault");
        if !self.given.keys.contains_key("fault") {
            return;
        }
        let steps = list(&self.table, "step");
        let is_needed = |name: &Value| {
            let switches =
                |step: &Table| step.get("fault_on").or(step.get("fault_off")) == Some(name);
            steps.iter().any(switches) && !faults.iter().any(|it| it.get("name") == Some(name))
        };
        let mut stored = list(&self.table, "fault");
        stored.retain(|fault| fault.get("name").is_some_and(is_needed));
        faults.append(&mut stored);
        set_list(&mut self.table, "fault", faults);
    }
}

/// Works out how many of the `stored` steps the user wrote, which releases up to 0.1.1 did not
/// record. Returns `None` unless they begin with the operations of `present`.
fn count_own_steps(stored: &[Table], present: &[Table]) -> Option<usize> {
    if present.is_empty() {
        return None;
    }
    let mut rest = stored
        .iter()
        .enumerate()
        .filter_map(|(index, step)| Some((index, operation(step)?)));
    for expected in present.iter().filter_map(operation) {
        let (_, found) = rest.next()?;
        if found != expected {
            return None;
        }
    }
    Some(rest.next().map_or(stored.len(), |(index, _)| index))
}

/// Returns the key and value of the operation in a table `[[step]]`, such as `kill = 1`.
fn operation(step: &Table) -> Option<(&String, &Value)> {
    step.iter()
        .find(|(key, _)| !STEP_KEYS.contains(&key.as_str()))
}

fn check(step: &Table) -> Option<&str> {
    step.get("check")?.as_str()
}

/// Removes the key `pace` from steps before they are compared, because a find omits the default
/// `pace = "idle"`.
fn without_defaults(steps: &[Table]) -> Vec<Table> {
    let mut steps = steps.to_vec();
    steps.iter_mut().for_each(|step| _ = step.remove("pace"));
    steps
}
