//! Interposes `timer_create` and the other functions for POSIX timers.
//!
//! The library still creates a timer in the kernel, which checks the arguments and provides the id,
//! but does not start that timer. The simulator keeps the setting, and sends the signal in virtual
//! time.

use std::sync::atomic::{AtomicI32, Ordering};

use libc::{c_int, clockid_t, itimerspec, sigevent, timer_t};
use quorate_preload_protocol::timers::{Notification, TimerAction, TimerId, TimerRequest};

use crate::support::errno::fail;
use crate::support::fd::close;
use crate::support::interpose::interpose;
use crate::time::clock::{Clock, Epoch};
use crate::timers::timer_requests::{Setting, atomically, open, request, write_setting};
use crate::timers::{overruns, timer_thread};

/// The id of the last process that has created a timer, which tells whether an `exec` has timers to
/// delete. A forked child inherits the value but no timers, and sees that the id is not its own.
static OWNER: AtomicI32 = AtomicI32::new(0);

fn own_process() -> libc::pid_t {
    // SAFETY: `getpid` takes no pointers.
    unsafe { libc::getpid() }
}

/// Returns the simulator's id for a timer. The C library's `timer_t` is the kernel's id, or an
/// address.
fn timer(id: timer_t) -> TimerId {
    TimerId::Posix(id.addr() as u32)
}

/// Returns the signal that the simulator must send when a new timer expires. Without an `event`,
/// that is SIGALRM with the timer's id as its value.
fn notification(event: Option<&sigevent>, id: timer_t) -> Option<Notification> {
    let Some(event) = event else {
        // The value is a union, of which `sival_int` is set.
        let shift = if cfg!(target_endian = "big") { 32 } else { 0 };
        let value = u64::from(id.addr() as u32) << shift;
        return Some(Notification {
            signal: libc::SIGALRM as u32,
            thread: 0,
            value,
        });
    };
    let to_thread = |thread| Notification {
        signal: event.sigev_signo as u32,
        thread,
        value: event.sigev_value.sival_ptr.addr() as u64,
    };
    Some(match event.sigev_notify {
        libc::SIGEV_NONE => Notification::default(),
        libc::SIGEV_THREAD => timer_thread::notification(id)?,
        libc::SIGEV_THREAD_ID => to_thread(event.sigev_notify_thread_id as u32),
        _ => to_thread(0),
    })
}

/// Hands a timer over to the simulator. Call this after the kernel's `timer_create` has succeeded
/// with `clock` and `event`. Returns `None` if the timer has to stay in real time.
///
/// # Safety
///
/// `event` must be null or point to a valid `sigevent`.
pub(crate) unsafe fn created(clock: clockid_t, event: *const sigevent, id: timer_t) -> Option<()> {
    let is_date = Clock::current().and(Epoch::of(clock))? == Epoch::Unix;
    // SAFETY: the caller passes null or a valid `sigevent`.
    let notification = notification(unsafe { event.as_ref() }, id)?;
    let create = TimerAction::Create {
        is_date,
        notification,
    };
    request(timer(id), create)?;
    OWNER.store(own_process(), Ordering::Relaxed);
    Some(())
}

/// Implements `timer_settime`. If the simulator does not know the timer, an absolute deadline is
/// converted to real time and passed to `original`. Returns `None` if the original can get the call
/// unchanged.
///
/// # Safety
///
/// The arguments must be valid for `timer_settime`.
pub(crate) unsafe fn set(
    id: timer_t,
    flags: c_int,
    new: *const itimerspec,
    old: *mut itimerspec,
    original: impl FnOnce(&itimerspec) -> c_int,
) -> Option<c_int> {
    let clock = Clock::current()?;
    // SAFETY: the caller passes null or a valid `itimerspec` as `new`.
    let setting = unsafe { Setting::at(new, flags & libc::TIMER_ABSTIME != 0) }?;
    let before = atomically(|| {
        let before = setting.apply(timer(id))?;
        if setting.interval != 0 {
            overruns::watch(before.signal as c_int);
        }
        Some(before)
    });
    match before {
        // SAFETY: the caller passes null or a writable `itimerspec` as `old`.
        Some(before) => Some(unsafe { write_setting(before, old) }),
        None => setting.in_real_time(clock).map(|moved| original(&moved)),
    }
}

/// Implements `timer_gettime`. Returns `None` unless the simulator keeps the timer.
///
/// # Safety
///
/// `now` must be null or valid for writes.
pub(crate) unsafe fn get(id: timer_t, now: *mut itimerspec) -> Option<c_int> {
    let reply = request(timer(id), TimerAction::Get).filter(|_| !now.is_null())?;
    // SAFETY: the caller passes a writable `itimerspec`.
    Some(unsafe { write_setting(reply, now) })
}

/// Implements `timer_getoverrun`. Returns `None` unless the simulator keeps the timer.
pub(crate) fn overrun(id: timer_t) -> Option<c_int> {
    request(timer(id), TimerAction::Get).map(overruns::count)
}

/// Deletes a timer in the simulator. The caller must then delete the kernel's timer.
pub(crate) fn delete(id: timer_t) {
    if Clock::current().is_some() {
        timer_thread::exclusively(|| request(timer(id), TimerAction::Delete));
    }
}

/// Calls `exec`, and makes the simulator delete the POSIX timers of this process if `exec`
/// succeeds.
///
/// A successful `exec` closes the connection that is opened here. After a failure, one byte on the
/// connection tells the simulator to keep the timers.
pub(crate) fn during_exec<R>(exec: impl FnOnce() -> R) -> R {
    let owner = OWNER.load(Ordering::Relaxed);
    let clock = (owner != 0 && owner == own_process())
        .then(Clock::current)
        .flatten();
    // The request concerns all POSIX timers, so `Alarm` is only a placeholder for the id.
    let request = TimerRequest(TimerId::Alarm, TimerAction::Exec);
    let announce = |clock| atomically(|| open(clock, |_| request));
    let connection = clock.and_then(announce);
    let result = exec();
    if let Some((socket, _)) = connection {
        atomically(|| {
            // SAFETY: the empty C string has one readable byte, its NUL.
            unsafe { libc::send(socket, c"".as_ptr().cast(), 1, libc::MSG_NOSIGNAL) };
            close(socket);
        });
    }
    result
}

interpose! {
    missing fail(libc::ENOSYS);

    fn timer_create(clock: clockid_t, event: *mut sigevent, id: *mut timer_t) -> c_int {
        // SAFETY: the program's arguments are valid for `timer_create`, which has written `*id` if
        // it succeeds.
        unsafe {
            let result = timer_create::original()?(clock, event, id);
            if result == 0 {
                created(clock, event, *id);
            }
            Some(result)
        }
    }

    fn timer_settime(id: timer_t, flags: c_int, new: *const itimerspec, old: *mut itimerspec) -> c_int {
        let original = timer_settime::original()?;
        // SAFETY: the program's arguments are valid for `timer_settime`, and only the timeout is
        // replaced, by a local value.
        unsafe { set(id, flags, new, old, |moved| original(id, flags, moved, old)) }
    }

    fn timer_gettime(id: timer_t, now: *mut itimerspec) -> c_int {
        // SAFETY: the program's arguments are valid for `timer_gettime`, and are passed on
        // unchanged.
        unsafe { get(id, now) }
    }

    fn timer_getoverrun(id: timer_t) -> c_int {
        overrun(id)
    }

    fn timer_delete(id: timer_t) -> c_int {
        delete(id);
        None
    }
}
