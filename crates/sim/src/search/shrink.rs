//! Reduces a failing history to the simplest one that still fails.

use std::collections::BTreeSet;
use std::time::Duration;

use super::history::History;
use crate::scenario::{Operation, Step, Votes, When};

/// Removes and simplifies steps as long as `fails` returns `true`. Every history is tried once.
///
/// If a failure is not deterministic, the result is the last history that failed.
#[must_use]
pub fn shrink(history: &History, fails: &mut dyn FnMut(&History) -> bool) -> History {
    let mut search = Shrinking {
        best: history.clone(),
        tried: BTreeSet::from([history.to_toml()]),
        fails,
    };
    loop {
        let before = search.best.to_toml();
        search.remove_steps();
        search.simplify();
        if search.best.to_toml() == before {
            return search.best;
        }
    }
}

struct Shrinking<'a> {
    best: History,
    tried: BTreeSet<String>,
    fails: &'a mut dyn FnMut(&History) -> bool,
}

impl Shrinking<'_> {
    fn attempt(&mut self, steps: Vec<Step>, seed: u64) -> bool {
        let candidate = History {
            steps,
            seed,
            ..self.best.clone()
        };
        let candidate = candidate.possible();
        let better = self.tried.insert(candidate.to_toml()) && (self.fails)(&candidate);
        if better {
            self.best = candidate;
        }
        better
    }

    /// Removes large parts first, then single steps, from the end.
    fn remove_steps(&mut self) {
        let mut count = self.best.steps.len();
        while count > 0 {
            let mut end = self.best.steps.len();
            while end > 0 {
                let start = end.saturating_sub(count);
                let mut steps = self.best.steps.clone();
                steps.drain(start..end);
                self.attempt(steps, self.best.seed);
                // Removing steps may make others impossible.
                end = start.min(self.best.steps.len());
            }
            count /= 2;
        }
    }

    fn simplify(&mut self) {
        self.attempt(self.best.steps.clone(), 0);
        let mut at = 0;
        while at < self.best.steps.len() {
            let simpler = simpler(&self.best.steps[at]);
            let found = simpler.into_iter().any(|step| {
                let mut steps = self.best.steps.clone();
                steps[at] = step;
                self.attempt(steps, self.best.seed)
            });
            // A simplified step may be simplified further.
            at += usize::from(!found);
        }
    }
}

/// Simpler variants of a step, the simplest first.
fn simpler(step: &Step) -> Vec<Step> {
    let mut all = Vec::new();
    let whens = match &step.when {
        When::After(wait) => {
            let shorter = [1, 10, 100, 1000].map(Duration::from_millis);
            let shorter = shorter.into_iter().filter(|short| short < wait);
            [When::Idle]
                .into_iter()
                .chain(shorter.map(When::After))
                .collect()
        }
        _ => Vec::new(),
    };
    for when in whens {
        let operation = step.operation.clone();
        all.push(Step {
            when,
            operation,
            ..step.clone()
        });
    }
    for operation in step.operation.iter().flat_map(simpler_operations) {
        all.push(Step {
            operation: Some(operation),
            ..step.clone()
        });
    }
    all
}

fn simpler_operations(operation: &Operation) -> Vec<Operation> {
    let mut all = Vec::new();
    match operation {
        Operation::Leave(nodes) | Operation::Pause(nodes) | Operation::Restart(nodes) => {
            all.push(Operation::Kill(nodes.clone()));
        }
        Operation::Partition(groups) => {
            // Merges a group into the first one, or moves one node there.
            for (at, group) in groups.iter().enumerate().skip(1) {
                let mut fewer = groups.clone();
                fewer.remove(at);
                if groups.len() > 2 {
                    fewer[0].extend(group);
                    fewer[0].sort_unstable();
                    all.push(Operation::Partition(fewer));
                }
            }
            for (at, group) in groups.iter().enumerate().skip(1) {
                for (place, node) in group.iter().enumerate().filter(|_| group.len() > 1) {
                    let mut moved = groups.clone();
                    moved[at].remove(place);
                    moved[0].push(*node);
                    moved[0].sort_unstable();
                    all.push(Operation::Partition(moved));
                }
            }
        }
        Operation::SetVotes(set) => {
            let fewer = [0, 1].into_iter().filter(|fewer| *fewer < set.votes);
            all.extend(fewer.map(|votes| Operation::SetVotes(Votes { votes, ..*set })));
            all.extend(
                set.on
                    .map(|_| Operation::SetVotes(Votes { on: None, ..*set })),
            );
        }
        _ => {}
    }
    let count = operation.clone().nodes_mut().map_or(0, |nodes| nodes.len());
    for left_out in (0..count).filter(|_| count > 1) {
        let mut fewer = operation.clone();
        fewer.nodes_mut().map(|nodes| nodes.remove(left_out));
        all.push(fewer);
    }
    all
}
