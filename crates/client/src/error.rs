//! Errors of sessions.

use quorate_ipc::Error as IpcError;
use quorate_proto::{CsError, ReplyError};

/// The invalid arguments for which corosync's C functions have an error of their own.
pub(crate) const KEY_TOO_LONG: &str = "the key has more than 255 bytes";
pub(crate) const REASON_TOO_LONG: &str = "the reason has more than 255 bytes";

/// An error of a session. [`Self::code`] is the `cs_error_t` that corosync's C functions return for it.
///
/// Any request can fail with [`Error::Ipc`] if the daemon has ended, does not reply within the session's
/// timeout or applies flow control, and with [`Error::Reply`] if the daemon rejects it: the functions name the
/// `cs_error_t` of [`ReplyError::Rejected`]. Any request can be rejected with `CS_ERR_TRY_AGAIN`.
///
/// Corosync crashes on a request that it does not know. A session that was made by `connect` finds out first which ones the
/// daemon has, and fails with `CS_ERR_NOT_SUPPORTED` instead of sending another.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The transport failed.
    #[error(transparent)]
    Ipc(#[from] IpcError),
    /// The daemon rejected the request, or its reply is malformed.
    #[error(transparent)]
    Reply(#[from] ReplyError),
    /// An argument is invalid.
    #[error("{0}")]
    Argument(&'static str),
}

impl Error {
    /// The error's name in corosync's C API.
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
            Self::Ipc(error) => of_transport(error),
        }
    }
}

fn of_transport(error: &IpcError) -> CsError {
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
        let refused = |errno| of_transport(&IpcError::Refused(os(errno)));
        assert_eq!(refused(libc::EACCES), CsError::CS_ERR_ACCESS);
        assert_eq!(refused(libc::EAGAIN), CsError::CS_ERR_TRY_AGAIN);
        assert_eq!(refused(libc::ENOSYS), CsError::CS_ERR_NOT_SUPPORTED);
        assert_eq!(refused(libc::EMFILE), CsError::CS_ERR_LIBRARY);
        let system = IpcError::System {
            what: "mmap",
            source: os(libc::ENOMEM),
        };
        assert_eq!(of_transport(&system), CsError::CS_ERR_NO_MEMORY);
        for (error, code) in [
            (IpcError::Closed, CsError::CS_ERR_BAD_HANDLE),
            (IpcError::Disconnected, CsError::CS_ERR_LIBRARY),
            (IpcError::TimedOut, CsError::CS_ERR_TIMEOUT),
            (IpcError::FlowControl, CsError::CS_ERR_TRY_AGAIN),
            (IpcError::Protocol("x"), CsError::CS_ERR_LIBRARY),
            (IpcError::UnknownTransport(3), CsError::CS_ERR_NOT_SUPPORTED),
            (IpcError::Untrusted("x"), CsError::CS_ERR_ACCESS),
        ] {
            assert_eq!(of_transport(&error), code);
        }
    }
}
