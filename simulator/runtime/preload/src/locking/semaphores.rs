//! POSIX semaphores, which are also Python's locks and the waits of libqb's clients.

use libc::{c_int, clockid_t, sem_t, timespec};

use crate::locking::locks::{field, try_once};
use crate::locking::timed_waits::{self, Object};
use crate::locking::parking;
use crate::scheduling::turns;
use crate::scheduling::wait::Wait;
use crate::support::errno::{error_of, fail, result_of};
use crate::support::interpose::interpose;
use crate::time::clock::Epoch;

/// Takes a semaphore by a function with a timeout.
///
/// # Safety
///
/// The semaphore is valid.
unsafe fn take(
    wait: Wait<'_>,
    semaphore: *mut sem_t,
    epoch: Epoch,
    attempt: impl Fn(&timespec) -> c_int,
) -> c_int {
    turns::may_stall(wait.call);
    // SAFETY: by the contract. The flag follows a count of 64 bits.
    let object = match unsafe { field(semaphore, 2) } {
        0 => Object::Private(semaphore.addr()),
        _ => Object::Shared(semaphore.addr()),
    };
    result_of(timed_waits::wait(wait.restarting(), object, epoch, |until| {
        error_of(attempt(until))
    }))
}

interpose! {
    missing fail(libc::ENOSYS);

    fn sem_wait(semaphore: *mut sem_t) -> c_int {
        let (wait, timed) = (timed_waits::untimed("sem_wait")?, sem_timedwait::original()?);
        // SAFETY: the caller's own argument.
        Some(unsafe { take(wait, semaphore, Epoch::Unix, |until| timed(semaphore, until)) })
    }

    fn sem_trywait(semaphore: *mut sem_t) -> c_int {
        let original = sem_trywait::original()?;
        // SAFETY: the caller's own argument.
        try_once("sem_trywait", || unsafe { original(semaphore) })
    }

    fn sem_timedwait(semaphore: *mut sem_t, until: *const timespec) -> c_int {
        let original = sem_timedwait::original()?;
        // SAFETY: the caller's own arguments, but for the time.
        unsafe {
            let wait = timed_waits::timed("sem_timedwait", Epoch::Unix, until)?;
            Some(take(wait, semaphore, Epoch::Unix, |until| original(semaphore, until)))
        }
    }

    fn sem_clockwait(semaphore: *mut sem_t, clock: clockid_t, until: *const timespec) -> c_int {
        let (original, epoch) = (sem_clockwait::original()?, Epoch::of(clock)?);
        // SAFETY: the caller's own arguments, but for the time.
        unsafe {
            let wait = timed_waits::timed("sem_clockwait", epoch, until)?;
            Some(take(wait, semaphore, epoch, |until| original(semaphore, clock, until)))
        }
    }

    fn sem_post(semaphore: *mut sem_t) -> c_int {
        turns::regain();
        // SAFETY: the caller's own argument.
        let result = unsafe { sem_post::original()?(semaphore) };
        parking::wake(semaphore.addr(), 1);
        turns::may_stall("sem_post");
        Some(result)
    }
}
