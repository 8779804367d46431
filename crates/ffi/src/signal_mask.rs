//! Reads and changes the calling thread's signal mask.
//!
//! These functions make the system call themselves. `pthread_sigmask` never blocks the signal that
//! cancels a thread, and even unblocks it, but a cancellation inside the guard aborts the process.

use libc::{c_int, c_long};

// The libc crate declares `syscall` as never unwinding, but a signal handler may unwind out of it.
unsafe extern "C-unwind" {
    fn syscall(number: c_long, ...) -> c_long;
}

/// A set of signals, whose lowest bit stands for signal 1.
pub type Mask = u64;

/// Returns the blocked signals, or none if a sandbox refuses the system call.
#[inline(always)]
pub fn current() -> Mask {
    block(0).unwrap_or(0)
}

/// Blocks these signals too. Returns the previous mask, unless a sandbox refuses the system call.
#[inline(always)]
pub fn block(signals: Mask) -> Option<Mask> {
    change(libc::SIG_BLOCK, signals)
}

/// Blocks exactly these signals. Returns the previous mask, as [`block`] does.
#[inline(always)]
pub fn replace(signals: Mask) -> Option<Mask> {
    change(libc::SIG_SETMASK, signals)
}

#[inline(always)]
fn change(how: c_int, signals: Mask) -> Option<Mask> {
    let mut previous: Mask = 0;
    // SAFETY: both masks are valid, and have the size that is passed.
    let result = unsafe {
        syscall(
            libc::SYS_rt_sigprocmask,
            how,
            &raw const signals,
            &raw mut previous,
            size_of::<Mask>(),
        )
    };
    (result == 0).then_some(previous)
}
