//! POSIX timers: `timer_create` and its relatives.
//!
//! The kernel's timer provides the id, and is not started. The simulation keeps the setting and sends the signal.

use std::sync::atomic::{AtomicI32, Ordering};

use libc::{c_int, clockid_t, itimerspec, sigevent, timer_t};
use quorate_preload_protocol::timers::{TimerAction, Notification, TimerRequest, TimerId};

use crate::support::fd::close;
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::time::clock::{Clock, Epoch};
use crate::timers::timer_requests::{Setting, atomically, open, request, write_setting};
use crate::timers::{overruns, timer_thread};

/// The last process that has created a timer. A forked child has none.
static OWNER: AtomicI32 = AtomicI32::new(0);

fn own_process() -> libc::pid_t {
    // SAFETY: no arguments.
    unsafe { libc::getpid() }
}

/// The C library's `timer_t` is the kernel's id, or an address.
fn timer(id: timer_t) -> TimerId {
    TimerId::Posix(id.addr() as u32)
}

/// What a new timer does when it expires.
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

/// Moves a new timer of the kernel to virtual time, if that is possible.
///
/// # Safety
///
/// `event` is null or valid.
pub(crate) unsafe fn created(clock: clockid_t, event: *const sigevent, id: timer_t) -> Option<()> {
    let is_date = Clock::current().and(Epoch::of(clock))? == Epoch::Unix;
    // SAFETY: by the contract.
    let notification = notification(unsafe { event.as_ref() }, id)?;
    let create = TimerAction::Create {
        is_date,
        notification,
    };
    request(timer(id), create)?;
    OWNER.store(own_process(), Ordering::Relaxed);
    Some(())
}

/// `timer_settime`; `original` is that with another setting.
///
/// # Safety
///
/// As for the C library's function.
pub(crate) unsafe fn set(
    id: timer_t,
    flags: c_int,
    new: *const itimerspec,
    old: *mut itimerspec,
    original: impl FnOnce(&itimerspec) -> c_int,
) -> Option<c_int> {
    let clock = Clock::current()?;
    // SAFETY: the caller's own argument.
    let setting = unsafe { Setting::at(new, flags & libc::TIMER_ABSTIME != 0) }?;
    let before = atomically(|| {
        let before = setting.apply(timer(id))?;
        if setting.interval != 0 {
            overruns::watch(before.signal as c_int);
        }
        Some(before)
    });
    match before {
        // SAFETY: the caller's own argument.
        Some(before) => Some(unsafe { write_setting(before, old) }),
        None => setting.in_real_time(clock).map(|moved| original(&moved)),
    }
}

/// `timer_gettime`.
///
/// # Safety
///
/// As for the C library's function.
pub(crate) unsafe fn get(id: timer_t, now: *mut itimerspec) -> Option<c_int> {
    let reply = request(timer(id), TimerAction::Get).filter(|_| !now.is_null())?;
    // SAFETY: the caller's own argument.
    Some(unsafe { write_setting(reply, now) })
}

/// `timer_getoverrun`.
pub(crate) fn overrun(id: timer_t) -> Option<c_int> {
    request(timer(id), TimerAction::Get).map(overruns::count)
}

/// The part of `timer_delete` that precedes the kernel's.
pub(crate) fn delete(id: timer_t) {
    if Clock::current().is_some() {
        timer_thread::exclusively(|| request(timer(id), TimerAction::Delete));
    }
}

/// Calls a function that replaces the program, and so deletes its timers unless it returns.
pub(crate) fn during_exec<R>(exec: impl FnOnce() -> R) -> R {
    let owner = OWNER.load(Ordering::Relaxed);
    let clock = (owner != 0 && owner == own_process())
        .then(Clock::current)
        .flatten();
    let request = TimerRequest(TimerId::Alarm, TimerAction::Exec);
    let announce = |clock| atomically(|| open(clock, |_| request));
    let connection = clock.and_then(announce);
    let result = exec();
    if let Some((socket, _)) = connection {
        atomically(|| {
            // SAFETY: a constant of this size.
            unsafe { libc::send(socket, c"".as_ptr().cast(), 1, libc::MSG_NOSIGNAL) };
            close(socket);
        });
    }
    result
}

interpose! {
    missing fail(libc::ENOSYS);

    fn timer_create(clock: clockid_t, event: *mut sigevent, id: *mut timer_t) -> c_int {
        // SAFETY: the caller's own arguments; after success the id has been written.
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
        // SAFETY: the caller's own arguments, but for the time.
        unsafe { set(id, flags, new, old, |moved| original(id, flags, moved, old)) }
    }

    fn timer_gettime(id: timer_t, now: *mut itimerspec) -> c_int {
        // SAFETY: the caller's own arguments.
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
