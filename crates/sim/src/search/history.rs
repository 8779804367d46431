//! A history: a scenario with random steps, and the faults that these enable and disable.

use std::sync::Arc;
use std::time::Duration;

use quorate_engine::NodeId;

use super::generate::fault_tables;
use super::state::{State, switch};
use crate::cluster::DaemonState;
use crate::scenario::{Operation, Scenario, ScenarioError, Step, When};

/// The time after which a node that stops cleanly has stopped.
const STOPPING: Duration = Duration::from_millis(5);

/// A history of a cluster. At its end, paused nodes resume and faults are switched off, so that
/// programs can finish; and corosync starts on the node of a [`HistoryCheck`](super::HistoryCheck).
#[derive(Clone, Debug)]
pub struct History {
    pub(super) base: Arc<BaseScenario>,
    /// The cluster's seed.
    pub(super) seed: u64,
    pub(super) steps: Vec<Step>,
}

impl History {
    /// The number of random steps.
    #[must_use]
    pub fn len(&self) -> usize {
        self.steps.len()
    }

    /// Whether it has no random steps.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Removes steps that are not possible in the state of the nodes.
    pub(super) fn possible(mut self) -> Self {
        let mut state = self.base.state();
        // The time since a node began to stop.
        let mut stopping = Some(Duration::ZERO);
        self.steps.retain_mut(|step| {
            let possible = step.operation.as_ref().and_then(|op| state.possible(op));
            let Some(operation) = possible else {
                return false;
            };
            state.carry_out(&operation);
            stopping = match (&step.when, stopping) {
                (When::After(wait), Some(since)) => Some(since + *wait),
                _ => None,
            };
            if stopping.is_some_and(|since| since < STOPPING) {
                step.when = When::Idle;
            }
            if matches!(operation, Operation::Leave(_)) {
                stopping = Some(Duration::ZERO);
            }
            step.operation = Some(operation);
            true
        });
        self
    }

    /// The history as a scenario for `quorate run`.
    #[must_use]
    pub fn to_toml(&self) -> String {
        let is_used = |name: &str| {
            let operations = self.steps.iter().filter_map(|step| step.operation.as_ref());
            operations.filter_map(switch).any(|(used, _)| used == name)
        };
        let check = self.base.check.as_ref();
        let command = check.map(|check| toml::Value::from(check.command.as_str()));
        let mut state = self.base.state();
        let mut steps = Vec::new();
        for step in self.steps.iter().cloned().chain(self.ending()) {
            let mut text = step.to_toml();
            if let Some(operation) = &step.operation {
                state.carry_out(operation);
            }
            let up = state.nodes_in(DaemonState::Up);
            let checks = check.is_some_and(|check| check.always && up.contains(&check.node));
            if let Some(command) = command.as_ref().filter(|_| checks) {
                text += &format!("check = {command}\n");
            }
            steps.push(text);
        }
        steps.extend(command.map(|command| format!("[[step]]\ncheck = {command}\n")));
        self.base
            .with(self.seed, &fault_tables(is_used), &steps.join("\n"))
    }

    fn ending(&self) -> Vec<Step> {
        let mut state = self.base.state();
        for operation in self.steps.iter().filter_map(|step| step.operation.as_ref()) {
            state.carry_out(operation);
        }
        let paused = state.nodes_in(DaemonState::Paused);
        let resume = (!paused.is_empty()).then_some(Operation::Resume(paused));
        let down = state.nodes_in(DaemonState::Down);
        let check = self.base.check.as_ref();
        let up = check.filter(|check| down.contains(&check.node));
        let up = up.map(|check| Operation::Up(vec![check.node]));
        let off = state.faults.into_iter();
        let off = off.map(Operation::FaultOff);
        off.chain(resume)
            .chain(up)
            .map(|operation| step(When::Idle, operation))
            .collect()
    }
}

pub(super) fn step(when: When, operation: Operation) -> Step {
    Step {
        line: 0,
        when,
        operation: Some(operation),
        expect: Vec::new(),
        received: Vec::new(),
        conditions: Vec::new(),
    }
}

/// A scenario to which random steps are added.
#[derive(Clone, Debug)]
pub struct BaseScenario {
    table: toml::Table,
    scenario: Scenario,
    pub(super) check: Option<HistoryCheck>,
}

/// A shell command that must succeed in every history.
#[derive(Clone, Debug)]
pub struct HistoryCheck {
    /// The command.
    pub command: String,
    /// The node of the program.
    pub node: NodeId,
    /// Whether it must also succeed after each step.
    pub always: bool,
}

impl BaseScenario {
    /// Reads a scenario as [`Scenario::parse`] does. The expected exit code defaults to 0.
    ///
    /// # Errors
    ///
    /// If the scenario is invalid.
    pub fn parse(
        file: &str,
        text: &str,
        read: &dyn Fn(&str) -> Result<Vec<u8>, String>,
    ) -> Result<Self, ScenarioError> {
        let scenario = Scenario::parse(file, text, read)?;
        // A valid scenario is a table.
        let table: toml::Table = toml::from_str(text).unwrap_or_default();
        let mut base = BaseScenario {
            table,
            scenario,
            check: None,
        };
        base.value("expect", "exit_code", 0.into());
        Ok(base)
    }

    /// Adds a command to every history. It runs while corosync runs on its node, and at the end.
    #[must_use]
    pub fn with_check(mut self, check: HistoryCheck) -> Self {
        self.check = Some(check);
        self
    }

    /// The value of a key, or this default.
    fn value(
        &mut self,
        section: &str,
        key: &str,
        default: toml::Value,
    ) -> Option<&mut toml::Value> {
        let section = self
            .table
            .entry(section)
            .or_insert(toml::Table::new().into());
        Some(section.as_table_mut()?.entry(key).or_insert(default))
    }

    pub(super) fn allow_violations(&mut self) {
        self.value("expect", "violations", "any".into());
    }

    /// The scenario without random steps.
    #[must_use]
    pub fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// The state after the scenario's own steps.
    pub(super) fn state(&self) -> State {
        let initially = match self.scenario.start {
            true => DaemonState::Up,
            false => DaemonState::Down,
        };
        let nodes = self.scenario.config.nodes().iter();
        let mut state = State {
            nodes: nodes.map(|node| (node.id, initially)).collect(),
            faults: Vec::new(),
        };
        let steps = self.scenario.steps.iter();
        let steps = steps.filter_map(|step| step.operation.as_ref());
        for operation in self.scenario.setup.iter().chain(steps) {
            state.carry_out(operation);
        }
        // The scenario's own faults stay as they are.
        state.faults.clear();
        state
    }

    /// The scenario with this seed, these faults and these steps.
    pub(super) fn with(&self, seed: u64, faults: &str, steps: &str) -> String {
        let mut base = self.clone();
        // TOML's integers are signed.
        let seed = i64::try_from(seed).unwrap_or(i64::MAX);
        if let Some(value) = base.value("cluster", "seed", 0.into()) {
            *value = seed.into();
        }
        let expect = base.table.remove("expect");
        let mut text = toml::to_string(&base.table).unwrap_or_default();
        for part in [faults, steps] {
            if !part.is_empty() {
                text += "\n";
                text += part;
            }
        }
        if let Some(expect) = expect {
            let mut last = toml::Table::new();
            last.insert("expect".to_owned(), expect);
            text += "\n";
            text += &toml::to_string(&last).unwrap_or_default();
        }
        text
    }
}
