//! The guard, inside which corosync's libraries do all work that must not be abandoned halfway.
//!
//! A thread can leave a C function at any instruction: another thread cancels it, or a signal
//! handler calls `siglongjmp` or `pthread_exit`. That would leave locks held and skip Rust's
//! destructors, which is undefined behaviour. The guard therefore blocks signals and disables
//! cancellation while a closure runs, at the cost of two system calls. The guard also catches a
//! panic, which must not unwind into C, and returns `CS_ERR_LIBRARY` instead.
//!
//! A thread that waits for the daemon must still receive signals, so a function runs in *steps*. A
//! step is one run of the closure. A step that has to wait fails with [`IpcError::Pending`], which
//! says what to wait for. [`guarded`] then leaves the guard, waits, and runs the closure again. The
//! program's callbacks also run outside of the guard.
//!
//! "Needs the guard" in a comment means that only a step may call the function. [`quorate_ffi`]
//! implements the guard, and lists the rules for the code outside of it.

use crate::corotypes::CsError;
use crate::error::Failure;
use quorate_client::raw::Pause;
use quorate_client::{Error, IpcError};
use quorate_ffi::{Panicked, Step, complete};

/// Runs `step` inside the guard, and repeats it after each wait until it returns a final result.
///
/// Each run starts from the beginning, so `step` must record its progress in captured variables. A
/// thread can be cancelled or handle a signal only before and after a step.
#[inline(always)]
pub(crate) fn guarded<T>(mut step: impl FnMut() -> Result<T, Failure>) -> Result<T, CsError> {
    let mut has_waited = false;
    let step = || loop {
        let pause = match step() {
            Err(Failure::Session(Error::Ipc(IpcError::Pending(pause)))) => pause,
            done => return Step::Done(done.map_err(CsError::from)),
        };
        // The first brief wait (5 ms at most) stays inside the guard. Such a wait usually takes
        // microseconds, and leaving and re-entering the guard would add two system calls.
        if !pause.is_brief() || std::mem::replace(&mut has_waited, true) {
            return Step::Wait(pause);
        }
        pause.wait();
    };
    match complete(step, Pause::wait) {
        Ok(done) => done,
        Err(Panicked) => Err(CsError::CS_ERR_LIBRARY),
    }
}

/// [`guarded`] for functions that return nothing but their error code.
#[inline(always)]
pub(crate) fn status(step: impl FnMut() -> Result<(), Failure>) -> CsError {
    match guarded(step) {
        Ok(()) => CsError::CS_OK,
        Err(error) => error,
    }
}
