//! Models the timeouts of the connection between a quorum device and `corosync-qnetd`.
//!
//! The device sends an echo request once per heartbeat, and each end gives the other up after a
//! silence. The two ends do so at different times, so for a while only one end may have the
//! connection. The echoes are not simulated as events. When a silence begins, the session computes
//! the time of the last echo, and from that both deadlines.
//!
//! For example, with a heartbeat of 8 s:
//!
//! ```text
//!  8 s  the last echo passes
//! 10 s  the network is cut
//! 20 s  the server gives the device up, 1.5 heartbeats after the last echo
//! 24 s  the device gives the server up, 2 heartbeats after the last echo
//! ```

use std::time::Duration;

use quorate_conf::Heartbeat;

/// The conditions that keep messages from passing between the device and the server.
#[derive(Clone, Copy, Debug)]
pub(super) struct Obstacles {
    /// Whether the network is partitioned, or the device's node has no power.
    pub(super) is_cut: bool,
    /// The time from which the device neither sends nor reads messages, because it hangs or waits
    /// for its paused corosync. `None` if the device runs normally.
    pub(super) blocked_from: Option<Duration>,
}

/// Says which end has just lost the other, and so has closed the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Loss {
    /// The server has closed its end, because the device has fallen silent or has closed its own
    /// end.
    OfDevice,
    /// The device has closed its end, because the server has fallen silent or has closed its own
    /// end.
    OfServer,
}

/// The connection between one device and the server, which exists for as long as at least one end
/// keeps it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Session {
    heartbeat: Heartbeat,
    /// When the connection counts as established. The device sends its echo requests at whole
    /// heartbeat intervals from this time.
    opened_at: Duration,
    /// When the server last received a report, such as a new ring. Echo requests do not count.
    pub(super) reported_at: Duration,
    /// Whether the server's end is still open.
    pub(super) has_server: bool,
    /// Whether the device's end is still open.
    pub(super) has_device: bool,
    /// When the server will give the device up. `None` while the device's messages arrive.
    server_deadline: Option<Duration>,
    /// When the device will give the server up. `None` while packets pass, and while the device is
    /// blocked and so notices nothing.
    device_deadline: Option<Duration>,
    /// Whether a report or a vote was lost while the session did not work. If so, the device sends
    /// its whole state again when the session recovers.
    pub(super) is_behind: bool,
}

impl Session {
    pub(super) fn new(heartbeat: Heartbeat, opened_at: Duration, now: Duration) -> Self {
        Self {
            heartbeat,
            opened_at,
            reported_at: now,
            has_server: true,
            has_device: true,
            server_deadline: None,
            device_deadline: None,
            is_behind: false,
        }
    }

    /// Returns whether messages pass in both directions.
    pub(super) fn works(&self) -> bool {
        self.has_server && self.has_device && self.server_deadline.is_none()
    }

    /// Returns the earliest time at which one end will give the other up, or `None` if no timeout
    /// is running.
    pub(super) fn deadline(&self) -> Option<Duration> {
        self.server_deadline
            .into_iter()
            .chain(self.device_deadline)
            .min()
    }

    /// Recomputes the deadlines from the present `obstacles`. Returns a loss if one end closes the
    /// connection `now`. The other end may follow at once, so call this again after a loss.
    pub(super) fn update(&mut self, now: Duration, obstacles: Obstacles) -> Option<Loss> {
        let Obstacles {
            is_cut,
            blocked_from,
        } = obstacles;
        // The server's timeout runs from the last echo or report before the device fell silent.
        let silent_from = if is_cut || !self.has_device {
            Some(now)
        } else {
            blocked_from
        };
        let server_gives_up = silent_from.filter(|_| self.has_server).map(|from| {
            let last_heard = self.last_echo(from).max(self.reported_at);
            last_heard + self.heartbeat.server_timeout()
        });
        // A device that hangs or waits for its corosync notices nothing until it continues.
        let notices = self.has_device && blocked_from.is_none();
        let device_gives_up =
            (notices && is_cut).then(|| self.last_echo(now) + self.heartbeat.device_timeout());
        self.server_deadline = next_deadline(self.server_deadline, server_gives_up);
        self.device_deadline = next_deadline(self.device_deadline, device_gives_up);

        // An end also learns that the other end has closed the connection, unless packets are cut.
        let is_due = |deadline: Option<Duration>| deadline.is_some_and(|at| at <= now);
        let is_closed_by_device = !self.has_device && !is_cut;
        if self.has_server && (is_closed_by_device || is_due(self.server_deadline)) {
            self.has_server = false;
            return Some(Loss::OfDevice);
        }
        let is_closed_by_server = !self.has_server && !is_cut;
        if notices && (is_closed_by_server || is_due(self.device_deadline)) {
            self.has_device = false;
            return Some(Loss::OfServer);
        }
        None
    }

    /// Returns the time of the last echo request at or before `time`.
    fn last_echo(&self, time: Duration) -> Duration {
        let since =
            time.saturating_sub(self.opened_at).as_micros() % self.heartbeat.interval.as_micros();
        time.saturating_sub(Duration::from_micros(since as u64))
    }
}

/// Combines the `old` deadline of one end with the `new` deadline that the present obstacles give.
/// A silence that continues keeps its earlier deadline, and a silence that has ended has none.
fn next_deadline(old: Option<Duration>, new: Option<Duration>) -> Option<Duration> {
    let new = new?;
    Some(old.map_or(new, |old| old.min(new)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the losses of a session, each with its second. The heartbeat is 8 s, counted from 0,
    /// and the obstacles last from 10 s up to `end`.
    fn losses(obstacles: Obstacles, end: u64) -> Vec<(Loss, u64)> {
        let [interval, poll] = [8, 5].map(Duration::from_secs);
        let mut session =
            Session::new(Heartbeat { interval, poll }, Duration::ZERO, Duration::ZERO);
        let none = Obstacles {
            is_cut: false,
            blocked_from: None,
        };
        let mut losses = Vec::new();
        for now in 10..60 {
            let obstacles = if now < end { obstacles } else { none };
            while let Some(loss) = session.update(Duration::from_secs(now), obstacles) {
                losses.push((loss, now));
            }
        }
        losses
    }

    #[test]
    fn cut_session_is_lost_by_server_and_then_by_device() {
        let cut = Obstacles {
            is_cut: true,
            blocked_from: None,
        };
        assert_eq!(losses(cut, 19), []);
        assert_eq!(
            losses(cut, 22),
            [(Loss::OfDevice, 20), (Loss::OfServer, 22)]
        );
        assert_eq!(
            losses(cut, 50),
            [(Loss::OfDevice, 20), (Loss::OfServer, 24)]
        );
    }

    #[test]
    fn blocked_device_notices_loss_when_it_continues() {
        let blocked = Obstacles {
            is_cut: false,
            blocked_from: Some(Duration::from_secs(17)),
        };
        assert_eq!(
            losses(blocked, 50),
            [(Loss::OfDevice, 28), (Loss::OfServer, 50)]
        );
    }
}
