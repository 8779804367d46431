//! libcmap's C functions that connect, and that get, set and list keys. Their doc comments become
//! `corosync/cmap.h`.
//!
//! Each function checks the program's pointers, and leaves the rest to `Session`, the connection
//! that a handle stands for. The closure that `Session::request` or `Session::status` takes runs
//! again after each wait, but its request is sent once. `store` writes a result to an output
//! pointer, and refuses NULL.
//!
//! `with_value` asks the daemon for a key's value of at most a given length, and lends the reply to
//! a closure. With the length 0, it fetches only the value's type and length. In
//! `with_value(...)?`, the `?` handles the request's error, and leaves the closure's own `Result`.

use super::numbers::Number;
use super::service::{LibCmap, Session};
use super::trackers::TRACKERS;
use super::types::{CMAP_KEYNAME_MAXLEN, cmap_handle_t, cmap_iter_handle_t};
use crate::arguments::{DispatchFlags, MapNumber, ValueType, store};
use crate::corotypes::{CsError, cs_error_t};
use crate::dispatch::dispatch;
use crate::guard::status;
use libc::{c_char, c_int, c_void};
use quorate_client::cmap::Map;
use quorate_client::raw::{Resumable, value_type};
use quorate_client::{Cmap, Error, ReplyError};
use std::ffi::CStr;
use std::{ptr, slice};

/// The buffer size that corosync's library states in a request for a number of any type.
const NUMBER_LEN: usize = 16;

/// Connects to the cmap service.
///
/// @param handle receives the handle, on success only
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
/// `handle` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_initialize(handle: *mut cmap_handle_t) -> cs_error_t {
    // 0 is `CMAP_MAP_ICMAP`, the map with the configuration.
    // SAFETY: the caller passes a `handle` that is NULL or writable.
    unsafe { cmap_initialize_map(handle, 0) }
}

/// Connects to the cmap service, and selects a map.
///
/// @param handle receives the handle, on success only
/// @param map CMAP_MAP_ICMAP or CMAP_MAP_STATS
///
/// @return as cmap_initialize(); CS_ERR_NOT_EXIST also: unknown map
///
/// # Safety
///
/// `handle` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_initialize_map(
    handle: *mut cmap_handle_t,
    map: MapNumber,
) -> cs_error_t {
    let select = |cmap: Cmap<Resumable<'_>>| cmap.select_map(Map(map));
    // SAFETY: the caller passes a `handle` that is NULL or writable.
    match unsafe { Session::open(handle, (), ptr::null_mut(), select) } {
        Ok(()) => CsError::CS_OK,
        Err(error) => error,
    }
}

/// Closes the connection and frees the handle, its lists and its trackers.
///
/// A cmap_dispatch() that waits in another thread returns CS_ERR_BAD_HANDLE. A callback may call
/// this function: the dispatch then returns CS_ERR_BAD_HANDLE after the callback. In a forked
/// child, the function frees the child's copy of the handle, and does not affect the parent's
/// connection.
///
/// @return CS_OK, also if corosync has ended; CS_ERR_BAD_HANDLE
#[unsafe(no_mangle)]
pub extern "C-unwind" fn cmap_finalize(handle: cmap_handle_t) -> cs_error_t {
    let finalized = Session::finalize(handle);
    if finalized == CsError::CS_OK {
        status(|| {
            TRACKERS.remove_if(|tracker| tracker.callback.session == handle);
            Ok(())
        });
    }
    finalized
}

/// Returns a descriptor to poll, which is readable when cmap_dispatch() has an event to deliver. Do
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
pub unsafe extern "C-unwind" fn cmap_fd_get(handle: cmap_handle_t, fd: *mut c_int) -> cs_error_t {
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
pub extern "C-unwind" fn cmap_dispatch(
    handle: cmap_handle_t,
    dispatch_types: DispatchFlags,
) -> cs_error_t {
    dispatch::<LibCmap>(handle, dispatch_types)
}

/// Stores a pointer for the program's own use.
///
/// @return CS_OK; CS_ERR_BAD_HANDLE
#[unsafe(no_mangle)]
pub extern "C-unwind" fn cmap_context_set(
    handle: cmap_handle_t,
    context: *const c_void,
) -> cs_error_t {
    Session::set_context(handle, context.cast_mut())
}

/// Returns the pointer that cmap_context_set() stored, or NULL.
///
/// @return CS_OK; CS_ERR_BAD_HANDLE; CS_ERR_INVALID_PARAM: `context` is NULL
///
/// # Safety
///
/// `context` must be NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_context_get(
    handle: cmap_handle_t,
    context: *mut *const c_void,
) -> cs_error_t {
    // SAFETY: the caller passes a `context` that is NULL or writable.
    unsafe { store(context, || Ok(Session::context(handle)?.cast_const())) }
}

/// Whether NULL in place of a key's name or prefix is an error (`Required`), or stands for the
/// empty string (`Optional`).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyArg {
    Required,
    Optional,
}

/// Returns a key's name or prefix, without the NUL. Fails if it has more than 255 bytes, or is NULL
/// although `kind` requires it.
///
/// # Safety
///
/// `text` must be NULL or a string that outlives the result.
pub(super) unsafe fn read_key<'a>(text: *const c_char, kind: KeyArg) -> Result<&'a [u8], CsError> {
    if text.is_null() {
        return match kind {
            KeyArg::Required => Err(CsError::CS_ERR_INVALID_PARAM),
            KeyArg::Optional => Ok(&[]),
        };
    }
    // SAFETY: not NULL, and otherwise a string by this function's contract.
    let key = unsafe { CStr::from_ptr(text) }.to_bytes();
    match key.len() {
        0..=CMAP_KEYNAME_MAXLEN => Ok(key),
        _ => Err(CsError::CS_ERR_NAME_TOO_LONG),
    }
}

/// Checks `key_name`, and lets `send_request` make a request with that name.
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[inline(always)]
pub(super) unsafe fn with_key(
    handle: cmap_handle_t,
    key_name: *const c_char,
    send_request: impl Fn(Cmap<Resumable<'_>>, &[u8]) -> Result<(), Error>,
) -> cs_error_t {
    // SAFETY: the caller passes a `key_name` that is NULL or a string.
    match unsafe { read_key(key_name, KeyArg::Required) } {
        Ok(key) => Session::status(handle, |cmap| send_request(cmap, key)),
        Err(error) => error,
    }
}

/// Sets a key to a value of any type, on this node only. A key can change its type.
///
/// @param key_name the key: 3 to 255 letters, digits and . _ - / :
/// @param value the value; copied
/// @param value_len the value's length in bytes, at most 16,384
/// @param type the value's type, which determines the length of numbers
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: `key_name` or `value` is NULL, or the length does not match
/// the type; CS_ERR_NAME_TOO_LONG: not a valid key; CS_ERR_ACCESS: the key or the map is read-only;
/// CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY: corosync has ended; CS_ERR_TIMEOUT; CS_ERR_NO_MEMORY;
/// CS_ERR_TOO_BIG: the request has more than 1 MiB
///
/// # Safety
///
/// `key_name` must be NULL or a string, `value` NULL or readable for `value_len` bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_set(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *const c_void,
    value_len: usize,
    r#type: ValueType,
) -> cs_error_t {
    // The request has only one byte for the type.
    let (Ok(kind), false) = (u8::try_from(r#type), value.is_null()) else {
        return CsError::CS_ERR_INVALID_PARAM;
    };
    // No Rust slice may be longer than `isize::MAX` bytes.
    if isize::try_from(value_len).is_err() {
        return CsError::CS_ERR_TOO_BIG;
    }
    // SAFETY: not NULL, and otherwise readable by this function's contract.
    let value = unsafe { slice::from_raw_parts(value.cast::<u8>(), value_len) };
    // SAFETY: the caller passes a `key_name` that is NULL or a string.
    unsafe {
        with_key(handle, key_name, |cmap, key| {
            cmap.try_set_bytes(key, kind, value)
        })
    }
}

/// Sets a key to a string, on this node only.
///
/// @return as cmap_set()
///
/// # Safety
///
/// `key_name` and `value` must be NULL or strings.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_set_string(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *const c_char,
) -> cs_error_t {
    if value.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: not NULL, and otherwise a string by this function's contract.
    let len = unsafe { CStr::from_ptr(value) }.count_bytes();
    // SAFETY: the caller passes a `key_name` that is NULL or a string, and `value` has `len` bytes.
    unsafe { cmap_set(handle, key_name, value.cast(), len, value_type::TEXT.into()) }
}

/// Deletes a key, on this node only.
///
/// @return CS_OK; CS_ERR_NOT_EXIST: there is no such key; CS_ERR_ACCESS: the key is read-only;
/// CS_ERR_INVALID_PARAM: `key_name` is NULL; CS_ERR_NAME_TOO_LONG; CS_ERR_BAD_HANDLE;
/// CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_delete(
    handle: cmap_handle_t,
    key_name: *const c_char,
) -> cs_error_t {
    // SAFETY: the caller passes a `key_name` that is NULL or a string.
    unsafe { with_key(handle, key_name, |cmap, key| cmap.delete(key)) }
}

/// Adds 1 to an integer, on this node only. The result wraps.
///
/// @return CS_OK; CS_ERR_NOT_EXIST: there is no such key; CS_ERR_INVALID_PARAM: `key_name` is NULL,
/// or the value is not an integer; CS_ERR_ACCESS: the key is read-only; CS_ERR_NAME_TOO_LONG;
/// CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_inc(
    handle: cmap_handle_t,
    key_name: *const c_char,
) -> cs_error_t {
    // SAFETY: the caller passes a `key_name` that is NULL or a string.
    unsafe { with_key(handle, key_name, |cmap, key| cmap.adjust(key, 1)) }
}

/// Subtracts 1 from an integer: see cmap_inc().
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_dec(
    handle: cmap_handle_t,
    key_name: *const c_char,
) -> cs_error_t {
    // SAFETY: the caller passes a `key_name` that is NULL or a string.
    unsafe { with_key(handle, key_name, |cmap, key| cmap.adjust(key, -1)) }
}

/// The error for a value that has another type or length than the program has asked for.
fn mismatch() -> Error {
    ReplyError::Rejected(CsError::CS_ERR_INVALID_PARAM).into()
}

/// Returns the value of a key, its length and its type.
///
/// @param value receives the value; NULL if it is not required
/// @param value_len the length of `value`; receives the length of the key's value. Can be NULL if
/// `value` is NULL
/// @param type receives the type; can be NULL
///
/// @return CS_OK; CS_ERR_NOT_EXIST: there is no such key; CS_ERR_INVALID_PARAM: the value is longer
/// than `value_len`, or a required argument is NULL; CS_ERR_NAME_TOO_LONG; CS_ERR_BAD_HANDLE;
/// CS_ERR_LIBRARY: corosync has ended; CS_ERR_TIMEOUT. Nothing is written on failure
///
/// # Safety
///
/// `key_name` must be NULL or a string, `value_len` and `type` NULL or writable, `value` NULL or
/// writable for `value_len` bytes.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_get(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut c_void,
    value_len: *mut usize,
    r#type: *mut ValueType,
) -> cs_error_t {
    // Find the size of the program's buffer. Without a buffer, only length and type are fetched.
    let capacity = match (value.is_null(), value_len.is_null()) {
        (true, _) => 0,
        (false, true) => return CsError::CS_ERR_INVALID_PARAM,
        // SAFETY: not NULL, and otherwise readable by this function's contract.
        (false, false) => unsafe { *value_len },
    };
    let get = |cmap: Cmap<Resumable<'_>>, key: &[u8]| {
        cmap.with_value(key, capacity, |found| {
            let len = usize::try_from(found.value_len).unwrap_or(usize::MAX);
            if !value.is_null() {
                if len > capacity {
                    return Err(mismatch());
                }
                // SAFETY: writable for `capacity` bytes by this function's contract.
                unsafe { copy(found.value, value) };
            }
            if !value_len.is_null() {
                // SAFETY: not NULL, and otherwise writable by this function's contract.
                unsafe { value_len.write(len) };
            }
            if !r#type.is_null() {
                // SAFETY: as above.
                unsafe { r#type.write(found.value_type.into()) };
            }
            Ok(())
        })?
    };
    // SAFETY: the caller passes a `key_name` that is NULL or a string.
    unsafe { with_key(handle, key_name, get) }
}

/// Copies a key's value into the C program's buffer `target`.
///
/// # Safety
///
/// `target` must be writable for the length of `value`.
unsafe fn copy(value: &[u8], target: *mut c_void) {
    // SAFETY: writable by this function's contract; the reply's buffer is this library's own.
    unsafe { ptr::copy_nonoverlapping(value.as_ptr(), target.cast(), value.len()) };
}

/// Reads a key's number into `target`, for `cmap_get_uint32` and its siblings. The value must have
/// exactly the type `T`, and is never converted.
///
/// # Safety
///
/// `key_name` must be NULL or a string, `target` NULL or writable.
#[inline(always)]
pub(super) unsafe fn get_number<T: Number>(
    handle: cmap_handle_t,
    key_name: *const c_char,
    target: *mut T,
) -> cs_error_t {
    if target.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    let get = |cmap: Cmap<Resumable<'_>>, key: &[u8]| {
        cmap.with_value(key, NUMBER_LEN, |found| {
            if found.value_type != T::TYPE || found.value.len() != size_of::<T>() {
                return Err(mismatch());
            }
            // SAFETY: not NULL, and otherwise writable by this function's contract.
            unsafe { copy(found.value, target.cast()) };
            Ok(())
        })?
    };
    // SAFETY: the caller passes a `key_name` that is NULL or a string.
    unsafe { with_key(handle, key_name, get) }
}

/// Returns a string in memory that the caller must free with free().
///
/// @param str receives the string, on success only
///
/// @return CS_OK; CS_ERR_NOT_EXIST: there is no such key; CS_ERR_INVALID_PARAM: the value is not a
/// string, or `key_name` or `str` is NULL; CS_ERR_NO_MEMORY; CS_ERR_NAME_TOO_LONG;
/// CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `key_name` must be NULL or a string, `str` NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_get_string(
    handle: cmap_handle_t,
    key_name: *const c_char,
    str: *mut *mut c_char,
) -> cs_error_t {
    if str.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    // SAFETY: the caller passes a `key_name` that is NULL or a string.
    let key = match unsafe { read_key(key_name, KeyArg::Required) } {
        Ok(key) => key,
        Err(error) => return error,
    };
    // The first request asks only for the string's length.
    let len = Session::request(handle, |cmap| {
        cmap.with_value(key, 0, |found| match found.value_type {
            value_type::TEXT => usize::try_from(found.value_len).map_err(|_| mismatch()),
            _ => Err(mismatch()),
        })?
    });
    let len = match len {
        Ok(len) => len,
        Err(error) => return error,
    };
    // The second request fetches the string. The key may have changed its type meanwhile.
    let fetch = |room| {
        Session::status(handle, |cmap| {
            cmap.with_value(key, room, |found| {
                if found.value_type != value_type::TEXT {
                    return Err(mismatch());
                }
                // SAFETY: calloc accepts any size. The extra zero byte terminates the string.
                let copied = unsafe { libc::calloc(1, found.value.len() + 1) };
                if copied.is_null() {
                    return Err(ReplyError::Rejected(CsError::CS_ERR_NO_MEMORY).into());
                }
                // SAFETY: `copied` is longer than the value; `str` is not NULL, and otherwise writable
                // by this function's contract.
                unsafe {
                    copy(found.value, copied);
                    str.write(copied.cast());
                }
                Ok(())
            })?
        })
    };
    match fetch(len) {
        // The string has grown meanwhile.
        CsError::CS_ERR_INVALID_PARAM => fetch(usize::MAX),
        fetched => fetched,
    }
}

/// Starts a list of keys, in alphabetical order.
///
/// @param prefix how the keys begin; NULL for all keys. A list without keys is valid
/// @param cmap_iter_handle receives the list, on success only
///
/// @return CS_OK; CS_ERR_INVALID_PARAM: `cmap_iter_handle` is NULL; CS_ERR_NAME_TOO_LONG;
/// CS_ERR_BAD_HANDLE; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `prefix` must be NULL or a string, `cmap_iter_handle` NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_iter_init(
    handle: cmap_handle_t,
    prefix: *const c_char,
    cmap_iter_handle: *mut cmap_iter_handle_t,
) -> cs_error_t {
    let list = || {
        // SAFETY: the caller passes a `prefix` that is NULL or a string.
        let prefix = unsafe { read_key(prefix, KeyArg::Optional) }?;
        Session::request(handle, |cmap| cmap.list(prefix))
    };
    // SAFETY: the caller passes a `cmap_iter_handle` that is NULL or writable.
    unsafe { store(cmap_iter_handle, list) }
}

/// Returns the next key of a list, and the length and type of its value.
///
/// @param key_name receives the key: an array of CMAP_KEYNAME_MAXLEN + 1 bytes
/// @param value_len receives the length; can be NULL
/// @param type receives the type; can be NULL
///
/// @return CS_OK; CS_ERR_NO_SECTIONS: there is no further key; CS_ERR_INVALID_PARAM: `key_name` is
/// NULL; CS_ERR_BAD_HANDLE: there is no such list or connection; CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `key_name` must be NULL or writable for 256 bytes, `value_len` and `type` NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_iter_next(
    handle: cmap_handle_t,
    iter_handle: cmap_iter_handle_t,
    key_name: *mut c_char,
    value_len: *mut usize,
    r#type: *mut ValueType,
) -> cs_error_t {
    if key_name.is_null() {
        return CsError::CS_ERR_INVALID_PARAM;
    }
    Session::status(handle, |cmap| {
        let entry = cmap.next_key(iter_handle)?;
        let name = entry.name.get().unwrap_or_default();
        // SAFETY: a name has at most 255 bytes; `key_name` is not NULL, and otherwise writable for
        // 256 by this function's contract.
        unsafe {
            copy(name, key_name.cast());
            key_name.add(name.len()).write(0);
        }
        if !value_len.is_null() {
            // SAFETY: not NULL, and otherwise writable by this function's contract.
            unsafe { value_len.write(entry.value_len as usize) };
        }
        if !r#type.is_null() {
            // SAFETY: as above.
            unsafe { r#type.write(entry.value_type.get().into()) };
        }
        Ok(())
    })
}

/// Frees a list of keys.
///
/// @return CS_OK; CS_ERR_BAD_HANDLE: there is no such list or connection; CS_ERR_LIBRARY;
/// CS_ERR_TIMEOUT
#[unsafe(no_mangle)]
pub extern "C-unwind" fn cmap_iter_finalize(
    handle: cmap_handle_t,
    iter_handle: cmap_iter_handle_t,
) -> cs_error_t {
    Session::status(handle, |cmap| cmap.end_list(iter_handle))
}
