//! The guard between C and Rust.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! A thread can leave a C function at any instruction: a signal handler calls `pthread_exit` or
//! `siglongjmp`, or another thread cancels it. In Rust, that is undefined behaviour if a frame has
//! a destructor to run or a `catch_unwind`. The guard, [`catch_panic`], therefore blocks signals
//! and disables cancellation while such frames exist. The code inside one use of the guard is a
//! *step*. Waits and callbacks happen between steps, when no such frame exists: see [`complete`].
//!
//! The guard also protects corosync. A request is first counted in the ring's semaphore, and then
//! announced by a byte on the socket. Corosync serves nobody while it waits for that byte, so a
//! signal handler that ran between the two would stop the daemon until the handler returned. Every
//! request therefore takes the guard, whereas one use of the guard can prepare many events.
//!
//! # Why signals are blocked
//!
//! Blocking signals costs two system calls. A cleanup handler (`_pthread_cleanup_push`) needs no
//! system call, but is not enough:
//!
//! * glibc does not run the cleanup handler when a signal handler throws a C++ exception. The
//!   cleanup record then stays on a dead part of the stack, and the thread's next `longjmp`
//!   crashes.
//! * glibc also skips the cleanup handler when a signal handler jumps from a `sigaltstack` that
//!   lies within the thread's stack. The thread would keep the connection's lock, and nothing could
//!   tell the abandoned step from an interrupted step that will continue.
//! * If a thread leaves in the middle of locking a robust mutex, unlocking that mutex crashes. A
//!   thread must not leave `malloc` either, which the steps of libcpg and libcmap call.
//! * A signal handler that calls the library during a step could not take the connection's lock, so
//!   its call would fail.
//!
//! Only the program knows whether its signal handlers do any of this. If they do not, the program
//! can turn the blocking off: see [`set_blocks_signals`].
//!
//! # Rules for callers
//!
//! * exported functions, and functions between them and `catch_panic`, are `extern "C-unwind"` or
//!   inlined, and own nothing that has a destructor;
//! * the libraries are built with optimization: without it, generic functions of the standard
//!   library expect destructors where there are none, and a thread that exits in them aborts the
//!   process;
//! * guarded code does not call `pthread_sigmask` or `sigprocmask`, which unblock the signal that
//!   cancels a thread;
//! * nothing that must be released, such as a lock or a counted reference, is held during a wait or
//!   a callback. The exceptions are a [`CleanupBox`] during a wait, and the event's memory during a
//!   callback: the batch of queued events, or libcpg's buffer for a large message.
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
mod stop_signals;

pub use cleanup::CleanupBox;
pub use mutex::{Mutex, MutexGuard};
pub use signals::{cancellation_point, set_blocks_signals};
use signals::{enter_guard, leave_guard};
use std::mem::needs_drop;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, Ordering};
pub use stop_signals::StopSignals;

/// The Rust side of a C function panicked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Panicked;

/// Runs the Rust side of a C function inside the guard: signals are blocked, cancellation is
/// disabled, and a panic does not unwind into C.
///
/// Neither the closure nor its result may have a destructor, because both also exist outside of the
/// guard. A signal or a cancellation that has arrived meanwhile stays pending until the guard ends.
///
/// # Errors
///
/// If `code` panicked.
#[inline(always)]
pub fn catch_panic<T, F: FnOnce() -> T>(code: F) -> Result<T, Panicked> {
    const { assert!(!needs_drop::<F>() && !needs_drop::<T>()) };
    let saved = enter_guard();
    let result = caught(code);
    leave_guard(saved);
    result
}

/// Keeps `catch_unwind` in a frame that exists only inside the guard, and so must not be inlined. A
/// function with a `catch_unwind` has a table of the calls that may unwind. Unwinding from any
/// other instruction, for example out of a signal handler, aborts the process.
#[inline(never)]
fn caught<T>(code: impl FnOnce() -> T) -> Result<T, Panicked> {
    #[cfg(feature = "c-library")]
    silence_panics();
    catch_unwind(AssertUnwindSafe(code)).map_err(|_| Panicked)
}

/// The outcome of one step of a blocking function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step<T, W> {
    /// The function's result.
    Done(T),
    /// What to wait for before the next step.
    Wait(W),
}

/// Runs a blocking function: repeats `step` inside [`catch_panic`] until it returns [`Step::Done`].
/// Between the steps, `wait` runs with the caller's signal mask and cancellation state.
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

/// Suppresses panic messages, because the program may have reused descriptor 2 for any file.
///
/// Only a C library may call this function, because only a C library has its own copy of Rust's
/// panic hook. A shared library makes the call in the function that the linker's `-init` names. The
/// static libraries that `make` builds have no such function, and use the feature `c-library`. No
/// manifest may enable that feature: cargo would extend it to the Rust programs of the same build.
#[inline(always)]
pub fn silence_panics() {
    // With a `Once`, a child that is forked during another thread's call would wait for ever.
    static DONE: AtomicBool = AtomicBool::new(false);
    if !DONE.load(Ordering::Relaxed) && !DONE.swap(true, Ordering::Relaxed) {
        std::panic::set_hook(Box::new(|_| {}));
    }
}
