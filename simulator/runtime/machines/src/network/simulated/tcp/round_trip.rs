//! Derives a socket's first retry from its round trips, as Linux does; see RFC 6298.
//!
//! A round trip seems to take seconds if a SYN has waited for ARP, or if a fault has dropped only the
//! acknowledgements. The socket is then slow to repeat its data for some time.

use std::time::Duration;

use crate::network::timers::{FIRST_RETRY, NOMINAL_RETRY};

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RoundTrip {
    mean: Duration,
    /// Four times the mean deviation.
    deviation: Duration,
    /// The recent maximum of that.
    margin: Duration,
}

impl RoundTrip {
    pub(super) fn of_handshake(time: Duration) -> Self {
        Self {
            mean: time,
            deviation: time * 2,
            margin: time * 2,
        }
    }

    pub(super) fn add(&mut self, time: Duration) {
        let (error, usual) = (time.abs_diff(self.mean), self.deviation / 4);
        self.deviation = if time < self.mean && error > usual {
            // A sudden fall must not raise the margin much.
            self.deviation + (error - usual) / 8
        } else {
            self.deviation + error - usual
        };
        self.mean = (self.mean * 7 + time) / 8;
        self.margin = self.deviation.max((self.margin * 3 + self.deviation) / 4);
    }

    pub(super) fn first_retry(&self) -> Duration {
        FIRST_RETRY.max(self.mean + self.margin.max(NOMINAL_RETRY))
    }

    /// Returns after what time a socket probes for this many unacknowledged segments. Several are
    /// normally probed at once, which changes nothing.
    pub(super) fn tail_probe(&self, segments: usize) -> Option<Duration> {
        let two_trips = self.mean * 2;
        if segments == 1 {
            Some(self.first_retry().min(two_trips + FIRST_RETRY))
        } else {
            (two_trips > FIRST_RETRY).then(|| self.first_retry().min(two_trips))
        }
    }
}
