//! Interposes `poll` and `ppoll`, so that their timeouts run in virtual time.
//!
//! The thread must wait for the simulator's socket as well as for the program's descriptors. It
//! does so on a copy of the program's array, so the program sees neither the additional entry nor,
//! after a signal, a changed array.

use libc::{c_int, c_short, nfds_t, pollfd, sigset_t, size_t, timespec};
use quorate_preload_protocol::waits::{WaitKind, hint};

use crate::limits::{polling, refusals};
use crate::scheduling::wait::{Wait, kernel_poll_raw, poll_result, readable};
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::support::scratch;
use crate::time::busy_wait;
use crate::time::clock::{Clock, timespec_of};

const _: () = assert!(size_of::<pollfd>() == size_of::<u64>());

/// Acts on a [`hint`], which Quorate's client libraries send by calling `poll` with no descriptors
/// and a magic address as `fds`. Returns the result for that call, or `None` for an ordinary
/// `poll`.
fn follow_hint(fds: *mut pollfd, timeout: c_int) -> Option<c_int> {
    match fds.addr() {
        // A dispatch lingers after `finalize`. A test cannot know that it would have to advance
        // time to end that sleep, so the sleep takes real time, and an error ends it.
        hint::SLEEP if Clock::current()?.is_manual() => {
            let timeout = Clock::current()?.timeout_ms(timeout)?;
            // SAFETY: the count is 0, so the kernel does not access `fds`.
            unsafe { kernel_poll_raw(fds, 0, Some(timespec_of(timeout)), None) };
            return Some(fail(libc::ETIME));
        }
        hint::REFUSED_MULTICAST => refusals::multicast_refused(),
        hint::SDK_QUERY => polling::charge_sdk_query(),
        _ => return None,
    }
    Some(0)
}

/// Describes a blocking call such as `ppoll`, whose deadline is `timeout` virtual nanoseconds from
/// now. After many calls with timeout 0 the thread yields or sleeps here, so that a polling loop
/// lets virtual time pass.
///
/// # Safety
///
/// `mask` must be null, or point to a signal set that outlives the wait.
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
        // SAFETY: the caller passes null or a signal set that outlives the wait.
        mask: unsafe { mask.as_ref() },
        ..Wait::new(clock, WaitKind::Polling, call, deadline)
    }
}

/// Implements `ppoll` with a timeout in virtual nanoseconds.
///
/// # Safety
///
/// The arguments must be valid for `ppoll`.
unsafe fn poll_for(
    clock: Clock,
    fds: *mut pollfd,
    count: usize,
    timeout: u64,
    mask: *const sigset_t,
) -> c_int {
    // SAFETY: the caller passes null or a valid signal mask.
    let wait = unsafe { poll_wait(clock, "poll", timeout, mask) };
    // The wait alternates between `attempt`, which polls without blocking, and `block`. `list`
    // names the descriptors, so that the simulator can watch them in the thread's place.
    let attempt = || {
        // SAFETY: the caller passes `count` initialized entries, as poll(2) requires.
        Some(unsafe { kernel_poll_raw(fds, count, Some(timespec_of(0)), wait.mask) })
            .filter(|ready| *ready != 0)
    };
    // Poll a copy with the simulator's socket appended, and do not count that socket as ready.
    let block = |socket, timeout| {
        // SAFETY: the copy has room for `count + 1` entries. `fds` has `count` entries, which the
        // kernel has just accepted in the attempt.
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
        // SAFETY: `fds` has `count` entries, which the kernel has just accepted in the attempt.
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
        // SAFETY: the program passes `count` entries, and any other pointer is null or valid, as
        // poll(2) requires.
        Some(unsafe { poll_for(clock, fds, count as usize, timeout, std::ptr::null()) })
    }

    fn ppoll(fds: *mut pollfd, count: nfds_t, timeout: *const timespec, mask: *const sigset_t) -> c_int {
        let clock = Clock::regained()?;
        // SAFETY: the program passes `count` entries, and any other pointer is null or valid, as
        // poll(2) requires.
        Some(unsafe { poll_for(clock, fds, count as usize, clock.timeout_at(timeout)?, mask) })
    }

    /// Replaces `poll` in programs that are compiled with `_FORTIFY_SOURCE`. If the array is too
    /// small, the original ends the program.
    ///
    fn __poll_chk(fds: *mut pollfd, count: nfds_t, timeout: c_int, size: size_t) -> c_int {
        let is_valid = size / size_of::<pollfd>() >= count as usize;
        // SAFETY: the program's arguments are valid for `poll`, and are passed on unchanged.
        is_valid.then(|| unsafe { poll(fds, count, timeout) })
    }

    fn __ppoll_chk(
        fds: *mut pollfd, count: nfds_t, timeout: *const timespec, mask: *const sigset_t, size: size_t
    ) -> c_int {
        let is_valid = size / size_of::<pollfd>() >= count as usize;
        // SAFETY: the program's arguments are valid for `ppoll`, and are passed on unchanged.
        is_valid.then(|| unsafe { ppoll(fds, count, timeout, mask) })
    }
}
