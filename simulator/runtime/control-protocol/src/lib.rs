//! The control socket of a test cluster: its protocol, both of its ends, and the names of clusters.
//!
//! Internal to Quorate, except what `quorate-control` exports: any release may change the rest.
//!
//! ```
//! use quorate_control_protocol::{Client, ClusterName};
//!
//! let name: ClusterName = "unknown".parse()?;
//! let error = Client::find(&name, None).unwrap_err();
//! assert_eq!(error.to_string(), "no cluster is served under the name 'unknown'");
//! # Ok::<(), quorate_control_protocol::ClusterNameError>(())
//! ```
//!
//! # The control socket
//!
//! The file `control` in the cluster's directory, which only its user can write. Clients must be that
//! user or root, by the kernel's credentials. A request is one line of JSON of at most 1 MiB, and so
//! is a reply; replies have the order of the requests.
//!
//! A change of the cluster is a step of a scenario (`kill = 3`), checked by the same code against the
//! cluster's current state ([`quorate_scenario::Operation`]).
#![forbid(unsafe_code)]

mod client;
mod cluster_name;
mod deprecated;
mod protocol;
mod server;
mod summary;

pub use client::{CONNECT_INTERVAL, Client, ClientError};
pub use cluster_name::{ClusterName, ClusterNameError, SOCKET, base};
pub use protocol::{Message, with_old_keys};
pub use server::{ConnectionId, ControlSocket};
pub use summary::{Note, Summary};

/// The file in a cluster's directory that has the lines of [`Client::warnings`].
pub const WARNINGS: &str = "warnings";
