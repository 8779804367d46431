//! libcmap's C functions that get and set a key of one numeric type, such as `cmap_get_uint32`.
//!
//! All getters call `get_number` and all setters `set_number`, which take cmap's type code from the
//! value's Rust type, through the trait `Number`. The functions are written out, because cbindgen
//! generates `corosync/cmap.h` from this file without expanding macros.

use super::calls::{cmap_set, get_number};
use super::types::cmap_handle_t;
use crate::corotypes::cs_error_t;
use libc::c_char;
use quorate_client::raw::value_type;
use std::ptr;

/// A Rust integer or floating-point type that a cmap key can hold, such as `u32`.
pub(super) trait Number {
    /// The `cmap_value_types_t` that stands for this type.
    const TYPE: u8;
}

/// Implements `Number` for each pair of a Rust type and its cmap type code. For example, `u32: U32`
/// gives `u32` the code `value_type::U32`.
macro_rules! numbers {
    ($($number:ty: $name:ident),+) => {
        $(impl Number for $number {
            const TYPE: u8 = value_type::$name;
        })+
    };
}
numbers!(i8: I8, u8: U8, i16: I16, u16: U16, i32: I32, u32: U32, i64: I64, u64: U64, f32: F32, f64: F64);

/// Stores a number under a key, for `cmap_set_uint32` and its siblings.
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[inline(always)]
unsafe fn set_number<T: Number>(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: T,
) -> cs_error_t {
    let start = ptr::from_ref(&value).cast();
    // SAFETY: the caller passes a `key_name` that is NULL or a string, and `value` lives until the
    // function returns.
    unsafe { cmap_set(handle, key_name, start, size_of::<T>(), T::TYPE.into()) }
}

/// Returns a value of type CMAP_VALUETYPE_INT8.
///
/// @param value receives the value, on success only
///
/// @return CS_OK; CS_ERR_NOT_EXIST: there is no such key; CS_ERR_INVALID_PARAM: the value has
/// another type, or `key_name` or `value` is NULL; CS_ERR_NAME_TOO_LONG; CS_ERR_BAD_HANDLE;
/// CS_ERR_LIBRARY; CS_ERR_TIMEOUT
///
/// # Safety
///
/// `key_name` must be NULL or a string, `value` NULL or writable.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_get_int8(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut i8,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `get_number`.
    unsafe { get_number(handle, key_name, value) }
}

/// Returns a value of type CMAP_VALUETYPE_UINT8: see cmap_get_int8().
///
/// # Safety
///
/// As for cmap_get_int8().
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_get_uint8(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut u8,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `get_number`.
    unsafe { get_number(handle, key_name, value) }
}

/// Returns a value of type CMAP_VALUETYPE_INT16: see cmap_get_int8().
///
/// # Safety
///
/// As for cmap_get_int8().
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_get_int16(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut i16,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `get_number`.
    unsafe { get_number(handle, key_name, value) }
}

/// Returns a value of type CMAP_VALUETYPE_UINT16: see cmap_get_int8().
///
/// # Safety
///
/// As for cmap_get_int8().
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_get_uint16(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut u16,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `get_number`.
    unsafe { get_number(handle, key_name, value) }
}

/// Returns a value of type CMAP_VALUETYPE_INT32: see cmap_get_int8().
///
/// # Safety
///
/// As for cmap_get_int8().
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_get_int32(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut i32,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `get_number`.
    unsafe { get_number(handle, key_name, value) }
}

/// Returns a value of type CMAP_VALUETYPE_UINT32: see cmap_get_int8().
///
/// # Safety
///
/// As for cmap_get_int8().
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_get_uint32(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut u32,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `get_number`.
    unsafe { get_number(handle, key_name, value) }
}

/// Returns a value of type CMAP_VALUETYPE_INT64: see cmap_get_int8().
///
/// # Safety
///
/// As for cmap_get_int8().
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_get_int64(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut i64,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `get_number`.
    unsafe { get_number(handle, key_name, value) }
}

/// Returns a value of type CMAP_VALUETYPE_UINT64: see cmap_get_int8().
///
/// # Safety
///
/// As for cmap_get_int8().
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_get_uint64(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut u64,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `get_number`.
    unsafe { get_number(handle, key_name, value) }
}

/// Returns a value of type CMAP_VALUETYPE_FLOAT: see cmap_get_int8().
///
/// # Safety
///
/// As for cmap_get_int8().
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_get_float(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut f32,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `get_number`.
    unsafe { get_number(handle, key_name, value) }
}

/// Returns a value of type CMAP_VALUETYPE_DOUBLE: see cmap_get_int8().
///
/// # Safety
///
/// As for cmap_get_int8().
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_get_double(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: *mut f64,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `get_number`.
    unsafe { get_number(handle, key_name, value) }
}

/// Sets a key to a value of type CMAP_VALUETYPE_INT8: see cmap_set().
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_set_int8(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: i8,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `set_number`.
    unsafe { set_number(handle, key_name, value) }
}

/// Sets a key to a value of type CMAP_VALUETYPE_UINT8: see cmap_set().
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_set_uint8(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: u8,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `set_number`.
    unsafe { set_number(handle, key_name, value) }
}

/// Sets a key to a value of type CMAP_VALUETYPE_INT16: see cmap_set().
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_set_int16(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: i16,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `set_number`.
    unsafe { set_number(handle, key_name, value) }
}

/// Sets a key to a value of type CMAP_VALUETYPE_UINT16: see cmap_set().
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_set_uint16(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: u16,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `set_number`.
    unsafe { set_number(handle, key_name, value) }
}

/// Sets a key to a value of type CMAP_VALUETYPE_INT32: see cmap_set().
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_set_int32(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: i32,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `set_number`.
    unsafe { set_number(handle, key_name, value) }
}

/// Sets a key to a value of type CMAP_VALUETYPE_UINT32: see cmap_set().
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_set_uint32(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: u32,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `set_number`.
    unsafe { set_number(handle, key_name, value) }
}

/// Sets a key to a value of type CMAP_VALUETYPE_INT64: see cmap_set().
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_set_int64(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: i64,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `set_number`.
    unsafe { set_number(handle, key_name, value) }
}

/// Sets a key to a value of type CMAP_VALUETYPE_UINT64: see cmap_set().
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_set_uint64(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: u64,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `set_number`.
    unsafe { set_number(handle, key_name, value) }
}

/// Sets a key to a value of type CMAP_VALUETYPE_FLOAT: see cmap_set().
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_set_float(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: f32,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `set_number`.
    unsafe { set_number(handle, key_name, value) }
}

/// Sets a key to a value of type CMAP_VALUETYPE_DOUBLE: see cmap_set().
///
/// # Safety
///
/// `key_name` must be NULL or a string.
#[unsafe(no_mangle)]
pub unsafe extern "C-unwind" fn cmap_set_double(
    handle: cmap_handle_t,
    key_name: *const c_char,
    value: f64,
) -> cs_error_t {
    // SAFETY: this function has the same contract as `set_number`.
    unsafe { set_number(handle, key_name, value) }
}
