//! The errors of libquorate's C functions.
//!
//! A C function returns only an error code. The message that explains the error is stored for the
//! calling thread, where `quorate_error_text` finds it.

use std::cell::UnsafeCell;

use libc::c_char;
use quorate_control_protocol::ClientError;
use quorate_scenario::message::ErrorKind;

use crate::types::quorate_error;
use crate::waiting::Wait;

/// The reason why the Rust body of a C function has returned no result: it has failed, or it must
/// wait.
#[derive(Debug)]
pub(crate) enum Error {
    /// The body has not failed, but needs something that has not arrived, such as the cluster's
    /// reply. It must run again after this wait. See [`crate::resumable`].
    Pending(Wait),
    /// The function has failed. C receives `code`, and can get `text` from `quorate_error_text`.
    Failed { code: quorate_error, text: String },
}

impl Error {
    pub(crate) fn new(code: quorate_error, text: impl Into<String>) -> Self {
        let text = text.into();
        Self::Failed { code, text }
    }

    pub(crate) fn invalid(text: impl Into<String>) -> Self {
        Self::new(quorate_error::QUORATE_ERR_INVALID, text)
    }

    /// Returns the error for a `quorate_t` pointer that does not denote a running cluster.
    pub(crate) fn handle() -> Self {
        let text = "not a cluster, or it was stopped";
        Self::new(quorate_error::QUORATE_ERR_HANDLE, text)
    }

    pub(crate) fn system(text: impl Into<String>) -> Self {
        Self::new(quorate_error::QUORATE_ERR_SYSTEM, text)
    }

    pub(crate) fn state(text: impl Into<String>) -> Self {
        Self::new(quorate_error::QUORATE_ERR_STATE, text)
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Self {
        let code = match &error {
            ClientError::Refused(refusal) => match refusal.kind {
                ErrorKind::Invalid => quorate_error::QUORATE_ERR_INVALID,
                ErrorKind::State => quorate_error::QUORATE_ERR_STATE,
                ErrorKind::Timeout => quorate_error::QUORATE_ERR_TIMEOUT,
                ErrorKind::System => quorate_error::QUORATE_ERR_SYSTEM,
            },
            ClientError::Timeout(_) => quorate_error::QUORATE_ERR_TIMEOUT,
            _ => quorate_error::QUORATE_ERR_SYSTEM,
        };
        Self::new(code, error.to_string())
    }
}

/// The size of a thread's buffer for its error message, including the terminating NUL.
const MAX_LENGTH: usize = 1024;

thread_local! {
    /// The message of this thread's last error. An array needs no destructor, so the pointer that C
    /// has received stays valid for as long as the thread exists.
    static LAST: UnsafeCell<[u8; MAX_LENGTH]> = const { UnsafeCell::new([0; MAX_LENGTH]) };
}

/// Stores "FUNCTION: TEXT" as the calling thread's error message, truncated if it is too long.
pub(crate) fn set_last(function: &str, text: &str) {
    let message = format!("{function}: {text}");
    let length = message.len().min(MAX_LENGTH - 1);
    LAST.with(|last| {
        // SAFETY: the buffer is thread-local, and this is the only place that makes a reference to
        // it.
        let last = unsafe { &mut *last.get() };
        last[..length].copy_from_slice(&message.as_bytes()[..length]);
        last[length] = 0;
    });
}

/// Returns the calling thread's last error message as a C string, which is empty before the first
/// error.
pub(crate) fn last() -> *const c_char {
    LAST.with(|last| last.get().cast_const().cast())
}
