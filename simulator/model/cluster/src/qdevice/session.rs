//! The connection between a quorum device and `corosync-qnetd`, which each end gives up when the other is silent.

use std::time::Duration;

use quorate_conf::Heartbeat;

/// What keeps messages from passing.
#[derive(Clone, Copy, Debug)]
pub(super) struct Obstacles {
    /// Whether packets are dropped, or the node has no power.
    pub(super) is_cut: bool,
    /// From when the device does nothing, because it hangs or waits for its paused corosync.
    pub(super) blocked_from: Option<Duration>,
}

/// One end has given the other up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Loss {
    OfDevice,
    OfServer,
}

/// A connection that at least one end has.
#[derive(Clone, Copy, Debug)]
pub(super) struct Session {
    heartbeat: Heartbeat,
    /// The echo requests count from here.
    opened_at: Duration,
    /// When the server last got another message.
    pub(super) reported_at: Duration,
    pub(super) has_server: bool,
    pub(super) has_device: bool,
    /// When each end gives the other up, while that is silent.
    server_deadline: Option<Duration>,
    device_deadline: Option<Duration>,
    /// Whether a report or a vote waits for the end of a silence.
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

    /// Whether messages pass in both directions.
    pub(super) fn works(&self) -> bool {
        self.has_server && self.has_device && self.server_deadline.is_none()
    }

    /// When an end gives the other up, unless an obstacle ends before.
    pub(super) fn deadline(&self) -> Option<Duration> {
        self.server_deadline
            .into_iter()
            .chain(self.device_deadline)
            .min()
    }

    /// Follows the obstacles and the time. Call it again after a loss.
    pub(super) fn update(&mut self, now: Duration, obstacles: Obstacles) -> Option<Loss> {
        let Obstacles {
            is_cut,
            blocked_from,
        } = obstacles;
        let silent_from = if is_cut || !self.has_device {
            Some(now)
        } else {
            blocked_from
        };
        let of_server =
            |from| self.last_echo(from).max(self.reported_at) + self.heartbeat.server_timeout();
        let of_server = if self.has_server {
            silent_from.map(of_server)
        } else {
            None
        };
        let notices = self.has_device && blocked_from.is_none();
        let of_device =
            (notices && is_cut).then(|| self.last_echo(now) + self.heartbeat.device_timeout());
        // A silence that continues has its deadline already.
        let earlier = |new: Option<Duration>, old: Option<Duration>| {
            Some(new?.min(old.unwrap_or(Duration::MAX)))
        };
        self.server_deadline = earlier(of_server, self.server_deadline);
        self.device_deadline = earlier(of_device, self.device_deadline);

        let is_closed_by_device = !self.has_device && !is_cut;
        if self.has_server
            && (is_closed_by_device || self.server_deadline.is_some_and(|at| at <= now))
        {
            self.has_server = false;
            return Some(Loss::OfDevice);
        }
        let is_closed_by_server = !self.has_server && !is_cut;
        if notices && (is_closed_by_server || self.device_deadline.is_some_and(|at| at <= now)) {
            self.has_device = false;
            return Some(Loss::OfServer);
        }
        None
    }

    fn last_echo(&self, time: Duration) -> Duration {
        let since =
            time.saturating_sub(self.opened_at).as_micros() % self.heartbeat.interval.as_micros();
        time.saturating_sub(Duration::from_micros(since as u64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The losses with their seconds, for a heartbeat of 8 s from 0 on and these obstacles from 10 s up to `end`.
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
