//! Decides whether a stored history still fails: with its own seed, or else in one of its variants.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use quorate_scenario::Schedule;

use crate::explore::Found;
use crate::histories::History;
use crate::observer::Activity;
use crate::parallel;
use crate::search::Context;
use crate::trial::{Failed, Stop};

/// The default numbers of variants. The seed decides little without a seeded schedule, and nothing on real daemons.
/// Races that need a stall are the rarest.
const STALLED_VARIANTS: usize = 500;
const SEEDED_VARIANTS: usize = 100;
const PLAIN_VARIANTS: usize = 20;
const REAL_VARIANTS: usize = 3;

pub(crate) enum Retried {
    Fails(Found),
    VariantFails(Found),
    Passes(Passed),
}

/// A stored history that has passed.
pub struct Passed {
    /// The number of its variants that have passed too.
    pub variants: usize,
    /// What its own run has not examined.
    pub skipped: Vec<String>,
    /// The variants that have shown another failure.
    pub(crate) others: Vec<Found>,
}

/// Runs a history, and then this number of its variants until one has a failure that `is_wanted`.
pub(crate) fn retry(
    cx: Context<'_>,
    history: &History,
    variants: Option<usize>,
    is_wanted: impl Fn(&Failed) -> bool + Sync,
) -> Result<Retried, Stop> {
    // Even after `--duration`, or else a short search would pass with a stored find that fails.
    let own = cx.trial.run(history, &|| false)?;
    if let Some(failed) = own.failed {
        return Ok(Retried::Fails(Found {
            history: history.clone(),
            failed,
            origin: "the stored scenario".to_owned(),
        }));
    }
    let count = variants.unwrap_or(if cx.options.is_real {
        REAL_VARIANTS
    } else if history.base_scenario().schedule == Schedule::SeededWithStalls {
        STALLED_VARIANTS
    } else if history.is_seeded() {
        SEEDED_VARIANTS
    } else {
        PLAIN_VARIANTS
    });
    let progress = cx.observer.begin(None);
    let others = Mutex::new(BTreeMap::new());
    let wanted = parallel::first(cx, count, |index, is_obsolete| {
        let seed = cx.options.seed.wrapping_add(index as u64);
        let history = history.variant(seed);
        let failed = cx.trial.run(&history, is_obsolete)?.failed;
        progress.advance(Activity::Retrying(count));
        let origin = format!("variant {} (seed {seed})", index + 1);
        match failed.map(|failed| Found {
            history,
            failed,
            origin,
        }) {
            Some(found) if !is_wanted(&found.failed) => _ = others.lock().insert(index, found),
            wanted => return Ok(wanted),
        }
        Ok(None)
    })?;
    let others = Vec::from_iter(others.into_inner().into_values());
    Ok(match wanted {
        Some((_, found)) => Retried::VariantFails(found),
        None => Retried::Passes(Passed {
            variants: count - others.len(),
            skipped: own.skipped,
            others,
        }),
    })
}
