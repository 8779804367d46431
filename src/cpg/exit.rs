//! Gives corosync time to read the last messages of a program that exits without `cpg_finalize`.
//!
//! The wait is a destructor of the library. So it runs after the program's exit handlers and
//! destructors, which may still send, and also when `dlclose` unloads the library.

use super::service::Session;
use quorate_client::raw::wait_while;
use quorate_ffi::catch_panic;
use std::hint::black_box;
use std::ptr;
use std::sync::atomic::{AtomicPtr, Ordering::Relaxed};
use std::time::Duration;

const LONGEST_WAIT: Duration = Duration::from_secs(1);

/// The low number makes the destructor run last in a static program too.
#[used]
#[unsafe(link_section = ".fini_array.00001")]
static DESTRUCTOR: extern "C-unwind" fn() = run_hook;

/// Every library gets the destructor. This pointer keeps libcpg's code out of the others.
static HOOK: AtomicPtr<fn()> = AtomicPtr::new(ptr::null_mut());

extern "C-unwind" fn run_hook() {
    // SAFETY: the pointer is NULL or refers to a static.
    if let Some(hook) = unsafe { HOOK.load(Relaxed).as_ref() } {
        hook();
    }
}

#[inline(always)]
pub(super) fn wait_at_exit() {
    static WAIT: fn() =
        || _ = catch_panic(|| wait_while(LONGEST_WAIT, Session::have_unread_messages));
    // The compiler would otherwise see that the pointer has one target, and call that directly.
    HOOK.store(black_box(ptr::from_ref(&WAIT).cast_mut()), Relaxed);
}
