//! Shrinks a history that fails, and replays the result.

use quorate_sim::search::{History, shrink, shrink_losses};

use super::explore::Found;
use super::progress::Progress;
use super::test_run::{Stop, Trial};
use crate::output::report;

/// The number of replays of a failure, and of one that takes the whole timeout.
const REPLAYS: usize = 10;
const REPLAYS_OF_HANG: usize = 3;

/// Shrinks the history while it fails in the same way. After an error, `found` is the shortest one so far.
pub(super) fn shrink_failure(trial: &Trial, found: &mut Found) -> Result<(), Stop> {
    let (why, original) = (found.failed.first().to_owned(), found.history.clone());
    // A shorter history has to fail twice: one that fails by chance would hide the failure from its replays.
    let (required, attempts) = match found.failed.hung {
        true => (1, 1),
        false if trial.fails(&original, &why)?.is_some() => (2, 2),
        false => (2, 5),
    };
    let (progress, mut runs, mut stop) = (Progress::spinner(), 0, None);
    let mut fails = |history: &History, found: &mut Found| {
        let mut failures = 0;
        for left in (1..=attempts).rev() {
            if failures + left < required {
                break;
            }
            let failed = trial.fails(history, &why)?;
            runs += 1;
            progress.advance(|runs, _| {
                format!("shrinking: {} steps after {runs} runs", found.history.len())
            });
            failures += usize::from(failed.is_some());
            if let Some(failed) = failed.filter(|_| failures == required) {
                *found = Found {
                    history: history.clone(),
                    failed,
                };
                return Ok(true);
            }
        }
        Ok(false)
    };
    let mut attempt = |history: &History, found: &mut Found| {
        stop.is_none() && fails(history, found).map_err(|error| stop = Some(error)) == Ok(true)
    };
    let shortest = shrink(&original, &mut |history| attempt(history, found));
    let lost = found.failed.lost.clone();
    shrink_losses(&shortest, &lost, &mut |history| attempt(history, found));
    drop(progress);
    // Another expectation may fail first now.
    found.failed.why.sort_by_key(|other| *other != why);
    let (before, after) = (original.len(), found.history.len());
    let steps = if before == 1 { "step" } else { "steps" };
    report(format_args!(
        "{before} {steps}, shrunk to {after} in {runs} runs"
    ));
    stop.map_or(Ok(()), Err)
}

/// Reports how often the history fails in the same way again.
pub(super) fn replay(trial: &Trial, found: &Found) -> Result<(), Stop> {
    let replays = if found.failed.hung {
        REPLAYS_OF_HANG
    } else {
        REPLAYS
    };
    let (progress, mut times) = (Progress::spinner(), 0);
    for _ in 0..replays {
        times += usize::from(trial.fails(&found.history, found.failed.first())?.is_some());
        progress.advance(|done, _| format!("replaying: {done} of {replays}"));
    }
    drop(progress);
    report(format_args!("{times} of {replays} replays failed"));
    if times < replays {
        report(
            "the failure is not deterministic: `quorate run --check-determinism` names the first wake-up that differs",
        );
    }
    Ok(())
}
