//! Interposes the less common functions with a timeout: the timed joins of threads, and the timed
//! waits for message queues, System V semaphores, asynchronous I/O and name lookups.
//!
//! In `interpose!`, a body that returns `None`, also through `?`, leaves the call to the C
//! library's own function, `NAME::original()`. `missing` is the result if that does not exist.

use libc::{
    c_char, c_int, c_uint, c_void, clockid_t, mqd_t, pthread_t, sembuf, size_t, ssize_t, timespec,
};
use quorate_preload_protocol::waits::WaitKind;

use crate::locking::timed_waits::{self, Object, time_until};
use crate::scheduling::wait::Wait;
use crate::support::errno::{error_of, fail, result_of};
use crate::support::interpose::interpose;
use crate::time::clock::{Clock, Epoch, nanoseconds_at};

/// Runs the C function `call`, which takes a relative timeout, so that `timeout` passes in virtual
/// time. Returns 0 or an error number. Returns `None` if the process runs in real time, or if
/// `timeout` is null or invalid.
///
/// `attempt` calls the C library's function with a real timeout, and returns 0 or an error.
/// `timed_out` is the error by which that function reports a timeout.
///
/// # Safety
///
/// `timeout` must be null or point to a valid `timespec`.
unsafe fn wait_for(
    call: &'static str,
    timeout: *const timespec,
    timed_out: c_int,
    attempt: impl Fn(&timespec) -> c_int,
) -> Option<c_int> {
    let clock = Clock::regained()?;
    // SAFETY: the caller passes null or a valid `timespec`.
    let deadline = clock.after(unsafe { nanoseconds_at(timeout) }?);
    // `timed_waits::wait` knows a timeout only as `ETIMEDOUT`, so translate in both directions.
    let replace = |error, from, to| if error == from { to } else { error };
    let wait = Wait::new(clock, WaitKind::Sliced, call, deadline);
    let error = timed_waits::wait(wait, Object::Other, Epoch::Boot, |until| {
        let error = attempt(&time_until(Epoch::Boot, until));
        replace(error, timed_out, libc::ETIMEDOUT)
    });
    Some(replace(error, libc::ETIMEDOUT, timed_out))
}

interpose! {
    missing libc::ENOSYS;

    fn pthread_timedjoin_np(thread: pthread_t, result: *mut *mut c_void, until: *const timespec) -> c_int {
        let original = pthread_timedjoin_np::original()?;
        // SAFETY: the program's arguments are valid for `pthread_timedjoin_np`, and only the
        // timeout is replaced, by a local value.
        unsafe {
            let wait = timed_waits::timed("pthread_timedjoin_np", Epoch::Unix, until)?.uninterruptible();
            // A thread's end is no lock whose release this library sees, so it has no address.
            Some(timed_waits::wait(wait, Object::Shared(0), Epoch::Unix, |until| original(thread, result, until)))
        }
    }

    fn pthread_clockjoin_np(thread: pthread_t, result: *mut *mut c_void, clock: clockid_t, until: *const timespec) -> c_int {
        let (original, epoch) = (pthread_clockjoin_np::original()?, Epoch::of(clock)?);
        // SAFETY: the program's arguments are valid for `pthread_clockjoin_np`, and only the
        // timeout is replaced, by a local value.
        unsafe {
            let wait = timed_waits::timed("pthread_clockjoin_np", epoch, until)?.uninterruptible();
            Some(timed_waits::wait(wait, Object::Shared(0), epoch, |until| original(thread, result, clock, until)))
        }
    }
}

interpose! {
    missing libc::EAI_SYSTEM;

    fn gai_suspend(requests: *const c_void, count: c_int, timeout: *const timespec) -> c_int {
        let original = gai_suspend::original()?;
        // SAFETY: the program's arguments are valid for `gai_suspend`, and only the timeout is
        // replaced, by a local value.
        let error = unsafe { wait_for("gai_suspend", timeout, libc::EAI_AGAIN, |rest| original(requests, count, rest)) }?;
        const EAI_INTR: c_int = -104;
        Some(if error == libc::EINTR { EAI_INTR } else { error })
    }
}

interpose! {
    missing fail(libc::ENOSYS);

    fn aio_suspend(requests: *const c_void, count: c_int, timeout: *const timespec) -> c_int {
        let original = aio_suspend::original()?;
        // SAFETY: the program's arguments are valid for `aio_suspend`, and only the timeout is
        // replaced, by a local value.
        unsafe { wait_for("aio_suspend", timeout, libc::EAGAIN, |rest| error_of(original(requests, count, rest))) }.map(result_of)
    }

    fn aio_suspend64(requests: *const c_void, count: c_int, timeout: *const timespec) -> c_int {
        // SAFETY: the program's arguments are valid for `aio_suspend64`, and are passed on
        // unchanged. On 64-bit CPUs that is the same function as `aio_suspend`.
        Some(unsafe { aio_suspend(requests, count, timeout) })
    }

    fn mq_timedreceive(
        queue: mqd_t, message: *mut c_char, size: size_t, priority: *mut c_uint, until: *const timespec
    ) -> ssize_t {
        let original = mq_timedreceive::original()?;
        let received = std::cell::Cell::new(0);
        let attempt = |until: &timespec| {
            // SAFETY: the program's arguments are valid for `mq_timedreceive`, and only the timeout
            // is replaced, by a local value.
            received.set(unsafe { original(queue, message, size, priority, until) });
            error_of(if received.get() < 0 { -1 } else { 0 })
        };
        // SAFETY: the program passes null or a valid `timespec`.
        let wait = unsafe { timed_waits::timed("mq_timedreceive", Epoch::Unix, until) }?;
        Some(match timed_waits::wait(wait, Object::Other, Epoch::Unix, attempt) {
            0 => received.get(),
            error => result_of(error) as ssize_t,
        })
    }

    fn mq_timedsend(
        queue: mqd_t, message: *const c_char, size: size_t, priority: c_uint, until: *const timespec
    ) -> c_int {
        let original = mq_timedsend::original()?;
        // SAFETY: the program's arguments are valid for `mq_timedsend`, and only the timeout is
        // replaced, by a local value.
        unsafe {
            let wait = timed_waits::timed("mq_timedsend", Epoch::Unix, until)?;
            let attempt = |until: &timespec| error_of(original(queue, message, size, priority, until));
            Some(result_of(timed_waits::wait(wait, Object::Other, Epoch::Unix, attempt)))
        }
    }

    fn semtimedop(set: c_int, operations: *mut sembuf, count: size_t, timeout: *const timespec) -> c_int {
        let original = semtimedop::original().filter(|_| Clock::current().is_some())?;
        // An operation with `IPC_NOWAIT` fails with the same error as a timeout, so leave it to the
        // original.
        let no_wait = |at: usize| {
            // SAFETY: the program passes `count` operations, and `at` is less than `count`.
            let flags = unsafe { (*operations.add(at)).sem_flg };
            c_int::from(flags) & libc::IPC_NOWAIT != 0
        };
        if (0..count).any(no_wait) {
            return None;
        }
        // SAFETY: the program's arguments are valid for `semtimedop`, and only the timeout is
        // replaced, by a local value.
        unsafe { wait_for("semtimedop", timeout, libc::EAGAIN, |rest| error_of(original(set, operations, count, rest))) }.map(result_of)
    }
}
