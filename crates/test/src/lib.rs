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

/// Returns the path of libncssdk, Quorate's implementation of Novell's Cluster Services SDK, for a
/// test that loads the library into its own process.
///
/// The library selects its node when you call `NCS_Register`. Before that call, set the environment
/// variable `QUORATE_RUN_DIR` to the node's [`Node::run_dir`].
pub fn ncssdk_library() -> Result<std::path::PathBuf> {
    use quorate_spawn::libraries::{NCSSDK, file_of};
    if let Some(warning) = quorate_spawn::embedded::optimization_warning() {
        node::warn_once(warning);
    }
    file_of(NCSSDK).map_err(Error::setup)
}
