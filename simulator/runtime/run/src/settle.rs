//! Decides when programs have settled after a change of the cluster.
//!
//! A change is a step, or anything that keeps the cluster from being [stable](quorate_cluster::Cluster::is_stable). Messages
//! are not: most cluster daemons never stop sending them.

use std::ops::Range;
use std::time::Duration;

/// Bounds of the time for which messages in flight are awaited, if one always follows another.
const SHORTEST_TRAFFIC: Duration = Duration::from_millis(50);
const LONGEST_TRAFFIC: Duration = Duration::from_secs(1);

/// The time that programs have to react to the last change. All times are virtual.
#[derive(Debug)]
pub(crate) struct Settling {
    /// The scenario's `settle`.
    time: Duration,
    changed_at: Duration,
    /// For how long slow children have been held since then, and until when the last of them is.
    held_for: Duration,
    held_until: Duration,
    /// Since when a message has been in flight whenever all programs were blocked.
    traffic_since: Option<Duration>,
    /// When the last request that a fault has delayed in time is handled.
    delayed_until: Duration,
}

impl Settling {
    pub(crate) fn new(time: Duration) -> Self {
        Self {
            time,
            changed_at: Duration::ZERO,
            held_for: Duration::ZERO,
            held_until: Duration::ZERO,
            traffic_since: None,
            delayed_until: Duration::ZERO,
        }
    }

    pub(crate) fn changed(&mut self, now: Duration) {
        self.changed_at = now;
        self.held_for = self.held_until.saturating_sub(now);
        self.traffic_since = None;
    }

    pub(crate) fn changed_at(&self) -> Duration {
        self.changed_at
    }

    /// When programs have had all their time.
    pub(crate) fn end(&self) -> Duration {
        self.changed_at + self.time + self.held_for
    }

    /// Takes note of the last slow child. The time for which it is held is not the programs' own.
    pub(crate) fn excuse(&mut self, held: Range<Duration>) {
        if held.end > self.held_until && held.start <= self.end() {
            self.held_for += held.end - held.start;
        }
        self.held_until = held.end;
    }

    /// Records a moment at which all programs are blocked.
    pub(crate) fn observe(&mut self, now: Duration, has_traffic: bool, delayed: Option<Duration>) {
        self.traffic_since = has_traffic.then(|| self.traffic_since.unwrap_or(now));
        if self.traffic_end().is_some_and(|end| now < end) {
            self.delayed_until = delayed.unwrap_or_default();
        }
    }

    fn traffic_end(&self) -> Option<Duration> {
        let awaited = self.time.clamp(SHORTEST_TRAFFIC, LONGEST_TRAFFIC);
        Some(self.end().max(self.traffic_since? + awaited))
    }

    /// Whether blocked programs have settled in a stable cluster. One whose `deadline` is soon after the change may be
    /// reacting to it, as a daemon that connects again.
    pub(crate) fn is_over(
        &self,
        now: Duration,
        has_traffic: bool,
        deadline: Option<Duration>,
    ) -> bool {
        if has_traffic {
            now >= self.delayed_until && self.traffic_end().is_some_and(|end| now >= end)
        } else {
            deadline.is_none_or(|deadline| deadline > self.end())
        }
    }
}
