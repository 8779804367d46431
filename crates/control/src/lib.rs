//! Drives a simulated cluster: event loop, control socket and its client.
//!
//! [`TestCluster`] and the types of its interface are stable. The rest is internal to Quorate: any release may change it.
//!
//! [`Driver`] advances virtual time and watches programs. [`ClusterServer`] adds a control socket,
//! on which [`Client`] sends [requests](Request); [`TestCluster`] runs it in a thread, for tests
//! written in Rust.
//!
//! ```
//! use quorate_control::{Client, ClusterName};
//!
//! let name: ClusterName = "unknown".parse()?;
//! let error = Client::find(&name, None).unwrap_err();
//! assert_eq!(error.to_string(), "no cluster is served under the name 'unknown'");
//! # Ok::<(), quorate_control::ClusterNameError>(())
//! ```
//!
//! # The control socket
//!
//! The file `control` in the cluster's directory, which only its user can write. Clients must be that
//! user or root, by the kernel's credentials. A request is one line of JSON of at most 1 MiB, and so
//! is a reply; replies have the order of the requests.
//!
//! A change of the cluster is a step of a scenario (`kill = 3`), checked by the same code against the
//! cluster's current state ([`quorate_sim::scenario::Operation`]).
#![forbid(unsafe_code)]

#[cfg(feature = "server")]
mod advance;
mod client;
mod cluster_name;
#[cfg(feature = "server")]
mod connector;
#[cfg(feature = "server")]
mod control_socket;
mod deprecated;
#[cfg(feature = "server")]
mod driver;
#[cfg(feature = "server")]
mod idle_detector;
mod message;
#[cfg(feature = "server")]
pub mod process;
mod protocol;
#[cfg(feature = "server")]
mod real_time;
#[cfg(feature = "server")]
mod real_wait;
#[cfg(feature = "server")]
mod requests;
#[cfg(feature = "server")]
mod server;
pub mod step;
#[cfg(feature = "server")]
mod test_cluster;
#[cfg(feature = "server")]
mod virtual_clock;

#[cfg(feature = "server")]
pub use advance::IDLE_POLL;
pub use client::{CONNECT_INTERVAL, Client, ClientError};
pub use cluster_name::{ClusterName, ClusterNameError, SOCKET, base};
#[cfg(feature = "server")]
pub use connector::start_connector;
pub use deprecated::*;
#[cfg(feature = "server")]
pub use driver::{Driver, DriverError, EventLog, Pace, new_cluster};
pub use message::{
    Connection, ErrorKind, Event, NodeStatus, Qdevice, Refusal, Reply, Request, RingId, Status,
};
#[cfg(feature = "server")]
pub use real_time::RealTimeNotice;
#[cfg(feature = "server")]
pub use server::ClusterServer;
#[cfg(feature = "server")]
pub use test_cluster::TestCluster;
#[cfg(feature = "server")]
pub use virtual_clock::Activity;
