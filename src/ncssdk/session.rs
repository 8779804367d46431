//! Holds this process's state of libncssdk, and runs the C functions' work on it safely.
//!
//! A signal handler or a cancellation could make a thread leave a C function halfway, with a lock
//! held. So the work runs inside a *guard*, which blocks signals and cancellation, and catches
//! panics. The work is split into *steps* that never block. A step returns either the result or
//! something to wait for, and the waits and the program's callbacks happen outside of the guard.

use super::codes::{NCS_SUCCESS, return_code};
use super::scalars::{NCS_HANDLE, NCS_RETURN, UINT32};
use crate::per_process::PerProcess;
use quorate_client::process;
use quorate_ffi::{Panicked, Step, catch_panic, complete};
use quorate_ncs::{Callback, Code, Sdk, Wait};

/// The C function that a program registers with libncssdk to learn of each new epoch (a new
/// membership). Its arguments are the handle, the epoch's number, and the bit masks of the members,
/// the failed nodes and the master.
pub(super) type EpochChange =
    unsafe extern "C-unwind" fn(NCS_HANDLE, UINT32, UINT32, UINT32, UINT32);

/// The state of libncssdk in this process, including the program's registrations and its queued
/// callbacks. A forked child starts with an empty state.
static SDK: PerProcess<Sdk<EpochChange>> = PerProcess::new(Sdk::new(), Sdk::new);

/// The result of one non-blocking attempt at an SDK call: the value `T`, something to wait for
/// before the next attempt, or the error `E`.
type Progress<T, E> = Result<Step<T, Wait>, E>;

/// Runs the non-blocking closure `step` on the process's SDK state, and repeats it after each wait
/// that it asks for, until it returns a final result. `step` runs inside the guard, which blocks
/// signals and cancellation, and turns a panic into an error. The waits are outside of the guard,
/// so the thread may be cancelled there: see [`quorate_ffi`].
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

/// Runs a non-blocking closure to completion like [`guarded`], and converts its result to the code
/// that a C function returns: `NCS_SUCCESS` or an error.
#[inline(always)]
pub(super) fn status(
    step: impl FnMut(&'static Sdk<EpochChange>) -> Progress<(), Code>,
) -> NCS_RETURN {
    match guarded(step) {
        Ok(()) => NCS_SUCCESS,
        Err(code) => return_code(code),
    }
}

/// Returns this process's state of libncssdk. Fails only in a forked child that cannot allocate its
/// own.
pub(super) fn sdk() -> Result<&'static Sdk<EpochChange>, Code> {
    SDK.get().map_err(|_| Code::AllocError)
}

/// Calls the program's callback with a new membership. Returns true, except in a child process that
/// the callback has forked. Must be called outside of the guard that blocks signals and
/// cancellation, because the callback may throw an exception or end the thread.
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
