//! Lets SIGTERM and SIGINT end a long wait inside the guard.
//!
//! A library must install no signal handler, and cannot tell that one of the program's has run. So
//! the waiting thread takes these signals itself, and sends them again afterwards. The kernel offers
//! a signal to the main thread first. A wait in another thread therefore misses a signal that the
//! main thread catches.

use crate::signal_mask::{self, Mask};
use crate::signals::blocks_signals;
use libc::c_int;
use std::time::Duration;
use std::{mem, ptr};

const SIGNALS: [c_int; 2] = [libc::SIGTERM, libc::SIGINT];

/// Watches for SIGTERM and SIGINT. Except for [`Self::before_guard`], the methods need the guard.
#[derive(Debug)]
pub struct StopSignals {
    /// The signals that the program itself has blocked, until the first wait. One that is pending
    /// then may be the very reason for the wait, so it does not count.
    blocked: Mask,
    /// The signals that the waits have taken from the program.
    taken: Mask,
    has_arrived: bool,
}

impl StopSignals {
    /// Must be called just before the guard is entered, while the signal mask is the program's.
    #[inline(always)]
    pub fn before_guard() -> Self {
        // Unless the guard blocks signals, only the program's own mask can keep one pending.
        let blocked = if blocks_signals() {
            signal_mask::current()
        } else {
            Mask::MAX
        };
        Self {
            blocked,
            taken: 0,
            has_arrived: false,
        }
    }

    /// Sleeps until one of the signals arrives that the program does not ignore, at most for `time`.
    /// Returns at once if a sandbox refuses the system call.
    pub fn wait(&mut self, time: Duration) {
        for signal in members(mem::take(&mut self.blocked)) {
            self.take([signal], Duration::ZERO);
        }
        self.has_arrived |= self.take(SIGNALS.into_iter().filter(|&it| !is_ignored(it)), time);
    }

    /// Returns whether a wait has met one of the signals.
    pub fn has_arrived(&self) -> bool {
        self.has_arrived
    }

    /// Sends the signals that the waits have taken to the process again.
    pub fn pass_on(&mut self) {
        for signal in members(mem::take(&mut self.taken)) {
            // SAFETY: neither function takes a pointer.
            unsafe { libc::kill(libc::getpid(), signal) };
        }
    }

    /// Waits at most for `time` until one of `signals` is pending. Returns whether it has taken one.
    fn take(&mut self, signals: impl IntoIterator<Item = c_int>, time: Duration) -> bool {
        let limit = libc::timespec {
            tv_sec: time.as_secs() as _,
            tv_nsec: time.subsec_nanos() as _,
        };
        // SAFETY: a set of zeros is empty, and the other pointers are NULL or refer to local values.
        let signal = unsafe {
            let mut set = mem::zeroed();
            for signal in signals {
                libc::sigaddset(&raw mut set, signal);
            }
            libc::sigtimedwait(&raw const set, ptr::null_mut(), &raw const limit)
        };
        if signal > 0 {
            self.taken |= bit(signal);
        }
        signal > 0
    }
}

fn bit(signal: c_int) -> Mask {
    1 << (signal - 1)
}

/// Returns those of [`SIGNALS`] that `mask` contains.
fn members(mask: Mask) -> impl Iterator<Item = c_int> {
    SIGNALS.into_iter().filter(move |&it| mask & bit(it) != 0)
}

fn is_ignored(signal: c_int) -> bool {
    // SAFETY: zeros are a valid action, and without a new action the call only fills in the old one.
    unsafe {
        let mut action: libc::sigaction = mem::zeroed();
        libc::sigaction(signal, ptr::null(), &raw mut action);
        action.sa_sigaction == libc::SIG_IGN
    }
}
