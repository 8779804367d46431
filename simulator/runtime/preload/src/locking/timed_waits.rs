//! Waits by a function of the C library that takes an absolute time, and cannot wait for a descriptor as well.

use std::cell::Cell;

use libc::{c_int, timespec};
use quorate_preload_protocol::NEVER;
use quorate_preload_protocol::waits::WaitKind;

use crate::locking::parking;
use crate::scheduling::turns;
use crate::scheduling::wait::{Wait, slices};
use crate::time::clock::{Clock, Epoch, kernel_now, nanoseconds, nanoseconds_at, timespec_of};

/// A time after which the C library's locks give up without a system call.
const LONG_AGO: timespec = timespec {
    tv_sec: -1,
    tv_nsec: 0,
};

/// What a thread waits for.
#[derive(Clone, Copy)]
pub(crate) enum Object {
    /// A lock or semaphore at this address, each change of which [wakes](parking::wake) its waiters.
    Private(usize),
    /// One that can change in other ways, as by another process.
    Shared(usize),
    /// An object of the kernel.
    Other,
}

/// The wait of a function for a program's absolute time. `None` in real time, and for arguments that the original refuses.
///
/// # Safety
///
/// `until` is null or valid.
pub(crate) unsafe fn timed(
    call: &'static str,
    epoch: Epoch,
    until: *const timespec,
) -> Option<Wait<'static>> {
    let clock = Clock::regained()?;
    // SAFETY: by the contract.
    let time = unsafe { nanoseconds_at(until) }?;
    Some(Wait::absolute(clock, call, epoch, time))
}

/// The wait of a function without a timeout. `None` if the original can have it.
pub(crate) fn untimed(call: &'static str) -> Option<Wait<'static>> {
    Some(Wait::new(turns::regain()?, WaitKind::Parked, call, NEVER))
}

/// The real time until an absolute one, for functions that take a relative time.
pub(crate) fn time_until(epoch: Epoch, until: &timespec) -> timespec {
    let until = nanoseconds(until).unwrap_or(0);
    timespec_of(until.saturating_sub(kernel_now(epoch.kernel_clock())))
}

/// Waits for an object, and returns an error code. So does `attempt`, `ETIMEDOUT` at the given time of the kernel's clock.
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
