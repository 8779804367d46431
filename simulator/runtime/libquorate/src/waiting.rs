//! Describes and performs the waits of libquorate's C functions.
//!
//! A thread may be cancelled, or jump out of a signal handler, while it waits. No destructor would
//! run then, so a [`Wait`] is plain data. [`crate::resumable`] explains how a function waits.

use std::os::fd::{AsFd, AsRawFd};
use std::ptr;
use std::time::Duration;

use libc::{c_int, c_short, nfds_t, pollfd};

// A signal handler or a cancellation may unwind out of `poll`. The libc crate's declaration rules
// that out, so this one replaces it.
unsafe extern "C-unwind" {
    fn poll(fds: *mut pollfd, count: nfds_t, timeout: c_int) -> c_int;
}

/// The arguments for one call of poll(2).
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wait {
    /// Identifies the state, such as an open connection, that a C function has saved for this wait.
    /// The id is that state's address. It is 0 until [`crate::resumable::advance_or_suspend`] has
    /// saved the state.
    pub(crate) id: usize,
    /// The descriptor to poll, or -1 to wait only for the timeout.
    fd: c_int,
    events: c_short,
    /// The timeout in milliseconds, or -1 to wait without a limit.
    timeout: c_int,
}

impl Wait {
    /// Describes a wait until one of the poll `events` occurs on `fd`, or the time `left` has
    /// passed.
    pub(crate) fn until(fd: &impl AsFd, events: c_short, left: Option<Duration>) -> Self {
        Self {
            id: 0,
            fd: fd.as_fd().as_raw_fd(),
            events,
            timeout: left.map_or(-1, milliseconds),
        }
    }

    /// Describes a wait that lasts for `time`, and watches no descriptor.
    pub(crate) fn sleep(time: Duration) -> Self {
        Self {
            id: 0,
            fd: -1,
            events: 0,
            timeout: milliseconds(time),
        }
    }

    /// Blocks until the descriptor is ready or the timeout expires. Returns early if a signal
    /// arrives.
    #[inline(always)]
    pub(crate) fn wait(self) {
        self.poll(self.timeout);
    }

    /// Returns whether the descriptor is ready, without blocking.
    pub(crate) fn is_ready(self) -> bool {
        self.poll(0)
    }

    /// Returns whether the descriptor is ready within `timeout` milliseconds.
    #[inline(always)]
    fn poll(self, timeout: c_int) -> bool {
        let mut entry = pollfd {
            fd: self.fd,
            events: self.events,
            revents: 0,
        };
        // SAFETY: the pointer refers to one writable `pollfd`, and the count is 1.
        unsafe { poll(ptr::from_mut(&mut entry), 1, timeout) != 0 && entry.revents != 0 }
    }
}

/// Converts a time to a timeout for poll(2). Adds a millisecond, so that rounding never ends the
/// wait too early.
fn milliseconds(time: Duration) -> c_int {
    c_int::try_from(time.as_millis() + 1).unwrap_or(c_int::MAX)
}
