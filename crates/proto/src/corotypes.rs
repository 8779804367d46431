//! The error codes and tracking flags that all of corosync's services use.
//!
//! The C header `corosync/corotypes.h` is generated from this file and `src/corotypes.rs`, so the
//! comments of the constants and of the enum also appear there.

use std::ffi::CStr;
use std::fmt;

/// A flag for the trackstart functions: report the current state once.
pub const CS_TRACK_CURRENT: u32 = 0x01;
/// A flag for the trackstart functions: report the current state, and then every change.
pub const CS_TRACK_CHANGES: u32 = 0x02;
/// A flag for the trackstart functions: report every change, but not the current state.
pub const CS_TRACK_CHANGES_ONLY: u32 = 0x04;

/// Result of a function of corosync's client libraries.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[allow(non_camel_case_types, reason = "the names of corosync's C API")]
pub enum CsError {
    /// Success.
    CS_OK = 1,
    /// The library failed, most often because the daemon is not running.
    CS_ERR_LIBRARY = 2,
    /// The version is not supported.
    CS_ERR_VERSION = 3,
    /// Initialization failed.
    CS_ERR_INIT = 4,
    /// The daemon did not reply within the timeout.
    CS_ERR_TIMEOUT = 5,
    /// Try again: the daemon is starting, its queue is full, or no event is pending.
    CS_ERR_TRY_AGAIN = 6,
    /// An argument is NULL, out of range or rejected by the daemon.
    CS_ERR_INVALID_PARAM = 7,
    /// Out of memory.
    CS_ERR_NO_MEMORY = 8,
    /// The handle is invalid or finalized.
    CS_ERR_BAD_HANDLE = 9,
    /// The resource is in use.
    CS_ERR_BUSY = 10,
    /// Permission denied.
    CS_ERR_ACCESS = 11,
    /// The object does not exist.
    CS_ERR_NOT_EXIST = 12,
    /// The name is too long.
    CS_ERR_NAME_TOO_LONG = 13,
    /// The object exists already.
    CS_ERR_EXIST = 14,
    /// No space left.
    CS_ERR_NO_SPACE = 15,
    /// Interrupted by a signal.
    CS_ERR_INTERRUPT = 16,
    /// The name or node is unknown.
    CS_ERR_NAME_NOT_FOUND = 17,
    /// Resources are exhausted.
    CS_ERR_NO_RESOURCES = 18,
    /// Not supported.
    CS_ERR_NOT_SUPPORTED = 19,
    /// The operation is not allowed in this state.
    CS_ERR_BAD_OPERATION = 20,
    /// The operation failed.
    CS_ERR_FAILED_OPERATION = 21,
    /// A message is malformed, or a quorum device's ring id is not the current one.
    CS_ERR_MESSAGE_ERROR = 22,
    /// A queue is full.
    CS_ERR_QUEUE_FULL = 23,
    /// A queue is not available.
    CS_ERR_QUEUE_NOT_AVAILABLE = 24,
    /// Invalid flags.
    CS_ERR_BAD_FLAGS = 25,
    /// Too big.
    CS_ERR_TOO_BIG = 26,
    /// No more sections.
    CS_ERR_NO_SECTIONS = 27,
    /// The context does not exist.
    CS_ERR_CONTEXT_NOT_FOUND = 28,
    /// Too many groups.
    CS_ERR_TOO_MANY_GROUPS = 30,
    /// Security error.
    CS_ERR_SECURITY = 100,
}

/// Defines `CsError::ALL` and `CsError::name` from a list of the enum's variants.
macro_rules! names {
    ($($error:ident)*) => {
        impl CsError {
            /// All result codes, `CS_OK` included, in the order of their numbers.
            pub const ALL: &[Self] = &[$(Self::$error),*];

            /// Returns the name that the code has in C, such as `CS_ERR_ACCESS`.
            #[doc(alias = "cs_strerror")]
            pub const fn name(self) -> &'static CStr {
                // The names are converted at compile time, so that `cs_strerror` cannot panic.
                match self {
                    $(Self::$error => const { c_string(concat!(stringify!($error), "\0")) },)*
                }
            }
        }
    };
}

/// Converts a text that ends with its only NUL to a C string.
const fn c_string(text: &str) -> &CStr {
    match CStr::from_bytes_with_nul(text.as_bytes()) {
        Ok(string) => string,
        Err(_) => unreachable!(),
    }
}

names! {
    CS_OK CS_ERR_LIBRARY CS_ERR_VERSION CS_ERR_INIT CS_ERR_TIMEOUT CS_ERR_TRY_AGAIN
    CS_ERR_INVALID_PARAM CS_ERR_NO_MEMORY CS_ERR_BAD_HANDLE CS_ERR_BUSY CS_ERR_ACCESS
    CS_ERR_NOT_EXIST CS_ERR_NAME_TOO_LONG CS_ERR_EXIST CS_ERR_NO_SPACE CS_ERR_INTERRUPT
    CS_ERR_NAME_NOT_FOUND CS_ERR_NO_RESOURCES CS_ERR_NOT_SUPPORTED CS_ERR_BAD_OPERATION
    CS_ERR_FAILED_OPERATION CS_ERR_MESSAGE_ERROR CS_ERR_QUEUE_FULL CS_ERR_QUEUE_NOT_AVAILABLE
    CS_ERR_BAD_FLAGS CS_ERR_TOO_BIG CS_ERR_NO_SECTIONS CS_ERR_CONTEXT_NOT_FOUND
    CS_ERR_TOO_MANY_GROUPS CS_ERR_SECURITY
}

impl CsError {
    /// Returns the code that has this number in C, or `None` if no code has it.
    pub fn from_number(number: i32) -> Option<Self> {
        let mut all = Self::ALL.iter().copied();
        all.find(|error| *error as i32 == number)
    }

    /// Converts the error number in a daemon's reply to a code. An unknown number becomes
    /// `CS_ERR_LIBRARY`.
    pub fn from_reply(number: i32) -> Self {
        Self::from_number(number).unwrap_or(Self::CS_ERR_LIBRARY)
    }

    /// Converts an errno to a code, in the way that corosync's libraries convert the errors of
    /// libqb, their IPC library. An errno without a counterpart becomes `CS_ERR_LIBRARY`.
    ///
    /// Pass a positive errno. Rust programs use no handles of libqb, so this function also takes
    /// the place of `hdb_error_to_cs`, which maps some numbers differently.
    #[doc(alias = "qb_to_cs_error")]
    #[doc(alias = "hdb_error_to_cs")]
    pub fn from_errno(errno: i32) -> Self {
        match errno {
            libc::EBADF => Self::CS_ERR_BAD_HANDLE,
            libc::ENOMEM => Self::CS_ERR_NO_MEMORY,
            libc::ENOMSG | libc::ENOBUFS | libc::ETIMEDOUT | libc::EAGAIN => Self::CS_ERR_TRY_AGAIN,
            libc::EBADE => Self::CS_ERR_FAILED_OPERATION,
            libc::ETIME => Self::CS_ERR_TIMEOUT,
            libc::EINVAL => Self::CS_ERR_INVALID_PARAM,
            libc::EBUSY => Self::CS_ERR_BUSY,
            libc::EACCES => Self::CS_ERR_ACCESS,
            libc::EOVERFLOW => Self::CS_ERR_NAME_TOO_LONG,
            libc::EEXIST => Self::CS_ERR_EXIST,
            libc::ENOSPC => Self::CS_ERR_NO_SPACE,
            libc::EINTR => Self::CS_ERR_INTERRUPT,
            libc::ENOENT | libc::ENODEV => Self::CS_ERR_NOT_EXIST,
            libc::ENOSYS | libc::ENOTSUP => Self::CS_ERR_NOT_SUPPORTED,
            libc::EBADMSG => Self::CS_ERR_MESSAGE_ERROR,
            libc::EMSGSIZE | libc::E2BIG => Self::CS_ERR_TOO_BIG,
            _ => Self::CS_ERR_LIBRARY,
        }
    }

    /// Returns the code that has this name in C, such as `CS_ERR_ACCESS`, or `None` if no code has
    /// it.
    pub fn from_name(name: &str) -> Option<Self> {
        let mut all = Self::ALL.iter().copied();
        all.find(|error| error.name().to_bytes() == name.as_bytes())
    }
}

/// Writes the name that the code has in C, such as `CS_ERR_ACCESS`.
impl fmt::Display for CsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_error_in_reply_becomes_cs_err_library() {
        assert_eq!(CsError::from_reply(100), CsError::CS_ERR_SECURITY);
        for unknown in [0, 29, 31, 99, -1, i32::MAX] {
            assert_eq!(CsError::from_reply(unknown), CsError::CS_ERR_LIBRARY);
        }
    }

    #[test]
    fn cs_error_numbers_and_names_match_corotypes_h() {
        let sum: i32 = CsError::ALL.iter().map(|error| *error as i32).sum();
        assert_eq!(sum, (1..=28).sum::<i32>() + 30 + 100);
        assert_eq!(CsError::from_number(6), Some(CsError::CS_ERR_TRY_AGAIN));
        assert_eq!(CsError::from_number(29), None);
        assert_eq!(
            CsError::from_name("CS_ERR_BUSY"),
            Some(CsError::CS_ERR_BUSY)
        );
        assert_eq!(CsError::CS_ERR_SECURITY.to_string(), "CS_ERR_SECURITY");
    }
}
