//! Tests a fix with the *variants* of a stored history: the same steps with other seeds and
//! timings.
//!
//! One passing run of a saved failing scenario proves little, because any edit of a program changes
//! the order in which its threads run, and may merely hide a race. So a fix counts only once many
//! variants have passed.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use parking_lot::Mutex;
use quorate_scenario::Schedule;

use crate::context::Context;
use crate::error::SearchError;
use crate::failed_run::FailedRun;
use crate::histories::{History, Stalls};
use crate::observer::Activity;
use crate::{parallel, reduce};

/// The number of reruns with other seeds and timings that must pass before a saved failure counts
/// as fixed, if its scenario uses `stalls`. That setting briefly suspends threads. Races that only
/// appear with it are the rarest, and so need the most reruns.
const STALLED_VARIANTS: usize = 500;
/// The number of reruns with other seeds and timings that must pass before a saved failure counts
/// as fixed, if its programs are scheduled deterministically and without `stalls`.
const SEEDED_VARIANTS: usize = 100;
/// The number of reruns with other seeds and timings that must pass before a saved failure counts
/// as fixed, if its programs are not scheduled deterministically. The seed then decides little.
const PLAIN_VARIANTS: usize = 20;
/// The number of reruns that must pass on real corosync daemons before a saved failure counts as
/// fixed. The seed decides nothing there.
const REAL_VARIANTS: usize = 3;

/// The name by which messages refer to the run of a saved failing scenario with its original seed,
/// as opposed to the runs with other seeds.
pub(crate) const OWN_SEED: &str = "the stored scenario";

/// The result of `--retry` if the saved failing scenario now passes, as after a fix.
pub struct Passed {
    /// The number of runs with other seeds and timings that have passed too.
    pub variants: usize,
    /// The checks that were skipped when the saved scenario ran with its original seed, and about
    /// which its passing therefore says nothing.
    pub skipped: Vec<String>,
}

/// The results of running a stored history with other seeds and timings.
#[derive(Default)]
pub(crate) struct Variants {
    /// The first rerun that has shown the failure which the caller looks for.
    pub(crate) wanted: Option<FailedRun>,
    /// The reruns that have failed, but not in the way that the caller looks for.
    pub(crate) others: Vec<FailedRun>,
    pub(crate) passed: usize,
    /// Whether the search's time limit was reached before all reruns had been made.
    pub(crate) is_cut_short: bool,
}

/// Returns how many runs with other seeds and timings must pass before the bug of a saved failing
/// history counts as fixed.
pub(crate) fn thorough_count(cx: Context<'_>, history: &History) -> usize {
    match history.base_scenario().schedule {
        _ if cx.options.is_real => REAL_VARIANTS,
        Schedule::SeededWithStalls => STALLED_VARIANTS,
        Schedule::Seeded => SEEDED_VARIANTS,
        Schedule::Plain => PLAIN_VARIANTS,
    }
}

/// Reruns the saved failing scenario `history` with other seeds and timings, until `is_wanted`
/// accepts a failure. There is one rerun for each N in `numbers`, which uses the search's seed plus
/// N.
///
/// Half of the reruns turn on `stalls`, which briefly suspends threads. If such a rerun fails,
/// further reruns look for the same failure without stalls, which is preferred. Real daemons cannot
/// run a scenario with stalls, and confirming its fix takes five times as many runs.
pub(crate) fn run_variants(
    cx: Context<'_>,
    history: &History,
    numbers: Range<usize>,
    is_wanted: &(dyn Fn(&FailedRun) -> bool + Sync),
) -> Result<Variants, SearchError> {
    let series = Series {
        cx: cx.for_history(history),
        history,
        is_wanted,
    };
    let seed = cx.options.seed.wrapping_add(numbers.start as u64);
    let mut variants = series.run(seed, numbers.len(), Stalls::AddedToHalf)?;
    let has_gained_stalls = |found: &&mut FailedRun| {
        found.history.base_scenario().schedule != history.base_scenario().schedule
    };
    if let Some(found) = variants.wanted.as_mut().filter(has_gained_stalls) {
        let is_same =
            |failed: &FailedRun| is_wanted(failed) && failed.failure.is_like(&found.failure);
        let series = Series {
            is_wanted: &is_same,
            ..series
        };
        let count = thorough_count(cx, history);
        match series.run(found.history.seed(), count, Stalls::AsStored) {
            Ok(Variants {
                wanted: Some(simpler),
                ..
            }) => *found = simpler,
            Ok(without) => found.needs_delays = !without.is_cut_short,
            // Keep the failure despite the interrupt. The signal stays pending, so the next run
            // notices it again.
            Err(SearchError::Interrupted) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(variants)
}

/// A series of reruns of one saved failing scenario, each with another seed and timing. The
/// callback `is_wanted` says which failure the caller looks for, and so ends the series.
struct Series<'a> {
    cx: Context<'a>,
    history: &'a History,
    is_wanted: &'a (dyn Fn(&FailedRun) -> bool + Sync),
}

impl Series<'_> {
    /// Reruns the saved scenario up to `count` times, with varied timings and with seeds from
    /// `first_seed` on. Stops at the first failure that `is_wanted` accepts. Returns that failure,
    /// any other failures, and how many reruns have passed.
    fn run(&self, first_seed: u64, count: usize, stalls: Stalls) -> Result<Variants, SearchError> {
        let progress = self.cx.observer.begin(None);
        let passed = AtomicUsize::new(0);
        let failures = Mutex::new(BTreeMap::new());
        let end = parallel::first(self.cx, count, |index, is_obsolete| {
            let seed = first_seed.wrapping_add(index as u64);
            let history = self.history.variant(seed, stalls);
            let origin = format!("the variant with seed {seed}");
            let verdict = reduce::run_and_rule_out_load(self.cx, &history, &origin, is_obsolete)?;
            progress.advance(Activity::Retrying(count));
            let Some(failed) = FailedRun::of(&history, &verdict, &origin) else {
                passed.fetch_add(1, Relaxed);
                return Ok(None);
            };
            let is_wanted = (self.is_wanted)(&failed);
            failures.lock().insert(index, failed);
            Ok(is_wanted.then_some(()))
        });
        let mut variants = Variants {
            passed: passed.into_inner(),
            ..Variants::default()
        };
        match end {
            Err(SearchError::Cancelled) => variants.is_cut_short = true,
            end => _ = end?,
        }
        // Go through the failures in the order of their seeds, and ignore those after the wanted
        // one.
        for found in failures.into_inner().into_values() {
            if (self.is_wanted)(&found) {
                variants.wanted = Some(found);
                break;
            }
            variants.others.push(found);
        }
        Ok(variants)
    }
}
