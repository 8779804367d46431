//! Blocks signals and defers cancellation during a call.

use crate::signal_mask::{self, Mask};
use libc::c_int;
use std::sync::atomic::{AtomicBool, Ordering};

// Declared here because a signal handler may unwind out of any of them, which the libc crate's
// declarations rule out.
unsafe extern "C-unwind" {
    fn pthread_setcancelstate(state: c_int, old: *mut c_int) -> c_int;
    fn pthread_testcancel();
}

/// Ends the thread here if it was cancelled. For functions that might otherwise wait each time or never,
/// depending on the daemon's speed.
#[inline(always)]
pub fn cancellation_point() {
    // SAFETY: it takes nothing; only plain frames are below, as for `catch_panic`.
    unsafe { pthread_testcancel() };
}

/// Signals that are never blocked: those that an instruction raises, and the one by which glibc
/// changes the user id of all threads (`SIGSETXID`), which waits for every thread's answer.
const LET_THROUGH: Mask = {
    const SIGSETXID: c_int = 33;
    let signals = [
        libc::SIGSEGV,
        libc::SIGBUS,
        libc::SIGFPE,
        libc::SIGILL,
        libc::SIGTRAP,
        libc::SIGSYS,
        libc::SIGABRT,
        SIGSETXID,
    ];
    let (mut mask, mut at) = (0, 0);
    while at < signals.len() {
        mask |= 1 << (signals[at] - 1);
        at += 1;
    }
    mask
};

const PTHREAD_CANCEL_DISABLE: c_int = 1;

/// Each library has its own, like all statics.
static BLOCKS_SIGNALS: AtomicBool = AtomicBool::new(true);

/// Sets whether the guard blocks signals from now on, in all threads. It does by default.
///
/// # Safety
///
/// While it does not, no signal handler may leave a guarded function or call one, and no thread may be cancelled
/// asynchronously in one.
pub unsafe fn set_blocks_signals(blocks: bool) {
    BLOCKS_SIGNALS.store(blocks, Ordering::Relaxed);
}

/// What the thread had before [`hold_back`].
#[derive(Clone, Copy)]
pub(crate) struct Before {
    /// None if signals are not blocked: by [`set_blocks_signals`], or because a sandbox refuses the system call.
    mask: Option<Mask>,
    cancellation: c_int,
}

/// Blocks signals and disables cancellation for this thread.
#[inline(always)]
pub(crate) fn hold_back() -> Before {
    let mask = if BLOCKS_SIGNALS.load(Ordering::Relaxed) {
        signal_mask::replace(!LET_THROUGH)
    } else {
        None
    };
    let cancellation = set_cancellation(PTHREAD_CANCEL_DISABLE);
    Before { mask, cancellation }
}

/// Ends [`hold_back`]. What has arrived since takes effect here: this may not return.
#[inline(always)]
pub(crate) fn let_through(before: Before) {
    set_cancellation(before.cancellation);
    if let Some(mask) = before.mask {
        signal_mask::replace(mask);
    }
}

#[inline(always)]
fn set_cancellation(state: c_int) -> c_int {
    let mut before = 0;
    // SAFETY: `before` is writable; the state is one that pthreads defines.
    unsafe { pthread_setcancelstate(state, &mut before) };
    before
}
