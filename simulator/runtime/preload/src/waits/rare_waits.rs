//! Interposes the less common functions with a timeout: the timed joins of threads, and the timed
//! waits for message queues, System V semaphores, asynchronous I/O and name lookups.
//!
//! All of them wait in the same way. A closure `attempt` calls the C library's function with a
//! real timeout that is short or has already expired. `timed_waits::wait` repeats the attempt until
//! it has a result, or until the program's own timeout has passed in virtual time.

use libc::{
    c_char, c_int, c_uint, c_void, clockid_t, mqd_t, pthread_t, sembuf, size_t, ssize_t, timespec,
};
use quorate_preload_protocol::waits::WaitKind;

use crate::locking::timed_waits::{self, Object, time_until};
use crate::scheduling::wait::Wait;
use crate::support::errno::{errno, error_of, fail, result_of};
use crate::support::interpose::interpose;
use crate::time::clock::{Clock, Epoch, nanoseconds_at};

/// The error with which `gai_suspend` reports that a signal has interrupted it.
const EAI_INTR: c_int = -104;

/// What a timed join waits for. Like a lock that processes share, a thread can end without this
/// library's knowledge. It has no address, so 0 stands in for one.
const THREAD_END: Object = Object::Shared(0);

/// Repeats `attempt` until it has a result, or until the relative `timeout` has passed in virtual
/// time. Returns 0 or an error number. Returns `None` if the process runs in real time, or if
/// `timeout` is null or invalid.
///
/// `attempt` calls a function of the C library with a real timeout, and returns 0 or an error.
/// `timeout_error` is the error by which that function reports a timeout. `function_name` only
/// names the wait in the simulator's reports.
///
/// # Safety
///
/// `timeout` must be null or point to a valid `timespec`.
unsafe fn wait_with_relative_timeout(
    function_name: &'static str,
    timeout: *const timespec,
    timeout_error: c_int,
    attempt: impl Fn(&timespec) -> c_int,
) -> Option<c_int> {
    let clock = Clock::regained()?;
    // SAFETY: the caller passes null or a valid `timespec`.
    let timeout_ns = unsafe { nanoseconds_at(timeout) }?;
    let deadline = clock.after(timeout_ns);
    let wait = Wait::new(clock, WaitKind::Sliced, function_name, deadline);
    // `timed_waits::wait` knows a timeout only as `ETIMEDOUT`, so translate in both directions.
    let translate = |error, from, to| if error == from { to } else { error };
    let error = timed_waits::wait(wait, Object::Other, Epoch::Boot, |real_deadline| {
        let error = attempt(&time_until(Epoch::Boot, real_deadline));
        translate(error, timeout_error, libc::ETIMEDOUT)
    });
    Some(translate(error, libc::ETIMEDOUT, timeout_error))
}

// These functions return 0 or an error number. A signal handler does not end a join.
interpose! {
    missing libc::ENOSYS;

    fn pthread_timedjoin_np(
        thread: pthread_t, result: *mut *mut c_void, until: *const timespec
    ) -> c_int {
        let original = pthread_timedjoin_np::original()?;
        // SAFETY: the program's arguments are valid for `pthread_timedjoin_np`, and only the
        // timeout is replaced, by a local value.
        let attempt = |until: &timespec| unsafe { original(thread, result, until) };
        // SAFETY: the program passes null or a valid `timespec`.
        let wait = unsafe { timed_waits::timed("pthread_timedjoin_np", Epoch::Unix, until) }?;
        Some(timed_waits::wait(wait.uninterruptible(), THREAD_END, Epoch::Unix, attempt))
    }

    fn pthread_clockjoin_np(
        thread: pthread_t, result: *mut *mut c_void, clock: clockid_t, until: *const timespec
    ) -> c_int {
        let original = pthread_clockjoin_np::original()?;
        let epoch = Epoch::of(clock)?;
        // SAFETY: the program's arguments are valid for `pthread_clockjoin_np`, and only the
        // timeout is replaced, by a local value.
        let attempt = |until: &timespec| unsafe { original(thread, result, clock, until) };
        // SAFETY: the program passes null or a valid `timespec`.
        let wait = unsafe { timed_waits::timed("pthread_clockjoin_np", epoch, until) }?;
        Some(timed_waits::wait(wait.uninterruptible(), THREAD_END, epoch, attempt))
    }
}

// This function returns 0 or one of the `EAI_*` errors of name lookups.
interpose! {
    missing libc::EAI_SYSTEM;

    fn gai_suspend(requests: *const c_void, count: c_int, timeout: *const timespec) -> c_int {
        let original = gai_suspend::original()?;
        // SAFETY: the program's arguments are valid for `gai_suspend`, and only the timeout is
        // replaced, by a local value.
        let error = unsafe {
            let attempt = |timeout: &timespec| original(requests, count, timeout);
            wait_with_relative_timeout("gai_suspend", timeout, libc::EAI_AGAIN, attempt)?
        };
        Some(if error == libc::EINTR { EAI_INTR } else { error })
    }
}

// These functions fail with -1 and `errno`. `error_of` turns such a result into the error number
// that an attempt must return, and `result_of` turns it back.
interpose! {
    missing fail(libc::ENOSYS);

    fn aio_suspend(requests: *const c_void, count: c_int, timeout: *const timespec) -> c_int {
        let original = aio_suspend::original()?;
        // SAFETY: the program's arguments are valid for `aio_suspend`, and only the timeout is
        // replaced, by a local value.
        unsafe {
            let attempt = |timeout: &timespec| error_of(original(requests, count, timeout));
            wait_with_relative_timeout("aio_suspend", timeout, libc::EAGAIN, attempt).map(result_of)
        }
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
        // An attempt returns only an error number, so the message's length is kept here.
        let received = std::cell::Cell::new(0);
        let attempt = |until: &timespec| {
            // SAFETY: the program's arguments are valid for `mq_timedreceive`, and only the timeout
            // is replaced, by a local value.
            received.set(unsafe { original(queue, message, size, priority, until) });
            if received.get() < 0 { errno() } else { 0 }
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
        let send = |until: &timespec| unsafe { original(queue, message, size, priority, until) };
        let attempt = |until: &timespec| error_of(send(until));
        // SAFETY: the program passes null or a valid `timespec`.
        let wait = unsafe { timed_waits::timed("mq_timedsend", Epoch::Unix, until) }?;
        Some(result_of(timed_waits::wait(wait, Object::Other, Epoch::Unix, attempt)))
    }

    fn semtimedop(
        set: c_int, operations: *mut sembuf, count: size_t, timeout: *const timespec
    ) -> c_int {
        let original = semtimedop::original()?;
        // In real time, leave the call to the original.
        Clock::current()?;
        let has_nowait_flag = |index: usize| {
            // SAFETY: the program passes `count` operations, and `index` is less than `count`.
            let flags = unsafe { (*operations.add(index)).sem_flg };
            c_int::from(flags) & libc::IPC_NOWAIT != 0
        };
        // An operation with `IPC_NOWAIT` fails with the same error as a timeout, so leave it to the
        // original too.
        if (0..count).any(has_nowait_flag) {
            return None;
        }
        // SAFETY: the program's arguments are valid for `semtimedop`, and only the timeout is
        // replaced, by a local value.
        unsafe {
            let attempt = |timeout: &timespec| error_of(original(set, operations, count, timeout));
            wait_with_relative_timeout("semtimedop", timeout, libc::EAGAIN, attempt).map(result_of)
        }
    }
}
