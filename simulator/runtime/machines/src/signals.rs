//! Safe wrappers that read and set the action of a signal, for crates that forbid unsafe code.

use std::ptr;

use nix::sys::signal::Signal;

#[must_use]
pub fn is_ignored(signal: Signal) -> bool {
    // SAFETY: all zeros are a valid `sigaction`, and the call may write to that local variable. The
    // new action is null, so the call changes nothing.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(signal as i32, ptr::null(), &mut action);
        action.sa_sigaction == libc::SIG_IGN
    }
}

pub fn restore_default(signal: Signal) {
    // SAFETY: `SIG_DFL` installs no handler, so no code of this process runs in a signal's context.
    unsafe { libc::signal(signal as i32, libc::SIG_DFL) };
}

pub fn ignore(signal: Signal) {
    // SAFETY: `SIG_IGN` installs no handler, so no code of this process runs in a signal's context.
    unsafe { libc::signal(signal as i32, libc::SIG_IGN) };
}
