//! `poll` and `ppoll`.
//!
//! The thread waits for the program's descriptors and the simulation's socket, on a copy of the array: the
//! program sees neither the additional entry nor, after a signal, a change.

use libc::{c_int, nfds_t, pollfd, sigset_t, size_t, timespec};
use quorate_clock::{NEVER, RequestKind};

use crate::clock::{Clock, timespec_of};
use crate::deadline::{Registration, poll_real_raw, readable, register, whole_batch};
use crate::errno::fail;
use crate::original::interpose;
use crate::{busy_wait, scratch};

const _: () = assert!(size_of::<pollfd>() == size_of::<u64>());

/// Polls for at most `timeout` nanoseconds.
///
/// # Safety
///
/// As for `ppoll`.
pub(crate) unsafe fn poll_for(
    clock: Clock,
    fds: *mut pollfd,
    count: usize,
    timeout: u64,
    mask: *const sigset_t,
) -> c_int {
    // SAFETY: the caller's own arguments.
    let poll_own = |timeout| unsafe { poll_real_raw(fds, count, timeout, mask) };
    if timeout == NEVER {
        return whole_batch(clock, || poll_own(None));
    }
    let at_once = timespec_of(0);
    let ready = poll_own(Some(at_once));
    if ready != 0 || timeout == 0 {
        if ready == 0 {
            busy_wait::count(clock);
        }
        return ready;
    }
    let deadline = clock.now().saturating_add(timeout);
    let wait = |registration: Registration| {
        scratch::with_words(count + 1, |copy| {
            let copy = copy.cast::<pollfd>();
            // SAFETY: the copy has room for `count + 1` entries; the array is the caller's, and of this
            // length, since the kernel has just accepted it.
            unsafe {
                (0..count).for_each(|at| copy.add(at).write(fds.add(at).read()));
                copy.add(count).write(readable(registration.fd()));
            }
            // SAFETY: the copy has these entries, and the mask is the caller's own.
            let ready = whole_batch(clock, || unsafe {
                poll_real_raw(copy, count + 1, None, mask)
            });
            if ready < 0 {
                return Some(ready);
            }
            // SAFETY: as above.
            let over = unsafe { (*copy.add(count)).revents } != 0;
            // SAFETY: as above.
            (0..count).for_each(|at| unsafe { (*fds.add(at)).revents = (*copy.add(at)).revents });
            let ready = ready - c_int::from(over);
            let over = over && registration.is_over(clock);
            let ended = over && clock.now() < deadline;
            (ready > 0 || !ended).then_some(ready)
        })
        .flatten()
    };
    let ready = register(clock, RequestKind::Wait, deadline, wait).flatten();
    ready.unwrap_or_else(|| poll_own(Some(clock.until(deadline))))
}

interpose! {
    missing fail(libc::ENOSYS);

    fn poll(fds: *mut pollfd, count: nfds_t, timeout: c_int) -> c_int {
        let clock = Clock::current()?;
        let timeout = clock.timeout_ms(timeout)?;
        // SAFETY: the caller's own arguments.
        Some(unsafe { poll_for(clock, fds, count as usize, timeout, std::ptr::null()) })
    }

    fn ppoll(fds: *mut pollfd, count: nfds_t, timeout: *const timespec, mask: *const sigset_t) -> c_int {
        let clock = Clock::current()?;
        // SAFETY: the caller's own arguments.
        Some(unsafe { poll_for(clock, fds, count as usize, clock.timeout_at(timeout)?, mask) })
    }

    /// `poll` in programs compiled with `_FORTIFY_SOURCE`. The original ends the program if the array is too small.
    ///
    fn __poll_chk(fds: *mut pollfd, count: nfds_t, timeout: c_int, size: size_t) -> c_int {
        let is_valid = size / size_of::<pollfd>() >= count as usize;
        // SAFETY: the caller's own arguments.
        is_valid.then(|| unsafe { poll(fds, count, timeout) })
    }

    /// `ppoll` in such programs.
    ///
    fn __ppoll_chk(
        fds: *mut pollfd, count: nfds_t, timeout: *const timespec, mask: *const sigset_t, size: size_t
    ) -> c_int {
        let is_valid = size / size_of::<pollfd>() >= count as usize;
        // SAFETY: the caller's own arguments.
        is_valid.then(|| unsafe { ppoll(fds, count, timeout, mask) })
    }
}
