//! The panic and cancellation guard of corosync's libraries: a panic becomes `CS_ERR_LIBRARY`.

use crate::corotypes::CsError;
use crate::error::Failure;
use quorate_client::raw::Pause;
use quorate_client::{Error, IpcError};
use quorate_ffi::{Panicked, Step, complete};

/// Repeats `step` until it no longer has to wait. A thread can leave the function only during the waits: see
/// [`quorate_ffi`].
#[inline(always)]
pub(crate) fn guarded<T>(mut step: impl FnMut() -> Result<T, Failure>) -> Result<T, CsError> {
    let mut has_waited = false;
    let step = || loop {
        let pause = match step() {
            Err(Failure::Session(Error::Ipc(IpcError::Pending(pause)))) => pause,
            done => return Step::Done(done.map_err(CsError::from)),
        };
        // Leaving the guard and entering it again would take two system calls.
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
