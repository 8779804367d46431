//! Histories that are a series of short episodes: a few failures, and then their repairs.
//!
//! Where failures pile up, most of them hit a cluster without quorum, whose programs do nothing. In an episode they hit
//! programs that work. Its repairs begin a round of messages, at which the next episode is often aimed.

use quorate_engine::NodeId;
use quorate_scenario::{Operation, Step, When};

use super::generate::Generator;
use super::history::History;
use super::kind::StepKind;
use super::random_steps::RandomSteps;
use super::state::{State, victims};

/// How often a failure is drawn again if it is not possible.
const ATTEMPTS: usize = 20;

struct Episodes<'a, 'b> {
    generator: &'a Generator,
    history: &'b mut History,
    random: &'b mut RandomSteps<'a>,
    state: State,
}

/// Fills a history with episodes. The repairs of the last one are left to the run.
pub(super) fn add_episodes<'a>(
    generator: &'a Generator,
    history: &mut History,
    random: &mut RandomSteps<'a>,
) {
    let state = history.state_after(history.len());
    // At first all programs start.
    let mut recovering = random.node(&state.all());
    let mut episodes = Episodes {
        generator,
        history,
        random,
        state,
    };
    for _ in 0..ATTEMPTS * generator.steps {
        let first = episodes.history.len();
        let mut failures = episodes.random.rng.pick(&[1, 1, 1, 2, 2, 3]);
        if let (Some(node), true) = (recovering, episodes.random.rng.chance(60)) {
            episodes.fail_during_recovery(node);
            failures /= 3;
        }
        episodes.fail(failures);
        let operations = episodes.history.steps[first..]
            .iter()
            .filter_map(|step| step.operation.as_ref());
        recovering = episodes
            .random
            .node(&Vec::from_iter(operations.flat_map(victims)));
        if !episodes.repair() {
            return;
        }
    }
}

impl Episodes<'_, '_> {
    fn is_full(&self) -> bool {
        self.history.len() >= self.generator.steps
    }

    /// Without a time, the step gets a random one.
    fn add(&mut self, when: Option<When>, operation: Operation) {
        let (rng, previous) = (&mut self.random.rng, self.history.steps.last());
        let previous = previous.and_then(|step| step.operation.as_ref());
        let when =
            when.unwrap_or_else(|| self.generator.timing(rng).when(rng, previous, &operation));
        self.state.carry_out(&operation);
        self.history.steps.push(Step::new(0, when, Some(operation)));
    }

    /// Adds a failure of a node or of a peer at one of the first things that the node does when it is back.
    fn fail_during_recovery(&mut self, node: NodeId) {
        let random = &mut *self.random;
        let victim = if random.rng.chance(70) {
            node
        } else {
            random.rng.pick(&self.state.all())
        };
        if let Some((_, operation)) = random.aimed_failure(victim, &self.state) {
            let when = self
                .generator
                .timing(&mut random.rng)
                .at_recovery(&mut random.rng, node);
            self.add(Some(when), operation);
        }
    }

    /// Most handicaps do not count.
    fn fail(&mut self, mut failures: usize) {
        let mut previous = None;
        for _ in 0..ATTEMPTS {
            if self.is_full() || (failures == 0 && !self.random.has_plan()) {
                return;
            }
            if let Some((kind, operation)) = self.random.next_failure(previous, &self.state) {
                let counts = !kind.is_some_and(StepKind::is_handicap) || self.random.rng.one_in(3);
                (failures, previous) = (failures.saturating_sub(counts.into()), kind);
                self.add(None, operation);
            }
        }
    }

    /// Returns false if no failure could follow the repairs.
    fn repair(&mut self) -> bool {
        let programs = &self.generator.scenario().programs;
        let mut repairs = self.state.repairs(programs, true);
        let restart_themselves = programs
            .iter()
            .all(|it| it.is_client || it.restart_after.is_some());
        repairs.retain(|repair| match repair {
            Operation::StartProgram(target) => {
                !restart_themselves || self.state.terminated.contains(&target.node)
            }
            _ => true,
        });
        if self.history.len() + repairs.len() >= self.generator.steps {
            return false;
        }
        // Mostly the others have noticed the failures before the first repair.
        let mut when = self.random.rng.chance(75).then_some(When::Idle);
        repairs
            .into_iter()
            .for_each(|repair| self.add(when.take(), repair));
        self.state.forget_repaired();
        true
    }
}
