//! Decides when programs have settled after the last change of the cluster.
//!
//! That all programs are blocked is not enough: a daemon may be sleeping before it reconnects. But
//! the run cannot wait for every timer either, because periodic timers never end. So programs get
//! the scenario's `settle` after each change, and have settled as soon as no program has a deadline
//! within that time:
//!
//! ```text
//! settle = 5 s, last change at 20 s
//! a program sleeps until 22 s    not settled: time advances to 22 s, and the program runs
//! it then sleeps until 60 s      settled at 22 s, because 60 s is later than 20 s + 5 s
//! ```
//!
//! Messages in flight are awaited too, but only for a limited time if they never pause.
//!
//! A change is a step, or anything that keeps the cluster from being
//! [stable](quorate_cluster::Cluster::is_stable). A message is no change, because most cluster
//! daemons never stop sending messages.

use std::ops::Range;
use std::time::Duration;

/// The least virtual time for which a run waits for a pause in the messages between programs. The
/// wait equals the time to settle, clamped between this value and `LONGEST_TRAFFIC`.
const SHORTEST_TRAFFIC: Duration = Duration::from_millis(50);
/// The most virtual time for that wait. Many daemons never stop sending.
const LONGEST_TRAFFIC: Duration = Duration::from_secs(1);

/// Tracks the virtual time that programs get to settle after the last change of the cluster.
#[derive(Debug, Default)]
pub(crate) struct Settling {
    /// The virtual time that programs get to settle. It is the scenario's `settle`, or more while
    /// they may have to fence a node.
    pub(crate) time: Duration,
    changed_at: Duration,
    /// The total time for which the scheduler has delayed the start of child processes
    /// (`slow_children`) since the last change. It is added to the time to settle.
    held_for: Duration,
    /// The end of the latest delay in `held_for`, which keeps that delay from being counted twice.
    held_until: Duration,
    /// The time since which messages have been in flight without a pause.
    traffic_since: Option<Duration>,
    /// The virtual time by which all requests that faults are delaying will have been served. The
    /// programs cannot have settled before then.
    delayed_until: Duration,
}

impl Settling {
    pub(crate) fn new(time: Duration) -> Self {
        Self {
            time,
            ..Self::default()
        }
    }

    /// Records that the cluster has changed at `now`, so that the time to settle starts anew.
    pub(crate) fn changed(&mut self, now: Duration) {
        self.changed_at = now;
        self.held_for = self.held_until.saturating_sub(now);
        self.traffic_since = None;
    }

    pub(crate) fn changed_at(&self) -> Duration {
        self.changed_at
    }

    /// Returns the virtual time at which the time to settle is over.
    pub(crate) fn end(&self) -> Duration {
        self.changed_at + self.time + self.held_for
    }

    /// Records that the scheduler is delaying the start of a child process during the virtual times
    /// `held`, so that the delay does not count against the programs' time to settle.
    pub(crate) fn excuse(&mut self, held: Range<Duration>) {
        // Count each delay once, and only if it begins before the time to settle is over.
        if held.end > self.held_until && held.start <= self.end() {
            self.held_for += held.end - held.start;
        }
        self.held_until = held.end;
    }

    /// Records since when messages have been in flight without a pause. Call this while all
    /// programs are blocked. `delayed` is the virtual time by which all requests that faults are
    /// delaying will have been served.
    pub(crate) fn observe(&mut self, now: Duration, has_traffic: bool, delayed: Option<Duration>) {
        self.traffic_since = has_traffic.then(|| self.traffic_since.unwrap_or(now));
        if self.traffic_end().is_some_and(|end| now < end) {
            self.delayed_until = delayed.unwrap_or_default();
        }
    }

    /// Returns the virtual time at which the run gives up waiting for a pause in the messages, or
    /// `None` if no message is in flight.
    fn traffic_end(&self) -> Option<Duration> {
        let awaited = self.time.clamp(SHORTEST_TRAFFIC, LONGEST_TRAFFIC);
        Some(self.end().max(self.traffic_since? + awaited))
    }

    /// Returns whether the programs have settled. `deadline` is the earliest wake-up of a program.
    /// The caller must check that the programs are blocked, and that the cluster is stable.
    ///
    /// While messages are in flight, the programs have settled once a time limit has passed.
    /// Otherwise they have settled unless `deadline` lies within the time to settle.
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
