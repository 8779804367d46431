//! The errors of a connection between a client and a daemon.

use crate::sys::pause::Pause;
use std::io;

/// A failure to exchange messages with the daemon. A `cs_error_t` that the daemon returns is not
/// such a failure, but part of the reply.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A system call failed.
    #[error("{what}: {source}")]
    System {
        /// The name of the system call or operation that has failed, for example "connect".
        what: &'static str,
        /// The error that the system call returned.
        source: io::Error,
    },
    /// The daemon answered the connection request with an errno.
    #[error("the daemon refused the connection: {0}")]
    Refused(io::Error),
    /// The daemon has ended, or closed the connection.
    #[error("the daemon closed the connection")]
    Disconnected,
    /// The connection was closed by this process.
    #[error("the connection was closed")]
    Closed,
    /// A non-blocking function cannot finish yet. Wait with [`Pause::wait`], and call the function
    /// again.
    #[error("the call has to wait")]
    Pending(Pause),
    /// The connection's timeout has expired before the daemon's reply arrived. The request may
    /// still have been carried out.
    #[error("the daemon did not answer in time")]
    TimedOut,
    /// Flow control: the daemon accepts no requests now, and nothing was sent.
    #[error("the daemon's queue is full")]
    FlowControl,
    /// A request is larger than the connection carries, or an event is larger than a receive buffer
    /// that must not truncate it.
    #[error("a message of {size} bytes exceeds the connection's limit of {limit}")]
    TooBig {
        /// The size of the request or event in bytes.
        size: usize,
        /// The largest size in bytes that the connection or the buffer takes.
        limit: usize,
    },
    /// The daemon violated the protocol; the connection is unusable.
    #[error("protocol violation: {0}")]
    Protocol(&'static str),
    /// The daemon's handshake names this connection type, which is neither shared memory nor
    /// datagram sockets.
    #[error("connection type {0} is not supported")]
    UnknownTransport(u32),
    /// Another user serves the daemon's socket, or a directory or file that the environment or the
    /// daemon has named is not safe to use. The text says which.
    #[error("untrusted: {0}")]
    Untrusted(&'static str),
    /// An allocation failed.
    #[error("out of memory")]
    NoMemory,
}

impl Error {
    /// Returns whether connecting to the daemon's socket has failed, for example because no daemon
    /// runs.
    #[must_use]
    pub fn is_unreachable(&self) -> bool {
        matches!(self, Self::System { what: CONNECT, .. })
    }

    /// Returns the current `errno` as the failure of the system call `what`.
    pub(crate) fn last_os(what: &'static str) -> Self {
        Self::system(what, io::Error::last_os_error())
    }

    pub(crate) fn system(what: &'static str, source: io::Error) -> Self {
        Self::System { what, source }
    }

    /// Returns the errno of a failed system call or a refused connection.
    pub fn errno(&self) -> Option<i32> {
        match self {
            Self::System { source, .. } | Self::Refused(source) => source.raw_os_error(),
            _ => None,
        }
    }
}

/// The name under which an [`Error::System`] reports a failed `connect(2)`, in its field `what`.
pub(crate) const CONNECT: &str = "connect";
