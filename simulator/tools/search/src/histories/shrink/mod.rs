//! Shrinks a failing history by removing and simplifying its steps.
//!
//! Each pass lists its candidate histories in order of preference, so that the caller can run
//! several candidates in parallel.
//!
//! A *pass* is a function that proposes one kind of simplification at a given step, such as
//! `without_one`. A *sweep* applies a pass to all steps in order, and adopts each candidate that
//! still fails.

mod simpler_steps;

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_scenario::{Losses, Step, When};

use super::history::History;
use simpler_steps::{merged, simpler};

/// A history with at most this number of steps is too short to be worth extra runs, such as those
/// with other seeds.
const FEW_STEPS: usize = 3;
/// The number of alternative seeds with which the removal of a step is retried.
const OTHER_SEEDS: u64 = 2;

/// The granularity, in microseconds, of a fixed delay that replaces a wait for a call or event. A
/// failure that needs a more exact delay would not recur on real daemons or after a program edit.
const COARSE_TIME: u64 = 100_000;

/// A callback that runs candidate histories and returns the index of the first that fails.
pub type FirstFailing<'a> = &'a mut dyn FnMut(&[History]) -> Option<usize>;

/// Removes and simplifies steps for as long as the history still fails, trying no candidate twice.
/// `steps_run` is the number of steps, including the base scenario's, that ran before the failure.
///
/// If the failure is not deterministic, the result is the last history that failed.
#[must_use]
pub fn shrink(history: &History, steps_run: usize, first_failing: FirstFailing<'_>) -> History {
    let mut search = Shrinking {
        best: history.clone(),
        tried: BTreeSet::from([history.to_toml()]),
        first_failing,
    };
    // Begin with the biggest cuts: drop the steps after the failure, and try the last few steps
    // alone.
    let until_failure = history.up_to(steps_run);
    let mut excerpts = last_steps(&until_failure);
    excerpts.push(until_failure);
    search.choose(excerpts.into_iter().enumerate());
    // Remove steps first, and again after other changes, which can make further steps needless.
    loop {
        search.sweep(without_several);
        search.sweep(without_one);
        if search.sweep(merging) {
            continue;
        }
        let has_simpler_keys = search.sweep(with_simpler_key);
        let has_simpler_steps = search.sweep(with_simpler_step);
        let may_need_less = has_simpler_keys || has_simpler_steps || search.best.len() > FEW_STEPS;
        if may_need_less && search.sweep(without_one) {
            continue;
        }
        if !search.sweep(with_other_seed) {
            return search.best;
        }
    }
}

/// Narrows down which files must lose their unsynced writes in a power cut for `history` to fail.
/// `lost` are all files that have lost writes, and ever smaller subsets are tried. `first_failing`
/// must itself keep the last candidate that fails.
pub fn shrink_losses(history: &History, lost: &BTreeSet<String>, first_failing: FirstFailing<'_>) {
    let losing =
        |files: &Vec<String>| changed(history, |it| it.losses = Some(Losses::Only(files.clone())));
    let mut files = Vec::from_iter(lost.iter().cloned());
    if !history.loses_writes() || first_failing(&[losing(&files)]).is_none() {
        return;
    }
    // Try to leave out `count` files at a time, and halve that number when no attempt fails.
    let mut count = files.len();
    while count > 0 {
        let without =
            |start: usize| [&files[..start], &files[files.len().min(start + count)..]].concat();
        let mut fewer = Vec::from_iter((0..files.len()).step_by(count).rev().map(without));
        match first_failing(&Vec::from_iter(fewer.iter().map(losing))) {
            Some(index) => files = fewer.swap_remove(index),
            None => count /= 2,
        }
    }
}

/// Returns a copy of `history` in which steps wait for fixed delays instead of for calls or events,
/// so that it can run on real daemons. `waits` says how long each step has waited in an earlier
/// run, and is rounded up.
///
/// Returns `None` if no step waits for a call or event, or if `waits` cannot be matched to the
/// steps.
#[must_use]
pub fn without_triggers(history: &History, waits: &[Duration]) -> Option<History> {
    let is_trigger = |step: &Step| matches!(step.when, When::Call(_) | When::Event(_));
    let waits = waits.get(history.first_step()..)?;
    if !history.steps.iter().any(is_trigger) {
        return None;
    }
    Some(changed(history, |timed| {
        let steps = timed.steps.iter_mut().zip(waits);
        for (step, wait) in steps.filter(|(step, _)| is_trigger(step)) {
            let rounded = (wait.as_micros() as u64).next_multiple_of(COARSE_TIME);
            step.when = When::After(Duration::from_micros(rounded));
        }
    }))
}

struct Shrinking<'a> {
    /// The simplest history that has failed so far.
    best: History,
    /// The TOML texts of the histories that have been tried.
    tried: BTreeSet<String>,
    first_failing: FirstFailing<'a>,
}

impl Shrinking<'_> {
    /// Applies `pass` to each step in order. Returns whether a candidate has failed, and so has
    /// become the new `best`.
    fn sweep(&mut self, pass: fn(&History, usize) -> Vec<History>) -> bool {
        /// For how many steps the candidates are built in one batch. This bounds the memory and
        /// time that a long history needs.
        const WINDOW: usize = 16;
        let mut has_improved = false;
        let mut start = 0;
        // Run once even without steps, because settings such as the seed can still be simplified.
        while start < self.best.len().max(1) {
            let best = self.best.clone();
            let places = (start..best.len().max(1)).take(WINDOW);
            let chosen = self
                .choose(places.flat_map(|at| pass(&best, at).into_iter().map(move |it| (at, it))));
            has_improved |= chosen.is_some();
            // After a success, continue at the same step, which may allow a further simplification.
            start = chosen.unwrap_or(start + WINDOW);
        }
        has_improved
    }

    /// Adopts the first untried candidate that fails. Each candidate comes with the index of the
    /// step that it simplifies, and the adopted candidate's index is returned.
    fn choose(&mut self, candidates: impl Iterator<Item = (usize, History)>) -> Option<usize> {
        let mut places = Vec::new();
        let mut new = Vec::new();
        for (place, candidate) in candidates {
            if self.tried.insert(candidate.to_toml()) {
                places.push(place);
                new.push(candidate);
            }
        }
        let index = (self.first_failing)(&new)?;
        // The candidates after the first failing one have no result, and may be proposed again.
        for untried in &new[index + 1..] {
            self.tried.remove(&untried.to_toml());
        }
        self.best = new.swap_remove(index);
        Some(places[index])
    }
}

/// Returns a copy of `history` with `change` applied, and without the steps that have become
/// impossible.
fn changed(history: &History, change: impl FnOnce(&mut History)) -> History {
    let mut history = history.clone();
    change(&mut history);
    history.made_valid()
}

/// Returns histories that keep only the last few random steps. The last steps are the most likely
/// cause of a failure, and are quick to run.
fn last_steps(history: &History) -> Vec<History> {
    let starts = [1, 2, 3, 5]
        .into_iter()
        .filter_map(|kept| history.len().checked_sub(kept));
    starts
        .map(|start| changed(history, |it| drop(it.steps.drain(..start))))
        .collect()
}

/// Proposes removing a third of the steps, if `at` is the start of a third and there are at least
/// six steps.
fn without_several(history: &History, at: usize) -> Vec<History> {
    let count = history.len() / 3;
    if count < 2 || !at.is_multiple_of(count) {
        return Vec::new();
    }
    vec![changed(history, |it| {
        drop(it.steps.drain(at..history.len().min(at + count)))
    })]
}

fn without_one(history: &History, at: usize) -> Vec<History> {
    Vec::from_iter((at < history.len()).then(|| changed(history, |it| drop(it.steps.remove(at)))))
}

/// Proposes removing step `at` with other seeds. Even an irrelevant step consumes random numbers.
/// Without it, the original seed may order the threads differently, and so hide the failure.
fn with_other_seed(history: &History, at: usize) -> Vec<History> {
    if !history.is_seeded() || history.len() <= FEW_STEPS {
        return Vec::new();
    }
    let with_seed = |seed| History {
        seed,
        ..history.clone()
    };
    Vec::from_iter((1..=OTHER_SEEDS).flat_map(|seed| without_one(&with_seed(seed), at)))
}

/// Proposes replacing step `at` and the next step by a single step.
fn merging(history: &History, at: usize) -> Vec<History> {
    let Some([first, second]) = history.steps.get(at..=at + 1) else {
        return Vec::new();
    };
    let replace = |step| changed(history, |it| drop(it.steps.splice(at..=at + 1, [step])));
    merged(first, second).into_iter().map(replace).collect()
}

/// Proposes simpler settings for the whole history: no stalls or slow children, no lost writes, or
/// seed 0. The step does not matter.
fn with_simpler_key(history: &History, _: usize) -> Vec<History> {
    vec![
        changed(history, |it| {
            it.stalls = false;
            it.slow_children = false;
        }),
        changed(history, |it| it.slow_children = false),
        changed(history, |it| it.stalls = false),
        changed(history, |it| it.losses = Some(Losses::All(false))),
        changed(history, |it| it.seed = 0),
    ]
}

fn with_simpler_step(history: &History, at: usize) -> Vec<History> {
    let steps = history
        .steps
        .get(at)
        .into_iter()
        .flat_map(|step| simpler(step, history.base.may_kill));
    steps
        .map(|step| changed(history, |it| it.steps[at] = step))
        .collect()
}
