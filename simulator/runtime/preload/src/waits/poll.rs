//! `poll` and `ppoll`.
//!
//! The thread waits for the program's descriptors and the simulation's socket, on a copy of the array: the
//! program sees neither the additional entry nor, after a signal, a change.

use libc::{c_int, c_short, nfds_t, pollfd, sigset_t, size_t, timespec};
use quorate_preload_protocol::waits::{WaitKind, hint};

use crate::limits::{polling, refusals};
use crate::scheduling::wait::{Wait, poll_result, kernel_poll_raw, readable};
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::support::scratch;
use crate::time::busy_wait;
use crate::time::clock::{Clock, timespec_of};

const _: () = assert!(size_of::<pollfd>() == size_of::<u64>());

/// Follows a `Hint` of `quorate-ipc`, which is the address of an empty array. `None` if the call is an
/// ordinary `poll`.
fn follow_hint(fds: *mut pollfd, timeout: c_int) -> Option<c_int> {
    match fds.addr() {
        // A dispatch lingers after `finalize`. A test cannot know that it would have to advance time
        // for that, so the sleep takes real time, and an error ends it.
        hint::SLEEP if Clock::current()?.is_manual() => {
            let timeout = Clock::current()?.timeout_ms(timeout)?;
            // SAFETY: the kernel reads no entry.
            unsafe { kernel_poll_raw(fds, 0, Some(timespec_of(timeout)), None) };
            return Some(fail(libc::ETIME));
        }
        hint::REFUSED_MULTICAST => refusals::multicast_refused(),
        hint::SDK_QUERY => polling::charge_sdk_query(),
        _ => return None,
    }
    Some(0)
}

/// The wait of a function like `ppoll`, for at most `timeout` nanoseconds.
///
/// # Safety
///
/// `mask` is null or valid.
pub(crate) unsafe fn poll_wait<'a>(
    clock: Clock,
    call: &'static str,
    timeout: u64,
    mask: *const sigset_t,
) -> Wait<'a> {
    let deadline = if timeout == 0 {
        busy_wait::count(clock);
        0
    } else {
        clock.after(timeout)
    };
    Wait {
        // SAFETY: by the contract.
        mask: unsafe { mask.as_ref() },
        ..Wait::new(clock, WaitKind::Polling, call, deadline)
    }
}

/// # Safety
///
/// As for `ppoll`.
unsafe fn poll_for(
    clock: Clock,
    fds: *mut pollfd,
    count: usize,
    timeout: u64,
    mask: *const sigset_t,
) -> c_int {
    // SAFETY: by the contract.
    let wait = unsafe { poll_wait(clock, "poll", timeout, mask) };
    let attempt = || {
        // SAFETY: the caller's own arguments.
        Some(unsafe { kernel_poll_raw(fds, count, Some(timespec_of(0)), wait.mask) })
            .filter(|ready| *ready != 0)
    };
    let block = |socket, timeout| {
        // SAFETY: the copy has room for `count + 1` entries; the array is the caller's, and of this length, since the kernel
        // has just accepted it.
        let ready = scratch::with_words(count + 1, |copy| unsafe {
            let copy = copy.cast::<pollfd>();
            (0..count).for_each(|at| copy.add(at).write(fds.add(at).read()));
            copy.add(count).write(readable(socket));
            kernel_poll_raw(copy, count + 1, timeout, wait.mask)
                - c_int::from((*copy.add(count)).revents != 0)
        });
        ready.unwrap_or_else(|| fail(libc::ENOMEM))
    };
    let list = |each: &mut dyn FnMut(c_int, c_short)| {
        // SAFETY: as above.
        let entries = (0..count).map(|at| unsafe { fds.add(at).read() });
        entries
            .filter(|entry| entry.fd >= 0)
            .for_each(|entry| each(entry.fd, entry.events));
        true
    };
    poll_result(wait.watching(&list).until(attempt, block))
}

interpose! {
    missing fail(libc::ENOSYS);

    fn poll(fds: *mut pollfd, count: nfds_t, timeout: c_int) -> c_int {
        if let Some(result) = (count == 0).then(|| follow_hint(fds, timeout)).flatten() {
            return Some(result);
        }
        let clock = Clock::regained()?;
        let timeout = clock.timeout_ms(timeout)?;
        // SAFETY: the caller's own arguments.
        Some(unsafe { poll_for(clock, fds, count as usize, timeout, std::ptr::null()) })
    }

    fn ppoll(fds: *mut pollfd, count: nfds_t, timeout: *const timespec, mask: *const sigset_t) -> c_int {
        let clock = Clock::regained()?;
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
