//! Errors of test clusters.

use std::time::Duration;
use std::{fmt, io};

use quorate_control::ClientError;

/// The result of a call, and of a test.
pub type Result<T = (), E = Error> = std::result::Result<T, E>;

/// Why a call failed. `Debug` prints the message, since that is what a failed test shows.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A file is invalid, or the system refuses what the cluster requires.
    #[error("{0}")]
    Setup(String),
    /// The cluster refused a request, or has ended.
    #[error(transparent)]
    Control(#[from] ClientError),
    /// The node is not in the cluster.
    #[error("node {0} is not in the cluster")]
    UnknownNode(u32),
    /// A condition did not hold within this virtual time.
    #[error("the condition did not hold within {0:?} of virtual time")]
    Timeout(Duration),
    /// A session of the test failed.
    #[error(transparent)]
    Session(#[from] quorate_client::Error),
    /// A program or file failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
