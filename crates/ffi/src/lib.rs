//! The guard between C and Rust.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! A thread can leave a C function at any instruction: a signal handler calls `pthread_exit` or
//! `siglongjmp`, or another thread cancels it. Rust defines neither of them for a frame that has a
//! destructor to run or a `catch_unwind`. [`catch_panic`] therefore holds signals and cancellation
//! back while such frames exist. Waiting and callbacks happen between two uses of it, in frames
//! without either, as [`complete`] does.
//!
//! The guard also protects corosync. A request is first counted in the ring's semaphore, and then
//! announced by a byte on the socket. Corosync serves nobody while it waits for that byte, so a
//! signal handler that ran between the two would stop the daemon until the handler returned. Every
//! request therefore takes the guard, whereas one use of the guard can prepare many events.
//!
//! Blocking signals costs two system calls. A handler of `_pthread_cleanup_push` costs none, but cannot replace them:
//!
//! * glibc does not run it when a signal handler throws a C++ exception. Its record then stays on a dead part of the stack,
//!   and the thread's next `longjmp` crashes.
//! * Nor when a signal handler jumps from a `sigaltstack` that lies within the thread's stack. The connection's lock would
//!   stay with the thread, and nothing could tell that step from one that is only interrupted, and continues.
//! * A robust mutex that is left in the middle of locking crashes when it is unlocked. A thread must not leave `malloc`
//!   either, which the steps of libcpg and libcmap call.
//! * A signal handler that calls a function during a step could not have the lock, so its call would fail.
//!
//! Only the program knows that its handlers do none of this. It can say so: see [`set_blocks_signals`].
//!
//! What follows for the callers:
//!
//! * exported functions, and functions between them and `catch_panic`, are `extern "C-unwind"` or
//!   inlined, and own nothing that has a destructor;
//! * the libraries are built with optimization: without it, generic functions of the standard library
//!   expect destructors where there are none, and a thread that exits in them aborts the process;
//! * guarded code does not call `pthread_sigmask` or `sigprocmask`, which unblock the signal that
//!   cancels a thread;
//! * nothing that must be given back is held during a wait or a callback: no lock, no reference.
//!   The exceptions are [`Kept`] during a wait, and during a callback the memory of its event:
//!   the batch of a backlog, or libcpg's buffer for a large message.
//!
//! ```
//! use quorate_ffi::catch_panic;
//!
//! assert!(matches!(catch_panic(|| 7), Ok(7)));
//! assert!(catch_panic(|| panic!("on purpose")).is_err());
//! ```

mod cleanup;
mod mutex;
pub mod signal_mask;
mod signals;

pub use cleanup::Kept;
pub use mutex::{Mutex, MutexGuard};
pub use signals::{cancellation_point, set_blocks_signals};
use signals::{hold_back, let_through};
use std::mem::needs_drop;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};

/// The Rust side of a C function panicked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Panicked;

/// Runs the Rust side of a C function: without signals, without cancellation, and without letting a
/// panic unwind into C.
///
/// Neither the closure nor its result may have a destructor, since signals arrive before and after.
/// What arrived meanwhile takes effect when this returns.
///
/// # Errors
///
/// If `code` panicked.
#[inline(always)]
pub fn catch_panic<T, F: FnOnce() -> T>(code: F) -> Result<T, Panicked> {
    const { assert!(!needs_drop::<F>() && !needs_drop::<T>()) };
    let before = hold_back();
    let result = caught(code);
    let_through(before);
    result
}

/// Never inlined: a function with a `catch_unwind` has a table of the calls that may unwind, and
/// unwinding from any other instruction, as out of a signal handler, aborts.
#[inline(never)]
fn caught<T>(code: impl FnOnce() -> T) -> Result<T, Panicked> {
    #[cfg(feature = "c-library")]
    silence_panics();
    catch_unwind(AssertUnwindSafe(code)).map_err(|_| Panicked)
}

/// What a step of a blocking function came to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step<T, W> {
    /// The function's result.
    Done(T),
    /// What to wait for before the next step.
    Wait(W),
}

/// Completes a blocking function: repeats `step` by way of [`catch_panic`] until it is done, and in
/// between has `wait` wait, in the caller's signal mask and cancellation state.
///
/// # Errors
///
/// If `step` panicked.
#[inline(always)]
pub fn complete<T, W: Copy>(
    mut step: impl FnMut() -> Step<T, W>,
    wait: impl Fn(W),
) -> Result<T, Panicked> {
    loop {
        match catch_panic(&mut step)? {
            Step::Done(result) => return Ok(result),
            Step::Wait(event) => wait(event),
        }
    }
}

/// Keeps panics off the host's standard error, which may be any file by now.
///
/// Only a C library may call this, because only a C library has its own copy of Rust's panic hook. A shared library calls
/// it from the function that the linker's `-init` names. The static libraries of `make` have no such function, and use the
/// feature `c-library`. No manifest may enable that feature: cargo would extend it to the Rust programs of the same build.
#[inline(always)]
pub fn silence_panics() {
    // Not a Once: a child that is forked while another thread is in there would wait for ever.
    static DONE: AtomicBool = AtomicBool::new(false);
    if !DONE.load(Ordering::Relaxed) && !DONE.swap(true, Ordering::Relaxed) {
        std::panic::set_hook(Box::new(|_| {}));
    }
}
