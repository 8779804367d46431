//! `epoll_wait` and its variants.
//!
//! An epoll descriptor can be polled itself: the thread waits for it and for the simulation's socket, then takes
//! the events.

use libc::{c_int, epoll_event, sigset_t, timespec};

use crate::scheduling::wait::{poll_result, readable};
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::time::busy_wait;
use crate::time::clock::Clock;
use crate::waits::poll::poll_wait;

/// Waits for at most `timeout` nanoseconds.
///
/// # Safety
///
/// As for `epoll_pwait`.
unsafe fn wait_for(
    clock: Clock,
    epoll: c_int,
    events: *mut epoll_event,
    size: c_int,
    timeout: u64,
    mask: *const sigset_t,
) -> c_int {
    let Some(epoll_pwait) = epoll_pwait::original() else {
        return fail(libc::ENOSYS);
    };
    // SAFETY: by the contract.
    let wait = unsafe { poll_wait(clock, "epoll_wait", timeout, mask) };
    let attempt = |epoll| {
        // SAFETY: the caller's own arguments.
        Some(unsafe { epoll_pwait(epoll, events, size, 0, mask) }).filter(|ready| *ready != 0)
    };
    let ready = poll_result(wait.until_ready(readable(epoll), attempt));
    if ready == 0 && timeout == 0 {
        busy_wait::count_empty_round(clock);
    }
    ready
}

interpose! {
    missing fail(libc::ENOSYS);

    fn epoll_wait(epoll: c_int, events: *mut epoll_event, size: c_int, timeout: c_int) -> c_int {
        let clock = Clock::regained()?;
        let timeout = clock.timeout_ms(timeout)?;
        // SAFETY: the caller's own arguments.
        Some(unsafe { wait_for(clock, epoll, events, size, timeout, std::ptr::null()) })
    }

    fn epoll_pwait(
        epoll: c_int, events: *mut epoll_event, size: c_int, timeout: c_int, mask: *const sigset_t
    ) -> c_int {
        let clock = Clock::regained()?;
        let timeout = clock.timeout_ms(timeout)?;
        // SAFETY: the caller's own arguments.
        Some(unsafe { wait_for(clock, epoll, events, size, timeout, mask) })
    }

    fn epoll_pwait2(
        epoll: c_int, events: *mut epoll_event, size: c_int, timeout: *const timespec, mask: *const sigset_t
    ) -> c_int {
        let clock = Clock::regained()?;
        // SAFETY: the caller's own arguments.
        Some(unsafe { wait_for(clock, epoll, events, size, clock.timeout_at(timeout)?, mask) })
    }
}
