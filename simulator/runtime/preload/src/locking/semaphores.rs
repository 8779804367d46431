//! Interposes the functions for POSIX semaphores. Python's locks and libqb's clients also wait on
//! these.
//!
//! With a seeded schedule, `turns::regain` waits for a turn, and `turns::may_stall` also marks a
//! call at which the thread may stall.

use libc::{c_int, clockid_t, sem_t, timespec};

use crate::locking::locks::{field, try_once};
use crate::locking::parking;
use crate::locking::timed_waits::{self, Object};
use crate::scheduling::turns;
use crate::scheduling::wait::Wait;
use crate::support::errno::{error_of, fail, result_of};
use crate::support::interpose::interpose;
use crate::time::clock::Epoch;

/// Waits in virtual time for a semaphore, and returns 0, or -1 with `errno`. `attempt` calls the
/// original timed function with a real deadline.
///
/// # Safety
///
/// `semaphore` must point to a valid semaphore.
unsafe fn take(
    wait: Wait<'_>,
    semaphore: *mut sem_t,
    epoch: Epoch,
    attempt: impl Fn(&timespec) -> c_int,
) -> c_int {
    turns::may_stall(wait.call);
    // SAFETY: the caller passes a valid semaphore, in which the flag for sharing follows a 64-bit
    // count.
    let object = match unsafe { field(semaphore, 2) } {
        0 => Object::Private(semaphore.addr()),
        _ => Object::Shared(semaphore.addr()),
    };
    let attempt = |until: &timespec| error_of(attempt(until));
    result_of(timed_waits::wait(wait.restarting(), object, epoch, attempt))
}

interpose! {
    missing fail(libc::ENOSYS);

    fn sem_wait(semaphore: *mut sem_t) -> c_int {
        let (wait, timed) = (timed_waits::untimed("sem_wait")?, sem_timedwait::original()?);
        // SAFETY: the program passes a valid semaphore.
        Some(unsafe { take(wait, semaphore, Epoch::Unix, |until| timed(semaphore, until)) })
    }

    fn sem_trywait(semaphore: *mut sem_t) -> c_int {
        let original = sem_trywait::original()?;
        // SAFETY: the program passes a valid semaphore.
        try_once("sem_trywait", || unsafe { original(semaphore) })
    }

    fn sem_timedwait(semaphore: *mut sem_t, until: *const timespec) -> c_int {
        let original = sem_timedwait::original()?;
        // SAFETY: the program passes a valid semaphore and a valid deadline. The original gets a
        // local value as its deadline.
        unsafe {
            let wait = timed_waits::timed("sem_timedwait", Epoch::Unix, until)?;
            Some(take(wait, semaphore, Epoch::Unix, |until| original(semaphore, until)))
        }
    }

    fn sem_clockwait(semaphore: *mut sem_t, clock: clockid_t, until: *const timespec) -> c_int {
        let (original, epoch) = (sem_clockwait::original()?, Epoch::of(clock)?);
        // SAFETY: the program passes a valid semaphore and a valid deadline. The original gets a
        // local value as its deadline.
        unsafe {
            let wait = timed_waits::timed("sem_clockwait", epoch, until)?;
            Some(take(wait, semaphore, epoch, |until| original(semaphore, clock, until)))
        }
    }

    fn sem_post(semaphore: *mut sem_t) -> c_int {
        turns::regain();
        // SAFETY: the program passes a valid semaphore.
        let result = unsafe { sem_post::original()?(semaphore) };
        parking::wake(semaphore.addr(), 1);
        turns::may_stall("sem_post");
        Some(result)
    }
}
