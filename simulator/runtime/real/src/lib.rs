//! Linux namespaces for the nodes of test clusters, and real corosync daemons in them.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! A node that runs real daemons, or whose programs use fixed paths, needs its own file system,
//! network and processes. This crate provides them without root privileges, in three layers:
//!
//! * [`Namespaces`] are one boot of a node. They end with the process that has created them, even
//!   if that process is killed.
//! * A [`Machine`] is a node through all its boots. Its [`Disk`] keeps the node's private paths
//!   from one boot to the next.
//! * A [`RealCluster`] runs corosync on each machine, and connects the machines by a [`Network`].
//!   Simulated nodes get a [`SimulatedNetwork`] instead.
//!
//! In this crate, the *host* is the computer on which the tests run, as opposed to the nodes.
//!
//! A node's *private* paths are directories, such as `/var/lib/x`, of which it has its own version
//! in place of the host's.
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
mod own_network;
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
pub use executables::Corosync;
pub use gated_spawn::spawn_gated;
pub use machine::Machine;
pub use mounts::Mount;
pub use namespaces::{Namespaces, Setup};
pub use network::{Departure, Network, Rules, SimulatedNetwork};
pub use nsenter::{Kind, OpenNamespaces};
pub use own_network::{OwnNetworks, join_network};
