//! Reduces a failing history to the simplest one that still fails.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_scenario::{Losses, Step, When};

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

/// Lets as few of the files that have `lost` writes suffer as possible, while `fails` returns `true`.
pub fn shrink_losses(
    history: &History,
    lost: &BTreeSet<String>,
    fails: &mut dyn FnMut(&History) -> bool,
) {
    let mut fails_with = |files: &[String]| {
        let losses = Some(Losses::Only(files.to_vec()));
        fails(&History {
            losses,
            ..history.clone()
        })
    };
    let mut files = Vec::from_iter(lost.iter().cloned());
    if !history.loses_writes() || !fails_with(&files) {
        return;
    }
    let mut count = files.len();
    while count > 0 {
        for start in (0..files.len()).step_by(count).rev() {
            let end = files.len().min(start + count);
            let fewer = [&files[..start], &files[end..]].concat();
            if fails_with(&fewer) {
                files = fewer;
            }
        }
        count /= 2;
    }
}

/// Replaces all triggers by the `waits` that they had in a run, rounded up as far as `fails` still returns `true`. Real
/// daemons can run only steps that are timed by the clock.
pub fn replace_triggers(
    history: &History,
    waits: &[Duration],
    fails: &mut dyn FnMut(&History) -> bool,
) {
    let is_trigger = |step: &Step| matches!(step.when, When::Call(_) | When::Event(_));
    let Some(waits) = waits.get(history.first_step()..) else {
        return;
    };
    if !history.has_plain_steps() || !history.steps.iter().any(is_trigger) {
        return;
    }
    let mut tried = BTreeSet::new();
    for unit in [100_000, 1000, 1] {
        let mut timed = history.clone();
        for (step, wait) in timed
            .steps
            .iter_mut()
            .zip(waits)
            .filter(|(step, _)| is_trigger(step))
        {
            step.when = When::After(Duration::from_micros(
                (wait.as_micros() as u64).next_multiple_of(unit),
            ));
        }
        let timed = timed.possible();
        if tried.insert(timed.to_toml()) && fails(&timed) {
            return;
        }
    }
}

struct Shrinking<'a> {
    best: History,
    tried: BTreeSet<String>,
    fails: &'a mut dyn FnMut(&History) -> bool,
}

impl Shrinking<'_> {
    fn attempt(&mut self, change: impl FnOnce(&mut History)) -> bool {
        let mut candidate = self.best.clone();
        change(&mut candidate);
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
                self.attempt(|history| drop(history.steps.drain(start..end)));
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
        if !self.best.base.scenario().schedule.is_seeded() || count < 2 {
            return false;
        }
        let mut changes = (0..SEEDS).flat_map(|seed| (0..count).map(move |at| (seed, at)));
        changes.any(|(seed, at)| {
            self.attempt(|history| {
                history.seed = seed;
                history.steps.remove(at);
            })
        })
    }

    fn merge_steps(&mut self) {
        for at in (1..self.best.steps.len()).rev() {
            let Some([first, second]) = self.best.steps.get(at - 1..=at) else {
                continue;
            };
            for step in merged(first, second) {
                if self.attempt(|history| drop(history.steps.splice(at - 1..=at, [step]))) {
                    break;
                }
            }
        }
    }

    fn simplify(&mut self) {
        self.attempt(|history| history.stalls = false);
        if self.best.loses_writes() {
            self.attempt(|history| history.losses = Some(Losses::All(false)));
        }
        self.attempt(|history| history.seed = 0);
        let mut at = 0;
        while at < self.best.steps.len() {
            let mut simpler = simpler(&self.best.steps[at]).into_iter();
            let found = simpler.any(|step| self.attempt(|history| history.steps[at] = step));
            // A simplified step may be simplified further.
            at += usize::from(!found);
        }
    }
}
