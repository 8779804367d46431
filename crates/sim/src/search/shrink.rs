//! Reduces a failing history to the simplest one that still fails.

use std::collections::BTreeSet;

use quorate_scenario::Step;

use super::history::History;
use super::simplify::{merged, simpler};

/// The seeds with which a step of a seeded scenario is tried to be removed.
const SEEDS: u64 = 4;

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
        search.merge_steps();
        search.simplify();
        if search.best.to_toml() == before && !search.remove_with_other_seed() {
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

    /// A step that has nothing to do with the failure still uses random numbers. Without it the seed may choose another
    /// schedule, in which the failure hides.
    fn remove_with_other_seed(&mut self) -> bool {
        let count = self.best.steps.len();
        let seeds = if self.best.base.scenario().seeded && count > 1 {
            SEEDS
        } else {
            0
        };
        (0..seeds).any(|seed| {
            (0..count).any(|at| {
                let mut steps = self.best.steps.clone();
                steps.remove(at);
                self.attempt(steps, seed)
            })
        })
    }

    fn merge_steps(&mut self) {
        for at in (1..self.best.steps.len()).rev() {
            let Some([first, second]) = self.best.steps.get(at - 1..=at) else {
                continue;
            };
            for step in merged(first, second) {
                let mut steps = self.best.steps.clone();
                steps.splice(at - 1..=at, [step]);
                if self.attempt(steps, self.best.seed) {
                    break;
                }
            }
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
