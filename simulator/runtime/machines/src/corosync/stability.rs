//! Decides when a real cluster has finished reacting to a step, so that the next step can run.
//!
//! The simulation knows when nothing is left to happen, but no real daemon says so. A real cluster
//! therefore counts as idle when no node has changed for a while. That wait is short if the rings
//! are those that the network allows. Otherwise the wait is longer than any timeout that may still
//! change them.
//!
//! For example, with a token timeout of 3 s and a consensus timeout of 3.6 s:
//!
//! ```text
//!  0.0 s  a step kills node 3; nodes 1 and 2 still list it     Mismatched: wait up to 16.2 s
//!  6.6 s  nodes 1 and 2 form a new ring, and synchronize       Changing: never idle
//!  6.7 s  both nodes report the new ring                       Matching: wait 0.4 s
//!  7.1 s  the cluster is idle
//! ```
//!
//! A cluster may also never stop changing, for example under packet loss. It then counts as idle
//! after [`ROUNDS`] times the longest wait, so that the scenario continues.
//!
//! The code calls a cluster *quiet* if it has been unchanged for long enough, and *overdue* if it
//! has used up its time without ever being quiet. It is *idle* if it is either. A *step* is an
//! operation of the scenario, and a *change* is a new state that a node reports, or the exit of its
//! corosync.

use std::time::Duration;

use quorate_conf::ClusterConfig;

/// The time for which no node may change before the rings count as final, if they are those that
/// the network allows.
const QUIET_TIME: Duration = Duration::from_millis(400);

/// The time that knet needs to notice that a link works. It comes on top of the timeouts of the
/// membership protocol.
const LINK_UP: Duration = Duration::from_secs(3);

/// The time after a step at which a cluster is overdue, as a multiple of [`longest_wait`].
const ROUNDS: u32 = 5;

/// How the rings that the nodes report compare with the rings that the network allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RingState {
    /// A node is starting, stopping or synchronizing, so it is too early to compare.
    Changing,
    /// Nodes that reach each other are in different rings, a ring has nodes that cannot reach each
    /// other, or a quorum device has not cast the vote that it should.
    Mismatched,
    /// The rings match the network, but may not last, because the scenario blocks some directions
    /// or drops packets at random. A node may already be forming the next ring without having
    /// reported anything yet.
    Lossy,
    /// Each ring consists of exactly the nodes that reach each other.
    Matching,
}

/// Tracks the last step and the last change, to decide whether the cluster is idle. All times count
/// from the start of the cluster.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Stability {
    step_at: Duration,
    /// Whether the last step may have effects that show only after one of corosync's timeouts, as a
    /// killed node does.
    has_timeouts: bool,
    /// The time of the last step or change.
    changed_at: Duration,
    /// Whether the cluster has been quiet at least once since the last step.
    was_quiet: bool,
}

impl Stability {
    /// Records a step, which restarts the wait for the cluster to become quiet. `was_idle` says
    /// whether the wait after the previous step was over; if not, that step's timeouts may still be
    /// running too.
    pub(crate) fn step(&mut self, now: Duration, has_timeouts: bool, was_idle: bool) {
        let has_timeouts = has_timeouts || (self.has_timeouts && !was_idle);
        *self = Self {
            step_at: now,
            has_timeouts,
            changed_at: now,
            was_quiet: false,
        };
    }

    /// Records a change, which restarts the wait for the cluster to become quiet.
    pub(crate) fn changed(&mut self, now: Duration) {
        self.changed_at = now;
    }

    /// Notes whether the cluster is quiet. If it changes again afterwards, it gets a new time
    /// limit.
    pub(crate) fn observe(&mut self, now: Duration, rings: RingState, config: &ClusterConfig) {
        if self.is_quiet(now, rings, config) {
            self.was_quiet = true;
        } else if self.was_quiet {
            // The cluster changes by itself, or because of a program. Treat that like a step.
            self.step(now, false, true);
        }
    }

    /// Returns the time of the last step or change.
    pub(crate) fn changed_at(&self) -> Duration {
        self.changed_at
    }

    pub(crate) fn is_idle(&self, now: Duration, rings: RingState, config: &ClusterConfig) -> bool {
        self.is_quiet(now, rings, config) || self.is_overdue(now, config)
    }

    /// Returns whether the scenario continues although the nodes are still changing.
    pub(crate) fn has_given_up(
        &self,
        now: Duration,
        rings: RingState,
        config: &ClusterConfig,
    ) -> bool {
        self.is_overdue(now, config) && !self.is_quiet(now, rings, config)
    }

    fn is_quiet(&self, now: Duration, rings: RingState, config: &ClusterConfig) -> bool {
        let quiet = match rings {
            RingState::Changing => Duration::MAX,
            RingState::Mismatched => longest_wait(config),
            RingState::Lossy => detection_time(config) + QUIET_TIME + vote_delay(config),
            RingState::Matching if !self.has_timeouts => QUIET_TIME,
            // No node has changed since the step, but the loss of a token may not have shown yet.
            RingState::Matching if self.changed_at == self.step_at => {
                detection_time(config) + QUIET_TIME + vote_delay(config)
            }
            RingState::Matching => QUIET_TIME + vote_delay(config),
        };
        now.saturating_sub(self.changed_at) >= quiet
    }

    fn is_overdue(&self, now: Duration, config: &ClusterConfig) -> bool {
        let end = self.step_at + ROUNDS * longest_wait(config);
        now >= end && !self.was_quiet
    }
}

/// Returns the time that corosync needs to notice a lost node and to form a ring without that node.
fn detection_time(config: &ClusterConfig) -> Duration {
    config.timing().token + config.timing().consensus
}

/// Returns for how long votes may still change after the last ring has formed: the timeout of a
/// quorum device or the window of `last_man_standing`, whichever is longer, or zero if neither is
/// configured.
fn vote_delay(config: &ClusterConfig) -> Duration {
    let keys = config.keys();
    let milliseconds =
        |key, default| Duration::from_millis(keys.u32(key).unwrap_or(default).into());
    let has_device = keys.str("quorum.device.model").is_some();
    let device = has_device.then(|| config.heartbeat().device_timeout());
    let window = keys.u8("quorum.last_man_standing").filter(|on| *on != 0);
    let window =
        window.map(|_| milliseconds("quorum.last_man_standing_window", 10_000) + QUIET_TIME);
    device.max(window).unwrap_or_default()
}

/// Returns for how long the nodes must be unchanged before any timeout of corosync that could still
/// change a ring or a vote has surely expired.
fn longest_wait(config: &ClusterConfig) -> Duration {
    2 * detection_time(config) + LINK_UP + vote_delay(config)
}
