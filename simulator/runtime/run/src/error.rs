//! Why a test cluster cannot continue.

use quorate_cluster::OperationError;
use quorate_cluster::daemon::DaemonError;
use thiserror::Error;

/// Why a simulation cannot continue. Neither programs nor control clients can cause this.
#[derive(Debug, Error)]
pub enum DriverError {
    /// The sockets of the nodes, or waiting for them, failed.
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
