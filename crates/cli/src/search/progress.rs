//! The progress of a search: a bar in a terminal, otherwise a line now and then.

use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use parking_lot::Mutex;

use crate::output::report;

/// The interval of the lines.
const INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Progress {
    bar: ProgressBar,
    reported: Mutex<Instant>,
}

impl Progress {
    /// For this number of random histories.
    pub(super) fn of_runs(runs: u64) -> Self {
        Self::new(ProgressBar::new(runs), "{wide_bar} {msg}, {eta} left")
    }

    /// For work whose length is unknown.
    pub(super) fn spinner() -> Self {
        Self::new(ProgressBar::new_spinner(), "{spinner} {msg}")
    }

    fn new(bar: ProgressBar, template: &str) -> Self {
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style);
        }
        let reported = Mutex::new(Instant::now());
        Self { bar, reported }
    }

    /// A run has ended. The message gets the number of runs and their rate.
    pub(super) fn advance(&self, message: impl FnOnce(u64, f64) -> String) {
        let mut reported = self.reported.lock();
        let runs = self.bar.position() + 1;
        let message = message(runs, runs as f64 / self.bar.elapsed().as_secs_f64());
        if !self.bar.is_hidden() {
            self.bar.set_message(message);
        } else if reported.elapsed() >= INTERVAL {
            *reported = Instant::now();
            report(message);
        }
        self.bar.inc(1);
    }

    /// Runs a second.
    pub(super) fn rate(&self) -> f64 {
        self.bar.position() as f64 / self.bar.elapsed().as_secs_f64()
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}
