//! Shows the progress of a search: as a bar on a terminal, and otherwise as an occasional line.
//!
//! Several threads update bars and print messages. All of them go through this module, so that a
//! message never lands in the middle of a bar.

use std::fmt::Display;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use indicatif::{MultiProgress, ProgressBar, ProgressStyle};
use parking_lot::Mutex;
use quorate_search::{Activity, Progress};
use quorate_timeline::text::plural;

use crate::output;

/// All progress bars on the screen. There can be two, because a search shrinks a failure while it
/// continues with other runs.
static BARS: LazyLock<MultiProgress> = LazyLock::new(MultiProgress::new);

/// The mutex that a thread holds while it draws a bar or prints a message.
static SCREEN: Mutex<()> = Mutex::new(());

/// Erases the progress bars, and calls `print`. The next update of a bar draws the bars again,
/// below the new text. `MultiProgress::suspend` is not used, because it panics after the terminal
/// has closed.
pub(super) fn above_bars(print: impl FnOnce()) {
    let _screen = SCREEN.lock();
    let _ = BARS.clear();
    print();
}

pub(super) fn report(message: impl Display) {
    above_bars(|| output::report(message));
}

pub(super) fn failure(message: impl Display) {
    above_bars(|| output::failure(message));
}

/// The shortest time between two progress lines when there is no terminal. The interval grows to a
/// tenth of the elapsed time, so that a night's search does not fill a log.
const INTERVAL: Duration = Duration::from_secs(5);

/// The progress display of one activity of a search, such as running histories or shrinking.
/// Dropping the value removes the bar from the screen.
pub(super) struct Bar {
    bar: ProgressBar,
    /// When progress was last printed as a plain line, which replaces the bar if there is no
    /// terminal.
    reported: Mutex<Instant>,
}

impl Bar {
    /// Creates a bar that is full after this number of runs.
    pub(super) fn of_runs(runs: u64) -> Self {
        Self::new(ProgressBar::new(runs), "{wide_bar} {msg}, {eta} left")
    }

    /// Creates a spinner, for work whose number of runs is unknown.
    pub(super) fn spinner() -> Self {
        Self::new(ProgressBar::new_spinner(), "{spinner} {msg}")
    }

    fn new(bar: ProgressBar, template: &str) -> Self {
        let bar = BARS.add(bar);
        if let Ok(style) = ProgressStyle::with_template(template) {
            bar.set_style(style);
        }
        let reported = Mutex::new(Instant::now());
        Self { bar, reported }
    }
}

impl Progress for Bar {
    fn advance(&self, activity: Activity) {
        let mut reported = self.reported.lock();
        let runs = self.bar.position() + 1;
        let rate = runs as f64 / self.bar.elapsed().as_secs_f64();
        let message = match (activity, self.bar.length()) {
            (Activity::Exploring, Some(all)) => {
                format!("{runs} of {}, {rate:.1} a second", plural(all, "run"))
            }
            (Activity::Exploring, None) => format!("{}, {rate:.1} a second", plural(runs, "run")),
            (Activity::Shrinking(steps), _) => format!(
                "shrinking: {} after {}",
                plural(steps, "step"),
                plural(runs, "run")
            ),
            (Activity::Retrying(all), _) => {
                format!("trying other seeds and timings: {runs} of {all}")
            }
            (Activity::Replaying(all), _) => format!("replaying: {runs} of {all}"),
        };
        let _screen = SCREEN.lock();
        // The bar is hidden if there is no terminal. Then print a line from time to time instead.
        if !self.bar.is_hidden() {
            self.bar.set_message(message);
        } else if reported.elapsed() >= INTERVAL.max(self.bar.elapsed() / 10) {
            *reported = Instant::now();
            output::report(message);
        }
        self.bar.inc(1);
    }
}

impl Drop for Bar {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
        BARS.remove(&self.bar);
    }
}
