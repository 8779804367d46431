//! Gives a socket the receive buffer that it would have on Linux, by narrowing the windows it offers.
//!
//! Linux begins with a small buffer, and enlarges it for a program that reads a fast stream. It does
//! so by measured times, with which no seed would repeat. So the kernel's buffer is large from the
//! start, and the peer is shown only a part of it until the program has read such a stream.

use std::time::Duration;

use super::is_after;

/// The bytes that fit into a buffer of Linux's default size.
pub(super) const USUAL_SIZE: u32 = 124 << 10;

/// The unread bytes that a receiver takes until its program reads fast. What exceeds Linux's makes up
/// for the writer's buffer, which holds less here.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::network::simulated) struct Capacities {
    /// BBR enlarges the writer's buffer even for a slow stream.
    slow: u32,
    fast: u32,
}

impl Capacities {
    pub(in crate::network::simulated) const RENO: Self = Self {
        slow: USUAL_SIZE,
        fast: USUAL_SIZE,
    };
    pub(in crate::network::simulated) const BBR: Self = Self {
        slow: 4 * USUAL_SIZE,
        fast: 2 * USUAL_SIZE,
    };
    /// For a connection whose segment size is limited, so that the writer's buffer hardly grows.
    pub(super) const LIMITED: Self = Self {
        slow: 4 * USUAL_SIZE,
        fast: 4 * USUAL_SIZE,
    };
}

/// A stream is fast if this much arrives within that time.
const BURST: u32 = 32 << 10;
const BURST_TIME: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug)]
pub(super) struct Buffer {
    /// The most unread bytes, or `None` if only the kernel limits them.
    size: Option<u32>,
    /// The size from when the stream is fast.
    fast_size: u32,
    grows: bool,
    /// The sequence number up to which the program is known to have read.
    read: u32,
    /// The sequence number up to which the stream had arrived at the last window.
    arrived: u32,
    /// When the latest measurement of the stream's speed began, and at which sequence number.
    measured: (Duration, u32),
    /// The sequence number at which the stream first became fast.
    fast_from: Option<u32>,
    /// The end of the last window that the peer was shown, if that was narrower than the kernel's.
    pub(super) narrowed_to: Option<u32>,
}

impl Buffer {
    /// `first` is the sequence number of the peer's first byte.
    pub(super) fn new(capacities: Capacities, first: u32, now: Duration) -> Self {
        Self {
            size: Some(capacities.slow),
            fast_size: capacities.fast,
            grows: true,
            read: first,
            arrived: first,
            measured: (now, first),
            fast_from: None,
            narrowed_to: None,
        }
    }

    /// Follows `SO_RCVBUF`, which ends the growth. `None` leaves the limit to the kernel.
    pub(super) fn fix(&mut self, size: Option<u32>) {
        (self.size, self.grows) = (size, false);
    }

    pub(super) fn grow(&mut self) {
        if self.grows {
            self.size = None;
        }
    }

    /// Returns the window that the peer is to see in place of `offered`. `unread` asks the kernel, and
    /// has no answer for a socket that needs no narrowing.
    pub(super) fn window(
        &mut self,
        acknowledged: u32,
        offered: u16,
        unread: impl FnOnce() -> Option<u32>,
        now: Duration,
    ) -> u16 {
        if now > self.measured.0 + BURST_TIME {
            self.measured = (now, self.arrived);
        }
        self.arrived = acknowledged;
        if self.fast_from.is_none() && is_after(acknowledged, self.measured.1.wrapping_add(BURST)) {
            self.fast_from = Some(self.measured.1);
            if self.grows && self.size.is_some() {
                self.size = Some(self.fast_size);
            }
        }
        if self.room(acknowledged) < offered {
            match unread().map(|unread| acknowledged.wrapping_sub(unread)) {
                Some(read) if is_after(read, self.read) => self.read = read,
                Some(_) => {}
                None => self.size = None,
            }
            if (self.fast_from).is_some_and(|from| is_after(self.read, from.wrapping_add(BURST))) {
                self.grow();
            }
        }
        let window = self.room(acknowledged).min(offered);
        self.narrowed_to = (window < offered).then(|| acknowledged.wrapping_add(window.into()));
        window
    }

    fn room(&self, acknowledged: u32) -> u16 {
        let unread = (acknowledged.wrapping_sub(self.read) as i32).max(0) as u32;
        let room = self
            .size
            .map_or(u32::MAX, |size| size.saturating_sub(unread));
        room.try_into().unwrap_or(u16::MAX)
    }
}
