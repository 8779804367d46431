//! Generates random histories.

use std::sync::Arc;

use quorate_ipc::Service;
use quorate_random::Rng;
use quorate_scenario::fault::Function;
use quorate_scenario::{Coverage, Losses, Operation, Step};

use super::base::BaseScenario;
use super::episodes::add_episodes;
use super::history::History;
use super::kind::StepKind;
use super::random_steps::RandomSteps;
use super::timing::Timing;

/// A generator of random histories.
#[derive(Clone, Debug)]
pub struct Generator {
    pub(super) base: Arc<BaseScenario>,
    kinds: Vec<StepKind>,
    /// The most steps of a history.
    pub(super) steps: usize,
    /// The functions that programs call; the more often, the more often they are listed.
    functions: Vec<Function>,
    /// The services that they connect to.
    pub(super) services: Vec<Service>,
    pub(super) is_for_real_daemons: bool,
}

impl Generator {
    /// Adds up to `steps` steps of these kinds to a scenario. With administrative changes,
    /// violations of invariants are permitted by default: lower expected votes in one partition
    /// make two partitions quorate.
    #[must_use]
    pub fn new(mut base: BaseScenario, kinds: &[StepKind], steps: usize) -> Self {
        if !base.has_safe_votes && kinds.iter().any(|kind| kind.changes_votes()) {
            base.allow_violations();
        }
        base.may_kill = kinds.contains(&StepKind::Kill);
        Generator {
            base: Arc::new(base),
            kinds: kinds.to_vec(),
            steps,
            functions: Vec::new(),
            services: Vec::new(),
            is_for_real_daemons: false,
        }
    }

    /// The scenario to which it adds steps.
    #[must_use]
    pub fn scenario(&self) -> &quorate_scenario::Scenario {
        self.base.scenario()
    }

    /// Times all steps by the clock, and also cuts a node from only some of the others.
    pub fn use_real_daemons(&mut self) {
        self.is_for_real_daemons = true;
    }

    /// Takes what programs did in [the history without steps](Self::nothing). Steps wait for the functions that they
    /// called there, and hold the events of their services.
    pub fn learn(&mut self, coverage: &Coverage) {
        let mut calls = coverage.calls.clone();
        calls.merge(coverage.internal_calls.clone());
        for (name, times) in &calls.0 {
            // The requests that libncssdk sends stand for the calls of the SDK.
            let Some(function) = Function::named(name).filter(|it| !it.is_of_sdk()) else {
                continue;
            };
            // Only the order of magnitude counts, which stays if threads race.
            let weight = match *times / self.base.scenario().config.nodes().len().max(1) as u64 {
                // Programs make most other calls only when they connect, however many those are.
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

    /// Its kinds of steps.
    #[must_use]
    pub fn kinds(&self) -> &[StepKind] {
        &self.kinds
    }

    /// The names in [`History::operations`] that its kinds of steps stand for.
    pub fn operations(&self) -> impl Iterator<Item = String> {
        self.kinds.iter().map(|kind| match kind {
            StepKind::Fault => "fault_on".to_owned(),
            kind => kind.to_string(),
        })
    }

    /// The history without random steps.
    #[must_use]
    pub fn nothing(&self) -> History {
        History::of(Arc::clone(&self.base))
    }

    /// The history of a seed, which is also the cluster's seed.
    #[must_use]
    pub fn history(&self, seed: u64) -> History {
        let mut history = self.nothing();
        // TOML's integers are signed.
        history.seed = seed & i64::MAX as u64;
        // In half of the histories: other bugs need programs to be quick.
        history.stalls = self.is_repeatable() && Rng::new(!seed).one_in(2);
        // A program that need not survive a stopped process need not survive a slow one.
        history.slow_children = history.stalls
            && self.kinds.contains(&StepKind::Sigstop)
            && self.base.table.get("stalls") != Some(&false.into());
        let mut random = RandomSteps::new(self, seed);
        if self.is_repeatable() && random.rng.chance(90) {
            add_episodes(self, &mut history, &mut random);
        } else {
            let count = 1 + random.rng.below(self.steps.max(1));
            self.extend(&mut history, &mut random, count);
        }
        self.finish(history, &mut random)
    }

    /// Whether a history does the same in each run, so that others can be derived from it.
    #[must_use]
    pub fn is_repeatable(&self) -> bool {
        self.scenario().schedule.is_seeded() && !self.is_for_real_daemons
    }

    /// Appends up to `count` steps, which have their own few kinds and their own timing.
    pub(super) fn extend(&self, history: &mut History, random: &mut RandomSteps<'_>, count: usize) {
        let scenario = self.scenario();
        let (mut kinds, mut timing) = (self.kinds.clone(), Timing::BY_CLOCK);
        if scenario.schedule.is_seeded() {
            kinds = random.swarm(&kinds);
        }
        if self.is_repeatable() {
            timing = self.timing(&mut random.rng);
        }
        let mut state = history.state_after(history.len());
        let (end, mut last_kind) = (self.steps.min(history.len() + count), None);
        // Some kinds of steps may not be possible.
        for _ in 0..100 * count {
            if history.len() >= end {
                break;
            }
            if let Some((kind, operation)) = random.next(&kinds, last_kind, &state) {
                let previous = history
                    .steps
                    .last()
                    .and_then(|step| step.operation.as_ref());
                let when = timing.when(&mut random.rng, previous, &operation);
                state.carry_out(&operation);
                history.steps.push(Step::new(0, when, Some(operation)));
                last_kind = kind;
            }
        }
    }

    pub(super) fn timing(&self, rng: &mut Rng) -> Timing<'_> {
        let totem = self.scenario().config.timing();
        let mut timing = Timing::draw(rng, &self.functions, totem.token + totem.consensus);
        timing.aims_at_syncs = self.loses_writes();
        timing
    }

    fn loses_writes(&self) -> bool {
        self.kinds.contains(&StepKind::LoseWrites) || self.nothing().loses_writes()
    }

    /// Gives a history its end, and removes what is not possible.
    pub(super) fn finish(&self, history: History, random: &mut RandomSteps<'_>) -> History {
        let mut history = history.possible();
        history.steps.truncate(self.steps);
        if !self.scenario().properties.progress.is_empty() && random.rng.chance(50) {
            self.end_without_minority(&mut history, random);
        }
        let cuts_power = |step: &Step| matches!(step.operation, Some(Operation::PowerOff(_)));
        let mut steps = self.scenario().steps.iter().chain(&history.steps);
        if self.loses_writes() && steps.any(cuts_power) && !history.loses_writes() {
            history.losses = Some(Losses::All(true));
        }
        history.possible()
    }

    /// Lets a history end where `progress` has the most to show: a majority runs, and the last change is a failure. A repair,
    /// and also the start of a program, would begin a new round that cures most hangs.
    fn end_without_minority(&self, history: &mut History, random: &mut RandomSteps<'_>) {
        let is_good_end = |count: &usize| {
            let state = history.state_after(*count);
            let last = history.steps[count - 1].operation.as_ref();
            state.has_majority() && last.is_some_and(|last| StepKind::of_failure(last).is_some())
        };
        if let Some(count) = (1..=history.len()).rev().find(is_good_end) {
            history.steps.truncate(count);
        }
        // A program that a signal has ended starts again, unless its node is down.
        let state = history.state_after(history.len());
        let Some(last) = history.steps.last_mut() else {
            return;
        };
        if let (Some(Operation::Signal(sent)), true) = (&last.operation, random.rng.chance(50)) {
            let (cut, mut after) = (Operation::PowerOff(vec![sent.node]), state);
            after.carry_out(&cut);
            if self.kinds.contains(&StepKind::PowerOff) && after.has_majority() {
                last.operation = Some(cut);
            }
        }
    }
}
