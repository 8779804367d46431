//! Generates a fresh history, which follows from its seed alone, by adding random failures and
//! repairs to the user's scenario.

use quorate_random::Rng;
use quorate_scenario::{Losses, Operation, Step};

use super::episodes::add_episodes;
use super::generator::Generator;
use super::history::History;
use super::kind::StepKind;
use super::random_steps::RandomSteps;
use super::timing::Timing;

/// The chance that a repeatable history consists of episodes: a few failures, followed by their
/// repairs.
const EPISODES_PERCENT: usize = 90;

/// The chance that a history with a `progress` property loses its last steps, so that it ends on a
/// failure which leaves a majority running. Later repairs would hide most hangs.
const END_WITHOUT_MINORITY_PERCENT: usize = 50;

/// The chance that a final signal to a program becomes a power cut of its node. A killed program
/// would restart before the `progress` command tests whether the others work without it, but a node
/// without power stays down.
const FINAL_POWER_CUT_PERCENT: usize = 50;

/// The chance that a repeatable history has stalls. Not all do, because some bugs need programs to
/// be fast.
const STALLS_ONE_IN: u64 = 2;

impl Generator {
    /// Generates the history that `seed` determines. The seed also drives the simulated cluster.
    #[must_use]
    pub fn history(&self, seed: u64) -> History {
        let mut history = self.nothing();
        // Limit the seed to 63 bits, because TOML integers are signed.
        history.seed = seed & i64::MAX as u64;
        // The inverted seed makes this draw independent of the draws for the steps.
        history.stalls = self.is_repeatable() && Rng::new(!seed).one_in(STALLS_ONE_IN);
        // Delay child processes only if SIGSTOP steps are enabled: a program that need not survive
        // a stopped process need not survive a slow process either.
        history.slow_children = history.stalls
            && self.kinds.contains(&StepKind::Sigstop)
            && self.base.table.get("stalls") != Some(&false.into());
        let mut random = RandomSteps::new(self, seed);
        let has_episodes = self.is_repeatable() && random.rng.chance(EPISODES_PERCENT);
        if has_episodes {
            add_episodes(self, &mut history, &mut random);
        } else {
            let count = 1 + random.rng.below(self.steps.max(1));
            self.extend(&mut history, &mut random, count);
        }
        self.finish(history, &mut random)
    }

    /// Appends up to `count` random steps. With a seeded schedule, each call draws its own subset
    /// of the kinds of steps, and in a simulated cluster also its own mix of waits and delays.
    pub(super) fn extend(&self, history: &mut History, random: &mut RandomSteps<'_>, count: usize) {
        let mut kinds = self.kinds.clone();
        if self.scenario().schedule.is_seeded() {
            kinds = random.swarm(&kinds);
        }
        let mut timing = Timing::BY_CLOCK;
        if self.is_repeatable() {
            timing = self.timing(&mut random.rng);
        }
        let mut state = history.state_after(history.len());
        let end = self.steps.min(history.len() + count);
        let mut last_kind = None;
        // Bound the number of draws, because the cluster's state may allow none of the step kinds.
        for _ in 0..100 * count {
            if history.len() >= end {
                break;
            }
            if let Some((kind, operation)) = random.next(&kinds, last_kind, &state) {
                let previous = history.last_operation();
                let when = timing.when(&mut random.rng, previous, &operation);
                state.carry_out(&operation);
                history.steps.push(Step::new(0, when, Some(operation)));
                last_kind = kind;
            }
        }
    }

    /// Makes a history ready to run: removes the steps that are impossible or exceed the limit,
    /// sometimes gives the history an ending that suits `progress`, and makes power cuts lose
    /// writes if the search asks for that.
    pub(super) fn finish(&self, history: History, random: &mut RandomSteps<'_>) -> History {
        let mut history = history.made_valid();
        history.steps.truncate(self.steps);
        let tests_progress = !self.scenario().properties.progress.is_empty();
        let ends_on_failure = tests_progress && random.rng.chance(END_WITHOUT_MINORITY_PERCENT);
        if ends_on_failure {
            self.end_without_minority(&mut history, random);
        }
        let cuts_power = |step: &Step| matches!(step.operation, Some(Operation::PowerOff(_)));
        let mut steps = self.scenario().steps.iter().chain(&history.steps);
        if self.loses_writes() && steps.any(cuts_power) && !history.loses_writes() {
            history.losses = Some(Losses::All(true));
        }
        history.made_valid()
    }

    /// Cuts off `history`, so that it ends with a failure that leaves a majority of nodes
    /// connected.
    ///
    /// The `progress` command is most likely to detect a hang after such an ending. A later repair
    /// or program start would make the programs exchange messages anew, which cures most hangs.
    fn end_without_minority(&self, history: &mut History, random: &mut RandomSteps<'_>) {
        let is_good_end = |count: &usize| {
            let state = history.state_after(*count);
            let last = history.steps[count - 1].operation.as_ref();
            state.has_majority() && last.is_some_and(|last| StepKind::of_failure(last).is_some())
        };
        if let Some(count) = (1..=history.len()).rev().find(is_good_end) {
            history.steps.truncate(count);
        }
        if self.scenario().progress_while_ended {
            return;
        }
        // Sometimes replace a final signal by a power cut.
        let mut state = history.state_after(history.len());
        let Some(last) = history.steps.last_mut() else {
            return;
        };
        let prefers_power_cut = random.rng.chance(FINAL_POWER_CUT_PERCENT);
        let cut = match &last.operation {
            Some(Operation::Signal(sent)) if prefers_power_cut => {
                Operation::PowerOff(vec![sent.node])
            }
            _ => return,
        };
        state.carry_out(&cut);
        if self.kinds.contains(&StepKind::PowerOff) && state.has_majority() {
            last.operation = Some(cut);
        }
    }
}
