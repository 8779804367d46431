//! The error type of this crate, which a test can also return.

use std::time::Duration;
use std::{fmt, io};

use quorate_control::ClientError;

/// The result of this crate's functions. Without arguments, `Result` is a suitable return type for
/// a test that uses `?`.
pub type Result<T = (), E = Error> = std::result::Result<T, E>;

/// The reason why a function of this crate has failed. `Debug` prints the same message as
/// `Display`, because `cargo test` shows a returned error with `Debug`.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A configuration or scenario file is unreadable or invalid, or the system refuses a resource
    /// that the cluster needs.
    #[error("{0}")]
    Setup(String),
    /// The cluster has refused a request, or is no longer running.
    #[error(transparent)]
    Control(#[from] ClientError),
    /// The cluster has no node with this id.
    #[error("node {0} is not in the cluster")]
    UnknownNode(u32),
    /// The condition of [`Cluster::wait_until`](crate::Cluster::wait_until) did not become true
    /// within this much virtual time.
    #[error("the condition did not hold within {0:?} of virtual time")]
    Timeout(Duration),
    /// A call has failed on a [`client`](crate::client) session that the test itself has opened to
    /// a node.
    #[error(transparent)]
    Session(#[from] quorate_client::Error),
    /// A program could not be started, signalled or awaited, or a file operation has failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Error {
    pub(crate) fn setup(error: impl ToString) -> Self {
        Self::Setup(error.to_string())
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
