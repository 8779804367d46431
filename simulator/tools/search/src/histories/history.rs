//! A history: a scenario with random steps, and the faults that these enable and disable.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use quorate_scenario::{DaemonState, Losses, Operation, Step, When};

use super::base::BaseScenario;
use super::faults;
use super::kind::StepKind;
use super::state::{State, switch};

/// The time after which a node that stops cleanly has stopped.
pub(super) const STOPPING: Duration = Duration::from_millis(100);

/// A history of a cluster. At its end, paused nodes resume and faults are switched off, so that
/// programs can finish; and corosync starts on the node of a [`HistoryCheck`](super::HistoryCheck). If the scenario has
/// programs, all nodes and programs start and the network heals.
#[derive(Clone, Debug)]
pub struct History {
    pub(super) base: Arc<BaseScenario>,
    /// The cluster's seed.
    pub(super) seed: u64,
    /// Whether threads stall, unless the scenario decides that.
    pub(super) stalls: bool,
    /// Whether some child processes start late, unless the scenario decides that.
    pub(super) slow_children: bool,
    /// What replaces the scenario's key `lose_writes`.
    pub(super) losses: Option<Losses>,
    pub(super) steps: Vec<Step>,
}

impl History {
    /// A scenario without random steps.
    pub(super) fn of(base: Arc<BaseScenario>) -> Self {
        Self {
            seed: base.scenario().seed,
            base,
            stalls: false,
            slow_children: false,
            losses: None,
            steps: Vec::new(),
        }
    }

    /// The cluster's seed.
    #[must_use]
    pub fn seed(&self) -> u64 {
        self.seed
    }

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

    /// The number of the scenario's own steps, which precede the random ones.
    #[must_use]
    pub fn first_step(&self) -> usize {
        self.base.scenario().steps.len()
    }

    pub(crate) fn has_invariants(&self) -> bool {
        !self.base.scenario().properties.invariants.is_empty()
    }

    /// Whether the search has given the history a delay that the user's scenario lacks.
    pub(crate) fn has_added_delays(&self) -> bool {
        let is_open = |key| !self.base.table.contains_key(key);
        (self.stalls && is_open("stalls")) || (self.slow_children && is_open("slow_children"))
    }

    /// Whether its schedule is seeded.
    pub(crate) fn is_seeded(&self) -> bool {
        self.base.scenario().schedule.is_seeded()
    }

    /// The history without the random steps that follow this number of all steps.
    #[must_use]
    pub(crate) fn up_to(&self, steps: usize) -> Self {
        let mut shorter = self.clone();
        shorter
            .steps
            .truncate(steps.saturating_sub(self.first_step()));
        shorter
    }

    /// The operations of the random steps, by their keys; signals and late readers by their own names.
    pub fn operations(&self) -> impl Iterator<Item = String> {
        let operations = self.steps.iter().filter_map(|step| step.operation.as_ref());
        let cuts = operations
            .clone()
            .filter(|it| self.loses_writes() && matches!(it, Operation::PowerOff(_)));
        let names = operations.map(|operation| match operation {
            Operation::Signal(sent) => sent.signal.to_string().to_lowercase(),
            Operation::FaultOn(name) if faults::as_late_reader(name).is_some() => {
                "late_reader".to_owned()
            }
            Operation::QnetdDown => "qdevice".to_owned(),
            _ => operation.key(),
        });
        names.chain(cuts.map(|_| "lose_writes".to_owned()))
    }

    /// The effects of its failures on programs, in a few coarse classes.
    #[must_use]
    pub fn effects(&self) -> BTreeSet<&'static str> {
        let steps = if self.base.is_complete {
            &self.base.scenario().steps
        } else {
            &self.steps
        };
        let operations = steps.iter().filter_map(|step| step.operation.as_ref());
        let kinds = operations.filter_map(StepKind::of_failure);
        let losses = self.loses_writes().then_some(StepKind::LoseWrites);
        kinds.chain(losses).map(StepKind::effect).collect()
    }

    /// The state after this number of random steps.
    pub(super) fn state_after(&self, count: usize) -> State {
        let mut state = self.base.state();
        let operations = self.steps[..count]
            .iter()
            .filter_map(|step| step.operation.as_ref());
        operations.for_each(|operation| state.carry_out(operation));
        state
    }

    /// Whether each random step is one step of the scenario. With `--always` it can be two.
    pub(super) fn has_plain_steps(&self) -> bool {
        self.base.check.as_ref().is_none_or(|check| !check.always)
    }

    /// Whether its power cuts lose writes.
    #[must_use]
    pub fn loses_writes(&self) -> bool {
        let mut own = self.base.scenario().setup.iter();
        let by_itself = own.any(|operation| matches!(operation, Operation::LoseWrites(_)));
        self.losses
            .as_ref()
            .map_or(by_itself, |losses| *losses != Losses::All(false))
    }

    /// Removes steps that are not possible in the state of the nodes.
    pub(super) fn possible(mut self) -> Self {
        let mut state = self.base.state();
        // The time since a node began to stop, which the scenario's own last step may have asked of one.
        let own = self.base.scenario().steps.last();
        let mut stopping = own.map(|_| Duration::ZERO);
        let mut was_device = false;
        self.steps.retain_mut(|step| {
            let possible = step.operation.as_ref().and_then(|op| state.possible(op));
            let Some(operation) = possible else {
                return false;
            };
            let awaited = match &step.when {
                When::Call(trigger) => &trigger.nodes[..],
                When::Event(trigger) => &trigger.nodes,
                _ => &[],
            };
            // The reload that adds such a node may have been removed.
            if !awaited.iter().all(|node| state.nodes.contains_key(node)) {
                step.when = When::Idle;
            }
            state.carry_out(&operation);
            stopping = match (&step.when, stopping) {
                (When::After(wait), Some(since)) => Some(since + *wait),
                (When::Call(_) | When::Event(_), since) => since,
                _ => None,
            };
            // A node that is in another ring for the moment would miss a reload, or keep the vote of a failed device.
            let is_device = !state.permits_overlaps
                && matches!(
                    operation,
                    Operation::Qdevice(_) | Operation::QnetdDown | Operation::QnetdUp
                );
            let follows_device = std::mem::replace(&mut was_device, is_device);
            if stopping.is_some_and(|since| since < STOPPING)
                || matches!(operation, Operation::Reload(_))
                || is_device
                || follows_device
            {
                (step.when, stopping) = (When::Idle, None);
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
        let operations = self.steps.iter().filter_map(|step| step.operation.as_ref());
        let used: BTreeSet<_> = operations
            .filter_map(switch)
            .map(|(name, _)| name)
            .collect();
        let tables: Vec<_> = used.into_iter().map(|name| faults::table(name)).collect();
        let check = self.base.check.as_ref();
        let command = check.map(|check| toml::Value::from(check.command.as_str()));
        let mut state = self.base.state();
        let mut steps = Vec::new();
        for step in self.steps.iter().cloned().chain(self.ending()) {
            let mut text = step.to_toml();
            if let Some(operation) = &step.operation {
                state.carry_out(operation);
            }
            let is_up = |node| state.nodes.get(node) == Some(&DaemonState::Up);
            let checks = check.is_some_and(|check| check.always && is_up(&check.node));
            if let Some(command) = command.as_ref().filter(|_| checks) {
                text += &format!("check = {command}\n");
            }
            steps.push(text);
        }
        steps.extend(command.map(|command| format!("[[step]]\ncheck = {command}\n")));
        self.base.with(self, &tables.join("\n"), &steps.join("\n"))
    }

    fn ending(&self) -> Vec<Step> {
        if self.base.is_complete {
            return Vec::new();
        }
        let (scenario, check) = (self.base.scenario(), self.base.check.as_ref());
        if scenario.properties.follow_repairs() && check.is_none() {
            // The run repairs the cluster itself before it examines these properties.
            return Vec::new();
        }
        let state = self.state_after(self.len());
        let heals = !scenario.programs.is_empty() && scenario.properties.progress.is_empty();
        let mut repairs = state.repairs(&scenario.programs, heals);
        if let (Some(check), false) = (check, heals) {
            repairs.extend(state.possible(&Operation::PowerOn(vec![check.node])));
            repairs.extend(state.possible(&Operation::Up(vec![check.node])));
            repairs.dedup();
        }
        repairs
            .into_iter()
            .map(|repair| Step::new(0, When::Idle, Some(repair)))
            .collect()
    }
}
