//! Defines the error of all sessions, and translates it into the `cs_error_t` of the C API.

use quorate_ipc::Error as IpcError;
use quorate_proto::{CsError, ReplyError};

// For these two invalid arguments, corosync's C functions return `CS_ERR_NAME_TOO_LONG` in place of
// `CS_ERR_INVALID_PARAM`.
pub(crate) const KEY_TOO_LONG: &str = "the key has more than 255 bytes";
pub(crate) const REASON_TOO_LONG: &str = "the reason has more than 255 bytes";

/// An error of a session. [`Self::code`] returns the matching `cs_error_t` of corosync's C API.
///
/// Any request can fail in these ways:
///
/// * With [`Error::Ipc`], if the daemon has ended, does not reply within the session's timeout, or
///   applies flow control.
/// * With [`Error::Reply`], if the daemon rejects the request. A busy daemon can reject any request
///   with `CS_ERR_TRY_AGAIN`, and the documentation of each method lists the other codes.
/// * With `CS_ERR_NOT_SUPPORTED`, if the daemon is too old for the request. Corosync 2 crashes on a
///   request that it does not know, so a session that was made by `connect` does not send it one.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The connection to the daemon has failed, or the daemon does not accept requests now. A
    /// malformed reply gives `IpcError::Protocol`, and ends the connection.
    #[error(transparent)]
    Ipc(#[from] IpcError),
    /// The daemon rejected the request.
    #[error(transparent)]
    Reply(#[from] ReplyError),
    /// An argument is invalid, so no request was sent. The text says which rule it breaks.
    #[error("{0}")]
    Argument(&'static str),
}

impl Error {
    /// Returns the code that corosync's C functions return for this error.
    ///
    /// ```
    /// # use quorate_client::{Cmap, CsError, Error};
    /// /// Sets a key unless it is read-only.
    /// fn set_if_allowed(cmap: &Cmap, key: &str) -> Result<bool, Error> {
    ///     match cmap.set(key, 1_u32) {
    ///         Err(error) if error.code() == CsError::CS_ERR_ACCESS => Ok(false),
    ///         done => done.map(|()| true),
    ///     }
    /// }
    /// ```
    pub fn code(&self) -> CsError {
        match self {
            Self::Argument(KEY_TOO_LONG | REASON_TOO_LONG) => CsError::CS_ERR_NAME_TOO_LONG,
            Self::Argument(_) => CsError::CS_ERR_INVALID_PARAM,
            Self::Reply(ReplyError::Rejected(error)) => *error,
            Self::Reply(ReplyError::Malformed(_)) => CsError::CS_ERR_LIBRARY,
            Self::Ipc(error) => transport_code(error),
        }
    }
}

fn transport_code(error: &IpcError) -> CsError {
    if let Some(errno) = error.errno() {
        return CsError::from_errno(errno);
    }
    match error {
        IpcError::Closed => CsError::CS_ERR_BAD_HANDLE,
        IpcError::TimedOut => CsError::CS_ERR_TIMEOUT,
        IpcError::FlowControl => CsError::CS_ERR_TRY_AGAIN,
        IpcError::TooBig { .. } => CsError::CS_ERR_TOO_BIG,
        IpcError::UnknownTransport(_) => CsError::CS_ERR_NOT_SUPPORTED,
        IpcError::Untrusted(_) => CsError::CS_ERR_ACCESS,
        IpcError::NoMemory => CsError::CS_ERR_NO_MEMORY,
        IpcError::Disconnected
        | IpcError::Pending(_)
        | IpcError::Protocol(_)
        | IpcError::System { .. }
        | IpcError::Refused(_) => CsError::CS_ERR_LIBRARY,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transport_errors_map_to_cs_error() {
        let os = |errno| std::io::Error::from_raw_os_error(errno);
        let refused = |errno| transport_code(&IpcError::Refused(os(errno)));
        assert_eq!(refused(libc::EACCES), CsError::CS_ERR_ACCESS);
        assert_eq!(refused(libc::EAGAIN), CsError::CS_ERR_TRY_AGAIN);
        assert_eq!(refused(libc::ENOSYS), CsError::CS_ERR_NOT_SUPPORTED);
        assert_eq!(refused(libc::EMFILE), CsError::CS_ERR_LIBRARY);
        let system = IpcError::System {
            what: "mmap",
            source: os(libc::ENOMEM),
        };
        assert_eq!(transport_code(&system), CsError::CS_ERR_NO_MEMORY);
        for (error, code) in [
            (IpcError::Closed, CsError::CS_ERR_BAD_HANDLE),
            (IpcError::Disconnected, CsError::CS_ERR_LIBRARY),
            (IpcError::TimedOut, CsError::CS_ERR_TIMEOUT),
            (IpcError::FlowControl, CsError::CS_ERR_TRY_AGAIN),
            (IpcError::Protocol("x"), CsError::CS_ERR_LIBRARY),
            (IpcError::UnknownTransport(3), CsError::CS_ERR_NOT_SUPPORTED),
            (IpcError::Untrusted("x"), CsError::CS_ERR_ACCESS),
        ] {
            assert_eq!(transport_code(&error), code);
        }
    }
}
