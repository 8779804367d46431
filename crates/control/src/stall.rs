//! Decides when a scenario that stays at one step is reported.

use std::time::{Duration, Instant};

/// The real time after which a wait that nothing bounds is reported.
const REAL_LIMIT: Duration = Duration::from_secs(5);

/// The virtual time after which a cluster that keeps changing may never become idle.
const VIRTUAL_LIMIT: Duration = Duration::from_secs(600);

/// How long the scenario has stayed at one step.
#[derive(Debug, Default)]
pub(crate) struct Stall {
    step: usize,
    began_at: Duration,
    /// Since when nothing has bounded the wait.
    unbounded_since: Option<Instant>,
    is_reported: bool,
    /// Whether the caller bounds the wait.
    pub(crate) is_excused: bool,
}

impl Stall {
    /// Takes the scenario's position at this virtual time. Returns whether it has been there for very long.
    pub(crate) fn is_long(&mut self, step: usize, now: Duration) -> bool {
        if step != self.step {
            *self = Self {
                step,
                began_at: now,
                is_excused: self.is_excused,
                ..Self::default()
            };
        }
        now >= self.began_at + VIRTUAL_LIMIT
    }

    /// The real time until the report is due, which is zero once for each step.
    pub(crate) fn until_report(&mut self, is_unbounded: bool) -> Option<Duration> {
        if self.is_excused {
            self.unbounded_since = None;
        } else if is_unbounded {
            self.unbounded_since.get_or_insert_with(Instant::now);
        }
        let since = self.unbounded_since.filter(|_| !self.is_reported)?;
        let rest = REAL_LIMIT.saturating_sub(since.elapsed());
        self.is_reported = rest.is_zero();
        Some(rest)
    }
}
