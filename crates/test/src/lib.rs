#![doc = include_str!("../README.md")]
#![forbid(unsafe_code)]
#![deny(missing_docs)]

mod builder;
mod cluster;
mod connection;
mod error;
mod node;
mod operations;
mod program;
mod spawned;
mod timeline;

pub use builder::Builder;
pub use cluster::Cluster;
pub use error::{Error, Result};
pub use node::Node;
pub use operations::QNETD;
pub use program::Program;
pub use quorate_client as client;
pub use quorate_control::{ClientError, ErrorKind, NodeStatus, Refusal, Status};
pub use quorate_scenario::{Errno, Signal};

/// The file of libncssdk, for a test that loads the library into its own process.
///
/// The library connects to the node whose [`Node::run_dir`] is in the variable `QUORATE_RUN_DIR` at `NCS_Register`.
pub fn ncssdk_library() -> Result<std::path::PathBuf> {
    use quorate_spawn::libraries::{NCSSDK, file_of};
    if let Some(warning) = quorate_spawn::embedded::optimization_warning() {
        node::warn_once(warning);
    }
    file_of(NCSSDK).map_err(|error| Error::Setup(error.to_string()))
}
