//! This crate's internal error, and its conversion to `cs_error_t`.

use crate::corotypes::CsError;
use quorate_client::{Error, IpcError, OptionsError};

/// Why a function of the C API failed.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The handle was never issued, or is already finalized.
    BadHandle,
    NoMemory,
    /// An environment variable such as `QUORATE_TIMEOUT_MS` has an invalid value.
    Environment,
    /// An error of the connection or of a request, from `quorate-client`. This includes
    /// `IpcError::Pending`, which only means that the caller must wait and try again.
    Session(Error),
}

impl Failure {
    /// Returns whether this is no real failure, but means that the step must be repeated after a
    /// wait.
    pub(crate) fn is_pending(&self) -> bool {
        matches!(self, Self::Session(Error::Ipc(IpcError::Pending(_))))
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Session(error)
    }
}

impl From<IpcError> for Failure {
    fn from(error: IpcError) -> Self {
        Self::Session(error.into())
    }
}

impl From<OptionsError> for Failure {
    fn from(_: OptionsError) -> Self {
        Self::Environment
    }
}

impl From<Failure> for CsError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::BadHandle => Self::CS_ERR_BAD_HANDLE,
            Failure::Environment => Self::CS_ERR_INVALID_PARAM,
            Failure::NoMemory => Self::CS_ERR_NO_MEMORY,
            Failure::Session(error) => error.code(),
        }
    }
}
