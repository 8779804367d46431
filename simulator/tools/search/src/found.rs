//! A history that fails, and the short account of it that reports begin with.

use quorate_scenario::{Scenario, Schedule};
use quorate_timeline::{ListedStep, Synopsis};

use crate::histories::History;
use crate::trial::Failed;

/// A history that fails.
#[derive(Clone, Debug)]
pub struct Found {
    /// The history.
    pub history: History,
    /// How its last run has failed.
    pub failed: Failed,
    /// Its first run, for people: `run 3 (seed 1003)`.
    pub origin: String,
    /// Whether the history has been seen to pass without its stalls or slow children.
    pub(crate) needs_delays: bool,
}

impl Found {
    pub(crate) fn new(history: History, failed: Failed, origin: String) -> Self {
        Self {
            history,
            failed,
            origin,
            needs_delays: false,
        }
    }

    /// The steps, the delays and the last words.
    #[must_use]
    pub fn synopsis(&self) -> Synopsis {
        // The history has run, so it is valid.
        let scenario = self.history.scenario().unwrap_or_default();
        Synopsis {
            steps: ListedStep::list(
                &scenario.steps,
                &self.failed.step_times,
                self.failed.steps_run,
            ),
            delays: delays(&scenario, if self.needs_delays { "needs" } else { "uses" }),
            last_words: self.failed.last_words.clone(),
        }
    }
}

/// The synopsis of a find that has not failed in this search, and so has no times or last words.
#[must_use]
pub fn synopsis_of(scenario: &Scenario) -> Synopsis {
    Synopsis {
        steps: ListedStep::list(&scenario.steps, &[], usize::MAX),
        delays: delays(scenario, "uses"),
        last_words: String::new(),
    }
}

fn delays(scenario: &Scenario, verb: &str) -> Vec<String> {
    let mut sentences = Vec::new();
    if scenario.has_slow_children {
        sentences.push(format!(
            "This find {verb} a slow child: a process that starts up to 3.2 s late. \
             To rule that out, set slow_children = false in your scenario."
        ));
    }
    if scenario.schedule == Schedule::SeededWithStalls {
        sentences.push(format!(
            "This find {verb} a stall: a thread that is held for up to 80 ms. \
             To rule that out, set stalls = false in your scenario."
        ));
    }
    sentences
}
