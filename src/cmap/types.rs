//! Types and constants of libcmap's C API.
//!
//! A *tracker* is a program's subscription to changes of a key, or of all keys with a prefix.
//!
//! cbindgen turns the public items and their doc comments into `corosync/cmap.h`, so they have the
//! C API's names and layouts. A callback's type is an `Option`, whose `None` is C's NULL.

use crate::arguments::ValueType;
use libc::{c_char, c_void};
use std::mem::offset_of;

/// A connection, from cmap_initialize(); never 0.
pub type cmap_handle_t = u64;
/// A list of keys, from cmap_iter_init().
pub type cmap_iter_handle_t = u64;
/// A tracker, from cmap_track_add(); never 0.
pub type cmap_track_handle_t = u64;

/// Maximum length of a key.
pub const CMAP_KEYNAME_MAXLEN: usize = 255;
/// Minimum length of a key.
pub const CMAP_KEYNAME_MINLEN: usize = 3;

/// A key was deleted.
pub const CMAP_TRACK_DELETE: i32 = 1;
/// The value of a key changed.
pub const CMAP_TRACK_MODIFY: i32 = 2;
/// A key was added.
pub const CMAP_TRACK_ADD: i32 = 4;
/// The tracker's key is a prefix.
pub const CMAP_TRACK_PREFIX: i32 = 8;

/// A value in a notification.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct cmap_notify_value {
    /// The value's type; 0 if there is no value.
    pub r#type: ValueType,
    /// The value's length in bytes; 0 if there is no value.
    pub len: usize,
    /// The value's bytes; never NULL.
    pub data: *const c_void,
}

/// A tracked key changed.
///
/// Called by cmap_dispatch(). `event` is one of CMAP_TRACK_ADD, CMAP_TRACK_MODIFY and
/// CMAP_TRACK_DELETE. The pointers are valid until the callback returns. `user_data` was passed to
/// cmap_track_add().
pub type cmap_notify_fn_t = Option<
    unsafe extern "C-unwind" fn(
        cmap_handle: cmap_handle_t,
        cmap_track_handle: cmap_track_handle_t,
        event: i32,
        key_name: *const c_char,
        new_value: cmap_notify_value,
        old_value: cmap_notify_value,
        user_data: *mut c_void,
    ),
>;

// Compiled C programs rely on these sizes and offsets.
const _: () = {
    assert!(size_of::<cmap_notify_value>() == 24);
    assert!(offset_of!(cmap_notify_value, len) == 8 && offset_of!(cmap_notify_value, data) == 16);
};
