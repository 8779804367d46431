//! libquorum's C functions, by which a program asks whether its node has quorum, and subscribes to
//! changes. Their doc comments become `corosync/quorum.h`.
//!
//! Each function checks the program's pointers, and leaves the rest to `Session`, the connection
//! that a handle stands for. The closure that `Session::request` or `Session::status` takes runs
//! again after each wait, but its request is sent once. `store` writes a result to an output
//! pointer, and refuses NULL.
//!
//! A *model* is a version of the set of callbacks: 0 is `QUORUM_MODEL_V0`, and 1 is
//! `QUORUM_MODEL_V1`.

use super::service::{Callbacks, LibQuorum, Session};
use super::types::{
    QUORUM_FREE, QUORUM_SET, quorum_callbacks_t, quorum_handle_t, quorum_model_data_t,
    quorum_model_v0_data, quorum_model_v1_data,
};
use crate::arguments::{DispatchFlags, QuorumModelNumber, store};
use crate::corotypes::{CsError, cs_error_t};
use crate::dispatch::dispatch;
use libc::{c_int, c_uint, c_void};
use quorate_client::raw::Resumable;
use quorate_client::{Quorum, TrackFlags};
use std::ptr;

/// Connects to the quorum service.
///
/// @param handle receives the handle, on success only
/// @param callbacks the function that quorum_dispatch() calls; copied; NULL for none
/// @param quorum_type receives QUORUM_SET, or QUORUM_FREE if no quorum provider is configured, on
/// success only; NULL if not required
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: `handle` is NULL, or QUORATE_TIMEOUT_MS is not a number;
/// CS_ERR_LIBRARY: corosync is not running or has too many connections, the process has no free
/// descriptor, or /dev/shm is read-only; CS_ERR_TRY_AGAIN: corosync is starting; CS_ERR_ACCESS:
/// corosync does not authorize this user, or another user listens on its socket; CS_ERR_TIMEOUT:
/// corosync did not reply within QUORATE_TIMEOUT_MS; CS_ERR_NOT_EXIST: this process and corosync
/// have different /dev/shm; CS_ERR_NOT_SUPPORTED: unknown connection type; CS_ERR_NO_SPACE;
/// CS_ERR_NO_MEMORY
///
/// # Safety
///
/// `handle` and `quorum_type` must be NULL or writable, `callbacks` NULL or readable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorum_initialize(
    handle: *mut quorum_handle_t,
    callbacks: *mut quorum_callbacks_t,
    quorum_type: *mut u32,
) -> cs_error_t {
    // SAFETY: readable unless NULL by this function's contract; every bit pattern is a valid value,
    // as programs may pass uninitialized memory.
    let notification = unsafe { callbacks.as_ref() }.and_then(|given| given.quorum_notify_fn);
    let callbacks = Callbacks {
        notification,
        ..Callbacks::default()
    };
    // SAFETY: the caller passes a `handle` and a `quorum_type` that are NULL or writable.
    unsafe { open(handle, 0, callbacks, quorum_type, ptr::null_mut()) }
}

/// Connects to the quorum service, with the callbacks of a model.
///
/// @param handle receives the handle, on success only
/// @param model QUORUM_MODEL_V0 or QUORUM_MODEL_V1
/// @param model_data the model's callbacks, a quorum_model_v0_data_t or quorum_model_v1_data_t;
/// copied; NULL for none. Its member `model` is not read
/// @param quorum_type as for quorum_initialize()
/// @param context what quorum_context_get() returns
///
/// @return as quorum_initialize(); CS_ERR_INVALID_PARAM also: unknown model
///
/// # Safety
///
/// `handle` and `quorum_type` must be NULL or writable, `model_data` NULL or a readable structure
/// of the model.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorum_model_initialize(
    handle: *mut quorum_handle_t,
    model: QuorumModelNumber,
    model_data: *mut quorum_model_data_t,
    quorum_type: *mut u32,
    context: *mut c_void,
) -> cs_error_t {
    let mut callbacks = Callbacks::default();
    match model {
        0 => {
            // SAFETY: readable unless NULL by this function's contract, as in quorum_initialize().
            if let Some(data) = unsafe { model_data.cast::<quorum_model_v0_data>().as_ref() } {
                callbacks.notification = data.quorum_notify_fn;
            }
        }
        1 => {
            // SAFETY: as above.
            if let Some(data) = unsafe { model_data.cast::<quorum_model_v1_data>().as_ref() } {
                callbacks.quorum = data.quorum_notify_fn;
                callbacks.nodelist = data.nodelist_notify_fn;
            }
        }
        _ => return CsError::CS_ERR_INVALID_PARAM,
    }
    // SAFETY: the caller passes a `handle` and a `quorum_type` that are NULL or writable.
    unsafe { open(handle, model, callbacks, quorum_type, context) }
}

/// Connects to the quorum service, and selects `model`. On success, stores the new handle in
/// `*handle`, and in `*quorum_type` whether a quorum provider is configured (`QUORUM_SET`) or not
/// (`QUORUM_FREE`).
///
/// # Safety
///
/// `handle` and `quorum_type` must be NULL or writable.
#[inline(always)]
unsafe fn open(
    handle: *mut quorum_handle_t,
    model: QuorumModelNumber,
    callbacks: Callbacks,
    quorum_type: *mut u32,
    context: *mut c_void,
) -> cs_error_t {
    let select = |quorum: Quorum<Resumable<'_>>| quorum.select_model(model);
    // SAFETY: the caller passes a `handle` that is NULL or writable.
    match unsafe { Session::open(handle, callbacks, context, select) } {
        Ok(has_provider) => {
            if !quorum_type.is_null() {
                // SAFETY: not NULL, and otherwise writable by this function's contract.
                unsafe {
                    quorum_type.write(if has_provider {
                        QUORUM_SET
                    } else {
                        QUORUM_FREE
                    })
                };
            }
            CsError::CS_OK
        }
        Err(error) => error,
    }
}

/// Closes the connection and frees the handle.
///
/// A quorum_dispatch() that waits in another thread returns CS_ERR_BAD_HANDLE. A callback may call
/// this function: the dispatch then returns CS_ERR_BAD_HANDLE after the callback. In a forked
/// child, the function frees the child's copy of the handle, and does not affect the parent's
/// connection.
///
/// @return CS_OK, also if corosync has ended; CS_ERR_BAD_HANDLE
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorum_finalize(handle: quorum_handle_t) -> cs_error_t {
    Session::finalize(handle)
}

/// Returns a descriptor to poll, which is readable when quorum_dispatch() has an event to deliver.
/// Do not read or close the descriptor.
///
/// @param fd receives the descriptor, on success only
///
/// @return CS_OK; CS_ERR_BAD_HANDLE; CS_ERR_INVALID_PARAM: `fd` is NULL
///
/// # Safety
///
/// `fd` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorum_fd_get(
    handle: quorum_handle_t,
    fd: *mut c_int,
) -> cs_error_t {
    // SAFETY: the caller passes an `fd` that is NULL or writable.
    unsafe { store(fd, || Session::fd(handle)) }
}

/// Runs callbacks for queued events.
///
/// A callback can call any function of the library with any handle, including the handle that is
/// being dispatched. Waiting is a pthreads cancellation point. C++ exceptions in callbacks
/// propagate to the caller.
///
/// @param dispatch_types CS_DISPATCH_ONE: wait for an event and deliver it; CS_DISPATCH_ALL:
/// deliver all queued events, at most 16,384; CS_DISPATCH_BLOCKING: deliver events until the handle
/// is finalized or an error occurs; CS_DISPATCH_ONE_NONBLOCKING: deliver one queued event
///
/// @return CS_OK; CS_ERR_TRY_AGAIN: no event is queued (CS_DISPATCH_ONE_NONBLOCKING only);
/// CS_ERR_BAD_HANDLE, also if another thread or a callback finalizes the handle; CS_ERR_LIBRARY:
/// corosync has ended; CS_ERR_INVALID_PARAM: unknown `dispatch_types`
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorum_dispatch(
    handle: quorum_handle_t,
    dispatch_types: DispatchFlags,
) -> cs_error_t {
    dispatch::<LibQuorum>(handle, dispatch_types)
}

/// Returns whether this node's partition is quorate.
///
/// @param quorate receives 1 or 0, on success only
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: `quorate` is NULL; CS_ERR_TRY_AGAIN: corosync accepts no
/// requests now (flow control); CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY: corosync has ended;
/// CS_ERR_TIMEOUT
///
/// # Safety
///
/// `quorate` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorum_getquorate(
    handle: quorum_handle_t,
    quorate: *mut c_int,
) -> cs_error_t {
    let send_request = || Session::request(handle, |quorum| Ok(quorum.quorate()?.into()));
    // SAFETY: the caller passes a `quorate` that is NULL or writable.
    unsafe { store(quorate, send_request) }
}

/// Requests notifications, which quorum_dispatch() delivers.
///
/// @param flags CS_TRACK_CURRENT: the current state, once; CS_TRACK_CHANGES: the current state and
/// every change; CS_TRACK_CHANGES_ONLY: every change
///
/// Except with CS_TRACK_CHANGES_ONLY, the first notifications are queued before this returns.
///
/// @return CS_OK; CS_ERR_EXIST: changes were already requested; CS_ERR_TRY_AGAIN;
/// CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorum_trackstart(handle: quorum_handle_t, flags: c_uint) -> cs_error_t {
    Session::status(handle, |quorum| quorum.track(TrackFlags(flags)))
}

/// Stops notifications.
///
/// @return CS_OK, also if none were requested; CS_ERR_TRY_AGAIN; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY;
/// CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorum_trackstop(handle: quorum_handle_t) -> cs_error_t {
    Session::status(handle, |quorum| quorum.track_stop())
}

/// Stores a pointer for the program's own use.
///
/// @return CS_OK; CS_ERR_BAD_HANDLE
#[unsafe(no_mangle)]
pub extern "C-unwind" fn quorum_context_set(
    handle: quorum_handle_t,
    context: *const c_void,
) -> cs_error_t {
    Session::set_context(handle, context.cast_mut())
}

/// Returns the pointer that quorum_model_initialize() or quorum_context_set() stored, or NULL.
///
/// @return CS_OK; CS_ERR_BAD_HANDLE; CS_ERR_INVALID_PARAM: `context` is NULL
///
/// # Safety
///
/// `context` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn quorum_context_get(
    handle: quorum_handle_t,
    context: *mut *const c_void,
) -> cs_error_t {
    // SAFETY: the caller passes a `context` that is NULL or writable.
    unsafe { store(context, || Ok(Session::context(handle)?.cast_const())) }
}
