//! The actions of signals, for crates that forbid unsafe code.

use std::ptr;

use nix::sys::signal::Signal;

/// Whether this process ignores a signal.
#[must_use]
pub fn is_ignored(signal: Signal) -> bool {
    // SAFETY: the structure is plain data and writable, and the action is only read.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(signal as i32, ptr::null(), &mut action);
        action.sa_sigaction == libc::SIG_IGN
    }
}

/// Gives a signal its default action.
pub fn restore_default(signal: Signal) {
    // SAFETY: the default action is no handler.
    unsafe { libc::signal(signal as i32, libc::SIG_DFL) };
}
