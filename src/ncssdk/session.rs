//! Holds this process's state of libncssdk, and runs the C functions' work on it.
//!
//! A signal handler or a cancellation could make a thread leave a C function halfway, with a lock
//! held. So the work runs inside the guard, in steps that never block. The waits and the program's
//! callbacks happen outside of the guard.

use super::codes::{NCS_SUCCESS, return_code};
use super::scalars::{NCS_HANDLE, NCS_RETURN, UINT32};
use crate::per_process::PerProcess;
use quorate_client::process;
use quorate_ffi::{Panicked, Step, catch_panic, complete};
use quorate_ncs::{Callback, Code, Sdk, Wait};

/// The program's callback for each new epoch (a numbered membership). Its arguments are the handle,
/// the epoch, and the bit masks of the members, the failed nodes and the master.
pub(super) type EpochChange =
    unsafe extern "C-unwind" fn(NCS_HANDLE, UINT32, UINT32, UINT32, UINT32);

/// The state of libncssdk in this process, including the program's registrations and its queued
/// callbacks. A forked child starts with an empty state.
static SDK: PerProcess<Sdk<EpochChange>> = PerProcess::new(Sdk::new(), Sdk::new);

/// The result of one step: the value `T`, something to wait for before the next step, or the error
/// `E`.
type Progress<T, E> = Result<Step<T, Wait>, E>;

/// Runs `step` inside the guard, and repeats it after each wait that it asks for, until it returns
/// a final result. `step` must not block, and must keep its progress in captured variables. The
/// thread may be cancelled during the waits: see [`quorate_ffi`].
#[inline(always)]
pub(super) fn guarded<T, E: From<Code>>(
    mut step: impl FnMut(&'static Sdk<EpochChange>) -> Progress<T, E>,
) -> Result<T, E> {
    // `complete` knows only "wait" and "done", so an error becomes a final result.
    let step = || match sdk().map_err(E::from).and_then(&mut step) {
        Ok(Step::Wait(wait)) => Step::Wait(wait),
        Ok(Step::Done(result)) => Step::Done(Ok(result)),
        Err(error) => Step::Done(Err(error)),
    };
    match complete(step, Wait::wait) {
        Ok(result) => result,
        Err(Panicked) => Err(Code::Failure.into()),
    }
}

/// [`guarded`] for functions that return nothing but their code.
#[inline(always)]
pub(super) fn status(
    step: impl FnMut(&'static Sdk<EpochChange>) -> Progress<(), Code>,
) -> NCS_RETURN {
    match guarded(step) {
        Ok(()) => NCS_SUCCESS,
        Err(code) => return_code(code),
    }
}

/// Returns this process's state. Fails only in a forked child that cannot allocate its own.
pub(super) fn sdk() -> Result<&'static Sdk<EpochChange>, Code> {
    SDK.get().map_err(|_| Code::AllocError)
}

/// Calls the program's callback with a new epoch. Returns true, except in a child process that the
/// callback has forked. Must be called outside of the guard, because the callback may throw an
/// exception or end the thread.
#[inline(always)]
pub(super) fn run_callback(callback: Callback<EpochChange>) -> bool {
    // The generation differs between a process and its children, and so reveals a fork.
    let before = catch_panic(process::generation);
    let view = callback.view;
    let function = callback.function;
    // SAFETY: the program registered this function to be called; all parameters are passed by
    // value.
    unsafe {
        function(
            callback.handle,
            view.epoch,
            view.members,
            view.failed,
            view.master,
        )
    };
    catch_panic(process::generation) == before
}
