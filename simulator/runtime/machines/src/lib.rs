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

mod config_files;
mod corosync;
mod error;
mod executables;
mod machine;
mod namespaces;
mod network;
#[allow(unsafe_code, reason = "system calls")]
pub mod signals;

pub use corosync::{Observation, RealCluster};
pub use error::Error;
pub use executables::Corosync;
pub use machine::Machine;
pub use namespaces::child::{Child, id_on_node};
pub use namespaces::disk::Disk;
pub use namespaces::gated_spawn::spawn_gated;
pub use namespaces::mounts::Mount;
pub use namespaces::nsenter::{Kind, OpenNamespaces};
pub use namespaces::{Namespaces, Setup};
pub use network::{
    Departure, Finding, Network, OwnNetworks, Rules, SharedNetwork, SimulatedNetwork, join_network,
};
