//! Linux namespaces for the nodes of test clusters, and real corosync daemons in them.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! [`Namespaces`] are one boot of a node: they need no privileges, and end with their owner, also if that is killed.
//! A [`Disk`] holds the node's private paths from one boot to the next. A [`RealCluster`] runs corosync on each [`Machine`].
#![deny(unsafe_code)]

mod accounts;
mod agent;
mod child;
mod cluster;
mod config_files;
mod disk;
mod error;
mod executables;
#[allow(unsafe_code, reason = "fork and exec")]
mod gated_spawn;
mod machine;
mod mounts;
mod namespaces;
mod network;
mod node;
mod nsenter;
#[allow(unsafe_code, reason = "system calls")]
pub mod signals;
mod stability;
#[allow(
    unsafe_code,
    reason = "namespaces require system calls that nix does not wrap safely"
)]
mod sys;

pub use agent::Observation;
pub use child::{Child, id_on_node};
pub use cluster::RealCluster;
pub use disk::Disk;
pub use error::Error;
pub use gated_spawn::spawn_gated;
pub use machine::Machine;
pub use mounts::Mount;
pub use namespaces::{Namespaces, Setup};
pub use network::{Network, Rules};
pub use nsenter::{Kind, OpenNamespaces};
pub use executables::Corosync;
