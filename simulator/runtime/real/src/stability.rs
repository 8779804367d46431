//! Decides when a real cluster has finished reacting to a step.
//!
//! No daemon says that. So the cluster counts as idle when its nodes have not changed for a while: briefly if their rings
//! are those that the network allows, and otherwise for longer than any timeout that may still change them.

use std::time::Duration;

use quorate_conf::ClusterConfig;

/// The time without a change after which rings that fit the network are final.
const QUIET_TIME: Duration = Duration::from_millis(400);

/// What knet needs to find a link working, beyond totem's timeouts.
const LINK_UP: Duration = Duration::from_secs(3);

/// How many of the longest waits a cluster gets to stop changing.
const ROUNDS: u32 = 5;

/// What the nodes look like.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RingState {
    /// A node is starting, stopping or synchronizing.
    Changing,
    /// Nodes that reach each other are in different rings, or the reverse.
    Mismatched,
    /// The rings fit, but some packets pass between them, after which a node may be forming the next one unseen.
    Lossy,
    Matching,
}

/// The times, since the start, that matter.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Stability {
    step_at: Duration,
    /// Whether the step may have effects that show only after a timeout.
    has_timeouts: bool,
    changed_at: Duration,
    was_quiet: bool,
}

impl Stability {
    pub(crate) fn step(&mut self, now: Duration, has_timeouts: bool, was_idle: bool) {
        let has_timeouts = has_timeouts || (self.has_timeouts && !was_idle);
        *self = Self {
            step_at: now,
            has_timeouts,
            changed_at: now,
            was_quiet: false,
        };
    }

    pub(crate) fn changed(&mut self, now: Duration) {
        self.changed_at = now;
    }

    /// Gives a cluster that changes after it was idle its time anew.
    pub(crate) fn observe(&mut self, now: Duration, rings: RingState, config: &ClusterConfig) {
        if self.is_quiet(now, rings, config) {
            self.was_quiet = true;
        } else if self.was_quiet {
            // It changes by itself, or because a program has made it.
            self.step(now, false, true);
        }
    }

    /// The last step or change.
    pub(crate) fn changed_at(&self) -> Duration {
        self.changed_at
    }

    pub(crate) fn is_idle(&self, now: Duration, rings: RingState, config: &ClusterConfig) -> bool {
        self.is_quiet(now, rings, config) || self.is_overdue(now, config)
    }

    /// Whether it counts as idle only because its time is over.
    pub(crate) fn has_given_up(&self, now: Duration, rings: RingState, config: &ClusterConfig) -> bool {
        self.is_overdue(now, config) && !self.is_quiet(now, rings, config)
    }

    fn is_quiet(&self, now: Duration, rings: RingState, config: &ClusterConfig) -> bool {
        let quiet = match rings {
            RingState::Changing => Duration::MAX,
            RingState::Mismatched => longest_wait(config),
            RingState::Lossy => detection_time(config) + QUIET_TIME + vote_delay(config),
            RingState::Matching if !self.has_timeouts => QUIET_TIME,
            // The loss of a token has not shown yet.
            RingState::Matching if self.changed_at == self.step_at => {
                detection_time(config) + QUIET_TIME + vote_delay(config)
            }
            RingState::Matching => QUIET_TIME + vote_delay(config),
        };
        now.saturating_sub(self.changed_at) >= quiet
    }

    /// Whether the cluster has had all the time that it gets after a step.
    fn is_overdue(&self, now: Duration, config: &ClusterConfig) -> bool {
        let end = self.step_at + ROUNDS * longest_wait(config);
        now >= end && !self.was_quiet
    }
}

fn detection_time(config: &ClusterConfig) -> Duration {
    config.timing().token + config.timing().consensus
}

/// The time for which votes may still change in a stable ring.
fn vote_delay(config: &ClusterConfig) -> Duration {
    let keys = config.keys();
    let milliseconds =
        |key, default| Duration::from_millis(keys.u32(key).unwrap_or(default).into());
    let has_device = keys.str("quorum.device.model").is_some();
    let device = has_device.then(|| config.heartbeat().device_timeout());
    let window = keys.u8("quorum.last_man_standing").filter(|on| *on != 0);
    let window = window.map(|_| milliseconds("quorum.last_man_standing_window", 10_000) + QUIET_TIME);
    device.max(window).unwrap_or_default()
}

fn longest_wait(config: &ClusterConfig) -> Duration {
    2 * detection_time(config) + LINK_UP + vote_delay(config)
}
