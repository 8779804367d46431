//! The times at which Linux repeats a segment, and gives a connection up.

use std::time::Duration;

use quorate_preload_protocol::tcp::Timeouts;

/// The wait before the first repetition of data on a local network, and of a SYN.
pub(super) const FIRST_RETRY: Duration = Duration::from_millis(204);
pub(super) const FIRST_SYN_RETRY: Duration = Duration::from_secs(1);
pub(super) const LONGEST_RETRY: Duration = Duration::from_mins(2);
/// The first wait that the kernel assumes when it turns a number of retries into a time.
pub(super) const NOMINAL_RETRY: Duration = Duration::from_millis(200);

/// Returns when a timer of the kernel expires that is set at `start`.
///
/// The kernel rounds a time up to a multiple of its tick, and to a multiple of eight times as much
/// for each further factor of eight in the delay. That decides whether some limits are reached one
/// repetition earlier. The tick is Debian's.
pub(super) fn expiry(start: Duration, delay: Duration) -> Duration {
    const TICK_MS: u128 = 4;
    const STEPS: u128 = 63;
    let mut step = TICK_MS;
    while delay.as_millis() >= STEPS * step {
        step *= 8;
    }
    Duration::from_millis((((start + delay).as_millis() / step + 1) * step) as u64)
}

pub(super) fn doubled(first: Duration, times: u32) -> Duration {
    (first * (1 << times.min(16))).min(LONGEST_RETRY)
}

/// Returns for how long a socket keeps trying with this number of retries.
pub(super) fn patience(first: Duration, retries: u32) -> Duration {
    (0..=retries).map(|times| doubled(first, times)).sum()
}

pub(super) fn user_timeout(timeouts: Timeouts) -> Option<Duration> {
    (timeouts.user_timeout > 0).then(|| Duration::from_millis(timeouts.user_timeout.into()))
}

/// The timer of a socket that waits for an answer, or for its peer's window.
#[derive(Clone, Copy, Debug)]
pub(super) struct Backoff {
    /// The time from which the socket's limits count.
    pub(super) began: Duration,
    /// When the timer was last set.
    pub(super) set_at: Duration,
    pub(super) expiries: u32,
    pub(super) doublings: u32,
}

impl Backoff {
    pub(super) fn new(now: Duration) -> Self {
        Self {
            began: now,
            set_at: now,
            expiries: 0,
            doublings: 0,
        }
    }

    pub(super) fn due(&self, first: Duration, timeouts: Timeouts) -> Duration {
        let left = match user_timeout(timeouts) {
            Some(limit) if self.expiries > 0 => (self.began + limit).saturating_sub(self.set_at),
            _ => Duration::MAX,
        };
        expiry(self.set_at, doubled(first, self.doublings).min(left))
    }

    /// Follows an expiry for a SYN, and returns whether the socket goes on. `linear` is the number
    /// of repetitions before the wait begins to double.
    pub(super) fn retry_syn(&mut self, now: Duration, timeouts: Timeouts, linear: u32) -> bool {
        let retries = timeouts.syn_retries;
        let limit = user_timeout(timeouts).unwrap_or(patience(FIRST_SYN_RETRY, retries));
        let is_over =
            self.expiries >= retries + linear || (self.expiries > 0 && now >= self.began + limit);
        (self.set_at, self.expiries) = (now, self.expiries + 1);
        self.doublings += u32::from(self.expiries > linear);
        !is_over
    }

    /// Follows any other expiry. The limits count from the first.
    pub(super) fn retry(&mut self, now: Duration) {
        if self.expiries == 0 {
            self.began = now;
        }
        (self.set_at, self.expiries) = (now, self.expiries + 1);
        self.doublings += 1;
    }
}
