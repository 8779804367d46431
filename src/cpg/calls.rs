//! libcpg's C functions that connect, join and leave a group, query it, and run callbacks. Their
//! doc comments become `corosync/cpg.h`.
//!
//! Each function checks the program's pointers, and leaves the rest to `Session`, the connection
//! that a handle stands for. The closure that `Session::request`, `Session::status` or `status`
//! takes runs again after each wait, but its request is sent once. `store` writes a result to an
//! output pointer, and refuses NULL.
//!
//! Joining, leaving and finalizing use a `GroupCall` in place of `Session::request`. It records the
//! request's progress and picks the connection, because a handle can have a second connection after
//! a fork: see `replacement.rs`.

use super::exit::wait_at_exit;
use super::iterations::free_iterations;
use super::loans;
use super::replacement::{GroupCall, replace_if_retired};
use super::service::{LibCpg, Session, address};
use super::types::{
    CPG_MAX_NAME_LENGTH, CPG_MEMBERS_MAX, CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF, cpg_address,
    cpg_callbacks_t, cpg_handle_t, cpg_model_data_t, cpg_model_v1_data, cpg_name,
};
use crate::arguments::{CpgModelNumber, DispatchFlags, FlowControlState, store};
use crate::corotypes::{CsError, cs_error_t};
use crate::dispatch::dispatch;
use crate::guard::{guarded, status};
use libc::{c_int, c_uint, c_void};
use quorate_client::raw::{CpgFinalizing, CpgJoining};
use quorate_client::{CPG_ATOMIC_MAX, Cpg};
use quorate_ffi::cancellation_point;
use std::ptr;
use std::slice;

/// The callbacks of a program that passes none. `cpg_initialize` also starts from them.
const NO_CALLBACKS: cpg_model_v1_data = cpg_model_v1_data {
    model: 1,
    cpg_deliver_fn: None,
    cpg_confchg_fn: None,
    cpg_totem_confchg_fn: None,
    flags: 0,
};

/// Connects to the cpg service.
///
/// @param handle receives the handle, on success only
/// @param callbacks the functions that cpg_dispatch() calls; copied; NULL for none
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
pub unsafe extern "C-unwind" fn cpg_initialize(
    handle: *mut cpg_handle_t,
    callbacks: *mut cpg_callbacks_t,
) -> cs_error_t {
    let mut all = NO_CALLBACKS;
    // SAFETY: the caller passes a `callbacks` that is NULL or readable.
    if let Some(given) = unsafe { callbacks.as_ref() } {
        all.cpg_deliver_fn = given.cpg_deliver_fn;
        all.cpg_confchg_fn = given.cpg_confchg_fn;
    }
    // SAFETY: the caller passes a `handle` that is NULL or writable.
    match unsafe { Session::open(handle, all, ptr::null_mut(), |_| Ok(())) } {
        Ok(()) => CsError::CS_OK,
        Err(error) => error,
    }
}

/// Connects to the cpg service, with the callbacks of a model.
///
/// @param handle receives the handle, on success only
/// @param model CPG_MODEL_V1
/// @param model_data a cpg_model_v1_data_t; copied; NULL for no callbacks. Its member `model` is
/// not read
/// @param context what cpg_context_get() returns
///
/// @return as cpg_initialize(); CS_ERR_INVALID_PARAM also: unknown model or flags
///
/// # Safety
///
/// `handle` must be NULL or writable, `model_data` NULL or a readable structure of the model.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_model_initialize(
    handle: *mut cpg_handle_t,
    model: CpgModelNumber,
    model_data: *mut cpg_model_data_t,
    context: *mut c_void,
) -> cs_error_t {
    // 1 is `CPG_MODEL_V1`, the only model.
    if model != 1 {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: the caller passes a `model_data` that is NULL or readable.
    let data = unsafe { model_data.cast::<cpg_model_v1_data>().as_ref() };
    let callbacks = *data.unwrap_or(&NO_CALLBACKS);
    if callbacks.flags & !CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF != 0 {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: the caller passes a `handle` that is NULL or writable.
    match unsafe { Session::open(handle, callbacks, context, |_| Ok(())) } {
        Ok(()) => CsError::CS_OK,
        Err(error) => error,
    }
}

/// Waits until corosync has read the handle's messages, leaves the group, closes the connection and
/// frees the handle and its lists.
///
/// A cpg_dispatch() that waits in another thread returns CS_ERR_BAD_HANDLE. A callback may call
/// this function: the dispatch then returns CS_ERR_BAD_HANDLE after the callback. In a forked
/// child, the function frees the child's copy of the handle, and leaves a group that the child has
/// joined. The parent's connection stays open, and the parent stays in a group that it has joined.
///
/// @return CS_OK, also if corosync has ended; CS_ERR_BAD_HANDLE
#[unsafe(no_mangle)]
pub extern "C-unwind" fn cpg_finalize(handle: cpg_handle_t) -> cs_error_t {
    cancellation_point();
    let call = GroupCall::default();
    let progress = CpgFinalizing::default();
    // Tell the daemon before closing, so that the process can join the group again at once. The
    // handle is freed even if the daemon does not answer.
    let _ = status(|| {
        let session = Session::of(handle)?;
        let cpg = Cpg::from(call.link(&session));
        Ok(session.state.client.finalize(&cpg, &progress)?)
    });
    let finalized = Session::finalize(handle);
    if finalized == CsError::CS_OK {
        free_iterations(handle);
        loans::free_spare();
    }
    finalized
}

/// Returns a descriptor to poll, which is readable when cpg_dispatch() has an event to deliver. Do
/// not read or close the descriptor.
///
/// @param fd receives the descriptor, on success only
///
/// @return CS_OK; CS_ERR_BAD_HANDLE; CS_ERR_INVALID_PARAM: `fd` is NULL
///
/// # Safety
///
/// `fd` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_fd_get(handle: cpg_handle_t, fd: *mut c_int) -> cs_error_t {
    // Once the program knows the descriptor, the handle must keep its connection. So this is the
    // last chance to replace a connection that a forked child has made unable to join.
    let descriptor = || {
        // A failure is ignored, because the first connection's descriptor is still valid.
        let _ = replace_if_retired(handle);
        guarded(|| Session::of(handle).map(|session| session.state.replacement.forbid()))?;
        Session::fd(handle)
    };
    // SAFETY: the caller passes an `fd` that is NULL or writable.
    unsafe { store(fd, descriptor) }
}

/// Runs callbacks for queued events.
///
/// A callback can call any function of the library with any handle, including the handle that is
/// being dispatched. Waiting is a pthreads cancellation point. C++ exceptions in callbacks
/// propagate to the caller. Each part of a message that exceeds cpg_max_atomic_msgsize_get() is an
/// event, and the last part delivers the message.
///
/// @param dispatch_types CS_DISPATCH_ONE: wait for an event and deliver it; CS_DISPATCH_ALL:
/// deliver all queued events, at most 16,384; CS_DISPATCH_BLOCKING: deliver events until the handle
/// is finalized or an error occurs; CS_DISPATCH_ONE_NONBLOCKING: deliver one queued event
///
/// @return CS_OK; CS_ERR_TRY_AGAIN: no event is queued (CS_DISPATCH_ONE_NONBLOCKING only);
/// CS_ERR_BAD_HANDLE, also if another thread or a callback finalizes the handle; CS_ERR_LIBRARY:
/// corosync has ended; CS_ERR_INVALID_PARAM: unknown `dispatch_types`; CS_ERR_NO_MEMORY
#[unsafe(no_mangle)]
pub extern "C-unwind" fn cpg_dispatch(
    handle: cpg_handle_t,
    dispatch_types: DispatchFlags,
) -> cs_error_t {
    dispatch::<LibCpg>(handle, dispatch_types)
}

/// Joins a group. The process is a member once a cpg_confchg_fn_t reports the join.
///
/// @param group the group's name, of 1 to 128 bytes
///
/// @return CS_OK; CS_ERR_TRY_AGAIN: nodes are joining or leaving the cluster, or the process has
/// just left the group; CS_ERR_EXIST: the handle is in a group, or has left a group and corosync is
/// 3.0.3 or later, or the process is a member by another handle; CS_ERR_NO_RESOURCES: the group has
/// CPG_MEMBERS_MAX members; CS_ERR_NAME_TOO_LONG; CS_ERR_INVALID_PARAM: `group` is NULL, or its
/// name is empty; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `group` must be NULL or readable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_join(
    handle: cpg_handle_t,
    group: *const cpg_name,
) -> cs_error_t {
    // SAFETY: the caller passes a `group` that is NULL or readable.
    let name = match unsafe { read_name(group) } {
        Ok(name) => name,
        Err(error) => return error,
    };
    cancellation_point();
    wait_at_exit();
    // Open a second connection if a forked child has made the first unable to join.
    if let Err(error) = replace_if_retired(handle) {
        return error;
    }
    let call = GroupCall::default();
    let progress = CpgJoining::default();
    status(|| {
        let session = Session::of(handle)?;
        let cpg = Cpg::from(call.link(&session));
        let flags = session.callbacks.flags;
        Ok(session.state.client.join(&cpg, &progress, name, flags)?)
    })
}

/// Leaves the group. The process has left once a cpg_confchg_fn_t reports the change. With corosync
/// 3.0.3 or later the handle can't join a group again.
///
/// @param group any name; the handle leaves the group that it has joined
///
/// @return CS_OK; CS_ERR_NOT_EXIST: not a member; CS_ERR_TRY_AGAIN: nodes are joining or leaving
/// the cluster; CS_ERR_NAME_TOO_LONG; CS_ERR_INVALID_PARAM: `group` is NULL; CS_ERR_BAD_HANDLE;
/// CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `group` must be NULL or readable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_leave(
    handle: cpg_handle_t,
    group: *const cpg_name,
) -> cs_error_t {
    // SAFETY: the caller passes a `group` that is NULL or readable.
    let given = match unsafe { read_name(group) } {
        Ok(name) => name,
        Err(error) => return error,
    };
    cancellation_point();
    let call = GroupCall::default();
    status(|| {
        let session = Session::of(handle)?;
        let cpg = Cpg::from(call.link(&session));
        Ok(session.state.client.leave(&cpg, given)?)
    })
}

/// Returns the members of a group. The handle need not have joined that group.
///
/// @param groupName the group
/// @param member_list receives the members, on success only; has room for CPG_MEMBERS_MAX
/// @param member_list_entries receives the number of members; 0 if there is no such group
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: an argument is NULL; CS_ERR_NAME_TOO_LONG;
/// CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `groupName` must be NULL or readable, `member_list` NULL or writable for CPG_MEMBERS_MAX
/// members, `member_list_entries` NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_membership_get(
    handle: cpg_handle_t,
    groupName: *mut cpg_name,
    member_list: *mut cpg_address,
    member_list_entries: *mut c_int,
) -> cs_error_t {
    if member_list.is_null() || member_list_entries.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: the caller passes a `groupName` that is NULL or readable.
    let group = match unsafe { read_name(groupName) } {
        Ok(name) => name,
        Err(error) => return error,
    };
    Session::status(handle, |cpg| {
        cpg.with_members(group, |members| {
            let members = &members[..members.len().min(CPG_MEMBERS_MAX)];
            // SAFETY: not NULL, and otherwise writable by this function's contract.
            unsafe {
                for (i, member) in members.iter().enumerate() {
                    member_list.add(i).write(address(member));
                }
                member_list_entries.write(members.len() as c_int);
            }
        })
    })
}

/// Returns the id of this node.
///
/// @param local_nodeid receives the id, on success only
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: `local_nodeid` is NULL; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY:
/// corosync has ended; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `local_nodeid` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_local_get(
    handle: cpg_handle_t,
    local_nodeid: *mut c_uint,
) -> cs_error_t {
    let send_request = || Session::request(handle, |cpg| Ok(cpg.local_nodeid()?.0));
    // SAFETY: the caller passes a `local_nodeid` that is NULL or writable.
    unsafe { store(local_nodeid, send_request) }
}

/// Returns the length of the longest message that is sent whole: 1,047,552 bytes. Longer messages
/// are sent in parts.
///
/// @param size receives the length, on success only
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: `size` is NULL; CS_ERR_BAD_HANDLE
///
/// # Safety
///
/// `size` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_max_atomic_msgsize_get(
    handle: cpg_handle_t,
    size: *mut u32,
) -> cs_error_t {
    // `Session::fd` is called only to check the handle.
    // SAFETY: the caller passes a `size` that is NULL or writable.
    unsafe { store(size, || Session::fd(handle).map(|_| CPG_ATOMIC_MAX as u32)) }
}

/// Returns CPG_FLOW_CONTROL_DISABLED: cpg_mcast_joined() tells whether a message can be sent.
///
/// @param flow_control_enabled receives the state, on success only
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: `flow_control_enabled` is NULL; CS_ERR_BAD_HANDLE
///
/// # Safety
///
/// `flow_control_enabled` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_flow_control_state_get(
    handle: cpg_handle_t,
    flow_control_enabled: *mut FlowControlState,
) -> cs_error_t {
    // `Session::fd` is called only to check the handle. 0 is `CPG_FLOW_CONTROL_DISABLED`.
    // SAFETY: the caller passes a `flow_control_enabled` that is NULL or writable.
    unsafe { store(flow_control_enabled, || Session::fd(handle).map(|_| 0)) }
}

/// Stores a pointer for the program's own use.
///
/// @return CS_OK; CS_ERR_BAD_HANDLE
#[unsafe(no_mangle)]
pub extern "C-unwind" fn cpg_context_set(handle: cpg_handle_t, context: *mut c_void) -> cs_error_t {
    Session::set_context(handle, context)
}

/// Returns the pointer that cpg_model_initialize() or cpg_context_set() stored, or NULL.
///
/// @return CS_OK; CS_ERR_BAD_HANDLE; CS_ERR_INVALID_PARAM: `context` is NULL
///
/// # Safety
///
/// `context` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cpg_context_get(
    handle: cpg_handle_t,
    context: *mut *mut c_void,
) -> cs_error_t {
    // SAFETY: the caller passes a `context` that is NULL or writable.
    unsafe { store(context, || Session::context(handle)) }
}

/// Returns the group name in a C program's `cpg_name` as a slice. Fails if the pointer is NULL, or
/// the stated length exceeds 128 bytes.
///
/// # Safety
///
/// `name` must be NULL or readable during `'a`.
pub(super) unsafe fn read_name<'a>(name: *const cpg_name) -> Result<&'a [u8], CsError> {
    // SAFETY: the caller passes a `name` that is NULL or readable during `'a`.
    let name = unsafe { name.as_ref() }.ok_or(CsError::CS_ERR_INVALID_PARAM)?;
    let len = name.length as usize;
    if len > CPG_MAX_NAME_LENGTH {
        return Err(CsError::CS_ERR_NAME_TOO_LONG);
    }
    // SAFETY: `c_char` has the layout of `u8`, and `len` does not exceed the array's length.
    Ok(unsafe { slice::from_raw_parts(name.value.as_ptr().cast(), len) })
}
