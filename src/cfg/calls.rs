//! libcfg's C functions, by which a program inspects the links between nodes, reloads the
//! configuration, and shuts corosync down. Their doc comments become `corosync/cfg.h`.
//!
//! Each function checks the program's pointers, and leaves the rest to `Session`, the connection
//! that a handle stands for. The closure that `Session::request` or `Session::status` takes runs
//! again after each wait, but its request is sent once. `store` writes a result to an output
//! pointer, and refuses NULL. A method such as `with_link_status` lends the daemon's reply to a
//! closure, which copies it to the program's memory.

use super::service::{LibCfg, Session};
use super::types::{
    corosync_cfg_callbacks_t, corosync_cfg_handle_t, corosync_cfg_node_address,
    corosync_cfg_node_address_t,
};
use crate::arguments::{
    DispatchFlags, NodeStatusVersion, ShutdownFlags, ShutdownReplyFlags, store,
};
use crate::corotypes::{CsError, cs_error_t};
use crate::dispatch::dispatch;
use libc::{c_char, c_int, c_uint, c_void, sockaddr_in, sockaddr_in6};
use quorate_client::raw::{CfgLink, NodeStatus};
use quorate_client::{Error, ReplyError};
use std::ffi::CStr;
use std::mem::{offset_of, zeroed};
use std::net::IpAddr;
use std::ptr;

/// Connects to the cfg service.
///
/// @param cfg_handle receives the handle, on success only
/// @param cfg_callbacks the function that corosync_cfg_dispatch() calls; copied; NULL for none
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: `cfg_handle` is NULL, or QUORATE_TIMEOUT_MS is not a
/// number; CS_ERR_LIBRARY: corosync is not running or has too many connections, the process has no
/// free descriptor, or /dev/shm is read-only; CS_ERR_TRY_AGAIN: corosync is starting;
/// CS_ERR_ACCESS: corosync does not authorize this user, or another user listens on its socket;
/// CS_ERR_TIMEOUT: corosync did not reply within QUORATE_TIMEOUT_MS; CS_ERR_NOT_EXIST: this process
/// and corosync have different /dev/shm; CS_ERR_NOT_SUPPORTED: unknown connection type;
/// CS_ERR_NO_SPACE; CS_ERR_NO_MEMORY
///
/// # Safety
///
/// `cfg_handle` must be NULL or writable, `cfg_callbacks` NULL or readable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn corosync_cfg_initialize(
    cfg_handle: *mut corosync_cfg_handle_t,
    cfg_callbacks: *const corosync_cfg_callbacks_t,
) -> cs_error_t {
    // SAFETY: the caller passes a `cfg_callbacks` that is NULL or readable.
    let callback = unsafe { cfg_callbacks.as_ref() }
        .and_then(|callbacks| callbacks.corosync_cfg_shutdown_callback);
    // SAFETY: the caller passes a `cfg_handle` that is NULL or writable.
    match unsafe { Session::open(cfg_handle, callback, ptr::null_mut(), |_| Ok(())) } {
        Ok(()) => CsError::CS_OK,
        Err(error) => error,
    }
}

/// Closes the connection and frees the handle.
///
/// A corosync_cfg_dispatch() that waits in another thread returns CS_ERR_BAD_HANDLE. A callback may
/// call this function: the dispatch then returns CS_ERR_BAD_HANDLE after the callback. In a forked
/// child, the function frees the child's copy of the handle, and does not affect the parent's
/// connection.
///
/// @return CS_OK, also if corosync has ended; CS_ERR_BAD_HANDLE
#[unsafe(no_mangle)]
pub extern "C-unwind" fn corosync_cfg_finalize(cfg_handle: corosync_cfg_handle_t) -> cs_error_t {
    Session::finalize(cfg_handle)
}

/// Returns a descriptor to poll, which is readable when corosync_cfg_dispatch() has an event to
/// deliver. Do not read or close the descriptor.
///
/// @param selection_fd receives the descriptor, on success only
///
/// @return CS_OK; CS_ERR_BAD_HANDLE; CS_ERR_INVALID_PARAM: `selection_fd` is NULL
///
/// # Safety
///
/// `selection_fd` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn corosync_cfg_fd_get(
    cfg_handle: corosync_cfg_handle_t,
    selection_fd: *mut i32,
) -> cs_error_t {
    // SAFETY: the caller passes a `selection_fd` that is NULL or writable.
    unsafe { store(selection_fd, || Session::fd(cfg_handle)) }
}

/// Runs the callback for queued events.
///
/// A callback can call any function of the library with any handle, including the handle that is
/// being dispatched. Waiting is a pthreads cancellation point. C++ exceptions in callbacks
/// propagate to the caller.
///
/// @param dispatch_flags CS_DISPATCH_ONE: wait for an event and deliver it; CS_DISPATCH_ALL:
/// deliver all queued events, at most 16,384; CS_DISPATCH_BLOCKING: deliver events until the handle
/// is finalized or an error occurs; CS_DISPATCH_ONE_NONBLOCKING: deliver one queued event
///
/// @return CS_OK; CS_ERR_TRY_AGAIN: no event is queued (CS_DISPATCH_ONE_NONBLOCKING only);
/// CS_ERR_BAD_HANDLE, also if another thread or a callback finalizes the handle; CS_ERR_LIBRARY:
/// corosync has ended; CS_ERR_INVALID_PARAM: unknown `dispatch_flags`
#[unsafe(no_mangle)]
pub extern "C-unwind" fn corosync_cfg_dispatch(
    cfg_handle: corosync_cfg_handle_t,
    dispatch_flags: DispatchFlags,
) -> cs_error_t {
    dispatch::<LibCfg>(cfg_handle, dispatch_flags)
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
pub unsafe extern "C-unwind" fn corosync_cfg_local_get(
    handle: corosync_cfg_handle_t,
    local_nodeid: *mut c_uint,
) -> cs_error_t {
    let send_request = || Session::request(handle, |cfg| Ok(cfg.local_nodeid()?.0));
    // SAFETY: the caller passes a `local_nodeid` that is NULL or writable.
    unsafe { store(local_nodeid, send_request) }
}

/// Returns the state of this node's links as text. The caller must free both arrays and each string
/// with free().
///
/// @param interface_names receives an array of names: the link's number and address
/// @param status receives an array of states: with knet a character for each node, as in
/// "n31", and otherwise "OK"
/// @param interface_count receives the length of both arrays
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: an argument is NULL; CS_ERR_NO_MEMORY; CS_ERR_TRY_AGAIN:
/// corosync accepts no requests now (flow control); CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY;
/// CS_ERR_TIMEOUT. Nothing is written on failure
///
/// # Safety
///
/// `interface_names`, `status` and `interface_count` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn corosync_cfg_ring_status_get(
    cfg_handle: corosync_cfg_handle_t,
    interface_names: *mut *mut *mut c_char,
    status: *mut *mut *mut c_char,
    interface_count: *mut c_uint,
) -> cs_error_t {
    if interface_names.is_null() || status.is_null() || interface_count.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    Session::status(cfg_handle, |cfg| {
        cfg.with_link_status(|links| {
            // Nothing may be written on failure, so both arrays are built first.
            let names = copy_texts(links, |link| link.name)?;
            let states = copy_texts(links, |link| link.status).inspect_err(|_| {
                // SAFETY: `copy_texts` has just returned `names` for these links.
                unsafe { free_texts(names, links.len()) };
            })?;
            // SAFETY: not NULL, and otherwise writable by this function's contract.
            unsafe {
                interface_names.write(names);
                status.write(states);
                interface_count.write(links.len() as c_uint);
            }
            Ok(())
        })?
    })
}

/// Copies the string that `text` selects from each link into a new C array of strings. The array
/// and the strings come from `calloc`, because the program frees them.
fn copy_texts(
    links: &[CfgLink<'_>],
    text: impl for<'a> Fn(&CfgLink<'a>) -> &'a [u8],
) -> Result<*mut *mut c_char, Error> {
    let no_memory = || ReplyError::Rejected(CsError::CS_ERR_NO_MEMORY);
    // SAFETY: calloc accepts any size. The extra element avoids calloc(0), which may return NULL.
    let array = unsafe { libc::calloc(links.len() + 1, size_of::<*mut c_char>()) };
    let array = array.cast::<*mut c_char>();
    if array.is_null() {
        return Err(no_memory().into());
    }
    for (i, link) in links.iter().enumerate() {
        let text = text(link);
        // SAFETY: the copy is one byte longer than the text; the array has `links.len()` members.
        let copy = unsafe {
            let copy = libc::calloc(text.len() + 1, 1).cast::<c_char>();
            if !copy.is_null() {
                ptr::copy_nonoverlapping(text.as_ptr().cast(), copy, text.len());
            }
            array.add(i).write(copy);
            copy
        };
        if copy.is_null() {
            // SAFETY: the array was allocated above, and its unwritten elements are NULL.
            unsafe { free_texts(array, links.len()) };
            return Err(no_memory().into());
        }
    }
    Ok(array)
}

/// Frees a C array of `len` strings, and the strings in it.
///
/// # Safety
///
/// `array` must come from [`copy_texts`] with `len` links.
unsafe fn free_texts(array: *mut *mut c_char, len: usize) {
    // SAFETY: the array has `len` elements, each of which is NULL or comes from `calloc`, as the
    // array does.
    unsafe {
        for i in 0..len {
            libc::free((*array.add(i)).cast());
        }
        libc::free(array.cast());
    }
}

/// Returns the state of the links to a node.
///
/// @param nodeid the node
/// @param version CFG_NODE_STATUS_V1
/// @param node_status a struct corosync_cfg_node_status_v1, which receives the state on success
/// only
///
/// @return CS_OK, with the transport udpu also for an unknown node; CS_ERR_FAILED_OPERATION:
/// unknown node; CS_ERR_INVALID_PARAM: `node_status` is NULL, or unknown `version`;
/// CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `node_status` must be NULL or a writable structure of the version.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn corosync_cfg_node_status_get(
    cfg_handle: corosync_cfg_handle_t,
    nodeid: c_uint,
    version: NodeStatusVersion,
    node_status: *mut c_void,
) -> cs_error_t {
    // 1 is `CFG_NODE_STATUS_V1`, the only version of the structure.
    if version != 1 || node_status.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    Session::status(cfg_handle, |cfg| {
        cfg.with_node_status(nodeid, |status| {
            // SAFETY: not NULL, and otherwise writable by this function's contract; the C structure
            // has the reply's layout.
            unsafe { node_status.cast::<NodeStatus>().write(*status) };
        })
    })
}

/// Returns the addresses of a node.
///
/// @param nodeid the node; 0 is the local node
/// @param max_addrs the length of `addrs`
/// @param num_addrs receives the number of addresses, even if it exceeds `max_addrs`
/// @param addrs receives the addresses
///
/// @return CS_OK; CS_ERR_NOT_EXIST: unknown node; CS_ERR_INVALID_PARAM: `num_addrs` is NULL, or
/// `addrs` is NULL and `max_addrs` is not 0; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT.
/// Nothing is written on failure
///
/// # Safety
///
/// `num_addrs` must be NULL or writable, `addrs` NULL or writable for `max_addrs` addresses.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn corosync_cfg_get_node_addrs(
    cfg_handle: corosync_cfg_handle_t,
    nodeid: c_uint,
    max_addrs: usize,
    num_addrs: *mut c_int,
    addrs: *mut corosync_cfg_node_address_t,
) -> cs_error_t {
    if num_addrs.is_null() || (addrs.is_null() && max_addrs > 0) {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    Session::status(cfg_handle, |cfg| {
        cfg.with_node_addresses(nodeid, |addresses| {
            let count = addresses.len();
            for (i, address) in addresses.take(max_addrs).enumerate() {
                // SAFETY: writable for `max_addrs` addresses by this function's contract.
                unsafe { addrs.add(i).write(socket_address(address)) };
            }
            // SAFETY: not NULL, and otherwise writable by this function's contract.
            unsafe { num_addrs.write(count as c_int) };
        })
    })
}

/// Converts a link's address to a `struct sockaddr_in` or `sockaddr_in6`. The result's family is 0
/// if the address has only zeros, which stands for a link that the node does not have.
fn socket_address(address: IpAddr) -> corosync_cfg_node_address {
    // SAFETY: all zeros is a valid value of both fields.
    let mut result: corosync_cfg_node_address = unsafe { zeroed() };
    let mut write = |offset: usize, bytes: &[u8]| {
        for (to, from) in result.address[offset..].iter_mut().zip(bytes) {
            *to = *from as c_char;
        }
    };
    let (family, length) = match address {
        IpAddr::V4(address) => {
            write(offset_of!(sockaddr_in, sin_addr), &address.octets());
            (libc::AF_INET, size_of::<sockaddr_in>())
        }
        IpAddr::V6(address) => {
            write(offset_of!(sockaddr_in6, sin6_addr), &address.octets());
            (libc::AF_INET6, size_of::<sockaddr_in6>())
        }
    };
    if !address.is_unspecified() {
        write(0, &(family as libc::sa_family_t).to_ne_bytes());
    }
    result.address_length = length as c_int;
    result
}

/// Kills corosync on a node.
///
/// @param nodeid the node
/// @param reason a text of at most 255 bytes for the node's log
///
/// @return CS_OK; CS_ERR_NOT_EXIST: the node is not a member; CS_ERR_INVALID_PARAM: `reason` is
/// NULL; CS_ERR_NAME_TOO_LONG; CS_ERR_TRY_AGAIN: corosync accepts no requests now (flow control);
/// CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `reason` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn corosync_cfg_kill_node(
    cfg_handle: corosync_cfg_handle_t,
    nodeid: c_uint,
    reason: *const c_char,
) -> cs_error_t {
    if reason.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: not NULL, and otherwise a string by this function's contract.
    let reason = unsafe { CStr::from_ptr(reason) }.to_bytes();
    if reason.len() > 255 {
        return CsError::CS_ERR_NAME_TOO_LONG;
    }
    Session::status(cfg_handle, |cfg| cfg.kill_node(nodeid, reason))
}

/// Requests notifications of attempts to shut corosync down on this node, which
/// corosync_cfg_dispatch() delivers.
///
/// @param track_flags not used
///
/// @return CS_OK; CS_ERR_TRY_AGAIN; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn corosync_cfg_trackstart(
    cfg_handle: corosync_cfg_handle_t,
    track_flags: u8,
) -> cs_error_t {
    Session::status(cfg_handle, |cfg| cfg.track_start(track_flags))
}

/// Ends the notifications.
///
/// @return CS_OK, also if none were requested; CS_ERR_TRY_AGAIN; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY;
/// CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn corosync_cfg_trackstop(cfg_handle: corosync_cfg_handle_t) -> cs_error_t {
    Session::status(cfg_handle, |cfg| cfg.track_stop())
}

/// Shuts corosync down on this node.
///
/// @param flags COROSYNC_CFG_SHUTDOWN_FLAG_REQUEST: waits, by default up to 5 s, until all
/// connections that have called corosync_cfg_trackstart() have agreed
///
/// @return CS_OK: the node is ending; CS_ERR_BUSY: a connection has refused or not answered;
/// CS_ERR_EXIST: another attempt is in progress; CS_ERR_TRY_AGAIN; CS_ERR_BAD_HANDLE;
/// CS_ERR_LIBRARY; CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn corosync_cfg_try_shutdown(
    cfg_handle: corosync_cfg_handle_t,
    flags: ShutdownFlags,
) -> cs_error_t {
    let flags = quorate_client::cfg::ShutdownFlags(flags);
    Session::status(cfg_handle, |cfg| cfg.try_shutdown(flags))
}

/// Answers a notification of an attempt to shut corosync down.
///
/// @param flags COROSYNC_CFG_SHUTDOWN_FLAG_YES or COROSYNC_CFG_SHUTDOWN_FLAG_NO
///
/// @return CS_OK, also if no attempt is in progress; CS_ERR_TRY_AGAIN; CS_ERR_BAD_HANDLE;
/// CS_ERR_LIBRARY; CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn corosync_cfg_replyto_shutdown(
    cfg_handle: corosync_cfg_handle_t,
    flags: ShutdownReplyFlags,
) -> cs_error_t {
    Session::status(cfg_handle, |cfg| match cfg.reply_to_shutdown(flags != 0) {
        // The daemon answers so if no shutdown is in progress. Programs do not expect this error,
        // because corosync's library ignores the daemon's result.
        Err(Error::Reply(ReplyError::Rejected(CsError::CS_ERR_ACCESS))) => Ok(()),
        replied => replied,
    })
}

/// Reloads the configuration on all nodes. Waits only for the local node, and returns CS_OK even
/// if another node refuses its file.
///
/// @return CS_OK; CS_ERR_TRY_AGAIN; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT; other
/// errors: the local node has refused its file
#[unsafe(no_mangle)]
pub extern "C-unwind" fn corosync_cfg_reload_config(handle: corosync_cfg_handle_t) -> cs_error_t {
    Session::status(handle, |cfg| cfg.reload())
}

/// Reopens corosync's log files on this node.
///
/// @return CS_OK; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn corosync_cfg_reopen_log_files(
    handle: corosync_cfg_handle_t,
) -> cs_error_t {
    Session::status(handle, |cfg| cfg.reopen_log_files())
}
