//! Delays a check until no thread is runnable, so that the check sees the programs' whole reaction
//! to what has happened.

use std::time::Duration;

use quorate_event_loop::Testbed;

const FIRST_INTERVAL: Duration = Duration::from_micros(100);

/// Remembers since when a check has been waiting for runnable threads to block.
#[derive(Debug, Default)]
pub(super) struct Lull(Option<Duration>);

impl Lull {
    /// Returns the virtual time at which to try a check again while threads are runnable, or `None`
    /// if the check can begin now.
    pub(super) fn postpone(&mut self, testbed: &mut Testbed<'_>) -> Option<Duration> {
        let now = testbed.now();
        let due = *self.0.get_or_insert(now);
        let waited = now - due;
        if now < testbed.scheduler().after_turns(due) {
            return Some(now + FIRST_INTERVAL.max(waited / 4));
        }
        if !waited.is_zero() {
            testbed.state.player.excuse(now);
        }
        self.0 = None;
        None
    }
}
