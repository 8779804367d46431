//! A check begins when no thread waits for its turn, so that it sees the programs' whole reaction to what has happened.

use std::time::Duration;

use quorate_run::Driver;

const FIRST_INTERVAL: Duration = Duration::from_micros(100);

/// Since when a check has been waiting.
#[derive(Debug, Default)]
pub(super) struct Lull(Option<Duration>);

impl Lull {
    /// Lets a check wait for the turns of threads. Returns when to try again; `None` if the check begins now.
    pub(super) fn postpone(&mut self, driver: &mut Driver<'_>) -> Option<Duration> {
        let now = driver.now();
        let due = *self.0.get_or_insert(now);
        let waited = now - due;
        if now < driver.scheduler().after_turns(due) {
            return Some(now + FIRST_INTERVAL.max(waited / 4));
        }
        if !waited.is_zero() {
            driver.excuse_steps();
        }
        self.0 = None;
        None
    }
}
