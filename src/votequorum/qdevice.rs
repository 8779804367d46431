//! libvotequorum's C functions for a quorum device. Their doc comments become
//! `corosync/votequorum.h`.
//!
//! A program on each node, such as corosync-qdevice, speaks for the device: the program registers
//! the device under a name, and then reports the device's vote at intervals, which the API calls
//! *polling*.
//!
//! Most functions only check the name and send one request to the daemon, both through `request`.

use super::service::Session;
use super::types::{
    VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE, votequorum_handle_t, votequorum_ring_id_t,
};
use crate::corotypes::{CsError, cs_error_t};
use libc::{c_char, c_uint, c_void};
use quorate_client::raw::Resumable;
use quorate_client::votequorum::RingId;
use quorate_client::{Error, NAME_LEN, VoteQuorum};

/// Returns a device's name without the NUL. Fails unless the name is non-empty and shorter than
/// [`NAME_LEN`].
///
/// # Safety
///
/// `name` must be NULL or a NUL-terminated string.
unsafe fn name_bytes<'a>(name: *const c_char) -> Result<&'a [u8], CsError> {
    if name.is_null() {
        return Err(CsError::CS_ERR_INVALID_PARAM);
    }
    // SAFETY: a string by this function's contract; strnlen reads no further than its NUL.
    let len = unsafe { libc::strnlen(name, NAME_LEN) };
    if len == 0 || len == NAME_LEN {
        return Err(CsError::CS_ERR_INVALID_PARAM);
    }
    // SAFETY: strnlen has just read these `len` bytes.
    Ok(unsafe { std::slice::from_raw_parts(name.cast(), len) })
}

/// Checks the device's `name`, and lets `send_request` make a request with that name.
///
/// # Safety
///
/// `name` must be NULL or a NUL-terminated string.
#[inline(always)]
unsafe fn request(
    handle: votequorum_handle_t,
    name: *const c_char,
    send_request: impl Fn(VoteQuorum<Resumable<'_>>, &[u8]) -> Result<(), Error>,
) -> cs_error_t {
    // SAFETY: the caller passes a `name` that is NULL or a string.
    match unsafe { name_bytes(name) } {
        Ok(name) => Session::status(handle, |votequorum| send_request(votequorum, name)),
        Err(error) => error,
    }
}

/// Registers a quorum device on this node. The device's votes count after the first
/// votequorum_qdevice_poll().
///
/// @param name the device's name, 1 to 254 bytes
///
/// @return CS_OK, also if this name is already registered; CS_ERR_EXIST: another name is
/// registered; CS_ERR_ACCESS: the reloaded configuration does not allow a device; CS_ERR_TRY_AGAIN:
/// a registration is in progress, or corosync accepts no requests now; CS_ERR_INVALID_PARAM: `name`
/// is NULL, empty or too long; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn votequorum_qdevice_register(
    handle: votequorum_handle_t,
    name: *const c_char,
) -> cs_error_t {
    // SAFETY: the caller passes a `name` that is NULL or a string.
    unsafe {
        request(handle, name, |votequorum, name| {
            votequorum.qdevice_register(name)
        })
    }
}

/// Unregisters this node's quorum device.
///
/// @param name the device's registered name
///
/// @return CS_OK; CS_ERR_NOT_EXIST: no device is registered; CS_ERR_INVALID_PARAM: the device has
/// another name, or `name` is NULL, empty or too long; CS_ERR_TRY_AGAIN; CS_ERR_BAD_HANDLE;
/// CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn votequorum_qdevice_unregister(
    handle: votequorum_handle_t,
    name: *const c_char,
) -> cs_error_t {
    // SAFETY: the caller passes a `name` that is NULL or a string.
    unsafe {
        request(handle, name, |votequorum, name| {
            votequorum.qdevice_unregister(name)
        })
    }
}

/// Renames the registered quorum device.
///
/// @param oldname the device's registered name
/// @param newname the device's new name, 1 to 254 bytes
///
/// @return CS_OK; CS_ERR_NOT_EXIST: no device is registered; CS_ERR_INVALID_PARAM: the device has
/// another name, or a name is NULL, empty or too long; CS_ERR_TRY_AGAIN; CS_ERR_BAD_HANDLE;
/// CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `oldname` and `newname` must be NULL or strings.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn votequorum_qdevice_update(
    handle: votequorum_handle_t,
    oldname: *const c_char,
    newname: *const c_char,
) -> cs_error_t {
    // SAFETY: the caller passes a `newname` that is NULL or a string.
    let newname = match unsafe { name_bytes(newname) } {
        Ok(name) => name,
        Err(error) => return error,
    };
    // SAFETY: the caller passes an `oldname` that is NULL or a string.
    unsafe {
        request(handle, oldname, |votequorum, oldname| {
            votequorum.qdevice_update(oldname, newname)
        })
    }
}

/// Reports the quorum device's vote, and that the device is alive. Must be called more often than
/// the configured timeout, and after every membership change.
///
/// @param name the device's registered name
/// @param cast_vote non-zero: the device votes for this node's partition
/// @param ring_id the ring that the vote is for, from the last node list notification
///
/// @return CS_OK; CS_ERR_MESSAGE_ERROR: `ring_id` is not the current ring; wait for the next
/// notification; CS_ERR_NOT_EXIST: no device is registered; CS_ERR_ACCESS: the configuration does
/// not allow a device; CS_ERR_INVALID_PARAM: the device has another name, or `name` is NULL, empty
/// or too long; CS_ERR_TRY_AGAIN; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn votequorum_qdevice_poll(
    handle: votequorum_handle_t,
    name: *const c_char,
    cast_vote: c_uint,
    ring_id: votequorum_ring_id_t,
) -> cs_error_t {
    let ring = RingId {
        node: ring_id.nodeid.into(),
        seq: ring_id.seq,
    };
    // SAFETY: the caller passes a `name` that is NULL or a string.
    unsafe {
        request(handle, name, |votequorum, name| {
            votequorum.try_qdevice_poll(name, cast_vote, ring)
        })
    }
}

/// Sets whether the device's vote makes a partition quorate that has too few votes (master_wins).
///
/// @param name the device's registered name
/// @param allow non-zero: the device's vote makes the partition quorate
///
/// @return CS_OK; CS_ERR_NOT_EXIST: no device is registered; CS_ERR_ACCESS: the configuration does
/// not allow a device; CS_ERR_INVALID_PARAM: the device has another name, or `name` is NULL, empty
/// or too long; CS_ERR_TRY_AGAIN; CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn votequorum_qdevice_master_wins(
    handle: votequorum_handle_t,
    name: *const c_char,
    allow: c_uint,
) -> cs_error_t {
    // SAFETY: the caller passes a `name` that is NULL or a string.
    unsafe {
        request(handle, name, |votequorum, name| {
            votequorum.try_qdevice_master_wins(name, allow)
        })
    }
}

/// Returns the extra information of a node's quorum device (since 8.1.0; corosync 3.1 does not
/// support it).
///
/// @param nodeid the node; 0 is not the local node but the quorum device, which has no extra
/// information
/// @param ei_size receives the number of bytes, 0 if nothing is attached; on success only
/// @param extra_info a buffer of VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE bytes; receives
/// `*ei_size` bytes, on success only
///
/// @return CS_OK; CS_ERR_NOT_EXIST: no such node; CS_ERR_ACCESS: as when registering;
/// CS_ERR_INVALID_PARAM: a pointer is NULL, or the daemon is too old; CS_ERR_TRY_AGAIN;
/// CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `ei_size` and `extra_info` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn votequorum_get_qdevice_extra_info(
    handle: votequorum_handle_t,
    nodeid: c_uint,
    ei_size: *mut u32,
    extra_info: *mut c_void,
) -> cs_error_t {
    if ei_size.is_null() || extra_info.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    Session::status(handle, |votequorum| {
        votequorum.with_qdevice_extra_info(nodeid, |bytes| {
            // An oversized reply must not overflow the program's buffer.
            let len = bytes.len().min(VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE);
            // SAFETY: both pointers are writable by this function's contract, and `extra_info` is
            // writable for at least `len` bytes.
            unsafe {
                ei_size.write(len as u32);
                extra_info
                    .cast::<u8>()
                    .copy_from_nonoverlapping(bytes.as_ptr(), len);
            }
        })
    })
}

/// Attaches extra information to this node's quorum device, which all nodes can read (since 8.1.0;
/// corosync 3.1 does not support it).
///
/// @param ei_size number of bytes, at most VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE; 0 clears
/// @param extra_info the bytes; NULL clears
///
/// @return CS_OK; CS_ERR_NOT_EXIST: no device is registered here; CS_ERR_ACCESS: as when
/// registering; CS_ERR_INVALID_PARAM: too many bytes, or the daemon is too old; CS_ERR_TRY_AGAIN;
/// CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `extra_info` must be NULL or have `ei_size` readable bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn votequorum_set_qdevice_extra_info(
    handle: votequorum_handle_t,
    ei_size: u32,
    extra_info: *const c_void,
) -> cs_error_t {
    let size = if extra_info.is_null() {
        0
    } else {
        ei_size as usize
    };
    if size > VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    let bytes = match size {
        0 => &[],
        // SAFETY: not NULL, and readable by this function's contract.
        _ => unsafe { std::slice::from_raw_parts(extra_info.cast(), size) },
    };
    Session::status(handle, |votequorum| {
        votequorum.set_qdevice_extra_info(bytes)
    })
}
