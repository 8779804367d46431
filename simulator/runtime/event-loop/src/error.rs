//! Defines the error with which a test cluster stops.

use quorate_cluster::OperationError;
use quorate_daemon::DaemonError;
use thiserror::Error;

/// Why a simulation cannot continue. Neither programs nor control clients can cause this.
#[derive(Debug, Error)]
pub enum DriverError {
    /// Creating the sockets of the nodes has failed, or waiting for those sockets has.
    #[error(transparent)]
    Daemon(#[from] DaemonError),
    /// The nodes cannot be started.
    #[error(transparent)]
    Operation(#[from] OperationError),
    /// The control socket, the server's thread, or a process of a node failed.
    #[error(transparent)]
    System(#[from] std::io::Error),
}

pub(crate) type Result<T> = std::result::Result<T, DriverError>;
