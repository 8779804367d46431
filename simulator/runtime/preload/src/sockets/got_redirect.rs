//! Lets the Python package redirect corosync's client libraries in a process that has started
//! without `LD_PRELOAD`, by patching the libraries' global offset tables (GOT).

use std::ffi::{CStr, c_char, c_int};

/// Makes the loaded libraries whose file names begin with `prefix` call the function at the address
/// `connect` in place of the original. Returns how many of them do not import `connect`, or a
/// negated `errno`.
///
/// # Safety
///
/// `prefix` must be a NUL-terminated string, and `connect` must be the address of this library's
/// `connect`.
#[unsafe(no_mangle)]
unsafe extern "C" fn quorate_redirect_connect(prefix: *const c_char, connect: u64) -> c_int {
    // SAFETY: the caller passes a NUL-terminated prefix, and the address of a function with the
    // type of `connect`.
    match unsafe { quorate_got::redirect_connect(CStr::from_ptr(prefix).to_bytes(), connect) } {
        Ok(without_slot) => without_slot as c_int,
        Err(error) => -error.raw_os_error().unwrap_or(libc::EIO),
    }
}
