//! Implements `--confirm`, which tries a simulated find on real daemons.
//!
//! A scenario can fail there for reasons of its own, as when its programs meet at loopback ports.
//! So a run confirms a find only if it has the find's symptom, and after any failure the scenario
//! also runs without the generated steps.

use std::fmt;
use std::time::Duration;

use anyhow::anyhow;
use quorate_scenario::{Failure, Scenario, Schedule};

use crate::context::Context;
use crate::error::SearchError;
use crate::failed_run::FailedRun;
use crate::histories::RunSettings;
use crate::observer::{Activity, Event};
use crate::shrink_and_replay::SLOW_REPLAYS;

/// The least time that a run on real daemons gets before it counts as hanging. A longer `--timeout`
/// takes precedence.
const REAL_TIMEOUT: Duration = Duration::from_mins(10);

/// The result of trying a find on real daemons.
#[derive(Clone, Debug)]
pub enum Confirmation {
    Tried {
        /// The number of runs that have failed as the find does.
        alike: usize,
        /// The message of each run that has failed in another way.
        others: Vec<String>,
        /// The message with which the scenario fails without the generated steps, if it does.
        without_steps: Option<String>,
    },
    /// The find cannot run on real daemons, because it needs the named feature of the simulation.
    SimulatedOnly(String),
    /// The real daemons could not run, for the given reason.
    Broken(String),
}

pub(crate) fn confirm(cx: Context<'_>, found: &FailedRun) -> Result<Confirmation, SearchError> {
    let scenario = found.history.scenario();
    let scenario = scenario.map_err(|error| anyhow!(error.render()))?;
    let confirmation = match simulated_only(&scenario, &found.failure) {
        Some(part) => Confirmation::SimulatedOnly(part),
        None => match run_on_real_daemons(cx, found) {
            Err(SearchError::Broken(reason)) => Confirmation::Broken(format!("{reason:#}")),
            result => result?,
        },
    };
    cx.observer.notify(Event::Confirmed(&confirmation));
    Ok(confirmation)
}

fn run_on_real_daemons(cx: Context<'_>, found: &FailedRun) -> Result<Confirmation, SearchError> {
    // Ignore the timeout of the stored find, which is too short for real daemons.
    let history = found.history.clone().with_settings(RunSettings {
        timeout: None,
        ..found.history.settings().clone()
    });
    let timeout = cx.options.timeout.max(REAL_TIMEOUT);
    let runner = cx.runner.with(vec!["--real".into()], timeout);
    let run = |history| runner.run_once(history, &[], &|| cx.is_out_of_time());
    let progress = cx.observer.begin(None);
    let mut alike = 0;
    let mut others = Vec::new();
    for _ in 0..SLOW_REPLAYS {
        let verdict = run(&history)?;
        progress.advance(Activity::Replaying(SLOW_REPLAYS));
        let failed = FailedRun::of(&history, &verdict, &found.origin);
        let again = found.recurrence(&history, verdict);
        if again.is_some_and(|again| again.has_symptom_of(found)) {
            alike += 1;
        } else {
            others.extend(failed.map(|failed| failed.headline()));
        }
    }
    let mut without_steps = None;
    let control = history.without_generated_steps();
    if let Some(control) = control.as_ref().filter(|_| alike + others.len() > 0) {
        let failed = FailedRun::of(control, &run(control)?, &found.origin);
        without_steps = failed.map(|failed| failed.headline());
    }
    Ok(Confirmation::Tried {
        alike,
        others,
        without_steps,
    })
}

/// Returns the name of a feature that `failure` needs and that only the simulation has, such as
/// `stalls`. Returns `None` if real daemons can try the scenario.
fn simulated_only(scenario: &Scenario, failure: &Failure) -> Option<String> {
    match failure {
        Failure::Misuse { misuse, .. } => {
            Some(format!("the check that a program {}", misuse.rule()))
        }
        Failure::ClusterInvariant => Some("the check of the cluster's invariants".to_owned()),
        _ if scenario.schedule == Schedule::SeededWithStalls => Some("stalls".to_owned()),
        _ if scenario.has_slow_children => Some("slow_children".to_owned()),
        _ => scenario.simulated_only().map(|part| part.key),
    }
}

impl fmt::Display for Confirmation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tried {
                alike,
                others,
                without_steps,
            } => {
                write!(f, "{alike} of {SLOW_REPLAYS} runs on real daemons failed")?;
                if let Some(first) = others.first() {
                    let count = others.len();
                    write!(f, " as the find does; {count} failed otherwise ({first})")?;
                }
                match without_steps {
                    Some(message) => write!(
                        f,
                        "; that confirms nothing, because the scenario also fails there without \
                         the generated steps ({message})"
                    ),
                    None => Ok(()),
                }
            }
            Self::SimulatedOnly(key) => write!(
                f,
                "not tried on real daemons: only the simulation has {key}"
            ),
            Self::Broken(reason) => write!(f, "not tried on real daemons: {reason}"),
        }
    }
}
