//! The calling thread's `errno`.

use libc::c_int;

pub(crate) fn errno() -> c_int {
    // SAFETY: the location belongs to this thread.
    unsafe { *libc::__errno_location() }
}

pub(crate) fn set_errno(reason: c_int) {
    // SAFETY: the location belongs to this thread.
    unsafe { *libc::__errno_location() = reason };
}

/// Sets `errno` and returns -1.
pub(crate) fn fail(reason: c_int) -> c_int {
    set_errno(reason);
    -1
}

/// The error of a function that returns -1 and sets `errno`, as functions of pthreads return it.
pub(crate) fn error_of(result: c_int) -> c_int {
    if result < 0 { errno() } else { 0 }
}

/// The reverse of [`error_of`].
pub(crate) fn result_of(error: c_int) -> c_int {
    if error == 0 { 0 } else { fail(error) }
}

/// The result of a function of `threads.h` for the error of a function of pthreads.
pub(crate) fn result_of_c11(error: c_int) -> c_int {
    const THRD_ERROR: c_int = 2;
    const THRD_TIMEDOUT: c_int = 4;
    match error {
        0 => 0,
        libc::ETIMEDOUT => THRD_TIMEDOUT,
        _ => THRD_ERROR,
    }
}

/// Calls `act`, and restores `errno`.
pub(crate) fn keeping_errno<R>(act: impl FnOnce() -> R) -> R {
    let reason = errno();
    let result = act();
    set_errno(reason);
    result
}
