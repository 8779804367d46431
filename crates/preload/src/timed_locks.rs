//! Timed waits for mutexes, semaphores, threads, message queues and asynchronous requests.

use libc::{
    c_char, c_int, c_uint, c_void, clockid_t, mqd_t, pthread_mutex_t, pthread_rwlock_t, pthread_t,
    sem_t, sembuf, size_t, ssize_t, timespec,
};

use crate::clock::{Clock, Epoch, nanoseconds_at};
use crate::deadline::{time_until, wait_in_slices, wait_until};
use crate::errno::{error_of, error_of_c11, fail, result_of, result_of_c11};
use crate::original::interpose;

/// Functions whose last argument is an absolute time, and which return an error code.
macro_rules! interpose_timed {
    ($($name:ident($($argument:ident: $type:ty),*) by $clock:expr;)*) => {
        interpose! {
            missing libc::ENOSYS;
            $(fn $name($($argument: $type,)* until: *const timespec) -> c_int {
                let original = $name::original()?;
                // SAFETY: the caller's own arguments, but for the time.
                let attempt = |until: &timespec| unsafe { original($($argument,)* until) };
                // SAFETY: the caller's own argument.
                unsafe { wait_until(Epoch::of($clock), until, attempt) }
            })*
        }
    };
}

interpose_timed! {
    pthread_mutex_timedlock(mutex: *mut pthread_mutex_t) by libc::CLOCK_REALTIME;
    pthread_mutex_clocklock(mutex: *mut pthread_mutex_t, clock: clockid_t) by clock;
    pthread_rwlock_timedrdlock(lock: *mut pthread_rwlock_t) by libc::CLOCK_REALTIME;
    pthread_rwlock_timedwrlock(lock: *mut pthread_rwlock_t) by libc::CLOCK_REALTIME;
    pthread_rwlock_clockrdlock(lock: *mut pthread_rwlock_t, clock: clockid_t) by clock;
    pthread_rwlock_clockwrlock(lock: *mut pthread_rwlock_t, clock: clockid_t) by clock;
    pthread_timedjoin_np(thread: pthread_t, result: *mut *mut c_void) by libc::CLOCK_REALTIME;
    pthread_clockjoin_np(thread: pthread_t, result: *mut *mut c_void, clock: clockid_t) by clock;
}

/// Waits by a function that takes a relative time, and returns the error `timed_out` after it. `None` in real time, and
/// without a valid timeout.
///
/// # Safety
///
/// `timeout` is null or valid.
unsafe fn wait_for(
    timeout: *const timespec,
    timed_out: c_int,
    attempt: impl Fn(&timespec) -> c_int,
) -> Option<c_int> {
    let clock = Clock::current()?;
    // SAFETY: by the contract.
    let deadline = clock
        .now()
        .saturating_add(unsafe { nanoseconds_at(timeout) }?);
    let replace = |error, from, to| if error == from { to } else { error };
    let error = wait_in_slices(clock, Epoch::Boot, deadline, |until| {
        replace(
            attempt(&time_until(Epoch::Boot, until)),
            timed_out,
            libc::ETIMEDOUT,
        )
    });
    Some(replace(error, libc::ETIMEDOUT, timed_out))
}

interpose! {
    missing libc::EAI_SYSTEM;

    fn gai_suspend(requests: *const c_void, count: c_int, timeout: *const timespec) -> c_int {
        let original = gai_suspend::original()?;
        // SAFETY: the caller's own arguments, but for the time.
        unsafe { wait_for(timeout, libc::EAI_AGAIN, |rest| original(requests, count, rest)) }
    }
}

interpose! {
    missing fail(libc::ENOSYS);

    fn aio_suspend(requests: *const c_void, count: c_int, timeout: *const timespec) -> c_int {
        let original = aio_suspend::original()?;
        // SAFETY: the caller's own arguments, but for the time.
        unsafe { wait_for(timeout, libc::EAGAIN, |rest| error_of(original(requests, count, rest))) }.map(result_of)
    }

    fn aio_suspend64(requests: *const c_void, count: c_int, timeout: *const timespec) -> c_int {
        // SAFETY: the caller's own arguments; the functions are equal on 64-bit CPUs.
        Some(unsafe { aio_suspend(requests, count, timeout) })
    }

    fn mtx_timedlock(mutex: *mut c_void, until: *const timespec) -> c_int {
        let original = mtx_timedlock::original()?;
        // SAFETY: the caller's own arguments, but for the time.
        let attempt = |until: &timespec| error_of_c11(unsafe { original(mutex, until) });
        // SAFETY: the caller's own argument.
        unsafe { wait_until(Some(Epoch::Unix), until, attempt) }.map(result_of_c11)
    }

    fn sem_timedwait(sem: *mut sem_t, until: *const timespec) -> c_int {
        let original = sem_timedwait::original()?;
        // SAFETY: the caller's own arguments, but for the time.
        let attempt = |until: &timespec| error_of(unsafe { original(sem, until) });
        // SAFETY: the caller's own argument.
        unsafe { wait_until(Some(Epoch::Unix), until, attempt) }.map(result_of)
    }

    fn sem_clockwait(sem: *mut sem_t, clock: clockid_t, until: *const timespec) -> c_int {
        let original = sem_clockwait::original()?;
        // SAFETY: the caller's own arguments, but for the time.
        let attempt = |until: &timespec| error_of(unsafe { original(sem, clock, until) });
        // SAFETY: the caller's own argument.
        unsafe { wait_until(Epoch::of(clock), until, attempt) }.map(result_of)
    }

    fn mq_timedreceive(
        queue: mqd_t, message: *mut c_char, size: size_t, priority: *mut c_uint, until: *const timespec
    ) -> ssize_t {
        let original = mq_timedreceive::original()?;
        let received = std::cell::Cell::new(0);
        let attempt = |until: &timespec| {
            // SAFETY: the caller's own arguments, but for the time.
            received.set(unsafe { original(queue, message, size, priority, until) });
            error_of(if received.get() < 0 { -1 } else { 0 })
        };
        // SAFETY: the caller's own argument.
        Some(match unsafe { wait_until(Some(Epoch::Unix), until, attempt) }? {
            0 => received.get(),
            error => result_of(error) as ssize_t,
        })
    }

    fn mq_timedsend(
        queue: mqd_t, message: *const c_char, size: size_t, priority: c_uint, until: *const timespec
    ) -> c_int {
        let original = mq_timedsend::original()?;
        let attempt = |until: &timespec| {
            // SAFETY: the caller's own arguments, but for the time.
            error_of(unsafe { original(queue, message, size, priority, until) })
        };
        // SAFETY: the caller's own argument.
        unsafe { wait_until(Some(Epoch::Unix), until, attempt) }.map(result_of)
    }

    fn semtimedop(set: c_int, operations: *mut sembuf, count: size_t, timeout: *const timespec) -> c_int {
        let original = semtimedop::original().filter(|_| Clock::current().is_some())?;
        // An operation that must not wait fails with the same error as one that has timed out.
        let no_wait = |at: usize| {
            // SAFETY: the caller's own array.
            let flags = unsafe { (*operations.add(at)).sem_flg };
            c_int::from(flags) & libc::IPC_NOWAIT != 0
        };
        if (0..count).any(no_wait) {
            return None;
        }
        // SAFETY: the caller's own arguments, but for the time.
        unsafe { wait_for(timeout, libc::EAGAIN, |rest| error_of(original(set, operations, count, rest))) }.map(result_of)
    }
}
