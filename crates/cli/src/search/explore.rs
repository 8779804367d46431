//! Runs random histories in parallel until one fails.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use quorate_scenario::Coverage;
use quorate_sim::search::{Generator, History};

use super::progress::Progress;
use super::test_run::{Failed, Stop, Trial};

/// A history that fails.
pub(super) struct Found {
    pub(super) history: History,
    pub(super) failed: Failed,
}

/// The result of all runs.
#[derive(Default)]
pub(super) struct Explored {
    /// The number of runs that have ended, and how many that were a second.
    pub(super) runs: u64,
    pub(super) rate: f64,
    pub(super) coverage: Coverage,
    /// The failure with the lowest number, so that the result does not depend on timing.
    pub(super) found: Option<(u64, Found)>,
    /// What runs have not examined, with the number of those runs.
    pub(super) skipped: BTreeMap<String, u64>,
    pub(super) stop: Option<Stop>,
}

/// Run N has the history of `seed` + N. `on_slow` gets the seed and history of a run that has passed only alone.
pub(super) fn explore(
    generator: &Generator,
    trial: &Trial,
    seed: u64,
    runs: u64,
    jobs: usize,
    on_slow: impl Fn(u64, &History) + Sync,
) -> Explored {
    let (next, end) = (AtomicU64::new(0), AtomicU64::new(runs));
    let explored = Mutex::new(Explored::default());
    let progress = Progress::of_runs(runs);
    let work = || loop {
        let run = next.fetch_add(1, Ordering::Relaxed);
        if run >= end.load(Ordering::Relaxed) {
            return;
        }
        let history = generator.history(seed.wrapping_add(run));
        let outcome = trial.run(&history, || run >= end.load(Ordering::Relaxed));
        let mut explored = explored.lock();
        let outcome = match outcome {
            Ok(outcome) => outcome,
            Err(stop) => {
                end.store(0, Ordering::Relaxed);
                explored.stop.get_or_insert(stop);
                return;
            }
        };
        explored.runs += 1;
        if outcome.was_slow {
            on_slow(seed.wrapping_add(run), &history);
        }
        for skipped in BTreeSet::from_iter(outcome.skipped) {
            *explored.skipped.entry(skipped).or_default() += 1;
        }
        explored.coverage.merge(outcome.coverage);
        progress.advance(|done, rate| format!("{done} of {runs} runs, {rate:.1} a second"));
        let is_first = explored
            .found
            .as_ref()
            .is_none_or(|(other, _)| run < *other);
        if let Some(failed) = outcome.failed.filter(|_| is_first) {
            // Later runs cannot change the result.
            end.fetch_min(run, Ordering::Relaxed);
            explored.found = Some((run, Found { history, failed }));
        }
    };
    std::thread::scope(|scope| {
        for _ in 1..jobs {
            scope.spawn(work);
        }
        work();
    });
    Explored {
        rate: progress.rate(),
        ..explored.into_inner()
    }
}
