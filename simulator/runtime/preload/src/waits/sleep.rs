//! Interposes `sleep`, `nanosleep` and their variants, so that they sleep in virtual time.

use libc::{c_int, c_uint, clockid_t, timespec, useconds_t};
use quorate_preload_protocol::waits::WaitKind;

use crate::scheduling::wait::Wait;
use crate::support::errno::{fail, result_of};
use crate::support::interpose::interpose;
use crate::time::busy_wait;
use crate::time::clock::{Clock, Epoch, nanoseconds_at, timespec_of};

/// Sleeps until a virtual deadline and returns 0, or returns `EINTR` after a signal handler.
pub(crate) fn sleep_until(clock: Clock, deadline: u64) -> c_int {
    sleep_in(Wait::new(clock, WaitKind::Parked, "sleep", deadline))
}

/// Sleeps until the virtual deadline of `wait` and returns 0, or returns `EINTR` after a signal
/// handler. After many calls whose deadline has already passed, the thread yields or sleeps anyway,
/// so that such a loop lets virtual time pass.
fn sleep_in(wait: Wait<'_>) -> c_int {
    if wait.clock.now() >= wait.deadline {
        busy_wait::count(wait.clock);
    }
    wait.sleep()
}

/// Sleeps for `time` virtual nanoseconds, and returns 0 or `EINTR`. With `EINTR`, writes the
/// remaining time to `rest` unless that is null.
fn sleep_for(clock: Clock, time: u64, rest: *mut timespec) -> c_int {
    let deadline = clock.after(time);
    let error = sleep_until(clock, deadline);
    if error != 0 && !rest.is_null() {
        // SAFETY: `rest` is not null, and the callers pass a local variable or the program's
        // writable `timespec`.
        unsafe { rest.write(clock.until(deadline)) };
    }
    error
}

interpose! {
    missing fail(libc::ENOSYS);

    fn sleep(seconds: c_uint) -> c_uint {
        let mut rest = timespec_of(0);
        sleep_for(Clock::regained()?, u64::from(seconds) * 1_000_000_000, &mut rest);
        Some(rest.tv_sec as c_uint)
    }

    fn usleep(time: useconds_t) -> c_int {
        let time = u64::from(time) * 1000;
        Some(result_of(sleep_for(Clock::regained()?, time, std::ptr::null_mut())))
    }

    fn nanosleep(time: *const timespec, rest: *mut timespec) -> c_int {
        let clock = Clock::regained()?;
        // SAFETY: the program passes null or a valid `timespec`.
        Some(result_of(sleep_for(clock, unsafe { nanoseconds_at(time) }?, rest)))
    }
}

interpose! {
    missing libc::ENOSYS;

    fn clock_nanosleep(id: clockid_t, flags: c_int, time: *const timespec, rest: *mut timespec) -> c_int {
        let (clock, epoch) = (Clock::regained()?, Epoch::of(id)?);
        // SAFETY: the program passes null or a valid `timespec`.
        let time = unsafe { nanoseconds_at(time) }?;
        if flags & libc::TIMER_ABSTIME == 0 {
            return Some(sleep_for(clock, time, rest));
        }
        Some(sleep_in(Wait::absolute(clock, "sleep", epoch, time)))
    }
}

interpose! {
    // `thrd_sleep` returns -1 after a signal, and another negative value for any other failure.
    missing -2;

    fn thrd_sleep(time: *const timespec, rest: *mut timespec) -> c_int {
        let clock = Clock::regained()?;
        // SAFETY: the program passes null or a valid `timespec`.
        let error = sleep_for(clock, unsafe { nanoseconds_at(time) }?, rest);
        Some(if error == 0 { 0 } else { -1 })
    }
}
