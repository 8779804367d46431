//! Interposes the functions for mutexes, read-write locks and spin locks.
//!
//! The C library still keeps the state of each lock. This library only waits in the C library's
//! place: if the call has a timeout, and always with a seeded schedule. It then tries the lock
//! through the original timed function, so that no attempt blocks for long.
//!
//! `turns::regain` waits for a turn, and `turns::may_stall` also marks a *stall point*, a call at
//! which the thread may stall. They and `turns::clock` return `None` without a seeded schedule.

use libc::{c_int, clockid_t, pthread_mutex_t, pthread_rwlock_t, pthread_spinlock_t, timespec};
use quorate_preload_protocol::waits::WaitKind;

use crate::locking::parking;
use crate::locking::timed_waits::{self, Object};
use crate::locking::writer_preference::Access;
use crate::scheduling::turns;
use crate::scheduling::wait::Wait;
use crate::support::cleanup::without_deferred_cancellation;
use crate::support::errno::result_of_c11;
use crate::support::interpose::interpose;
use crate::time::busy_wait;
use crate::time::clock::{Clock, Epoch};

/// The index of `__lock` among the `int` fields of a `pthread_mutex_t`. The field is 0 while the
/// mutex is free.
const MUTEX_LOCK: usize = 0;
/// The index of `__kind`, which has a mutex's type and flags, among the `int` fields of glibc's
/// `pthread_mutex_t`.
const MUTEX_KIND: usize = 4;
/// The index of `__shared` among the `int` fields of glibc's `pthread_rwlock_t`. The field is
/// nonzero if processes share the lock.
const RWLOCK_SHARED: usize = 7;

/// The flags in the field `__kind` of a mutex that mark it as robust or as shared between
/// processes.
const SHARED: c_int = 16 | 128;
/// The flags in the field `__kind` of a mutex that select priority inheritance or a priority
/// ceiling.
const PRIORITY: c_int = 32 | 64;

/// Reads the `int` with this index from a lock or other synchronization object of the C library.
/// The objects' static initializers make the positions of their fields a part of the ABI.
///
/// # Safety
///
/// `object` must be valid, and contain more than `index` values of type `int`.
pub(crate) unsafe fn field<T>(object: *mut T, index: usize) -> c_int {
    // SAFETY: the caller passes a valid object that contains this field.
    unsafe { object.cast::<c_int>().add(index).read_volatile() }
}

trait Lock {
    /// Returns whether only this process can unlock the lock. Returns `None` if the kernel has to
    /// keep the lock's waiters, as for priority inheritance.
    ///
    /// # Safety
    ///
    /// `lock` must point to a valid lock.
    unsafe fn is_private(lock: *mut Self) -> Option<bool>;
}

impl Lock for pthread_mutex_t {
    unsafe fn is_private(lock: *mut Self) -> Option<bool> {
        // SAFETY: the caller passes a valid lock, which contains this field.
        let kind = unsafe { field(lock, MUTEX_KIND) };
        (kind & PRIORITY == 0).then_some(kind & SHARED == 0)
    }
}

impl Lock for pthread_rwlock_t {
    unsafe fn is_private(lock: *mut Self) -> Option<bool> {
        // SAFETY: the caller passes a valid lock, which contains this field.
        Some(unsafe { field(lock, RWLOCK_SHARED) } == 0)
    }
}

/// Waits in virtual time for a lock, and returns 0 or an error number. `attempt` calls the original
/// timed function with a real deadline.
///
/// # Safety
///
/// `lock` must point to a valid lock of the type that `access` implies.
unsafe fn take<L: Lock>(
    wait: Wait<'_>,
    lock: *mut L,
    access: Access,
    epoch: Epoch,
    attempt: impl Fn(&timespec) -> c_int,
) -> c_int {
    // SAFETY: the caller passes a valid lock of the type that `access` implies.
    let object = match unsafe { L::is_private(lock) } {
        // Without a seeded schedule, the original `pthread_cond_wait` unlocks a mutex without this
        // library's knowledge.
        Some(true) if turns::are_enabled() => Object::Private(lock.addr()),
        Some(_) => Object::Shared(lock.addr()),
        None => Object::Other,
    };
    let attempt = |until: &timespec| {
        // A reader that must let a waiting writer go first acts as if the lock were taken.
        // SAFETY: the caller passes a valid lock of the type that `access` implies.
        if turns::are_enabled() && unsafe { access.is_overtaking(lock) } {
            return libc::ETIMEDOUT;
        }
        attempt(until)
    };
    let wait = || timed_waits::wait(wait.uninterruptible(), object, epoch, attempt);
    // SAFETY: the caller passes a valid lock of the type that `access` implies.
    without_deferred_cancellation(|| unsafe { access.queued(lock, wait) })
}

/// Locks a mutex like the interposed `pthread_mutex_lock`, but without a stall point. Returns 0 or
/// an error number, or `None` if the C library lacks a function.
///
/// # Safety
///
/// `mutex` must point to a valid mutex.
pub(crate) unsafe fn lock_mutex(mutex: *mut pthread_mutex_t) -> Option<c_int> {
    let timed = pthread_mutex_timedlock::original()?;
    let untimed = pthread_mutex_lock::original()?;
    // SAFETY: the caller passes a valid mutex.
    Some(unsafe {
        match timed_waits::untimed("pthread_mutex_lock") {
            // A free mutex needs no timeout, and ThreadSanitizer checks the order of locks only in
            // the function without a timeout.
            Some(wait) if field(mutex, MUTEX_LOCK) != 0 => {
                take(wait, mutex, Access::Mutex, Epoch::Unix, |until| {
                    timed(mutex, until)
                })
            }
            _ => untimed(mutex),
        }
    })
}

/// Unlocks a mutex and wakes the threads that wait for it in this library, like the interposed
/// `pthread_mutex_unlock`, but without a stall point. Returns 0 or an error number, or `None` if
/// the C library lacks the function.
///
/// # Safety
///
/// `mutex` must point to a valid mutex.
pub(crate) unsafe fn unlock_mutex(mutex: *mut pthread_mutex_t) -> Option<c_int> {
    // SAFETY: the caller passes a valid mutex.
    let error = unsafe { pthread_mutex_unlock::original()?(mutex) };
    parking::wake(mutex.addr(), usize::MAX);
    Some(error)
}

/// Calls `attempt`, a non-blocking function such as `pthread_mutex_trylock`, and returns its
/// result. After many failures the thread yields or sleeps, so that a retry loop lets virtual time
/// pass. Returns `None`, without the call, unless the schedule is seeded.
pub(crate) fn try_once(call: &'static str, attempt: impl FnOnce() -> c_int) -> Option<c_int> {
    let clock = turns::may_stall(call)?;
    let result = attempt();
    if result != 0 {
        busy_wait::count(clock);
    }
    Some(result)
}

/// Defines the replacements of locking functions such as `pthread_mutex_timedlock`. A row has the
/// type of the lock, the `Access`, and the names of the functions: non-blocking, timed, timed with
/// a choice of clock, and optionally the one without a timeout.
macro_rules! interpose_locks {
    ($($type:ty, $access:ident: $try:ident $timed:ident $clock:ident $($untimed:ident)?;)*) => {$(
        interpose! {
            // An allocator that locks may be called while the original is being looked up. There is
            // no second thread yet, so the lock can simply succeed.
            missing 0;

            fn $try(lock: *mut $type) -> c_int {
                let original = $try::original()?;
                // SAFETY: the program passes a valid lock of this function's type.
                try_once(stringify!($try), || unsafe { if Access::$access.is_overtaking(lock) { libc::EBUSY } else { original(lock) } })
            }

            $(fn $untimed(lock: *mut $type) -> c_int {
                turns::may_stall(stringify!($untimed))?;
                let (wait, timed) = (timed_waits::untimed(stringify!($untimed))?, $timed::original()?);
                // SAFETY: the program passes a valid lock of this function's type.
                Some(unsafe { take(wait, lock, Access::$access, Epoch::Unix, |until| timed(lock, until)) })
            })?
        }
        interpose! {
            missing libc::ENOSYS;

            fn $timed(lock: *mut $type, until: *const timespec) -> c_int {
                let original = $timed::original()?;
                turns::may_stall(stringify!($timed));
                // SAFETY: the program passes a valid lock and a valid deadline. The original gets a
                // local value as its deadline.
                unsafe {
                    let wait = timed_waits::timed(stringify!($timed), Epoch::Unix, until)?;
                    Some(take(wait, lock, Access::$access, Epoch::Unix, |until| original(lock, until)))
                }
            }

            fn $clock(lock: *mut $type, clock: clockid_t, until: *const timespec) -> c_int {
                let (original, epoch) = ($clock::original()?, Epoch::of(clock)?);
                turns::may_stall(stringify!($clock));
                // SAFETY: the program passes a valid lock and a valid deadline. The original gets a
                // local value as its deadline.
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
    missing ();

    fn thrd_yield() -> () {
        // SAFETY: `sched_yield` has no arguments.
        unsafe { sched_yield() };
        Some(())
    }
}

interpose! {
    missing 0;

    fn pthread_mutex_lock(mutex: *mut pthread_mutex_t) -> c_int {
        turns::may_stall("pthread_mutex_lock")?;
        // SAFETY: the program passes a valid mutex.
        unsafe { lock_mutex(mutex) }
    }

    fn pthread_mutex_unlock(mutex: *mut pthread_mutex_t) -> c_int {
        turns::regain()?;
        // SAFETY: the program passes a valid mutex.
        let error = unsafe { unlock_mutex(mutex) };
        turns::may_stall("pthread_mutex_unlock");
        error
    }

    fn pthread_rwlock_unlock(lock: *mut pthread_rwlock_t) -> c_int {
        turns::regain()?;
        // SAFETY: the program passes a valid lock of this function's type.
        let error = unsafe { pthread_rwlock_unlock::original()?(lock) };
        parking::wake(lock.addr(), usize::MAX);
        turns::may_stall("pthread_rwlock_unlock");
        Some(error)
    }

    fn pthread_spin_lock(lock: *mut pthread_spinlock_t) -> c_int {
        loop {
            turns::regain()?;
            // Spinning would never end, because the holder cannot run until this thread yields.
            // SAFETY: the program passes a valid lock of this function's type.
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

    // A mutex of threads.h is a pthread mutex, but the C library calls its own pthread functions
    // for it directly.

    fn mtx_lock(mutex: *mut pthread_mutex_t) -> c_int {
        // SAFETY: the program passes a valid mutex.
        turns::clock().map(|_| result_of_c11(unsafe { pthread_mutex_lock(mutex) }))
    }

    fn mtx_unlock(mutex: *mut pthread_mutex_t) -> c_int {
        // SAFETY: the program passes a valid mutex.
        turns::clock().map(|_| result_of_c11(unsafe { pthread_mutex_unlock(mutex) }))
    }

    fn mtx_timedlock(mutex: *mut pthread_mutex_t, until: *const timespec) -> c_int {
        // SAFETY: the program passes a valid mutex and a valid deadline.
        Some(result_of_c11(unsafe { pthread_mutex_timedlock(mutex, until) }))
    }
}
