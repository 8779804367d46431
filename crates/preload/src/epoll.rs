//! `epoll_wait` and its variants.
//!
//! An epoll descriptor can be polled itself: the thread waits for it and for the simulation's socket, then takes
//! the events.

use libc::{c_int, epoll_event, sigset_t, timespec};

use crate::busy_wait;
use crate::clock::Clock;
use crate::deadline::wait_readable;
use crate::errno::fail;
use crate::original::interpose;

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
    let deadline = clock.now().saturating_add(timeout);
    let Some(epoll_pwait) = epoll_pwait::original() else {
        return fail(libc::ENOSYS);
    };
    loop {
        // SAFETY: the caller's own arguments.
        let ready = unsafe { epoll_pwait(epoll, events, size, 0, mask) };
        if ready != 0 {
            return ready;
        }
        if timeout == 0 {
            busy_wait::count(clock);
        }
        if clock.now() >= deadline {
            return 0;
        }
        // SAFETY: the caller's own mask, which was just accepted.
        let ready = wait_readable(clock, epoll, deadline, unsafe { mask.as_ref() });
        if ready < 0 {
            return ready;
        }
    }
}

interpose! {
    missing fail(libc::ENOSYS);

    fn epoll_wait(epoll: c_int, events: *mut epoll_event, size: c_int, timeout: c_int) -> c_int {
        let clock = Clock::current()?;
        let timeout = clock.timeout_ms(timeout)?;
        // SAFETY: the caller's own arguments.
        Some(unsafe { wait_for(clock, epoll, events, size, timeout, std::ptr::null()) })
    }

    fn epoll_pwait(
        epoll: c_int, events: *mut epoll_event, size: c_int, timeout: c_int, mask: *const sigset_t
    ) -> c_int {
        let clock = Clock::current()?;
        let timeout = clock.timeout_ms(timeout)?;
        // SAFETY: the caller's own arguments.
        Some(unsafe { wait_for(clock, epoll, events, size, timeout, mask) })
    }

    fn epoll_pwait2(
        epoll: c_int, events: *mut epoll_event, size: c_int, timeout: *const timespec, mask: *const sigset_t
    ) -> c_int {
        let clock = Clock::current()?;
        // SAFETY: the caller's own arguments.
        Some(unsafe { wait_for(clock, epoll, events, size, clock.timeout_at(timeout)?, mask) })
    }
}
