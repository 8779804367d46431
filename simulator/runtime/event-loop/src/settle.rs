//! Decides when programs have *settled*, which means that they have finished reacting to the last
//! change of the cluster.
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

/// The least virtual time for which a run waits for the programs to stop sending messages, before
/// it takes them to have finished reacting to a change anyway. The wait is the programs' time to
/// react (normally the scenario's `settle`), but at least this and at most `LONGEST_TRAFFIC`.
const SHORTEST_TRAFFIC: Duration = Duration::from_millis(50);
/// The upper bound of the virtual time for which a run waits for the programs' messages to pause.
/// It is needed because many daemons never stop sending.
const LONGEST_TRAFFIC: Duration = Duration::from_secs(1);

/// Tracks the virtual time that programs get to react to the last change of the cluster.
#[derive(Debug)]
pub(crate) struct Settling {
    /// The time that programs get to react: the scenario's `settle`, or more if they have to fence.
    pub(crate) time: Duration,
    changed_at: Duration,
    /// The total time for which the scheduler has delayed the start of child processes
    /// (`slow_children`) since the cluster's last change. It is added to the programs' time to
    /// react.
    held_for: Duration,
    /// The virtual time at which the scheduler's latest delay of a child process's start
    /// (`slow_children`) ends. It keeps one delay from being added twice to the programs' time to
    /// react.
    held_until: Duration,
    /// The time since which messages have been in flight without a pause.
    traffic_since: Option<Duration>,
    /// The time at which the last request that a fault delays will be served.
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

    /// Records that the cluster has changed at the virtual time `now`. The time that programs get
    /// to react starts anew.
    pub(crate) fn changed(&mut self, now: Duration) {
        self.changed_at = now;
        self.held_for = self.held_until.saturating_sub(now);
        self.traffic_since = None;
    }

    pub(crate) fn changed_at(&self) -> Duration {
        self.changed_at
    }

    /// Returns the virtual time at which the programs' time to react to the last change is over.
    pub(crate) fn end(&self) -> Duration {
        self.changed_at + self.time + self.held_for
    }

    /// Records that the scheduler is delaying the start of a child process during the virtual times
    /// `held`, so that the delay does not count against the programs' time to react.
    pub(crate) fn excuse(&mut self, held: Range<Duration>) {
        // Count each delay once, and only if it begins before the time to react is over.
        if held.end > self.held_until && held.start <= self.end() {
            self.held_for += held.end - held.start;
        }
        self.held_until = held.end;
    }

    /// Records since when messages have been in flight without a pause, because the run waits for a
    /// pause only for a limited time. Call this while all programs are blocked. `delayed` is the
    /// virtual time by which all requests that an injected fault delays will have been served.
    pub(crate) fn observe(&mut self, now: Duration, has_traffic: bool, delayed: Option<Duration>) {
        self.traffic_since = has_traffic.then(|| self.traffic_since.unwrap_or(now));
        if self.traffic_end().is_some_and(|end| now < end) {
            self.delayed_until = delayed.unwrap_or_default();
        }
    }

    /// Returns the virtual time at which the programs count as having finished reacting even if
    /// they keep sending messages, or `None` if no message is in flight.
    fn traffic_end(&self) -> Option<Duration> {
        let awaited = self.time.clamp(SHORTEST_TRAFFIC, LONGEST_TRAFFIC);
        Some(self.end().max(self.traffic_since? + awaited))
    }

    /// Returns whether the programs have finished reacting to the last change, provided that they
    /// are blocked and the cluster is stable. `has_traffic` says that messages are in flight, which
    /// are awaited for a limited time. `deadline` is when the first program will wake up. If that
    /// is soon after the change, the program may still be reacting, as a daemon that sleeps before
    /// it reconnects.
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
