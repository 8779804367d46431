//! Reads, sets and preserves the calling thread's `errno`, and converts between the C library's
//! conventions for errors.

use libc::c_int;

pub(crate) fn errno() -> c_int {
    // SAFETY: `__errno_location` returns a valid pointer to the calling thread's own `errno`.
    unsafe { *libc::__errno_location() }
}

pub(crate) fn set_errno(reason: c_int) {
    // SAFETY: `__errno_location` returns a valid pointer to the calling thread's own `errno`.
    unsafe { *libc::__errno_location() = reason };
}

/// Sets `errno` and returns -1.
pub(crate) fn fail(reason: c_int) -> c_int {
    set_errno(reason);
    -1
}

/// Converts a result of -1 with `errno` to an error number, and a success to 0, as the pthread
/// functions return them.
pub(crate) fn error_of(result: c_int) -> c_int {
    if result < 0 { errno() } else { 0 }
}

/// Converts an error number to a result of -1 with `errno` set, and leaves 0 as it is.
pub(crate) fn result_of(error: c_int) -> c_int {
    if error == 0 { 0 } else { fail(error) }
}

/// Converts the error number of a pthread function to the result of its C11 equivalent in
/// `threads.h`.
pub(crate) fn result_of_c11(error: c_int) -> c_int {
    const THRD_ERROR: c_int = 2;
    const THRD_TIMEDOUT: c_int = 4;
    match error {
        0 => 0,
        libc::ETIMEDOUT => THRD_TIMEDOUT,
        _ => THRD_ERROR,
    }
}

pub(crate) fn keeping_errno<R>(act: impl FnOnce() -> R) -> R {
    let reason = errno();
    let result = act();
    set_errno(reason);
    result
}
