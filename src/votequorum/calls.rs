//! libvotequorum's C functions that connect, read and change votes, and run callbacks. Their doc
//! comments become `corosync/votequorum.h`. The functions for quorum devices are in `qdevice.rs`.
//!
//! Each function checks the program's pointers, and leaves the rest to `Session`, the connection
//! that a handle stands for. The closure that `Session::request` or `Session::status` takes runs
//! again after each wait, but its request is sent once. `store` writes a result to an output
//! pointer, and refuses NULL.

use super::service::{LibVoteQuorum, NO_CALLBACKS, Session};
use super::types::{
    VOTEQUORUM_MODEL_V1, VOTEQUORUM_QDEVICE_MAX_NAME_LEN, votequorum_callbacks_t,
    votequorum_handle_t, votequorum_info, votequorum_model_v1_data_t,
};
use crate::arguments::{DispatchFlags, store};
use crate::corotypes::{CsError, cs_error_t};
use crate::dispatch::dispatch;
use libc::{c_char, c_int, c_uint, c_void};
use quorate_client::raw::InfoReply;
use std::ptr;

/// Connects to votequorum.
///
/// @param handle receives the handle, on success only
/// @param callbacks the functions that votequorum_dispatch() calls; copied; NULL for none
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
/// `handle` must be NULL or writable, `callbacks` NULL or readable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn votequorum_initialize(
    handle: *mut votequorum_handle_t,
    callbacks: *mut votequorum_callbacks_t,
) -> cs_error_t {
    // SAFETY: readable unless NULL by this function's contract; every bit pattern is a valid value,
    // as programs may pass uninitialized memory.
    let callbacks = unsafe { callbacks.as_ref() }.map_or(NO_CALLBACKS, |given| (*given).into());
    // SAFETY: the caller passes a `handle` that is NULL or writable.
    unsafe { open(handle, callbacks) }
}

/// Connects to votequorum, with the callbacks of a model (since 8.1.0).
///
/// @param handle receives the handle, on success only
/// @param model the model's number and callbacks; copied; NULL for no callbacks
///
/// @return as votequorum_initialize(); CS_ERR_INVALID_PARAM also: unknown model
///
/// # Safety
///
/// `handle` must be NULL or writable, `model` NULL or readable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn votequorum_model_initialize(
    handle: *mut votequorum_handle_t,
    model: *const votequorum_model_v1_data_t,
) -> cs_error_t {
    // SAFETY: as in votequorum_initialize().
    let callbacks = unsafe { model.as_ref() }.map_or(NO_CALLBACKS, |given| *given);
    if callbacks.model != VOTEQUORUM_MODEL_V1 {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: the caller passes a `handle` that is NULL or writable.
    unsafe { open(handle, callbacks) }
}

/// Connects to votequorum, and on success stores the new handle in `*handle`.
///
/// # Safety
///
/// `handle` must be NULL or writable.
#[inline(always)]
unsafe fn open(
    handle: *mut votequorum_handle_t,
    callbacks: votequorum_model_v1_data_t,
) -> cs_error_t {
    // SAFETY: the caller passes a `handle` that is NULL or writable.
    match unsafe { Session::open(handle, callbacks, ptr::null_mut(), |_| Ok(())) } {
        Ok(()) => CsError::CS_OK,
        Err(error) => error,
    }
}

/// Closes the connection and frees the handle.
///
/// A votequorum_dispatch() that waits in another thread returns CS_ERR_BAD_HANDLE. A callback may
/// call this function: the dispatch then returns CS_ERR_BAD_HANDLE after the callback. In a forked
/// child, the function frees the child's copy of the handle, and does not affect the parent's
/// connection.
///
/// @return CS_OK, also if corosync has ended; CS_ERR_BAD_HANDLE
#[unsafe(no_mangle)]
pub extern "C-unwind" fn votequorum_finalize(handle: votequorum_handle_t) -> cs_error_t {
    Session::finalize(handle)
}

/// Returns a descriptor to poll, which is readable when votequorum_dispatch() has an event to
/// deliver. Do not read or close the descriptor.
///
/// @param fd receives the descriptor, on success only
///
/// @return CS_OK; CS_ERR_BAD_HANDLE; CS_ERR_INVALID_PARAM: `fd` is NULL
///
/// # Safety
///
/// `fd` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn votequorum_fd_get(
    handle: votequorum_handle_t,
    fd: *mut c_int,
) -> cs_error_t {
    // SAFETY: the caller passes an `fd` that is NULL or writable.
    unsafe { store(fd, || Session::fd(handle)) }
}

/// Returns information about a node and about quorum.
///
/// @param nodeid the node; 0 is the local node
/// @param info receives the information, on success only
///
/// @return CS_OK; CS_ERR_NOT_EXIST: unknown node; CS_ERR_INVALID_PARAM: `info` is NULL;
/// CS_ERR_TRY_AGAIN: corosync accepts no requests now (flow control); CS_ERR_BAD_HANDLE;
/// CS_ERR_LIBRARY: corosync has ended; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `info` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn votequorum_getinfo(
    handle: votequorum_handle_t,
    nodeid: c_uint,
    info: *mut votequorum_info,
) -> cs_error_t {
    if info.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    Session::status(handle, |votequorum| {
        votequorum.with_info(nodeid, |reply| {
            // SAFETY: not NULL, and otherwise valid by this function's contract.
            unsafe { fill(info, reply) };
        })
    })
}

/// Changes the cluster's expected votes, until the configuration is reloaded.
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: less than the votes present, or the cluster would become
/// inquorate; CS_ERR_NO_RESOURCES: corosync has no room for the message to the other nodes;
/// CS_ERR_TRY_AGAIN; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn votequorum_setexpected(
    handle: votequorum_handle_t,
    expected_votes: c_uint,
) -> cs_error_t {
    Session::status(handle, |votequorum| {
        votequorum.set_expected_votes(expected_votes)
    })
}

/// Changes the votes of a node, until the configuration is reloaded.
///
/// @param nodeid the node; 0 is the quorum device, not the local node
///
/// @return CS_OK; CS_ERR_NAME_NOT_FOUND: no such node; CS_ERR_INVALID_PARAM: the votes
/// present would not be enough for quorum, even if they are not enough now; CS_ERR_NO_RESOURCES:
/// corosync has no room for the message to the other nodes; CS_ERR_TRY_AGAIN; CS_ERR_BAD_HANDLE;
/// CS_ERR_LIBRARY; CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn votequorum_setvotes(
    handle: votequorum_handle_t,
    nodeid: c_uint,
    votes: c_uint,
) -> cs_error_t {
    Session::status(handle, |votequorum| votequorum.set_votes(nodeid, votes))
}

/// Requests notifications, which votequorum_dispatch() delivers.
///
/// @param context passed to every callback
/// @param flags CS_TRACK_CURRENT: the current state, once; CS_TRACK_CHANGES: the current state and
/// every change; CS_TRACK_CHANGES_ONLY: every change
///
/// Except with CS_TRACK_CHANGES_ONLY, the first notifications are queued before this returns: a
/// node list, quorum and, in 8.1.0, extra information.
///
/// @return CS_OK; CS_ERR_EXIST: notifications were already requested (the initial notifications are
/// still sent, with the new context; later notifications carry the old context); CS_ERR_TRY_AGAIN;
/// CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn votequorum_trackstart(
    handle: votequorum_handle_t,
    context: u64,
    flags: c_uint,
) -> cs_error_t {
    Session::status(handle, |votequorum| votequorum.track_start(context, flags))
}

/// Stops notifications.
///
/// @return CS_OK; CS_ERR_NOT_EXIST: changes were not requested; CS_ERR_TRY_AGAIN;
/// CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn votequorum_trackstop(handle: votequorum_handle_t) -> cs_error_t {
    Session::status(handle, |votequorum| votequorum.track_stop())
}

/// Returns the pointer that votequorum_context_set() stored, or NULL.
///
/// @return CS_OK; CS_ERR_BAD_HANDLE; CS_ERR_INVALID_PARAM: `context` is NULL
///
/// # Safety
///
/// `context` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn votequorum_context_get(
    handle: votequorum_handle_t,
    context: *mut *mut c_void,
) -> cs_error_t {
    // SAFETY: the caller passes a `context` that is NULL or writable.
    unsafe { store(context, || Session::context(handle)) }
}

/// Stores a pointer for the program's own use.
///
/// @return CS_OK; CS_ERR_BAD_HANDLE
#[unsafe(no_mangle)]
pub extern "C-unwind" fn votequorum_context_set(
    handle: votequorum_handle_t,
    context: *mut c_void,
) -> cs_error_t {
    Session::set_context(handle, context)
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
/// CS_ERR_BAD_HANDLE, also if another thread or a callback finalizes the handle;
/// CS_ERR_LIBRARY: corosync has ended; CS_ERR_INVALID_PARAM: unknown `dispatch_types`
#[unsafe(no_mangle)]
pub extern "C-unwind" fn votequorum_dispatch(
    handle: votequorum_handle_t,
    dispatch_types: DispatchFlags,
) -> cs_error_t {
    dispatch::<LibVoteQuorum>(handle, dispatch_types)
}

/// Copies the daemon's reply about a node's votes into `target`, which may be uninitialized.
///
/// # Safety
///
/// `target` must be valid for a write.
unsafe fn fill(target: *mut votequorum_info, reply: &InfoReply) {
    // SAFETY: `target` is valid for a write, and all zeros is a valid value of every field.
    let target = unsafe {
        target.write_bytes(0, 1);
        &mut *target
    };
    target.node_id = reply.nodeid;
    target.node_state = reply.state;
    target.node_votes = reply.votes;
    target.node_expected_votes = reply.expected_votes;
    target.highest_expected = reply.highest_expected;
    target.total_votes = reply.total_votes;
    target.quorum = reply.quorum;
    target.flags = reply.flags;
    target.qdevice_votes = reply.qdevice_votes;
    // Bytes after the name are garbage from the daemon's memory; the last byte must be NUL.
    let name = reply.qdevice_name[..VOTEQUORUM_QDEVICE_MAX_NAME_LEN - 1].iter();
    let name = name.take_while(|byte| **byte != 0);
    for (to, from) in target.qdevice_name.iter_mut().zip(name) {
        *to = *from as c_char;
    }
}
