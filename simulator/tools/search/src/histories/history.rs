//! Defines a history, and writes it as TOML.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use quorate_scenario::{Losses, Operation, Step, When};

use super::base::{ADDED_NODE, BaseScenario};
use super::faults;
use super::kind::StepKind;
use super::state::{PredictedState, switch};
use crate::base_scenario::{table_of, tables};

/// The time allowed for corosync to shut down cleanly before the next step may run.
pub(super) const STOPPING: Duration = Duration::from_millis(100);

/// The user's scenario with added random steps, such as node failures and their repairs.
///
/// Repairs follow the last random step, so that programs can finish. Paused nodes resume, and
/// faults are switched off. If the scenario declares programs, all nodes and programs start and the
/// network heals. With a `progress` or `eventually` property, `quorate run` makes such repairs
/// itself.
#[derive(Clone, Debug)]
pub struct History {
    pub(super) base: Arc<BaseScenario>,
    /// The seed for the simulated cluster's random choices.
    pub(super) seed: u64,
    /// Whether threads stall. A `stalls` key in the scenario takes precedence.
    pub(super) stalls: bool,
    /// Whether the scheduler delays the start of some child processes. A `slow_children` key in the
    /// scenario takes precedence.
    pub(super) slow_children: bool,
    /// The files that lose unsynced writes in a power cut. `None` keeps the scenario's
    /// `lose_writes` setting.
    pub(super) losses: Option<Losses>,
    pub(super) steps: Vec<Step>,
}

impl History {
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

    #[must_use]
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Returns the number of random steps, not counting the base scenario's steps.
    #[must_use]
    pub fn len(&self) -> usize {
        self.steps.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Returns the index of the first random step, which follows the base scenario's steps.
    #[must_use]
    pub fn first_step(&self) -> usize {
        self.base.scenario().steps.len()
    }

    pub(super) fn last_operation(&self) -> Option<&Operation> {
        self.steps.last()?.operation.as_ref()
    }

    pub(crate) fn has_invariants(&self) -> bool {
        !self.base.scenario().properties.invariants.is_empty()
    }

    /// Returns whether the search has enabled stalls or slow children that the user's scenario does
    /// not ask for.
    pub(crate) fn has_added_delays(&self) -> bool {
        let is_unset = |key| !self.base.table.contains_key(key);
        (self.stalls && is_unset("stalls")) || (self.slow_children && is_unset("slow_children"))
    }

    pub(crate) fn is_seeded(&self) -> bool {
        self.base.scenario().schedule.is_seeded()
    }

    /// Returns a copy of the history cut off after `steps` steps. The base scenario's steps count
    /// towards that number, but are never removed.
    #[must_use]
    pub(crate) fn up_to(&self, steps: usize) -> Self {
        let mut shorter = self.clone();
        shorter
            .steps
            .truncate(steps.saturating_sub(self.first_step()));
        shorter
    }

    /// Returns a name, such as `kill`, for each random step, for the coverage report.
    ///
    /// The name is usually the step's TOML key. Signals, withheld events and qnetd failures are
    /// named as in `--operations`. Each power cut that loses unsynced writes also yields
    /// `lose_writes`.
    pub fn operations(&self) -> impl Iterator<Item = String> {
        let cuts = operations_of(&self.steps)
            .filter(|it| self.loses_writes() && matches!(it, Operation::PowerOff(_)));
        let names = operations_of(&self.steps).map(|operation| match operation {
            Operation::Signal(sent) => sent.signal.to_string().to_lowercase(),
            Operation::FaultOn(name) if faults::as_late_reader(name).is_some() => {
                "late_reader".to_owned()
            }
            Operation::QnetdDown => "qdevice".to_owned(),
            _ => operation.key(),
        });
        names.chain(cuts.map(|_| "lose_writes".to_owned()))
    }

    /// Returns the effects of the history's failures. An effect says what programs on other nodes
    /// see, such as `lost_member` when a node drops out of the cluster.
    #[must_use]
    pub fn effects(&self) -> BTreeSet<&'static str> {
        let steps = if self.base.is_complete {
            &self.base.scenario().steps
        } else {
            &self.steps
        };
        let kinds = operations_of(steps).filter_map(StepKind::of_failure);
        let losses = self.loses_writes().then_some(StepKind::LoseWrites);
        kinds.chain(losses).map(StepKind::effect).collect()
    }

    /// Returns the predicted state of nodes, programs and faults after the first `count` random
    /// steps.
    pub(super) fn state_after(&self, count: usize) -> PredictedState {
        let mut state = self.base.state();
        operations_of(&self.steps[..count]).for_each(|operation| state.carry_out(operation));
        state
    }

    #[must_use]
    pub fn loses_writes(&self) -> bool {
        if let Some(losses) = &self.losses {
            return *losses != Losses::All(false);
        }
        let mut setup = self.base.scenario().setup.iter();
        setup.any(|operation| matches!(operation, Operation::LoseWrites(_)))
    }

    /// Removes the random steps that are impossible, such as killing a node that is down. A step
    /// that must not overlap the previous step, such as a reload, is retimed to wait until the
    /// cluster is idle.
    pub(super) fn made_valid(mut self) -> Self {
        let mut state = self.base.state();
        // Track the time since a node began a clean shutdown. Assume that the base scenario's last
        // step began a shutdown.
        let has_own_steps = !self.base.scenario().steps.is_empty();
        let mut stopping = has_own_steps.then_some(Duration::ZERO);
        let mut follows_device = false;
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
            // A step cannot wait for a node that does not exist, as happens when shrinking removes
            // the reload that added the node.
            if !awaited.iter().all(|node| state.nodes.contains_key(node)) {
                step.when = When::Idle;
            }
            state.carry_out(&operation);
            // A fixed delay adds to the time since the shutdown began. A wait for a call or event
            // may take no time at all, and any other wait is taken to outlast the shutdown.
            stopping = match (&step.when, stopping) {
                (When::After(wait), Some(since)) => Some(since + *wait),
                (When::Call(_) | When::Event(_), since) => since,
                _ => None,
            };
            // Reloads and quorum device changes need an idle cluster: a node that is briefly in
            // another membership would miss the reload, or keep the vote of a failed device.
            let is_device = !state.permits_overlaps
                && matches!(
                    operation,
                    Operation::Qdevice(_) | Operation::QnetdDown | Operation::QnetdUp
                );
            let is_reload = matches!(operation, Operation::Reload(_));
            let overlaps_shutdown = stopping.is_some_and(|since| since < STOPPING);
            if overlaps_shutdown || is_reload || is_device || follows_device {
                step.when = When::Idle;
                stopping = None;
            }
            follows_device = is_device;
            if matches!(operation, Operation::Leave(_)) {
                stopping = Some(Duration::ZERO);
            }
            step.operation = Some(operation);
            true
        });
        self
    }

    /// Returns the history as the text of a scenario file for `quorate run`.
    #[must_use]
    pub fn to_toml(&self) -> String {
        // Define each fault that the random steps switch on or off.
        let used: BTreeSet<_> = operations_of(&self.steps)
            .filter_map(switch)
            .map(|(name, _)| name)
            .collect();
        let fault_tables: Vec<_> = used
            .into_iter()
            .flat_map(|name| faults::tables(name))
            .collect();
        let steps = self.steps.iter().cloned().chain(self.ending());
        let steps = Vec::from_iter(steps.map(|step| step.to_toml()));
        self.scenario_with(&fault_tables.join("\n"), &steps.join("\n"))
    }

    /// Returns the text of the base scenario, with the TOML in `faults` and `steps` and with this
    /// history's seed and other settings. If the user has set `stalls` or `slow_children`, those
    /// values stay.
    fn scenario_with(&self, faults: &str, steps: &str) -> String {
        let mut base = (*self.base).clone();
        // Limit the seed to 63 bits, because TOML integers are signed.
        let seed = i64::try_from(self.seed).unwrap_or(i64::MAX);
        if let Some(value) = base.value("cluster", "seed", 0.into()) {
            *value = seed.into();
        }
        if !self.loses_writes() {
            base.table.remove("lose_writes");
        } else if let Some(Ok(losses)) = self.losses.as_ref().map(toml::Value::try_from) {
            base.table.insert("lose_writes".to_owned(), losses);
        }
        if self.stalls {
            base.table.entry("stalls").or_insert(true.into());
        }
        if self.slow_children {
            base.table.entry("slow_children").or_insert(true.into());
        }
        let reloads = |step: &Step| matches!(step.operation, Some(Operation::Reload(_)));
        let has_reload = self.steps.iter().any(reloads);
        if let Some((_, text)) = self.base.added_node.as_ref().filter(|_| has_reload) {
            // `value` inserts the corosync.conf that a generated reload needs.
            base.value("files", ADDED_NODE, text.as_str().into());
        }
        // Take `[expect]` out, so that it can be written after the steps.
        let expect = base.table.remove("expect");
        // Format the steps here, because the TOML serializer would turn each inline table of a step
        // into a separate section.
        let own_steps = Vec::from_iter(tables(&mut base.table, "step").map(|step| {
            let keys = step.iter().map(|(key, value)| format!("{key} = {value}\n"));
            format!("[[step]]\n{}", String::from_iter(keys))
        }));
        base.table.remove("step");
        // An empty list would be written as a key, which the generated tables could not extend.
        if base.scenario().faults.is_empty() {
            base.table.remove("fault");
        }
        let mut text = toml::to_string(&base.table).unwrap_or_default();
        for part in [faults, &own_steps.join("\n"), steps] {
            if !part.is_empty() {
                text += "\n";
                text += part;
            }
        }
        if let Some(expect) = expect {
            let last = table_of([("expect", expect)]);
            text += "\n";
            text += &toml::to_string(&last).unwrap_or_default();
        }
        text
    }

    /// Returns the repairs that follow the last random step. The documentation of `History` has the
    /// rules.
    fn ending(&self) -> Vec<Step> {
        if self.base.is_complete {
            return Vec::new();
        }
        let scenario = self.base.scenario();
        if scenario.properties.follow_repairs() {
            // With a `progress` or `eventually` property, the run repairs the cluster itself.
            return Vec::new();
        }
        let state = self.state_after(self.len());
        let heals = !scenario.programs.is_empty() && scenario.properties.progress.is_empty();
        let repairs = state.repairs(&scenario.programs, heals);
        repairs
            .into_iter()
            .map(|repair| Step::new(0, When::Idle, Some(repair)))
            .collect()
    }
}

fn operations_of(steps: &[Step]) -> impl Iterator<Item = &Operation> {
    steps.iter().filter_map(|step| step.operation.as_ref())
}
