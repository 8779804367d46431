#![doc = include_str!("../README.md")]
#![forbid(unsafe_code)]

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
