//! Timed waits for condition variables.
//!
//! **Context.** A timed wait is a series of [short ones](crate::deadline::wait_in_slices). A signal between two of
//! them would be lost. Only the C library knows which clock a condition variable uses.
//!
//! **Decision.** While a thread is in a timed wait, signals are counted. If the count has changed after a short wait,
//! the whole wait ends: at worst that is a spurious wakeup, which programs must expect. The deadline tells
//! which clock is used ([`Clock::epoch_of`]).
//!
//! **Consequence.** Condition variables are unchanged, and can be shared with other processes. A signal of another
//! process can be missed until the deadline.

use std::sync::atomic::{AtomicU32, Ordering};

use libc::{c_int, c_void, clockid_t, pthread_cond_t, pthread_mutex_t, timespec};

use crate::clock::{Clock, Epoch, nanoseconds_at};
use crate::deadline;
use crate::errno::{error_of_c11, result_of_c11};
use crate::original::interpose;

/// Counters of the condition variables with the same hash.
struct Slot {
    /// Threads in a timed wait.
    waiters: AtomicU32,
    /// Signals while there were any.
    signals: AtomicU32,
}

static SLOTS: [Slot; 64] = [const {
    Slot {
        waiters: AtomicU32::new(0),
        signals: AtomicU32::new(0),
    }
}; 64];

fn slot(condition: *const c_void) -> &'static Slot {
    &SLOTS[(condition as usize >> 4) % SLOTS.len()]
}

fn count_signal(condition: *const c_void) {
    let slot = slot(condition);
    if slot.waiters.load(Ordering::SeqCst) > 0 {
        slot.signals.fetch_add(1, Ordering::SeqCst);
    }
}

/// As [`deadline::wait_until`], but returns 0 if the condition variable was signalled between two attempts.
///
/// # Safety
///
/// `until` is null or valid.
unsafe fn wait_until(
    condition: *const c_void,
    epoch: Option<Epoch>,
    until: *const timespec,
    attempt: impl Fn(&timespec) -> c_int,
) -> Option<c_int> {
    let slot = slot(condition);
    // The program holds the mutex, so that signals for this wait come later. A cancelled wait stays
    // counted, which costs signals a little time.
    slot.waiters.fetch_add(1, Ordering::SeqCst);
    let before = slot.signals.load(Ordering::SeqCst);
    let attempt = |until: &timespec| match attempt(until) {
        libc::ETIMEDOUT if slot.signals.load(Ordering::SeqCst) != before => 0,
        other => other,
    };
    // SAFETY: see above.
    let result = unsafe { deadline::wait_until(epoch, until, attempt) };
    slot.waiters.fetch_sub(1, Ordering::SeqCst);
    result
}

macro_rules! interpose_signals {
    ($($name:ident($type:ty);)*) => {
        interpose! {
            missing libc::ENOSYS;
            $(fn $name(condition: *mut $type) -> c_int {
                count_signal(condition.cast());
                None
            })*
        }
    };
}

interpose_signals! {
    pthread_cond_signal(pthread_cond_t);
    pthread_cond_broadcast(pthread_cond_t);
    cnd_signal(c_void);
    cnd_broadcast(c_void);
}

interpose! {
    missing libc::ENOSYS;

    fn pthread_cond_timedwait(
        condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t, until: *const timespec
    ) -> c_int {
        let original = pthread_cond_timedwait::original()?;
        // SAFETY: the caller's own arguments, but for the time.
        let attempt = |until: &timespec| unsafe { original(condition, mutex, until) };
        // SAFETY: the caller's own argument.
        unsafe {
            let epoch = Some(Clock::current()?.epoch_of(nanoseconds_at(until)?));
            wait_until(condition.cast(), epoch, until, attempt)
        }
    }

    fn pthread_cond_clockwait(
        condition: *mut pthread_cond_t, mutex: *mut pthread_mutex_t, clock: clockid_t, until: *const timespec
    ) -> c_int {
        let original = pthread_cond_clockwait::original()?;
        // SAFETY: the caller's own arguments, but for the time.
        let attempt = |until: &timespec| unsafe { original(condition, mutex, clock, until) };
        // SAFETY: the caller's own argument.
        unsafe { wait_until(condition.cast(), Epoch::of(clock), until, attempt) }
    }

    fn cnd_timedwait(condition: *mut c_void, mutex: *mut c_void, until: *const timespec) -> c_int {
        let original = cnd_timedwait::original()?;
        // SAFETY: the caller's own arguments, but for the time.
        let attempt = |until: &timespec| error_of_c11(unsafe { original(condition, mutex, until) });
        // SAFETY: the caller's own argument.
        unsafe { wait_until(condition, Some(Epoch::Unix), until, attempt) }.map(result_of_c11)
    }
}
