//! Condition variables.
//!
//! A wait with a timeout, and in turns every wait, is [parked](crate::locking::parking). With a mutex that processes share, the C
//! library has to keep the waiter: a timed wait is then a series of slices, between which a signal of another process can
//! be missed. Only the C library knows which clock a condition variable uses, so the deadline
//! [tells](crate::time::clock::Clock::epoch_of).

use std::cell::Cell;
use std::ffi::c_void;

use libc::{c_int, clockid_t, pthread_cond_t, pthread_mutex_t, timespec};
use quorate_clock::waits::Kind;

use crate::locking::locks::{Lock as _, lock_mutex, unlock_mutex};
use crate::locking::{objects, parking};
use crate::scheduling::turns;
use crate::scheduling::wait::{Wait, slices};
use crate::support::cleanup::with_cleanup;
use crate::support::errno::result_of_c11;
use crate::support::original::interpose;
use crate::time::clock::{Clock, Epoch, kernel_now, nanoseconds_at, timespec_of};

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

/// Waits for a condition; `None` if the C library has to.
///
/// # Safety
///
/// As for `pthread_cond_wait`.
unsafe fn park(
    wait: Wait<'_>,
    condition: *mut pthread_cond_t,
    mutex: *mut pthread_mutex_t,
) -> Option<c_int> {
    // SAFETY: by the contract.
    if unsafe { pthread_mutex_t::is_private(mutex) } == Some(false) {
        return None;
    }
    let (wait, error) = (wait.uninterruptible(), Cell::new(None));
    let released = Released { mutex, error };
    let attempt = |is_woken: bool| {
        if released.error.get().is_none() {
            // SAFETY: by the contract.
            released.error.set(unsafe { unlock_mutex(mutex) });
        }
        (is_woken || released.error.get() != Some(0)).then_some(())
    };
    let result = with_cleanup(lock_again, (&raw const released).cast_mut().cast(), || {
        parking::until(wait, condition.addr(), attempt, |socket, timeout| {
            wait.park(socket, timeout)
        })
    });
    let error = released.error.get().filter(|error| *error != 0);
    Some(error.or(result.err()).unwrap_or(0))
}

/// Waits for a condition until a program's time. `original` does so until a time of the kernel's clock.
///
/// # Safety
///
/// As for `pthread_cond_timedwait`.
unsafe fn wait_until(
    (condition, mutex): (*mut pthread_cond_t, *mut pthread_mutex_t),
    epoch: Epoch,
    until: *const timespec,
    original: impl Fn(&timespec) -> c_int,
) -> Option<c_int> {
    // SAFETY: by the contract.
    let wait = unsafe { objects::timed("pthread_cond_timedwait", epoch, until) }?;
    // SAFETY: by the contract.
    unsafe { park(wait, condition, mutex) }.or_else(|| {
        let (kind, result) = (Kind::Sliced, Cell::new(None));
        let slice = |length: u64| {
            let error = original(&timespec_of(kernel_now(epoch.kernel_clock()) + length));
            result.set((error != libc::ETIMEDOUT).then_some(error));
            result.get().is_some()
        };
        let attempt = |is_woken: bool| result.get().or(is_woken.then_some(0));
        let result = parking::until(
            Wait { kind, ..wait }.uninterruptible(),
            condition.addr(),
            attempt,
            slices(slice),
        );
        Some(result.unwrap_or_else(|error| error))
    })
}

interpose! {
    missing libc::ENOSYS;

    fn pthread_cond_wait(condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t) -> c_int {
        turns::may_stall("pthread_cond_wait")?;
        let (wait, original) = (objects::untimed("pthread_cond_wait")?, pthread_cond_wait::original()?);
        // SAFETY: the caller's own arguments.
        let error = unsafe { park(wait, condition, mutex).unwrap_or_else(|| original(condition, mutex)) };
        turns::regain();
        Some(error)
    }

    fn pthread_cond_timedwait(
        condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t, until: *const timespec
    ) -> c_int {
        let original = pthread_cond_timedwait::original()?;
        // SAFETY: the caller's own arguments, but for the time.
        unsafe {
            let epoch = Clock::current()?.epoch_of(nanoseconds_at(until)?);
            wait_until((condition, mutex), epoch, until, |until| original(condition, mutex, until))
        }
    }

    fn pthread_cond_clockwait(
        condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t, clock: clockid_t, until: *const timespec
    ) -> c_int {
        let (original, epoch) = (pthread_cond_clockwait::original()?, Epoch::of(clock)?);
        // SAFETY: the caller's own arguments, but for the time.
        unsafe { wait_until((condition, mutex), epoch, until, |until| original(condition, mutex, clock, until)) }
    }

    fn pthread_cond_signal(condition: *mut pthread_cond_t) -> c_int {
        turns::may_stall("pthread_cond_signal");
        (parking::wake(condition.addr(), 1) > 0).then(|| {
            turns::may_stall("pthread_cond_signal");
            0
        })
    }

    fn pthread_cond_broadcast(condition: *mut pthread_cond_t) -> c_int {
        turns::may_stall("pthread_cond_broadcast");
        parking::wake(condition.addr(), usize::MAX);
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
