//! Shrinks a history that fails, replays the result, and tries it on real daemons.

use std::fmt;
use std::time::Duration;

use quorate_scenario::Scenario;

use crate::explore::Found;
use crate::histories::{History, replace_triggers, shrink, shrink_losses};
use crate::observer::{Activity, Event};
use crate::search::Context;
use crate::trial::Stop;

/// The number of replays of a failure, and of one that takes the whole timeout or runs on real daemons.
const REPLAYS: usize = 10;
const SLOW_REPLAYS: usize = 3;

/// The least time that a run on real daemons may take.
const REAL_TIMEOUT: Duration = Duration::from_secs(600);

/// How often a history has failed in the same way again.
#[derive(Clone, Copy, Debug)]
pub struct Replays {
    /// The number of runs that have failed.
    pub failed: usize,
    /// The number of all runs.
    pub runs: usize,
}

/// What real daemons say of a find.
#[derive(Clone, Debug)]
pub enum Confirmation {
    /// The find has run on them.
    Tried(Replays),
    /// The find needs this key of a scenario, which only the simulation has.
    SimulatedOnly(String),
    /// The daemons could not run, for this reason.
    Broken(String),
}

impl fmt::Display for Replays {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} replays failed", self.failed, self.runs)
    }
}

impl fmt::Display for Confirmation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tried(Replays { failed, runs }) => {
                write!(f, "{failed} of {runs} runs on real daemons failed")
            }
            Self::SimulatedOnly(key) => write!(
                f,
                "not tried on real daemons: only the simulation has {key}"
            ),
            Self::Broken(reason) => write!(f, "not tried on real daemons: {reason}"),
        }
    }
}

/// What a shorter history must have in common with the original.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Likeness {
    Failure,
    FailureAndGist,
}

/// Shrinks the history while it fails in the same way. After an error, `found` is the shortest history so far.
pub(crate) fn shrink_failure(
    cx: Context<'_>,
    found: &mut Found,
    likeness: Likeness,
) -> Result<(), Stop> {
    let trial = cx.trial;
    let why = found.failed.first().clone();
    let original = found.history.clone();
    let gist = (likeness == Likeness::FailureAndGist).then(|| found.failed.gist.clone());
    // A shorter history has to fail twice: one that fails by chance would hide the failure from its replays.
    let (required, attempts) = if found.failed.hung {
        (1, 1)
    } else if trial.fails(&original, &why)?.is_some() {
        (2, 2)
    } else {
        (2, 5)
    };
    let progress = cx.observer.begin(None);
    let mut runs = 0;
    let mut stop = None;
    let mut fails = |history: &History, found: &mut Found| {
        let mut failures = 0;
        for left in (1..=attempts).rev() {
            if failures + left < required {
                break;
            }
            let failed = trial.fails(history, &why)?;
            runs += 1;
            progress.advance(Activity::Shrinking(found.history.len()));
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
    cx.observer.notify(Event::Shrunk {
        from: original.len(),
        to: found.history.len(),
        runs,
    });
    stop.map_or(Ok(()), Err)
}

/// Finds out how often the history fails in the same way again.
pub(crate) fn replay(cx: Context<'_>, found: &Found) -> Result<Replays, Stop> {
    let runs = if found.failed.hung {
        SLOW_REPLAYS
    } else {
        REPLAYS
    };
    let replays = count_failures(cx, found, runs)?;
    cx.observer.notify(Event::Replayed(replays));
    Ok(replays)
}

/// Finds out how often the history fails in the same way on real daemons.
pub(crate) fn confirm(cx: Context<'_>, found: &Found) -> Result<Confirmation, Stop> {
    let scenario = Scenario::parse("find", &found.history.to_toml(), &|name| {
        Err(name.to_owned())
    });
    let scenario = scenario.map_err(|error| Stop::Broken(error.render()))?;
    let confirmation = if let Some(part) = scenario.simulated_only() {
        Confirmation::SimulatedOnly(part.key)
    } else {
        let trial = &cx
            .trial
            .with(vec!["--real".into()], cx.options.timeout.max(REAL_TIMEOUT));
        match count_failures(Context { trial, ..cx }, found, SLOW_REPLAYS) {
            Ok(replays) => Confirmation::Tried(replays),
            Err(Stop::Broken(reason)) => Confirmation::Broken(reason),
            Err(stop) => return Err(stop),
        }
    };
    cx.observer.notify(Event::Confirmed(&confirmation));
    Ok(confirmation)
}

fn count_failures(cx: Context<'_>, found: &Found, runs: usize) -> Result<Replays, Stop> {
    let progress = cx.observer.begin(None);
    let mut failed = 0;
    for _ in 0..runs {
        failed += usize::from(
            cx.trial
                .fails(&found.history, found.failed.first())?
                .is_some(),
        );
        progress.advance(Activity::Replaying(runs));
    }
    Ok(Replays { failed, runs })
}
