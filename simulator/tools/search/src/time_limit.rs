//! Divides `--duration` among the parts of a search, so that new histories always get their share.
//!
//! | part | share |
//! |---|---|
//! | the further seeds of stored finds | at most a quarter |
//! | shrinking, replaying and confirming the finds of `--finds` | at most half |
//! | new histories | the rest |

use std::time::{Duration, Instant};

/// The lower bound of the extra time that a search gets after `--duration` to shrink and replay a
/// failure. Within its bounds, the extra time is a tenth of `--duration`.
const LEAST_OVERTIME: Duration = Duration::from_secs(10);
/// The upper bound of the time that a search may spend on its finds after `--duration`.
const MOST_OVERTIME: Duration = Duration::from_secs(300);

/// The budget of real time of a search with `--duration`.
#[derive(Clone, Copy, Debug)]
pub struct TimeLimit {
    began: Instant,
    duration: Duration,
}

impl TimeLimit {
    /// Starts counting `--duration` from now.
    #[must_use]
    pub fn from_now(duration: Duration) -> Self {
        Self {
            began: Instant::now(),
            duration,
        }
    }

    /// Returns how long a search may spend on rerunning saved failing scenarios with other seeds
    /// and timings: a quarter of `--duration`.
    pub(crate) fn for_stored_finds(self) -> Duration {
        self.duration / 4
    }

    /// Returns how much time a search with `--finds` may spend on shrinking failing scenarios,
    /// replaying them and trying them on real daemons: half of `--duration`.
    pub(crate) fn for_shrinking(self) -> Duration {
        self.duration / 2
    }

    /// Returns the moment after which the search starts no more randomly generated scenarios. That
    /// is the end of `--duration`, but at least a quarter of `--duration` from now.
    ///
    /// The minimum is needed because saved failing scenarios run first, and may use up all the
    /// time: the first run of each is never cut short.
    pub(crate) fn end_of_exploring(self) -> Instant {
        (self.began + self.duration).max(Instant::now() + self.duration / 4)
    }

    /// Returns the moment, somewhat after `--duration`, at which shrinking and replaying are
    /// cancelled.
    pub(crate) fn end_of_overtime(self) -> Instant {
        self.began + self.duration + (self.duration / 10).clamp(LEAST_OVERTIME, MOST_OVERTIME)
    }
}
