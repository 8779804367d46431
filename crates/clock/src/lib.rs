//! The interface between a simulated cluster's clock and the programs in it.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! **Context.** The clocks and timeouts of programs have to follow virtual time, through fork, exec, threads, signals
//! and PID namespaces. Only the simulation knows when the next event is due.
//!
//! **Decision.** The cluster's directory has two files. Programs map [`PAGE`], which contains the [time](ClockPage),
//! read-only. [`SOCKET`] accepts a connection for each wait: the program sends a [`Request`] with the deadline, and
//! blocks without a timeout until this connection or what it waits for is ready. The simulation writes a byte
//! when virtual time has reached the deadline. [Timers](timers), which outlive the call that starts them, have other messages.
//!
//! **Consequence.** The kernel closes the connection when the thread leaves the wait or the process exits, so that
//! nothing has to be cleaned up, and it attests the process (`SO_PEERCRED`). A program has an additional descriptor only
//! while it waits. If the connection closes without a byte, the simulation has ended, and the program continues
//! in real time.
#![no_std]
#![forbid(unsafe_code)]

pub mod programs;
pub mod timers;

use core::sync::atomic::{AtomicU64, Ordering};

/// The name of the file with the [`ClockPage`].
pub const PAGE: &str = "clock";

/// The name of the `SOCK_SEQPACKET` socket that accepts a connection for each wait.
pub const SOCKET: &str = "timers";

/// The first message of a broker connection to [`SOCKET`], which a program opens before it loses access to the directory.
/// Each further message has one end of a socket pair as `SCM_RIGHTS`, which the simulation takes as a new connection.
pub const BROKER: &[u8] = b"broker";

/// The current virtual time.
///
/// Programs may read it while the simulation writes. Therefore there are two copies: the simulation writes the first
/// one first, a program reads the second one first, and equal copies are a valid time.
#[derive(Debug, Default)]
#[repr(C)]
pub struct ClockPage {
    /// Virtual nanoseconds since the start of the cluster.
    pub time: AtomicU64,
    /// The second copy.
    pub time_again: AtomicU64,
    /// `CLOCK_MONOTONIC` at virtual time 0, in nanoseconds.
    pub monotonic: AtomicU64,
    /// `CLOCK_REALTIME` at virtual time 0, in nanoseconds.
    pub realtime: AtomicU64,
    /// 0 unless programs run in lockstep. Then it changes before and after events that are to arrive together, and is odd
    /// in between.
    pub batches: AtomicU64,
}

/// Attempts to read two equal copies. A simulation that was killed between its writes leaves different ones.
const READS: u32 = 1000;

impl ClockPage {
    /// The virtual time in nanoseconds.
    #[must_use]
    pub fn now(&self) -> u64 {
        let mut time = 0;
        for _ in 0..READS {
            let again = self.time_again.load(Ordering::Acquire);
            time = self.time.load(Ordering::Acquire);
            if time == again {
                break;
            }
        }
        time
    }

    /// The content of the file.
    #[must_use]
    pub fn to_bytes(&self) -> [u8; size_of::<Self>()] {
        let words = [
            &self.time,
            &self.time_again,
            &self.monotonic,
            &self.realtime,
            &self.batches,
        ];
        let mut bytes = [0; size_of::<Self>()];
        for (slot, word) in bytes.chunks_exact_mut(8).zip(words) {
            slot.copy_from_slice(&word.load(Ordering::Relaxed).to_ne_bytes());
        }
        bytes
    }
}

/// Kinds of requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u32)]
pub enum RequestKind {
    /// Send a byte at the deadline, which wakes the thread.
    Wait = 1,
    /// Send a byte at the deadline, which the thread polls for after each [slice](slice_ns). Time stops until it has noticed it.
    SlicedWait = 2,
    /// As [`Self::SlicedWait`], for a thread that would read the clock or poll in a loop instead of waiting.
    BusyWait = 3,
}

/// The deadline of a timer that is not running.
pub const NEVER: u64 = u64::MAX;

/// The interval in real nanoseconds at which a thread that cannot wait for the socket checks the time at first.
pub const SLICE_NS: u64 = 1_000_000;

/// The longest such interval.
pub const LONGEST_SLICE_NS: u64 = 64 * SLICE_NS;

/// The length of the next slice of a wait that began at the real time `start`, by `CLOCK_MONOTONIC`.
///
/// Time advances only if no thread runs while the simulation examines all of them, which many threads that poll would
/// prevent. So slices double whenever a wait has lasted four times as long, and those of all threads end together.
#[must_use]
pub fn slice_ns(start: u64, now: u64) -> u64 {
    let waited = now.saturating_sub(start) / (4 * SLICE_NS);
    let period = (SLICE_NS << (waited.max(1).ilog2() / 2)).min(LONGEST_SLICE_NS);
    period - now % period
}

/// A program's message. Times are virtual nanoseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Request {
    /// What is requested.
    pub kind: RequestKind,
    /// The id of the thread, in its own PID namespace.
    pub thread: u32,
    /// When the wait ends.
    pub deadline: u64,
}

impl Request {
    /// The size of a message.
    pub const LEN: usize = 16;

    /// The message.
    #[must_use]
    pub fn to_bytes(self) -> [u8; Self::LEN] {
        let words = [
            self.kind as u64 | u64::from(self.thread) << 32,
            self.deadline,
        ];
        let mut bytes = [0; Self::LEN];
        for (slot, word) in bytes.chunks_exact_mut(8).zip(words) {
            slot.copy_from_slice(&word.to_le_bytes());
        }
        bytes
    }

    /// Reads a message; `None` if it is malformed.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let bytes: &[u8; Self::LEN] = bytes.try_into().ok()?;
        let word = |at: usize| Some(u64::from_le_bytes(bytes.get(at..at + 8)?.try_into().ok()?));
        let start = word(0)?;
        Some(Self {
            kind: match start as u32 {
                1 => RequestKind::Wait,
                2 => RequestKind::SlicedWait,
                3 => RequestKind::BusyWait,
                _ => return None,
            },
            thread: (start >> 32) as u32,
            deadline: word(8)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_survives_encoding() {
        let request = Request {
            kind: RequestKind::SlicedWait,
            thread: 7,
            deadline: u64::MAX - 1,
        };
        assert_eq!(Request::from_bytes(&request.to_bytes()), Some(request));
        assert_eq!(Request::from_bytes(&[0; Request::LEN]), None);
        assert_eq!(Request::from_bytes(&request.to_bytes()[1..]), None);
    }

    #[test]
    fn slices_grow_and_end_together() {
        let end = |start, now| (now + slice_ns(start * SLICE_NS, now)) / SLICE_NS;
        let now = 128_000 * SLICE_NS + 7;
        assert_eq!(end(128_000, now), 128_001);
        assert_eq!(end(127_984, now), 128_002);
        assert_eq!(end(126_000, now), 128_016);
        assert_eq!(end(126_000, now + 15 * SLICE_NS), 128_016);
        assert_eq!(end(0, now), 128_064);
    }

    #[test]
    fn page_is_written_as_it_is_read() {
        let page = ClockPage::default();
        page.time.store(5, Ordering::Relaxed);
        page.realtime.store(9, Ordering::Relaxed);
        let bytes = page.to_bytes();
        assert_eq!((bytes[0], bytes[24], bytes.len()), (5, 9, 40));
    }
}
