//! Waits in virtual time through a C library function that takes an absolute deadline, such as
//! `sem_timedwait`.
//!
//! Such a function cannot wait for the simulator's socket as well. So each attempt calls it with a
//! deadline in the past, and the [`Object`] decides how the thread waits between attempts. The
//! thread is parked if this library sees every release of the object. Otherwise it retries after
//! the turns of other threads, or, without a seeded schedule, blocks in short slices of real time.

use std::cell::Cell;

use libc::{c_int, timespec};
use quorate_preload_protocol::NEVER;
use quorate_preload_protocol::waits::WaitKind;

use crate::locking::parking;
use crate::scheduling::turns;
use crate::scheduling::wait::{Wait, slices};
use crate::time::clock::{Clock, Epoch, kernel_now, nanoseconds, nanoseconds_at, timespec_of};

/// An expired deadline that makes a function such as `pthread_mutex_timedlock` try once without
/// blocking. It is negative, so that the C library gives up without a system call.
const LONG_AGO: timespec = timespec {
    tv_sec: -1,
    tv_nsec: 0,
};

#[derive(Clone, Copy)]
pub(crate) enum Object {
    /// A lock or semaphore at this address that only this process uses. This library sees each
    /// release, and [wakes](parking::wake) the waiting threads.
    Private(usize),
    /// A lock or semaphore at this address that can change without this library's knowledge, for
    /// example by another process.
    Shared(usize),
    /// Anything else, such as a message queue or a mutex with priority inheritance. The thread has
    /// to retry its call.
    Other,
}

/// Returns the wait of a call such as `sem_timedwait` with the absolute deadline `until`, on the
/// clock of `epoch`. Returns `None` if the process runs in real time, or if the deadline is null or
/// invalid.
///
/// # Safety
///
/// `until` must be null or point to a valid `timespec`.
pub(crate) unsafe fn timed(
    call: &'static str,
    epoch: Epoch,
    until: *const timespec,
) -> Option<Wait<'static>> {
    let clock = Clock::regained()?;
    // SAFETY: the caller passes null or a valid `timespec`.
    let time = unsafe { nanoseconds_at(until) }?;
    Some(Wait::absolute(clock, call, epoch, time))
}

/// Returns the wait of a call without a deadline, such as `pthread_mutex_lock`. Returns `None`
/// without a seeded schedule, so that the C library does the waiting.
pub(crate) fn untimed(call: &'static str) -> Option<Wait<'static>> {
    Some(Wait::new(turns::regain()?, WaitKind::Parked, call, NEVER))
}

/// Converts a deadline on the kernel's real clock to a relative timeout.
pub(crate) fn time_until(epoch: Epoch, until: &timespec) -> timespec {
    let until = nanoseconds(until).unwrap_or(0);
    timespec_of(until.saturating_sub(kernel_now(epoch.kernel_clock())))
}

/// Waits for an object until the virtual deadline of `wait`, and returns 0 or an error number.
///
/// `attempt` calls the original function with a real deadline on the kernel's clock for `epoch`. It
/// returns 0 or an error number, which is `ETIMEDOUT` at that deadline.
pub(crate) fn wait(
    wait: Wait<'_>,
    object: Object,
    epoch: Epoch,
    attempt: impl Fn(&timespec) -> c_int,
) -> c_int {
    let (address, past) = match object {
        Object::Private(address) | Object::Shared(address) => (address, LONG_AGO),
        Object::Other => (0, timespec_of(0)),
    };
    let result_by = |time: &timespec| Some(attempt(time)).filter(|error| *error != libc::ETIMEDOUT);
    let kind = match object {
        Object::Private(_) => WaitKind::Parked,
        _ if turns::are_enabled() => WaitKind::Retrying,
        _ => WaitKind::Sliced,
    };
    let wait = Wait { kind, ..wait };
    let park = |socket, timeout| wait.park(socket, timeout);
    // Between attempts, the thread is parked in this library's queue until the object is released
    // (`Parked`), waits for the turns of other threads (`Retrying`), or blocks in the original for
    // a short real time (`Sliced`).
    let result = match kind {
        WaitKind::Parked => result_by(&past).map_or_else(
            || parking::until(wait, address, |_| result_by(&past), park),
            Ok,
        ),
        WaitKind::Retrying => wait.until(|| result_by(&past), park),
        _ => {
            let result = Cell::new(None);
            let slice = |length: u64| {
                let end = timespec_of(kernel_now(epoch.kernel_clock()) + length);
                result.set(result_by(&end));
                result.get().is_some()
            };
            wait.until(|| result.get().or_else(|| result_by(&past)), slices(slice))
        }
    };
    result.unwrap_or_else(|error| error)
}
