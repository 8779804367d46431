//! Delays a check until no thread is runnable, so that the check sees the programs' whole reaction
//! to what has happened.

use std::time::Duration;

use quorate_event_loop::Testbed;

/// The shortest virtual time by which a check is postponed. The interval grows with the time that
/// the check has already waited.
const FIRST_INTERVAL: Duration = Duration::from_micros(100);

/// Postpones the command of a step's `check` or of a property while threads are runnable. The
/// scheduler limits the delay.
#[derive(Debug, Default)]
pub(super) struct CheckDelay {
    /// The virtual time at which the postponed check became due.
    due_since: Option<Duration>,
}

impl CheckDelay {
    /// Decides whether the command of a check has to wait for runnable threads. Returns the virtual
    /// time at which to ask again, or `None` if the command can start now.
    pub(super) fn postpone(&mut self, testbed: &mut Testbed<'_>) -> Option<Duration> {
        let now = testbed.now();
        let due = *self.due_since.get_or_insert(now);
        let waited = now - due;
        if now < testbed.scheduler().after_turns(due) {
            return Some(now + FIRST_INTERVAL.max(waited / 4));
        }
        // The delay is not the programs' fault, so a step that runs now must not count as late.
        if !waited.is_zero() {
            testbed.state.player.excuse(now);
        }
        self.due_since = None;
        None
    }
}
