//! Errors of the C API: code and message.

use std::cell::UnsafeCell;
use std::mem::needs_drop;

use libc::c_char;
use quorate_control_protocol::ClientError;
use quorate_ffi::{Panicked, Step, complete};
use quorate_scenario::message::ErrorKind;

use crate::types::quorate_error;
use crate::waiting::{self, Wait};

/// Why a function does not return a result.
#[derive(Debug)]
pub(crate) enum Error {
    /// It must wait first: see [`crate::waiting`].
    Pending(Wait),
    /// It failed.
    Failed { code: quorate_error, text: String },
}

impl Error {
    fn new(code: quorate_error, text: impl Into<String>) -> Self {
        let text = text.into();
        Self::Failed { code, text }
    }

    pub(crate) fn invalid(text: impl Into<String>) -> Self {
        Self::new(quorate_error::QUORATE_ERR_INVALID, text)
    }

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

/// The length of the longest message, with its NUL.
const MAX_LENGTH: usize = 1024;

thread_local! {
    /// Without a destructor, so that the message is valid while the thread exists.
    static LAST: UnsafeCell<[u8; MAX_LENGTH]> = const { UnsafeCell::new([0; MAX_LENGTH]) };
}

/// Sets the calling thread's error message, truncated if it is too long.
fn set_last(function: &str, text: &str) {
    let message = format!("{function}: {text}");
    let length = message.len().min(MAX_LENGTH - 1);
    LAST.with(|last| {
        // SAFETY: only this thread has the pointer, and there is no other reference.
        let last = unsafe { &mut *last.get() };
        last[..length].copy_from_slice(&message.as_bytes()[..length]);
        last[length] = 0;
    });
}

pub(crate) fn last() -> *const c_char {
    LAST.with(|last| last.get().cast_const().cast())
}

/// Runs the Rust side of a C function, again from its beginning after each [`Error::Pending`], and
/// records its error.
#[inline(always)]
pub(crate) fn attempt<T, F: Fn() -> Result<T, Error>>(
    function: &str,
    code: F,
) -> Result<T, quorate_error> {
    const { assert!(!needs_drop::<F>()) };
    let mut after = None;
    let step = || match waiting::resume(after, &code) {
        Ok(result) => Step::Done(Ok(result)),
        Err(Error::Pending(wait)) => {
            after = Some(wait);
            Step::Wait(wait)
        }
        Err(Error::Failed { code, text }) => {
            set_last(function, &text);
            Step::Done(Err(code))
        }
    };
    match complete(step, Wait::wait) {
        Ok(result) => result,
        Err(Panicked) => {
            set_last(function, "internal error in libquorate");
            Err(quorate_error::QUORATE_ERR_SYSTEM)
        }
    }
}

/// [`attempt`] for functions that return only an error code.
#[inline(always)]
pub(crate) fn status(function: &str, code: impl Fn() -> Result<(), Error>) -> quorate_error {
    match attempt(function, code) {
        Ok(()) => quorate_error::QUORATE_OK,
        Err(number) => number,
    }
}
