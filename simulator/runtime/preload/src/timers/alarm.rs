//! Interposes the functions for the timer `ITIMER_REAL`: `alarm`, `ualarm`, `setitimer` and
//! `getitimer`. The simulator keeps the timer, and sends SIGALRM in virtual time.

use std::sync::atomic::{AtomicI32, Ordering};

use libc::{c_int, c_uint, itimerval, timespec, timeval, useconds_t};
use quorate_preload_protocol::timers::{TimerAction, TimerId, TimerReply};

use crate::processes::environment::run_dir;
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::time::clock::{Clock, nanoseconds, timespec_of, timeval_of};
use crate::timers::posix_timers::timer_create;
use crate::timers::timer_requests::{Setting, atomically, request};

const SECOND: u64 = 1_000_000_000;

/// Sets the alarm to expire after `value` virtual nanoseconds, or never for 0, and then every
/// `interval`. Returns the alarm's previous state, or `None` if the kernel has to keep the alarm.
fn set(value: u64, interval: u64) -> Option<TimerReply> {
    let before = Setting {
        value,
        interval,
        is_absolute: false,
        cancels: false,
    }
    .apply(TimerId::Alarm);
    if before.is_none() && value != 0 {
        atomically(create_marker_timer);
    }
    before
}

/// Creates a POSIX timer that never fires, as a sign to the simulator that it must not let virtual
/// time run ahead of real time. Acts once per process, and only in a process that belongs to a
/// cluster but cannot reach the simulator.
///
/// Such a process has to use the kernel's `alarm`, which runs in real time. The simulator cannot
/// see an alarm from outside the process, but it can see a POSIX timer.
fn create_marker_timer() -> Option<()> {
    static PROCESS: AtomicI32 = AtomicI32::new(0);
    // SAFETY: the path is a NUL-terminated string, all zeros is a valid `sigevent`, and the timer's
    // id is written to a temporary.
    unsafe {
        // The caller has got no reply. So there is a simulator out of reach if this process has a
        // virtual clock, and may be one if the process cannot enter the node's directory.
        let is_cut_off =
            libc::access(run_dir()?.as_ptr(), libc::X_OK) != 0 || Clock::current().is_some();
        // `swap` records this process, so that it creates only one timer. A forked child has
        // another id, and creates its own.
        if is_cut_off && PROCESS.swap(libc::getpid(), Ordering::Relaxed) != libc::getpid() {
            let mut event: libc::sigevent = std::mem::zeroed();
            event.sigev_notify = libc::SIGEV_NONE;
            timer_create::original()?(libc::CLOCK_MONOTONIC, &mut event, &mut std::ptr::null_mut());
        }
    }
    Some(())
}

/// Converts a `timeval` to nanoseconds. Returns `None` for a value that the kernel rejects.
fn nanoseconds_of(time: timeval) -> Option<u64> {
    nanoseconds(&timespec {
        tv_sec: time.tv_sec,
        tv_nsec: time.tv_usec.checked_mul(1000)?,
    })
}

/// Writes the timer's state from `reply` to the program's `setting`, unless that is null.
/// Returns 0.
///
/// # Safety
///
/// `setting` must be null or valid for writes.
unsafe fn write_setting(reply: TimerReply, setting: *mut itimerval) -> c_int {
    // A running timer has at least a microsecond left.
    let least = if reply.remaining > 0 { 1000 } else { 0 };
    let rest = reply.remaining.max(least);
    let [it_value, it_interval] = [rest, reply.interval].map(|time| timeval_of(timespec_of(time)));
    if !setting.is_null() {
        // SAFETY: `setting` is not null, so the caller guarantees that it is writable.
        unsafe {
            setting.write(itimerval {
                it_value,
                it_interval,
            })
        };
    }
    0
}

interpose! {
    missing 0;

    fn alarm(seconds: c_uint) -> c_uint {
        let rest = set(u64::from(seconds) * SECOND, 0)?.remaining;
        // Rounded as Linux does: an alarm that is running has at least one second left.
        let rounded = rest.saturating_add(SECOND / 2) / SECOND;
        Some(rounded.max(u64::from(rest > 0)) as c_uint)
    }

    fn ualarm(value: useconds_t, interval: useconds_t) -> useconds_t {
        let value_ns = nanoseconds_of(timeval { tv_sec: 0, tv_usec: value.into() })?;
        let interval_ns = nanoseconds_of(timeval { tv_sec: 0, tv_usec: interval.into() })?;
        Some((set(value_ns, interval_ns)?.remaining / 1000) as useconds_t)
    }
}

interpose! {
    missing fail(libc::ENOSYS);

    fn setitimer(which: c_int, new: *const itimerval, old: *mut itimerval) -> c_int {
        // The other timers count CPU time, and stay with the kernel.
        if which != libc::ITIMER_REAL as c_int {
            return None;
        }
        // SAFETY: the program passes null or a valid `itimerval`. Linux takes null for a stopped
        // timer.
        let before = match unsafe { new.as_ref() } {
            Some(new) => set(nanoseconds_of(new.it_value)?, nanoseconds_of(new.it_interval)?)?,
            None => set(0, 0)?,
        };
        // SAFETY: the program passes null or a writable `itimerval`.
        Some(unsafe { write_setting(before, old) })
    }

    fn getitimer(which: c_int, now: *mut itimerval) -> c_int {
        if which != libc::ITIMER_REAL as c_int || now.is_null() {
            return None;
        }
        // SAFETY: the program passes null or a writable `itimerval`.
        Some(unsafe { write_setting(request(TimerId::Alarm, TimerAction::Get)?, now) })
    }
}
