//! Tests a fix by running the variants of a find.
//!
//! One passing run of a find proves little, because any edit of a program changes the order in
//! which its threads run, and may merely hide a race. So a fix counts only once many variants have
//! passed.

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
use crate::parallel;
use crate::shrink_and_replay::run_and_rule_out_load;

/// The number of variants that must pass if the find has stalls. Races that only appear with stalls
/// are the rarest.
const STALLED_VARIANTS: usize = 500;
/// The number of variants for a seeded schedule without stalls.
const SEEDED_VARIANTS: usize = 100;
/// The number of variants for a plain schedule, where the seed decides little.
const PLAIN_VARIANTS: usize = 20;
/// The number of variants on real daemons, where the seed decides nothing.
const REAL_VARIANTS: usize = 3;

/// The name by which messages refer to the run of a find with its own seed.
pub(crate) const OWN_SEED: &str = "the stored scenario";

/// The result of `--retry` if the find now passes.
pub struct Passed {
    /// The number of variants that have passed too.
    pub variants: usize,
    /// The checks that the run with the find's own seed has skipped.
    pub skipped: Vec<String>,
}

#[derive(Default)]
pub(crate) struct Variants {
    /// The first variant that has shown the failure which the caller looks for.
    pub(crate) wanted: Option<FailedRun>,
    /// The variants that have failed in another way.
    pub(crate) others: Vec<FailedRun>,
    pub(crate) passed: usize,
    /// Whether the time limit was reached before all variants had run.
    pub(crate) is_cut_short: bool,
}

/// Returns how many variants must pass before a find counts as fixed.
pub(crate) fn thorough_count(cx: Context<'_>, history: &History) -> usize {
    match history.base_scenario().schedule {
        _ if cx.options.is_real => REAL_VARIANTS,
        Schedule::SeededWithStalls => STALLED_VARIANTS,
        Schedule::Seeded => SEEDED_VARIANTS,
        Schedule::Plain => PLAIN_VARIANTS,
    }
}

/// Runs variants until `is_wanted` accepts a failure. There is one variant for each N in `numbers`,
/// which uses the search's seed plus N.
///
/// With a seeded schedule, half of the variants turn on stalls. If such a variant fails, further
/// variants look for the same failure without stalls, which is preferred: real daemons cannot run a
/// find with stalls, and confirming its fix takes five times as many runs.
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

/// A series of variants of one find. The first failure that `is_wanted` accepts ends the series.
struct Series<'a> {
    cx: Context<'a>,
    history: &'a History,
    is_wanted: &'a (dyn Fn(&FailedRun) -> bool + Sync),
}

impl Series<'_> {
    /// Runs up to `count` variants, with seeds from `first_seed` on, and stops at the first wanted
    /// failure.
    fn run(&self, first_seed: u64, count: usize, stalls: Stalls) -> Result<Variants, SearchError> {
        let progress = self.cx.observer.begin(None);
        let passed = AtomicUsize::new(0);
        let failures = Mutex::new(BTreeMap::new());
        let end = parallel::first(self.cx, count, |index, is_obsolete| {
            let seed = first_seed.wrapping_add(index as u64);
            let history = self.history.variant(seed, stalls);
            let origin = format!("the variant with seed {seed}");
            let verdict = run_and_rule_out_load(self.cx, &history, &origin, is_obsolete)?;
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
