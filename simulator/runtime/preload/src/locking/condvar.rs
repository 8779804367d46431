//! Condition variables.
//!
//! A wait with a timeout, and in turns every wait, is [parked](crate::locking::parking). One on a [shared](super::shared_condvar)
//! variable also watches for signals of other processes. Only the C library knows which clock a condition variable uses, so the deadline
//! [tells](crate::time::clock::Clock::epoch_of).

use std::cell::Cell;
use std::ffi::c_void;

use libc::{c_int, clockid_t, pthread_cond_t, pthread_mutex_t, timespec};
use quorate_preload_protocol::waits::WaitKind;

use crate::locking::locks::{lock_mutex, unlock_mutex};
use crate::locking::shared_condvar::SharedCondition;
use crate::locking::{timed_waits, parking};
use crate::scheduling::turns;
use crate::scheduling::wait::{Wait, slices};
use crate::support::cleanup::with_cleanup;
use crate::support::errno::result_of_c11;
use crate::support::interpose::interpose;
use crate::time::clock::{Clock, Epoch, nanoseconds_at};

/// A mutex that a wait has released, and the error of releasing it or of taking it again.
struct Released {
    mutex: *mut pthread_mutex_t,
    error: Cell<Option<c_int>>,
}

/// The mutex is also held again when the cleanup handlers of a cancelled thread run.
extern "C-unwind" fn lock_again(released: *mut c_void) {
    // SAFETY: the variable of `park`, whose frame still exists when this is called.
    let released = unsafe { &*released.cast::<Released>() };
    if released.error.get() == Some(0) {
        // SAFETY: the program's own mutex.
        released.error.set(unsafe { lock_mutex(released.mutex) });
    }
}

/// Waits for a condition, and returns an error code.
///
/// # Safety
///
/// As for `pthread_cond_wait`.
unsafe fn park(
    wait: Wait<'_>,
    condition: *mut pthread_cond_t,
    mutex: *mut pthread_mutex_t,
) -> c_int {
    // SAFETY: by the contract. After a signal of this process, which may unmap it, the variable is not read again.
    let shared = unsafe { SharedCondition::of(condition) }.map(|it| (it, it.first_count()));
    let kind = match shared {
        None => WaitKind::Parked,
        Some(_) if turns::are_enabled() => WaitKind::Retrying,
        Some(_) => WaitKind::Sliced,
    };
    let wait = Wait { kind, ..wait }.uninterruptible();
    let released = Released {
        mutex,
        error: Cell::new(None),
    };
    let is_signalled = || shared.is_some_and(|(it, count)| it.count() != count);
    let attempt = |is_woken: bool| {
        if released.error.get().is_none() {
            // SAFETY: by the contract.
            released.error.set(unsafe { unlock_mutex(mutex) });
        }
        (is_woken || released.error.get() != Some(0) || is_signalled()).then_some(())
    };
    let mut slice = slices(|length| shared.is_some_and(|(it, count)| it.wait(count, length)));
    let block = |socket, timeout| match kind {
        WaitKind::Sliced => slice(socket, timeout),
        _ => wait.park(socket, timeout),
    };
    let result = with_cleanup(lock_again, (&raw const released).cast_mut().cast(), || {
        parking::until(wait, condition.addr(), attempt, block)
    });
    let error = released.error.get().filter(|error| *error != 0);
    error.or(result.err()).unwrap_or(0)
}

/// Wakes at least `count` of the threads that wait in this library, if there are so many. Returns whether it is sure to have
/// woken one.
///
/// # Safety
///
/// The variable is valid.
unsafe fn wake(condition: *mut pthread_cond_t, count: usize) -> bool {
    // SAFETY: by the contract.
    match Clock::current().and_then(|_| unsafe { SharedCondition::of(condition) }) {
        Some(shared) => {
            shared.notify();
            parking::wake(condition.addr(), usize::MAX) > 0
        }
        None => parking::wake(condition.addr(), count) > 0,
    }
}

interpose! {
    missing libc::ENOSYS;

    fn pthread_cond_wait(condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t) -> c_int {
        turns::may_stall("pthread_cond_wait")?;
        let wait = timed_waits::untimed("pthread_cond_wait")?;
        // SAFETY: the caller's own arguments.
        Some(unsafe { park(wait, condition, mutex) })
    }

    fn pthread_cond_timedwait(
        condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t, until: *const timespec
    ) -> c_int {
        // SAFETY: the caller's own arguments.
        unsafe {
            let epoch = Clock::current()?.epoch_of(nanoseconds_at(until)?);
            Some(park(timed_waits::timed("pthread_cond_timedwait", epoch, until)?, condition, mutex))
        }
    }

    fn pthread_cond_clockwait(
        condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t, clock: clockid_t, until: *const timespec
    ) -> c_int {
        // SAFETY: the caller's own arguments.
        unsafe { Some(park(timed_waits::timed("pthread_cond_timedwait", Epoch::of(clock)?, until)?, condition, mutex)) }
    }

    fn pthread_cond_signal(condition: *mut pthread_cond_t) -> c_int {
        turns::may_stall("pthread_cond_signal");
        // SAFETY: the caller's own argument.
        unsafe { wake(condition, 1) }.then(|| {
            turns::may_stall("pthread_cond_signal");
            0
        })
    }

    fn pthread_cond_broadcast(condition: *mut pthread_cond_t) -> c_int {
        turns::may_stall("pthread_cond_broadcast");
        // SAFETY: the caller's own argument.
        unsafe { wake(condition, usize::MAX) };
        None
    }

    fn cnd_wait(condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t) -> c_int {
        // SAFETY: the caller's own arguments.
        Some(result_of_c11(unsafe { pthread_cond_wait(condition, mutex) }))
    }

    fn cnd_timedwait(condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t, until: *const timespec) -> c_int {
        // SAFETY: the caller's own arguments.
        Some(result_of_c11(unsafe { pthread_cond_timedwait(condition, mutex, until) }))
    }

    fn cnd_signal(condition: *mut pthread_cond_t) -> c_int {
        // SAFETY: the caller's own argument.
        Some(result_of_c11(unsafe { pthread_cond_signal(condition) }))
    }

    fn cnd_broadcast(condition: *mut pthread_cond_t) -> c_int {
        // SAFETY: the caller's own argument.
        Some(result_of_c11(unsafe { pthread_cond_broadcast(condition) }))
    }
}
