//! Shrinks a history that fails, replays the result, and tries it on real daemons.

use std::time::Duration;

use quorate_cluster::search::{History, replace_triggers, shrink, shrink_losses};
use quorate_programs::trial::{Stop, Trial};
use quorate_scenario::Scenario;
use quorate_timeline::text::plural;

use super::explore::Found;
use super::progress::{Progress, report};

/// The number of replays of a failure, and of one that takes the whole timeout or runs on real daemons.
const REPLAYS: usize = 10;
const SLOW_REPLAYS: usize = 3;

/// The least time that a run on real daemons may take.
const REAL_TIMEOUT: Duration = Duration::from_secs(600);

/// Shrinks the history while it fails in the same way, which includes its gist if it `keeps_gist`. After an error, `found` is
/// the shortest one so far.
pub(super) fn shrink_failure(
    trial: &Trial,
    found: &mut Found,
    keeps_gist: bool,
) -> Result<(), Stop> {
    let (why, original) = (found.failed.first().to_owned(), found.history.clone());
    let gist = keeps_gist.then(|| found.failed.gist.clone());
    // A shorter history has to fail twice: one that fails by chance would hide the failure from its replays.
    let (required, attempts) = if found.failed.hung {
        (1, 1)
    } else if trial.fails(&original, &why)?.is_some() {
        (2, 2)
    } else {
        (2, 5)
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
                format!(
                    "shrinking: {} after {}",
                    plural(found.history.len(), "step"),
                    plural(runs, "run")
                )
            });
            let Some(failed) =
                failed.filter(|it| gist.as_ref().is_none_or(|gist| it.gist == *gist))
            else {
                continue;
            };
            failures += 1;
            if failures == required {
                (found.history, found.failed) = (history.clone(), failed);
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
    let (shortest, waits) = (found.history.clone(), found.failed.waits.clone());
    replace_triggers(&shortest, &waits, &mut |history| attempt(history, found));
    drop(progress);
    // Another expectation may fail first now.
    found.failed.why.sort_by_key(|other| *other != why);
    let (before, after) = (plural(original.len(), "step"), found.history.len());
    report(format_args!(
        "{before}, shrunk to {after} in {}",
        plural(runs, "run")
    ));
    stop.map_or(Ok(()), Err)
}

/// Reports and returns how often the history fails in the same way again.
pub(super) fn replay(trial: &Trial, found: &Found) -> Result<String, Stop> {
    let replays = if found.failed.hung {
        SLOW_REPLAYS
    } else {
        REPLAYS
    };
    let times = count_failures(trial, found, replays)?;
    let result = format!("{times} of {replays} replays failed");
    report(&result);
    if times < replays {
        report(
            "the failure is not deterministic: `quorate run --check-determinism` names the first wake-up that differs",
        );
    }
    Ok(result)
}

/// Reports and returns how often it does so on real daemons, or why it cannot run there.
pub(super) fn confirm(trial: &Trial, found: &Found, timeout: Duration) -> Result<String, Stop> {
    let scenario = Scenario::parse("find", &found.history.to_toml(), &|name| {
        Err(name.to_owned())
    });
    let scenario = scenario.map_err(|error| Stop::Broken(error.render()))?;
    let result = if let Some(part) = scenario.simulated_only() {
        format!(
            "not tried on real daemons: only the simulation has {}",
            part.key
        )
    } else {
        let real = trial.with(vec!["--real".into()], timeout.max(REAL_TIMEOUT));
        match count_failures(&real, found, SLOW_REPLAYS) {
            Ok(times) => format!("{times} of {SLOW_REPLAYS} runs on real daemons failed"),
            Err(Stop::Broken(reason)) => format!("not tried on real daemons: {reason}"),
            Err(stop) => return Err(stop),
        }
    };
    report(&result);
    Ok(result)
}

fn count_failures(trial: &Trial, found: &Found, runs: usize) -> Result<usize, Stop> {
    let (progress, mut times) = (Progress::spinner(), 0);
    for _ in 0..runs {
        times += usize::from(trial.fails(&found.history, found.failed.first())?.is_some());
        progress.advance(|done, _| format!("replaying: {done} of {runs}"));
    }
    Ok(times)
}
