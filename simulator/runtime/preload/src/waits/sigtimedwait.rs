//! Interposes `sigtimedwait`, so that its timeout runs in virtual time.
//!
//! The thread polls a signalfd for the same signals together with the simulator's socket, and then
//! takes the signal without blocking.

use std::ffi::c_void;

use libc::{c_int, siginfo_t, sigset_t, timespec};

use crate::scheduling::poller::signalfd;
use crate::scheduling::wait::readable;
use crate::support::cleanup::with_cleanup;
use crate::support::errno::{errno, fail};
use crate::support::fd;
use crate::support::interpose::interpose;
use crate::time::clock::{Clock, timespec_of};
use crate::timers::overruns;
use crate::waits::poll::poll_wait;

interpose! {
    missing fail(libc::ENOSYS);

    fn sigtimedwait(set: *const sigset_t, info: *mut siginfo_t, timeout: *const timespec) -> c_int {
        let clock = Clock::regained()?;
        let original = sigtimedwait::original()?;
        // This calls the original, and adds the overrun count to a timer's signal.
        // SAFETY: `set` and `info` are the program's arguments for `sigtimedwait`, and `timeout` is
        // null or a local value.
        let take_signal = |timeout: *const timespec| unsafe {
            overruns::fill_in(original(set, info, timeout), info)
        };
        // Without a timeout, the thread can block in the kernel.
        if timeout.is_null() {
            return Some(crate::waits::unannounced::call(|| take_signal(timeout)));
        }
        // SAFETY: the program passes a valid `timespec`.
        let timeout_ns = unsafe { clock.timeout_at(timeout) }?;
        // SAFETY: the mask is null.
        let wait = unsafe { poll_wait(clock, "sigtimedwait", timeout_ns, std::ptr::null()) };
        // The wait alternates between `attempt`, which takes a pending signal, and `block`.
        let attempt = || {
            let signal = take_signal(&timespec_of(0));
            (signal >= 0 || errno() != libc::EAGAIN).then_some(signal)
        };
        // A signalfd is readable while one of the signals is pending, and polling does not take it.
        let block = |socket, timeout| {
            let open = signalfd::original();
            // SAFETY: `set` is the program's signal set, which the kernel has just accepted in the
            // attempt.
            let signal_fd = open.map_or(-1, |open| unsafe { open(-1, set, libc::SFD_CLOEXEC) });
            let poll = || wait.poll(readable(signal_fd), socket, timeout);
            with_cleanup(close, signal_fd as usize as *mut c_void, poll)
        };
        match wait.until(attempt, block) {
            Ok(signal) => Some(signal),
            Err(libc::ETIMEDOUT) => Some(fail(libc::EAGAIN)),
            Err(error) => Some(fail(error)),
        }
    }
}

/// Closes the temporary signalfd. This is a cleanup handler, whose argument is the descriptor's
/// number.
extern "C-unwind" fn close(descriptor: *mut c_void) {
    fd::close(descriptor as usize as c_int);
}
