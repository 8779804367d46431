//! Types and functions that all of corosync's client libraries share; the source of
//! `corosync/corotypes.h`.
//!
//! cbindgen generates that header from the public items and their doc comments. The functions
//! convert and name error codes, including those of libqb.

use crate::arguments::ErrorNumber;
use libc::{c_char, c_int, c_uchar};
pub use quorate_client::CsError;
pub use quorate_client::raw::{CS_TRACK_CHANGES, CS_TRACK_CHANGES_ONLY, CS_TRACK_CURRENT};

/// Maximum bytes of a cs_name_t.
pub const CS_MAX_NAME_LENGTH: usize = 256;

/// A name with its length; not necessarily terminated by a NUL.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct cs_name {
    /// Bytes used.
    pub length: u16,
    /// The bytes.
    pub value: [u8; CS_MAX_NAME_LENGTH],
}
/// See struct cs_name.
pub type cs_name_t = cs_name;

/// A version of an API.
#[repr(C)]
#[derive(Clone, Copy, Debug)]
pub struct cs_version {
    /// A letter.
    pub releaseCode: c_char,
    /// Major number.
    pub majorVersion: c_uchar,
    /// Minor number.
    pub minorVersion: c_uchar,
}
/// See struct cs_version.
pub type cs_version_t = cs_version;

/// How many events a dispatch function delivers, and whether it waits.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum cs_dispatch_flags {
    /// Wait for one event and deliver it.
    CS_DISPATCH_ONE = 1,
    /// Deliver all queued events; do not wait.
    CS_DISPATCH_ALL = 2,
    /// Deliver events until the handle is finalized or an error occurs.
    CS_DISPATCH_BLOCKING = 3,
    /// Deliver one queued event, or return CS_ERR_TRY_AGAIN.
    CS_DISPATCH_ONE_NONBLOCKING = 4,
}
/// See enum cs_dispatch_flags.
pub type cs_dispatch_flags_t = cs_dispatch_flags;

/// See enum cs_error.
pub type cs_error_t = CsError;

// Compiled C programs rely on these sizes and offsets.
const _: () = {
    assert!(size_of::<cs_name>() == 258 && std::mem::offset_of!(cs_name, value) == 2);
    assert!(size_of::<cs_version>() == 3);
    assert!(size_of::<CsError>() == 4 && size_of::<cs_dispatch_flags>() == 4);
};

/// Returns the text of an error number. The result is a constant string, and is never NULL, even
/// for an unknown number. Do not free the string.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn cs_strerror(err: ErrorNumber) -> *const c_char {
    // This lookup cannot panic. The guard would add all of Rust's panic handling to the library.
    let text = match i32::try_from(err).ok().and_then(CsError::from_number) {
        None => c"unknown error",
        Some(CsError::CS_OK) => c"success",
        Some(error) => error.name(),
    };
    text.as_ptr()
}

/// Converts a result of libqb, a negative errno or success, to an error.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn qb_to_cs_error(result: c_int) -> cs_error_t {
    if result >= 0 {
        return CsError::CS_OK;
    }
    CsError::from_errno(result.saturating_neg())
}

/// Converts a result of libqb's handle functions to an error.
#[unsafe(no_mangle)]
pub extern "C-unwind" fn hdb_error_to_cs(res: c_int) -> cs_error_t {
    match res.saturating_neg() {
        0 => CsError::CS_OK,
        libc::EBADF => CsError::CS_ERR_BAD_HANDLE,
        libc::ENOMEM => CsError::CS_ERR_NO_MEMORY,
        libc::EMFILE => CsError::CS_ERR_NO_RESOURCES,
        libc::EACCES => CsError::CS_ERR_ACCESS,
        _ => CsError::CS_ERR_LIBRARY,
    }
}
