//! Divides `--duration` among the parts of a search, so that new histories always get their share.
//!
//! | part | share |
//! |---|---|
//! | the variants of stored finds | at most a quarter |
//! | shrinking, replaying and confirming the finds of `--finds` | at most half |
//! | new histories | the rest |

use std::time::{Duration, Instant};

/// The lower bound of the *overtime*: the extra time that a search gets after `--duration` to
/// shrink and replay a failure. Within its bounds, the overtime is a tenth of `--duration`.
const LEAST_OVERTIME: Duration = Duration::from_secs(10);
const MOST_OVERTIME: Duration = Duration::from_mins(5);

/// The budget of real time of a search with `--duration`.
#[derive(Clone, Copy, Debug)]
pub struct TimeLimit {
    began: Instant,
    duration: Duration,
}

impl TimeLimit {
    #[must_use]
    pub fn from_now(duration: Duration) -> Self {
        Self {
            began: Instant::now(),
            duration,
        }
    }

    /// Returns how long a search may spend on the variants of stored finds.
    pub(crate) fn for_stored_finds(self) -> Duration {
        self.duration / 4
    }

    /// Returns how long a search with `--finds` may spend on shrinking, replaying and confirming.
    pub(crate) fn for_shrinking(self) -> Duration {
        self.duration / 2
    }

    /// Returns the moment after which no new history starts. That is the end of `--duration`, but
    /// at least a quarter of `--duration` from now, because stored finds run first and may use up
    /// all the time: the first run of each is never cut short.
    pub(crate) fn end_of_exploring(self) -> Instant {
        (self.began + self.duration).max(Instant::now() + self.duration / 4)
    }

    /// Returns the moment at which shrinking and replaying are cancelled.
    pub(crate) fn end_of_overtime(self) -> Instant {
        self.began + self.duration + (self.duration / 10).clamp(LEAST_OVERTIME, MOST_OVERTIME)
    }
}
