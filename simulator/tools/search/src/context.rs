//! Bundles what every part of a search needs to run histories.

use std::time::{Duration, Instant};

use crate::failed_run::FailedRun;
use crate::histories::History;
use crate::observer::Observer;
use crate::options::Options;
use crate::runner::HistoryRunner;

/// The shared arguments of all functions that run histories.
///
/// Each task, such as shrinking or replaying, has a copy with its own limits on parallel runs and
/// real time.
#[derive(Clone, Copy)]
pub(crate) struct Context<'a> {
    pub(crate) options: &'a Options,
    pub(crate) runner: &'a HistoryRunner,
    pub(crate) observer: &'a dyn Observer,
    /// The number of histories that the present task may run in parallel.
    pub(crate) jobs: usize,
    /// The moment at which the runs of the present task are cancelled.
    pub(crate) end: Option<Instant>,
}

impl Context<'_> {
    /// Turns parallel runs off if a stored history has a `check` step, whose command may look at
    /// files that parallel runs share.
    pub(crate) fn for_history(mut self, history: &History) -> Self {
        if history.has_stored_check() {
            self.jobs = 1;
        }
        self
    }

    /// Does the same as `for_history`, and also turns parallel runs off for a hang, which is judged
    /// by the wall clock.
    pub(crate) fn for_failure(mut self, failed: &FailedRun) -> Self {
        if failed.hangs() {
            self.jobs = 1;
        }
        self.for_history(&failed.history)
    }

    /// Returns a context whose runs are cancelled once `time` has passed, if not earlier.
    pub(crate) fn within(self, time: Option<Duration>) -> Self {
        let end = time.map(|time| Instant::now() + time);
        Self {
            end: end.into_iter().chain(self.end).min(),
            ..self
        }
    }

    pub(crate) fn is_out_of_time(self) -> bool {
        self.end.is_some_and(|end| Instant::now() >= end)
    }
}
