//! Holds the settings from which a search generates histories: the base scenario, the kinds of
//! steps, and the calls that the programs make.

use std::sync::Arc;

use quorate_ipc::Service;
use quorate_random::Rng;
use quorate_scenario::fault::Function;
use quorate_scenario::{Allowed, Coverage};

use super::base::BaseScenario;
use super::history::History;
use super::kind::StepKind;
use super::timing::Timing;

#[derive(Clone, Debug)]
pub struct Generator {
    pub(super) base: Arc<BaseScenario>,
    pub(super) kinds: Vec<StepKind>,
    /// The maximum number of random steps in a history.
    pub(super) steps: usize,
    /// The library functions at whose calls a step may be timed. A function is listed several times
    /// to make it more likely.
    functions: Vec<Function>,
    /// The services to which the programs connect.
    pub(super) services: Vec<Service>,
    pub(super) is_for_real_daemons: bool,
    /// The generator with all kinds of steps, if this one leaves out those of corosync.
    pub(super) unspared: Option<Box<Self>>,
}

impl Generator {
    /// Creates a generator that adds up to `steps` steps of the given kinds to a scenario.
    ///
    /// If the steps can change votes without restriction, violations of the cluster's invariants
    /// are permitted by default: lowering expected votes in one partition can make two partitions
    /// quorate.
    #[must_use]
    pub fn new(mut base: BaseScenario, kinds: &[StepKind], steps: usize) -> Self {
        if !base.has_safe_votes && kinds.iter().any(|kind| kind.changes_votes()) {
            // `value` inserts this default unless the scenario has the key.
            base.value("expect", "violations", "any".into());
        }
        if base.scenario().relies_on_fencing {
            // Random steps do not wait until the programs have fenced.
            base.allow(Allowed::BriefSplit);
        }
        base.may_kill = kinds.contains(&StepKind::Kill);
        Generator {
            base: Arc::new(base),
            kinds: kinds.to_vec(),
            steps,
            functions: Vec::new(),
            services: Vec::new(),
            is_for_real_daemons: false,
            unspared: None,
        }
    }

    #[must_use]
    pub fn scenario(&self) -> &quorate_scenario::Scenario {
        self.base.scenario()
    }

    /// Adapts the generated steps to real corosync daemons: no step waits for a call or event, and
    /// a network cut may separate a node from only some peers.
    pub fn use_real_daemons(&mut self) {
        self.is_for_real_daemons = true;
    }

    /// Records which functions and services the programs used in a run [without random
    /// steps](Self::nothing). Generated steps can then wait for calls of these functions, and
    /// withhold the events of these services.
    pub fn learn(&mut self, coverage: &Coverage) {
        let mut calls = coverage.calls.clone();
        calls.merge(coverage.internal_calls.clone());
        for (name, times) in &calls.0 {
            // Skip libncssdk's functions: the requests that they send to corosync are counted
            // instead.
            let Some(function) = Function::named(name).filter(|it| !it.is_of_sdk()) else {
                continue;
            };
            // Weight a function only by the rough number of its calls, because the exact number
            // varies when threads race.
            let weight = match *times / self.base.scenario().config.nodes().len().max(1) as u64 {
                // Let multicasts outweigh all other functions together, most of which programs call
                // only while connecting.
                _ if !function.has_reply() => 4 * calls.0.len(),
                0..10 => 1,
                _ => 4,
            };
            self.functions.extend(std::iter::repeat_n(function, weight));
            if function.connects() {
                self.services.extend(function.service);
            }
        }
    }

    /// Leaves out the kinds of steps that touch only corosync, except for the `named` ones. Changes
    /// nothing if no kind would be left.
    pub(crate) fn spare_corosync(&mut self, named: &[StepKind]) {
        let mut kinds = self.kinds.clone();
        kinds.retain(|kind| !kind.touches_only_corosync() || named.contains(kind));
        // A node whose corosync has ended must be able to return.
        let ends_corosync = |kind: &StepKind| matches!(kind, StepKind::Kill | StepKind::Leave);
        if kinds.iter().any(ends_corosync) && self.kinds.contains(&StepKind::Up) {
            kinds.retain(|kind| *kind != StepKind::Up);
            kinds.insert(0, StepKind::Up);
        }
        if !kinds.is_empty() && kinds.len() < self.kinds.len() {
            self.unspared = Some(Box::new(self.clone()));
            self.kinds = kinds;
        }
    }

    /// Returns whether kinds of steps are left out because no program uses corosync.
    #[must_use]
    pub fn spares_corosync(&self) -> bool {
        self.unspared.is_some()
    }

    #[must_use]
    pub fn kinds(&self) -> &[StepKind] {
        &self.kinds
    }

    /// Returns the name of each enabled kind of step, such as `kill` or `fault_on`, as the coverage
    /// report counts it. `History::operations` uses the same names.
    pub fn operations(&self) -> impl Iterator<Item = String> {
        self.kinds.iter().map(|kind| match kind {
            StepKind::Fault => "fault_on".to_owned(),
            kind => kind.to_string(),
        })
    }

    /// Returns the history without random steps.
    #[must_use]
    pub fn nothing(&self) -> History {
        History::of(Arc::clone(&self.base))
    }

    /// Returns whether runs are deterministic, as is required to derive new histories from a run.
    #[must_use]
    pub fn is_repeatable(&self) -> bool {
        self.scenario().schedule.is_seeded() && !self.is_for_real_daemons
    }

    /// Draws the settings for when steps run, such as the percentage of steps that wait for a call,
    /// and how long they wait at most.
    pub(super) fn timing(&self, rng: &mut Rng) -> Timing<'_> {
        let totem = self.scenario().config.timing();
        let mut timing = Timing::draw(rng, &self.functions, totem.token + totem.consensus);
        timing.aims_at_syncs = self.loses_writes();
        timing
    }

    /// Returns whether power cuts discard unsynced writes, because `--operations` or the scenario
    /// asks for that.
    pub(super) fn loses_writes(&self) -> bool {
        self.kinds.contains(&StepKind::LoseWrites) || self.nothing().loses_writes()
    }
}
