//! Turns the scenario of a stored find into a history of the present search.
//!
//! The find keeps its cluster, its seed and its steps. The programs and the properties are those of the present search.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_scenario::{NodeId, Property, PropertyNodes, Scenario, Step};
use toml::{Table, Value};

use super::base::BaseScenario;
use super::faults;
use super::generate::Generator;
use super::history::History;
use crate::base_scenario::tables;

/// The keys that come from the present search, or are dropped if it lacks them.
const PRESENT_KEYS: [&str; 12] = [
    "main",
    "program",
    "libraries",
    "invariant",
    "progress",
    "progress_while_stopped",
    "eventually",
    "within",
    "share_log",
    "found_by",
    "directory",
    "timeout",
];

impl History {
    /// The scenario without the random steps.
    pub(crate) fn base_scenario(&self) -> &Scenario {
        self.base.scenario()
    }

    /// A scenario that gets no further steps.
    pub(super) fn complete(table: &Table) -> Result<Self, String> {
        let mut base = parse(table)?;
        base.is_complete = true;
        Ok(Self::of(Arc::new(base)))
    }
}

impl Generator {
    /// The scenario of the search itself, as a stored history.
    pub(crate) fn own_scenario(&self) -> Result<History, String> {
        History::complete(&self.base.table)
    }

    /// Whether this search runs a shell command, as a property or as a check.
    pub(crate) fn has_command(&self, command: &str) -> bool {
        let check = self.base.check.iter().map(|check| &*check.command);
        self.scenario()
            .commands()
            .chain(check)
            .any(|own| own == command)
    }

    /// Whether this search examines a property of a stored scenario at the same moments and on the same nodes.
    pub(crate) fn has_property(&self, stored: &Scenario, key: &str, property: &Property) -> bool {
        let present = self.scenario();
        if key == "progress" && stored.progress_while_stopped && !present.progress_while_stopped {
            return false;
        }
        let covers = |own: &Property| {
            own.command == property.command
                && (own.nodes == property.nodes || own.nodes == PropertyNodes::All)
        };
        let mut lists = present.properties.lists().into_iter();
        lists.any(|(own_key, list)| own_key == key && list.iter().any(covers))
    }

    /// The stored scenario with this text, on the present programs and properties. The error says why it cannot run on them.
    pub(crate) fn adopt(&self, stored: &Scenario, text: &str) -> Result<History, String> {
        let present = &self.base.table;
        let mut table: Table = toml::from_str(text).map_err(|error| error.to_string())?;
        copy_keys(Some(present), &mut table, &PRESENT_KEYS);
        if let Value::Table(expect) = table.entry("expect").or_insert(Table::new().into()) {
            copy_keys(
                present.get("expect").and_then(Value::as_table),
                expect,
                &["allow", "exit_code"],
            );
        }
        for step in tables(&mut table, "step") {
            self.adopt_step(stored, step);
        }
        let history = History::complete(&table)?;
        let scenario = history.base.scenario();
        if let Some(node) = nodes_with_programs(stored)
            .difference(&nodes_with_programs(scenario))
            .next()
        {
            return Err(format!("this search runs no program on node {node}"));
        }
        if scenario.main.is_none() {
            quorate_programs::specs(scenario, Vec::new())?;
        }
        match scenario.simulated_only() {
            Some(part) if self.is_for_real_daemons => {
                Err(format!("only the simulation has {}", part.key))
            }
            _ => Ok(history),
        }
    }

    fn adopt_step(&self, stored: &Scenario, step: &mut Table) {
        if let Some(Value::String(command)) = step.get_mut("check") {
            if !self.has_command(command) {
                // The step stays, because the later ones count their time from it.
                "true".clone_into(command);
            }
        }
        // A program is named after its file, which may have changed.
        let present = &self.scenario().programs;
        for name in step
            .iter_mut()
            .filter_map(|(_, value)| value.get_mut("program"))
        {
            let is_named =
                |program: &quorate_scenario::Program| name.as_str() == Some(&program.name);
            let successor = stored
                .programs
                .iter()
                .position(is_named)
                .and_then(|at| present.get(at));
            if let (Some(successor), false) = (successor, present.iter().any(is_named)) {
                *name = successor.name.clone().into();
            }
        }
    }

    /// A stored history with its random steps set apart again, so that they can be shrunk.
    pub(crate) fn reopen(&self, stored: &History) -> Option<History> {
        let own = self.scenario();
        let mut table = stored.base.table.clone();
        table
            .get_mut("step")?
            .as_array_mut()?
            .truncate(own.steps.len());
        if let Some(Value::Array(mut all)) = table.remove("fault") {
            all.retain(|fault| {
                !fault
                    .get("name")
                    .and_then(Value::as_str)
                    .is_some_and(faults::is_generated)
            });
            table.extend((!all.is_empty()).then(|| ("fault".to_owned(), all.into())));
        }
        let stalls = table.get("stalls") == Some(&true.into());
        let slow_children = table.get("slow_children") == Some(&true.into());
        copy_keys(
            Some(&self.base.table),
            &mut table,
            &["stalls", "slow_children"],
        );
        let base = parse(&table).ok()?.with_rules_of(&self.base);
        let steps = stored.base.scenario().steps.iter().skip(own.steps.len());
        let history = History {
            stalls,
            slow_children,
            steps: steps
                .map(|step| Step::new(0, step.when.clone(), step.operation.clone()))
                .collect(),
            ..History::of(Arc::new(base))
        };
        Some(history.possible())
    }
}

fn parse(table: &Table) -> Result<BaseScenario, String> {
    let missing = |_: &str| Err("a find must contain its files".to_owned());
    BaseScenario::parse("the find", &table.to_string(), &missing).map_err(|error| error.to_string())
}

fn copy_keys(from: Option<&Table>, to: &mut Table, keys: &[&str]) {
    for &key in keys {
        match from.and_then(|from| from.get(key)) {
            Some(value) => to.insert(key.to_owned(), value.clone()),
            None => to.remove(key),
        };
    }
}

fn nodes_with_programs(scenario: &Scenario) -> BTreeSet<NodeId> {
    let main = scenario
        .main
        .as_ref()
        .and_then(|main| main.node.or(scenario.nodes().first().copied()));
    scenario
        .programs
        .iter()
        .flat_map(|program| program.nodes.clone())
        .chain(main)
        .collect()
}
