//! `sigtimedwait`.
//!
//! The thread waits for a signalfd of the same signals and for the simulation's socket, then takes the signal.

use std::ffi::c_void;

use libc::{c_int, siginfo_t, sigset_t, timespec};

use crate::cleanup::with_cleanup;
use crate::clock::{Clock, nanoseconds_at, timespec_of};
use crate::deadline::wait_readable;
use crate::errno::{errno, fail};
use crate::original::interpose;
use crate::{busy_wait, node_socket, overruns};

interpose! {
    missing fail(libc::ENOSYS);

    fn sigtimedwait(set: *const sigset_t, info: *mut siginfo_t, timeout: *const timespec) -> c_int {
        let (clock, original) = (Clock::current()?, sigtimedwait::original()?);
        // SAFETY: the caller's own arguments, but for the time.
        let take = |timeout: *const timespec| unsafe { overruns::complete(original(set, info, timeout), info) };
        if timeout.is_null() {
            return Some(take(timeout));
        }
        // SAFETY: the caller's own argument.
        let limit = unsafe { nanoseconds_at(timeout) }?;
        let deadline = clock.now().saturating_add(limit);
        loop {
            let signal = take(&timespec_of(0));
            if signal >= 0 || errno() != libc::EAGAIN {
                return Some(signal);
            }
            if clock.now() >= deadline {
                if limit == 0 {
                    busy_wait::count(clock);
                }
                return Some(fail(libc::EAGAIN));
            }
            // SAFETY: the caller's own set, which was just accepted.
            let pending = unsafe { libc::signalfd(-1, set, libc::SFD_CLOEXEC) };
            if pending < 0 {
                return Some(take(&clock.until(deadline)));
            }
            let woken = with_cleanup(close, pending as usize as *mut c_void, || {
                wait_readable(clock, pending, deadline, None)
            });
            if woken < 0 {
                return Some(woken);
            }
        }
    }
}

extern "C-unwind" fn close(fd: *mut c_void) {
    node_socket::close(fd as usize as c_int);
}
