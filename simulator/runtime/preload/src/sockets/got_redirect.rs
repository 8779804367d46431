//! Lets the Python package redirect the client libraries in a process that has started without
//! `LD_PRELOAD`.

use std::ffi::{CStr, c_char, c_int};

/// Makes the loaded libraries whose file names begin with `prefix` call this `connect`. Returns how
/// many of them do not import `connect`, or a negated `errno`.
///
/// # Safety
///
/// `prefix` is a string, and `connect` is the address of this library's function of that name.
#[unsafe(no_mangle)]
unsafe extern "C" fn quorate_redirect_connect(prefix: *const c_char, connect: u64) -> c_int {
    // SAFETY: by the contract.
    match unsafe { quorate_got::redirect_connect(CStr::from_ptr(prefix).to_bytes(), connect) } {
        Ok(without_slot) => without_slot as c_int,
        Err(error) => -error.raw_os_error().unwrap_or(libc::EIO),
    }
}
