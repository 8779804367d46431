//! Mutexes, read-write locks and spin locks.
//!
//! The C library still keeps their state. This library only waits in its place: with a timeout, and in turns.

use libc::{c_int, clockid_t, pthread_mutex_t, pthread_rwlock_t, pthread_spinlock_t, timespec};
use quorate_preload_protocol::waits::WaitKind;

use crate::locking::timed_waits::{self, Object};
use crate::locking::parking;
use crate::locking::writer_preference::Access;
use crate::scheduling::turns;
use crate::scheduling::wait::Wait;
use crate::support::cleanup::without_deferred_cancellation;
use crate::support::errno::result_of_c11;
use crate::support::interpose::interpose;
use crate::time::busy_wait;
use crate::time::clock::{Clock, Epoch};

const MUTEX_LOCK: usize = 0;
const MUTEX_KIND: usize = 4;
const RWLOCK_SHARED: usize = 7;

/// Flags in the field `__kind` of a mutex: robust or shared between processes, and with a protocol for priorities.
const SHARED: c_int = 16 | 128;
const PRIORITY: c_int = 32 | 64;

/// An `int` of one of the C library's objects, whose static initializers make its position a part of the ABI.
///
/// # Safety
///
/// The object is valid.
pub(crate) unsafe fn field<T>(object: *mut T, index: usize) -> c_int {
    // SAFETY: by the contract.
    unsafe { object.cast::<c_int>().add(index).read_volatile() }
}

/// A lock of the C library.
trait Lock {
    /// Whether only this process unlocks it; `None` if the kernel has to keep its waiters.
    ///
    /// # Safety
    ///
    /// The lock is valid.
    unsafe fn is_private(lock: *mut Self) -> Option<bool>;
}

impl Lock for pthread_mutex_t {
    unsafe fn is_private(lock: *mut Self) -> Option<bool> {
        // SAFETY: by the contract.
        let kind = unsafe { field(lock, MUTEX_KIND) };
        (kind & PRIORITY == 0).then_some(kind & SHARED == 0)
    }
}

impl Lock for pthread_rwlock_t {
    unsafe fn is_private(lock: *mut Self) -> Option<bool> {
        // SAFETY: by the contract.
        Some(unsafe { field(lock, RWLOCK_SHARED) } == 0)
    }
}

/// Takes a lock by its function with a timeout.
///
/// # Safety
///
/// The lock is valid.
unsafe fn take<L: Lock>(
    wait: Wait<'_>,
    lock: *mut L,
    access: Access,
    epoch: Epoch,
    attempt: impl Fn(&timespec) -> c_int,
) -> c_int {
    // SAFETY: by the contract.
    let object = match unsafe { L::is_private(lock) } {
        // Without turns, the original wait for a condition unlocks a mutex unseen.
        Some(true) if turns::are_enabled() => Object::Private(lock.addr()),
        Some(_) => Object::Shared(lock.addr()),
        None => Object::Other,
    };
    let attempt = |until: &timespec| {
        // SAFETY: by the contract.
        if turns::are_enabled() && unsafe { access.is_overtaking(lock) } {
            return libc::ETIMEDOUT;
        }
        attempt(until)
    };
    let wait = || timed_waits::wait(wait.uninterruptible(), object, epoch, attempt);
    // SAFETY: by the contract.
    without_deferred_cancellation(|| unsafe { access.queued(lock, wait) })
}

/// Locks a mutex without a stall.
///
/// # Safety
///
/// The mutex is valid.
pub(crate) unsafe fn lock_mutex(mutex: *mut pthread_mutex_t) -> Option<c_int> {
    let timed = pthread_mutex_timedlock::original()?;
    let untimed = pthread_mutex_lock::original()?;
    // SAFETY: by the contract.
    Some(unsafe {
        match timed_waits::untimed("pthread_mutex_lock") {
            // A free one needs no timeout, and only then does ThreadSanitizer examine the order of locks.
            Some(wait) if field(mutex, MUTEX_LOCK) != 0 => {
                take(wait, mutex, Access::Mutex, Epoch::Unix, |until| {
                    timed(mutex, until)
                })
            }
            _ => untimed(mutex),
        }
    })
}

/// Unlocks a mutex without a stall.
///
/// # Safety
///
/// The mutex is valid.
pub(crate) unsafe fn unlock_mutex(mutex: *mut pthread_mutex_t) -> Option<c_int> {
    // SAFETY: by the contract.
    let error = unsafe { pthread_mutex_unlock::original()?(mutex) };
    parking::wake(mutex.addr(), usize::MAX);
    Some(error)
}

/// The result of a function that does not wait. A loop around it waits nevertheless.
pub(crate) fn try_once(call: &'static str, attempt: impl FnOnce() -> c_int) -> Option<c_int> {
    let clock = turns::may_stall(call)?;
    let result = attempt();
    if result != 0 {
        busy_wait::count(clock);
    }
    Some(result)
}

macro_rules! interpose_locks {
    ($($type:ty, $access:ident: $try:ident $timed:ident $clock:ident $($untimed:ident)?;)*) => {$(
        interpose! {
            // An allocator that locks is called while the original is looked up, before there is a second thread.
            missing 0;

            fn $try(lock: *mut $type) -> c_int {
                let original = $try::original()?;
                // SAFETY: the caller's own argument.
                try_once(stringify!($try), || unsafe { if Access::$access.is_overtaking(lock) { libc::EBUSY } else { original(lock) } })
            }

            $(fn $untimed(lock: *mut $type) -> c_int {
                turns::may_stall(stringify!($untimed))?;
                let (wait, timed) = (timed_waits::untimed(stringify!($untimed))?, $timed::original()?);
                // SAFETY: the caller's own argument.
                Some(unsafe { take(wait, lock, Access::$access, Epoch::Unix, |until| timed(lock, until)) })
            })?
        }
        interpose! {
            missing libc::ENOSYS;

            fn $timed(lock: *mut $type, until: *const timespec) -> c_int {
                let original = $timed::original()?;
                turns::may_stall(stringify!($timed));
                // SAFETY: the caller's own arguments, but for the time.
                unsafe {
                    let wait = timed_waits::timed(stringify!($timed), Epoch::Unix, until)?;
                    Some(take(wait, lock, Access::$access, Epoch::Unix, |until| original(lock, until)))
                }
            }

            fn $clock(lock: *mut $type, clock: clockid_t, until: *const timespec) -> c_int {
                let (original, epoch) = ($clock::original()?, Epoch::of(clock)?);
                turns::may_stall(stringify!($clock));
                // SAFETY: the caller's own arguments, but for the time.
                unsafe {
                    let wait = timed_waits::timed(stringify!($clock), epoch, until)?;
                    Some(take(wait, lock, Access::$access, epoch, |until| original(lock, clock, until)))
                }
            }
        }
    )*};
}

interpose_locks! {
    pthread_mutex_t, Mutex: pthread_mutex_trylock pthread_mutex_timedlock pthread_mutex_clocklock;
    pthread_rwlock_t, Read: pthread_rwlock_tryrdlock pthread_rwlock_timedrdlock pthread_rwlock_clockrdlock pthread_rwlock_rdlock;
    pthread_rwlock_t, Write: pthread_rwlock_trywrlock pthread_rwlock_timedwrlock pthread_rwlock_clockwrlock pthread_rwlock_wrlock;
}

interpose! {
    missing 0;

    fn pthread_mutex_lock(mutex: *mut pthread_mutex_t) -> c_int {
        turns::may_stall("pthread_mutex_lock")?;
        // SAFETY: the caller's own argument.
        unsafe { lock_mutex(mutex) }
    }

    fn pthread_mutex_unlock(mutex: *mut pthread_mutex_t) -> c_int {
        turns::regain()?;
        // SAFETY: the caller's own argument.
        let error = unsafe { unlock_mutex(mutex) };
        turns::may_stall("pthread_mutex_unlock");
        error
    }

    fn pthread_rwlock_unlock(lock: *mut pthread_rwlock_t) -> c_int {
        turns::regain()?;
        // SAFETY: the caller's own argument.
        let error = unsafe { pthread_rwlock_unlock::original()?(lock) };
        parking::wake(lock.addr(), usize::MAX);
        turns::may_stall("pthread_rwlock_unlock");
        Some(error)
    }

    fn pthread_spin_lock(lock: *mut pthread_spinlock_t) -> c_int {
        loop {
            turns::regain()?;
            // SAFETY: the caller's own argument.
            match unsafe { libc::pthread_spin_trylock(lock) } {
                libc::EBUSY => turns::ask(WaitKind::Yield, "pthread_spin_lock"),
                error => return Some(error),
            }
        }
    }

    fn sched_yield() -> c_int {
        if !turns::are_enabled() {
            return busy_wait::skips_yield(Clock::current()?).then_some(0);
        }
        turns::clock()?;
        turns::ask(WaitKind::Yield, "sched_yield");
        Some(0)
    }

    // Those of threads.h are the same objects, for which the C library calls its own functions directly.

    fn mtx_lock(mutex: *mut pthread_mutex_t) -> c_int {
        // SAFETY: the caller's own argument.
        turns::clock().map(|_| result_of_c11(unsafe { pthread_mutex_lock(mutex) }))
    }

    fn mtx_unlock(mutex: *mut pthread_mutex_t) -> c_int {
        // SAFETY: the caller's own argument.
        turns::clock().map(|_| result_of_c11(unsafe { pthread_mutex_unlock(mutex) }))
    }

    fn mtx_timedlock(mutex: *mut pthread_mutex_t, until: *const timespec) -> c_int {
        // SAFETY: the caller's own arguments.
        Some(result_of_c11(unsafe { pthread_mutex_timedlock(mutex, until) }))
    }
}
