//! Interposes the functions for condition variables.
//!
//! A thread that waits with a timeout, and with a seeded schedule every waiting thread, is
//! [parked](crate::locking::parking) in this library and does not wait in the C library. If the
//! variable is [shared between processes](super::shared_condvar), the thread also watches for the
//! signals of other processes.
//!
//! Only the C library knows which clock a condition variable uses, so this library [guesses the
//! clock](crate::time::clock::Clock::epoch_of) from the deadline.
//!
//! `turns::may_stall` marks a call at which the thread may stall. It returns `None` without a
//! seeded schedule.

use std::cell::Cell;
use std::ffi::c_void;

use libc::{c_int, clockid_t, pthread_cond_t, pthread_mutex_t, timespec};
use quorate_preload_protocol::waits::WaitKind;

use crate::locking::locks::{lock_mutex, unlock_mutex};
use crate::locking::shared_condvar::SharedCondition;
use crate::locking::{parking, timed_waits};
use crate::scheduling::turns;
use crate::scheduling::wait::{Wait, slices};
use crate::support::cleanup::with_cleanup;
use crate::support::errno::result_of_c11;
use crate::support::interpose::interpose;
use crate::time::clock::{Clock, Epoch, nanoseconds_at};

/// The mutex that a wait on a condition variable releases, and must lock again at its end.
struct Released {
    mutex: *mut pthread_mutex_t,
    /// The result, 0 or an error number, of unlocking the mutex, or `None` before that. After a
    /// successful unlock, the result of locking the mutex again replaces the value.
    error: Cell<Option<c_int>>,
}

/// Locks the mutex again at the end of a wait. This is a cleanup handler, because POSIX requires
/// that the mutex is also held when the cleanup handlers of a cancelled thread run.
extern "C-unwind" fn lock_again(released: *mut c_void) {
    // SAFETY: the argument points to the `Released` in the frame of `park`, which still exists
    // while its cleanup handler runs.
    let released = unsafe { &*released.cast::<Released>() };
    if released.error.get() == Some(0) {
        // SAFETY: the program keeps the mutex valid until its wait has returned.
        released.error.set(unsafe { lock_mutex(released.mutex) });
    }
}

/// Releases the mutex, waits for the condition variable in this library, and locks the mutex again.
/// Returns 0 or an error number.
///
/// # Safety
///
/// The arguments must be valid for `pthread_cond_wait`.
unsafe fn park(
    wait: Wait<'_>,
    condition: *mut pthread_cond_t,
    mutex: *mut pthread_mutex_t,
) -> c_int {
    // A variable that processes share has a count that each signal changes. Note its value now.
    // Only polling notices such a change, so the kind of wait depends on whether the variable is
    // shared.
    // SAFETY: the caller passes a valid variable. After a signal from this process, which may then
    // unmap the variable, the variable is not read again.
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
        // Unlock in the first attempt. The thread is already queued then, so it cannot miss a
        // signal.
        if released.error.get().is_none() {
            // SAFETY: the caller passes a valid mutex.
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
    // An error of the mutex takes precedence over a timeout.
    let error = released.error.get().filter(|error| *error != 0);
    error.or(result.err()).unwrap_or(0)
}

/// Wakes at least `count` of the threads that are parked for a condition variable, if there are so
/// many. Returns true if it has certainly woken a thread.
///
/// # Safety
///
/// `condition` must point to a valid condition variable.
unsafe fn wake(condition: *mut pthread_cond_t, count: usize) -> bool {
    // SAFETY: the caller passes a valid variable, which stays mapped during this call.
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
        // SAFETY: the program passes a valid condition variable and mutex, and any deadline is null
        // or valid.
        Some(unsafe { park(wait, condition, mutex) })
    }

    fn pthread_cond_timedwait(
        condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t, until: *const timespec
    ) -> c_int {
        // SAFETY: the program passes a valid condition variable and mutex, and any deadline is null
        // or valid.
        unsafe {
            let epoch = Clock::current()?.epoch_of(nanoseconds_at(until)?);
            Some(park(timed_waits::timed("pthread_cond_timedwait", epoch, until)?, condition, mutex))
        }
    }

    fn pthread_cond_clockwait(
        condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t, clock: clockid_t, until: *const timespec
    ) -> c_int {
        // SAFETY: the program passes a valid condition variable and mutex, and any deadline is null
        // or valid.
        unsafe { Some(park(timed_waits::timed("pthread_cond_timedwait", Epoch::of(clock)?, until)?, condition, mutex)) }
    }

    fn pthread_cond_signal(condition: *mut pthread_cond_t) -> c_int {
        turns::may_stall("pthread_cond_signal");
        // If no thread was woken here, the original signals those that wait in the C library.
        // SAFETY: the program passes a valid condition variable.
        unsafe { wake(condition, 1) }.then(|| {
            turns::may_stall("pthread_cond_signal");
            0
        })
    }

    fn pthread_cond_broadcast(condition: *mut pthread_cond_t) -> c_int {
        turns::may_stall("pthread_cond_broadcast");
        // SAFETY: the program passes a valid condition variable.
        unsafe { wake(condition, usize::MAX) };
        None
    }

    fn cnd_wait(condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t) -> c_int {
        // SAFETY: the program passes a valid condition variable and mutex, and any deadline is null
        // or valid.
        Some(result_of_c11(unsafe { pthread_cond_wait(condition, mutex) }))
    }

    fn cnd_timedwait(condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t, until: *const timespec) -> c_int {
        // SAFETY: the program passes a valid condition variable and mutex, and any deadline is null
        // or valid.
        Some(result_of_c11(unsafe { pthread_cond_timedwait(condition, mutex, until) }))
    }

    fn cnd_signal(condition: *mut pthread_cond_t) -> c_int {
        // SAFETY: the program passes a valid condition variable.
        Some(result_of_c11(unsafe { pthread_cond_signal(condition) }))
    }

    fn cnd_broadcast(condition: *mut pthread_cond_t) -> c_int {
        // SAFETY: the program passes a valid condition variable.
        Some(result_of_c11(unsafe { pthread_cond_broadcast(condition) }))
    }
}
