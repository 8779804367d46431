//! Interposes `epoll_wait` and its variants, so that their timeouts run in virtual time.
//!
//! An epoll descriptor can itself be polled. So the thread polls the epoll descriptor together with
//! the simulator's socket, and then takes the events without blocking.

use libc::{c_int, epoll_event, sigset_t, timespec};

use crate::scheduling::wait::{poll_result, readable};
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::time::busy_wait;
use crate::time::clock::Clock;
use crate::waits::poll::poll_wait;

/// Implements `epoll_pwait` with a timeout in virtual nanoseconds.
///
/// # Safety
///
/// The arguments must be valid for `epoll_pwait`.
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
    // SAFETY: the caller passes null or a valid signal mask.
    let mut wait = unsafe { poll_wait(clock, "epoll_wait", timeout, mask) };
    wait.is_indirect = true;
    let attempt = |epoll| {
        // SAFETY: the caller passes room for `size` events, and null or a valid signal mask.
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
        // SAFETY: the program passes room for `size` events, and any other pointer is null or
        // valid, as epoll_wait(2) requires.
        Some(unsafe { wait_for(clock, epoll, events, size, timeout, std::ptr::null()) })
    }

    fn epoll_pwait(
        epoll: c_int, events: *mut epoll_event, size: c_int, timeout: c_int, mask: *const sigset_t
    ) -> c_int {
        let clock = Clock::regained()?;
        let timeout = clock.timeout_ms(timeout)?;
        // SAFETY: the program passes room for `size` events, and any other pointer is null or
        // valid, as epoll_wait(2) requires.
        Some(unsafe { wait_for(clock, epoll, events, size, timeout, mask) })
    }

    fn epoll_pwait2(
        epoll: c_int, events: *mut epoll_event, size: c_int, timeout: *const timespec, mask: *const sigset_t
    ) -> c_int {
        let clock = Clock::regained()?;
        // SAFETY: the program passes room for `size` events, and any other pointer is null or
        // valid, as epoll_wait(2) requires.
        Some(unsafe { wait_for(clock, epoll, events, size, clock.timeout_at(timeout)?, mask) })
    }
}
