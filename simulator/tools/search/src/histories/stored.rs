//! Turns stored finds into histories, so that they can be replayed or shrunk again.

use std::sync::Arc;

use anyhow::anyhow;
use quorate_scenario::{Scenario, ScenarioError, Step};
use toml::{Table, Value};

use super::base::{BaseScenario, RunSettings};
use super::faults;
use super::generator::Generator;
use super::history::History;

impl History {
    /// Returns the scenario to which this history adds random steps. For a stored find, that is the
    /// whole file, including the steps that were once generated.
    #[must_use]
    pub fn base_scenario(&self) -> &Scenario {
        self.base.scenario()
    }

    /// Returns the parsed scenario with all generated steps, exactly as a run would read it.
    pub(crate) fn scenario(&self) -> Result<Scenario, ScenarioError> {
        Scenario::parse("find", &self.to_toml(), &|name| Err(name.to_owned()))
    }

    /// Creates a history from the TOML of a find, which runs as it is, without added steps or
    /// repairs. `own_steps` is the number of leading `[[step]]` tables that the user wrote, if
    /// known.
    pub fn complete(table: &Table, own_steps: Option<usize>) -> anyhow::Result<Self> {
        let mut base = parse(table)?;
        base.is_complete = true;
        base.own_steps = own_steps;
        Ok(Self::of(Arc::new(base)))
    }

    /// Returns the number of user-written `[[step]]` tables before the generated steps, if known.
    pub(crate) fn own_steps(&self) -> Option<usize> {
        self.base.own_steps
    }

    /// Returns whether this is a stored find in which a step has a `check`. Such commands may share
    /// files, so the history's runs must not overlap.
    pub(crate) fn has_stored_check(&self) -> bool {
        self.base.is_complete && self.base_scenario().checks().next().is_some()
    }

    /// Returns the user's scenario alone, or `None` if this history adds no step to it. Where the
    /// number of the user's steps is unknown, they end at the first step with an operation.
    pub(crate) fn without_generated_steps(&self) -> Option<Self> {
        if !self.base.is_complete {
            return (!self.is_empty()).then(|| self.up_to(0));
        }
        let scenario = self.base_scenario();
        let first_operation = || scenario.steps.iter().position(|it| it.operation.is_some());
        let own = self.own_steps().or_else(first_operation)?;
        let mut table = self.base.table.clone();
        let steps = table.get_mut("step")?.as_array_mut()?;
        steps.drain(own.min(steps.len())..).next()?;
        let own = Self::complete(&table, Some(own)).ok()?;
        Some(own.with_settings(self.settings().clone()))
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
    /// Separates the generated steps of a stored find from the user's own, so that it can be shrunk
    /// again. In `stored`, all steps belong to the base scenario, and so cannot be removed.
    pub(crate) fn reopen(&self, stored: &History) -> Option<History> {
        let mut table = stored.base.table.clone();
        table
            .get_mut("step")?
            .as_array_mut()?
            // If the number is unknown, all steps count as generated.
            .truncate(stored.own_steps().unwrap_or(0));
        // Remove the generated faults, because writing the history adds the faults that it needs.
        if let Some(Value::Array(mut all)) = table.remove("fault") {
            all.retain(|fault| {
                let name = fault
                    .get("name")
                    .and_then(Value::as_str)
                    .unwrap_or_default();
                let is_own = self.scenario().faults.iter().any(|own| own.name == name);
                is_own || !faults::is_generated(name)
            });
            table.extend((!all.is_empty()).then(|| ("fault".to_owned(), all.into())));
        }
        let stalls = table.get("stalls") == Some(&true.into());
        let slow_children = table.get("slow_children") == Some(&true.into());
        // Keep the delay settings that the search added out of the base scenario, so that shrinking
        // can switch them off.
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
        let settings = stored.settings().clone();
        Some(history.made_valid().with_settings(settings))
    }
}

/// Parses the TOML of a find, which must include all files that it names.
fn parse(table: &Table) -> anyhow::Result<BaseScenario> {
    let missing = |_: &str| Err("a find must contain its files".to_owned());
    BaseScenario::parse("the find", &table.to_string(), &missing).map_err(|error| match error {
        // Omit the line number from the error: it refers to generated TOML that the user never
        // sees.
        ScenarioError::Scenario {
            key: Some(key),
            kind,
            ..
        } => anyhow!("{key}: {kind}"),
        error => anyhow!(error.reason()),
    })
}
