//! Lets a program run the SDK's epoch callbacks, which report changes of the membership, in its own
//! event loop.
//!
//! By default, a thread of the library runs them. A program that calls `ncs_fd_get` takes that
//! over: it polls the returned descriptor, and calls `ncs_dispatch` when a callback is *due*, that
//! is, queued and not yet run.
//!
//! `guarded` repeats its closure after each `Step::Wait`. The doc comments of the exported items
//! become `ncssdk.h`, where `[OURS]` marks what Novell's guide does not define.

use super::codes::{NCS_BAD_HANDLE, NCS_BAD_PARAMETER, NCS_SUCCESS, return_code};
use super::scalars::{NCS_HANDLE, NCS_RETURN};
use super::session::{guarded, run_callback};
use libc::{c_int, c_uint};
use quorate_ffi::Step;
use quorate_ncs::Dispatch;

/// [OURS] Wait for one callback and run it.
pub const NCS_DISPATCH_ONE: c_uint = 1;
/// [OURS] Run all due callbacks without waiting.
pub const NCS_DISPATCH_ALL: c_uint = 2;
/// [OURS] Run callbacks until the handle is deregistered.
pub const NCS_DISPATCH_BLOCKING: c_uint = 3;

/// [OURS] Moves a handle's callbacks from the library's thread to ncs_dispatch(). With handle 0
/// this applies to all handles registered later. The change can't be undone.
///
/// @param fd receives a descriptor, on success only, that is readable while such a callback is due.
/// All handles of the process share the descriptor: poll it, but neither read nor close it
///
/// @return NCS_SUCCESS: the library's thread runs no callback of the handle any more;
/// NCS_BAD_PARAMETER: `fd` is NULL; NCS_BAD_HANDLE; NCS_NO_RESOURCES: nothing has changed
///
/// # Safety
///
/// `fd` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn ncs_fd_get(handle: NCS_HANDLE, fd: *mut c_int) -> NCS_RETURN {
    if fd.is_null() {
        return NCS_BAD_PARAMETER;
    }
    match guarded(|sdk| sdk.dispatch_by_program(handle)) {
        Ok(descriptor) => {
            // SAFETY: not NULL, and otherwise writable by this function's contract.
            unsafe { fd.write(descriptor) };
            NCS_SUCCESS
        }
        Err(code) => return_code(code),
    }
}

/// [OURS] Runs a handle's due callbacks in the calling thread. Handle 0 stands for all handles for
/// which ncs_fd_get() was called.
///
/// C++ exceptions may leave the callback. The callback may call any function, including
/// ncs_dispatch(). Waiting is not a cancellation point of pthreads; NCS_Deregister() ends the wait.
///
/// @param flags NCS_DISPATCH_ONE: wait for one callback and run it; NCS_DISPATCH_ALL: run all due
/// callbacks; NCS_DISPATCH_BLOCKING: run callbacks until the handle is deregistered, with handle 0
/// forever
///
/// @return NCS_SUCCESS; NCS_BAD_HANDLE, also when the handle is deregistered meanwhile, by another
/// thread or, except with NCS_DISPATCH_ONE, in a callback; NCS_BAD_PARAMETER: `flags` is invalid, or
/// ncs_fd_get() was not called
#[unsafe(no_mangle)]
pub extern "C-unwind" fn ncs_dispatch(handle: NCS_HANDLE, flags: c_uint) -> NCS_RETURN {
    if !(NCS_DISPATCH_ONE..=NCS_DISPATCH_BLOCKING).contains(&flags) {
        return NCS_BAD_PARAMETER;
    }
    loop {
        // Take the next due callback. If there is none, `NCS_DISPATCH_ALL` gets `None`, and the
        // other modes wait.
        let next = guarded(|sdk| match sdk.next_callback(handle, Dispatch::Program)? {
            Step::Done(callback) => Ok(Step::Done(Some(callback))),
            Step::Wait(_) if flags == NCS_DISPATCH_ALL => Ok(Step::Done(None)),
            Step::Wait(wait) => Ok(Step::Wait(wait)),
        });
        match next {
            // This condition runs the callback, also when a later arm matches. `run_callback`
            // returns false in a child that was forked in the callback, which has no handles.
            Ok(Some(callback)) if !run_callback(callback) => return NCS_BAD_HANDLE,
            // The callback has run, and the mode asks for more.
            Ok(Some(_)) if flags != NCS_DISPATCH_ONE => {}
            Ok(_) => return NCS_SUCCESS,
            Err(code) => return return_code(code),
        }
    }
}
