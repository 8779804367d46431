//! Histories that get no further steps, such as stored finds.

use std::sync::Arc;

use quorate_scenario::{Scenario, ScenarioError, Step};
use toml::{Table, Value};

use super::base::{BaseScenario, RunSettings};
use super::faults;
use super::generate::Generator;
use super::history::History;

impl History {
    /// The scenario without the random steps. For a stored history it is the whole scenario.
    #[must_use]
    pub fn base_scenario(&self) -> &Scenario {
        self.base.scenario()
    }

    /// The whole scenario, as a run reads it.
    pub(crate) fn scenario(&self) -> Result<Scenario, ScenarioError> {
        Scenario::parse("find", &self.to_toml(), &|name| Err(name.to_owned()))
    }

    /// A scenario that gets no further steps. Its generated steps follow `own_steps` tables.
    pub fn complete(table: &Table, own_steps: Option<usize>) -> Result<Self, String> {
        let mut base = parse(table)?;
        base.is_complete = true;
        base.own_steps = own_steps;
        Ok(Self::of(Arc::new(base)))
    }

    /// The number of tables `[[step]]` that precede the generated steps, if it is known.
    pub(crate) fn own_steps(&self) -> Option<usize> {
        self.base.own_steps
    }

    pub(crate) fn with_settings(mut self, settings: RunSettings) -> Self {
        Arc::make_mut(&mut self.base).settings = settings;
        self
    }

    pub(crate) fn settings(&self) -> &RunSettings {
        &self.base.settings
    }
}

impl Generator {
    /// A stored history with its random steps set apart again, so that they can be shrunk.
    pub(crate) fn reopen(&self, stored: &History) -> Option<History> {
        let mut table = stored.base.table.clone();
        table
            .get_mut("step")?
            .as_array_mut()?
            .truncate(stored.own_steps().unwrap_or(0));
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
        // Shrinking may drop the delays that the search has added.
        table.retain(|key, value| {
            !matches!(key, "stalls" | "slow_children") || self.base.table.get(key) == Some(value)
        });
        let base = parse(&table).ok()?.with_rules_of(&self.base);
        let steps = stored
            .base
            .scenario()
            .steps
            .iter()
            .skip(base.scenario().steps.len());
        let history = History {
            stalls,
            slow_children,
            steps: steps
                .map(|step| Step::new(0, step.when.clone(), step.operation.clone()))
                .collect(),
            ..History::of(Arc::new(base))
        };
        Some(history.possible().with_settings(stored.settings().clone()))
    }
}

fn parse(table: &Table) -> Result<BaseScenario, String> {
    let missing = |_: &str| Err("a find must contain its files".to_owned());
    BaseScenario::parse("the find", &table.to_string(), &missing).map_err(|error| match error {
        // The line number would be that of a text which the user never sees.
        ScenarioError::Scenario {
            key: Some(key),
            kind,
            ..
        } => format!("{key}: {kind}"),
        error => error.reason(),
    })
}
