//! A Rust program that links libvotequorum and libcorosync_common statically.

use std::ffi::{CStr, c_char, c_int, c_void};

#[link(name = "votequorum", kind = "static")]
unsafe extern "C" {
    fn votequorum_initialize(handle: *mut u64, callbacks: *const c_void) -> c_int;
}

#[link(name = "corosync_common", kind = "static")]
unsafe extern "C" {
    fn cs_strerror(error: c_int) -> *const c_char;
}

fn catches_own_panic() -> i32 {
    std::panic::catch_unwind(|| panic!("expected"))
        .is_err()
        .into()
}

fn main() {
    let mut handle = 0;
    let before = catches_own_panic();
    // SAFETY: `handle` is writable, no callbacks are passed, and the text is a static string.
    let text = unsafe {
        CStr::from_ptr(cs_strerror(votequorum_initialize(
            &mut handle,
            std::ptr::null(),
        )))
    };
    println!(
        "{before} {} {}",
        text.to_str().unwrap(),
        catches_own_panic()
    );
}
