//! Blocks signals and defers cancellation during a call.

use crate::signal_mask::{self, Mask};
use libc::c_int;
use std::sync::atomic::{AtomicBool, Ordering};

// A signal handler may unwind out of these functions, which the libc crate's declarations rule out.
unsafe extern "C-unwind" {
    fn pthread_setcancelstate(state: c_int, old: *mut c_int) -> c_int;
    fn pthread_testcancel();
}

/// Acts on a pending `pthread_cancel`. A fast reply skips the wait, so without this a loop of calls
/// might never be cancelled.
#[inline(always)]
pub fn cancellation_point() {
    // SAFETY: the callers' frames have no destructors, as `catch_panic` requires too.
    unsafe { pthread_testcancel() };
}

/// The signals that a thread's own instructions raise, and `SIGSETXID`. glibc sends `SIGSETXID` to
/// change the user id of all threads, and waits for every thread's answer. The guard leaves these
/// signals as the program has set them.
const NEVER_BLOCKED: Mask = {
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

/// Whether the guard blocks signals. Each library has its own copy, as of every static.
static BLOCKS_SIGNALS: AtomicBool = AtomicBool::new(true);

/// Sets whether the guard blocks signals from now on, in all threads. It does by default.
///
/// # Safety
///
/// While blocking is off, no signal handler may leave or call a guarded function, and no thread may
/// be cancelled asynchronously in a guarded function.
pub unsafe fn set_blocks_signals(blocks: bool) {
    BLOCKS_SIGNALS.store(blocks, Ordering::Relaxed);
}

#[inline(always)]
pub(crate) fn blocks_signals() -> bool {
    BLOCKS_SIGNALS.load(Ordering::Relaxed)
}

/// The thread's signal mask and cancellation state before [`enter_guard`].
#[derive(Clone, Copy)]
pub(crate) struct SavedState {
    /// `None` if the guard has not changed the mask, because [`set_blocks_signals`] has turned
    /// blocking off or a sandbox refuses the system call.
    mask: Option<Mask>,
    cancellation: c_int,
}

/// Blocks signals and disables cancellation for this thread.
#[inline(always)]
pub(crate) fn enter_guard() -> SavedState {
    let mask = if blocks_signals() {
        signal_mask::block(!NEVER_BLOCKED)
    } else {
        None
    };
    let cancellation = set_cancellation(PTHREAD_CANCEL_DISABLE);
    SavedState { mask, cancellation }
}

/// Undoes [`enter_guard`]. Pending signals and asynchronous cancellation take effect here, so this
/// function may not return.
#[inline(always)]
pub(crate) fn leave_guard(saved: SavedState) {
    set_cancellation(saved.cancellation);
    if let Some(mask) = saved.mask {
        signal_mask::replace(mask);
    }
}

#[inline(always)]
fn set_cancellation(state: c_int) -> c_int {
    let mut saved = 0;
    // SAFETY: `saved` is writable; the state is one that pthreads defines.
    unsafe { pthread_setcancelstate(state, &mut saved) };
    saved
}
