#![doc = include_str!("../README.md")]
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
//! cluster's current state ([`quorate_scenario::Operation`]).
#![deny(unsafe_code)]

mod advance;
mod attached;
mod broker;
mod client;
mod cluster_name;
mod connector;
mod control_socket;
mod deprecated;
mod driver;
mod idle_detector;
mod lockstep;
mod pace;
pub mod process;
mod programs;
mod protocol;
mod real_time;
mod real_timers;
mod real_turn;
mod real_wait;
mod requests;
mod server;
mod settle;
mod stall;
mod sys;
mod test_cluster;
mod test_waits;
mod thread_state;
mod timers;
mod virtual_clock;
mod waiting;

pub use client::{CONNECT_INTERVAL, Client, ClientError};
pub use cluster_name::{ClusterName, ClusterNameError, SOCKET, base};
pub use connector::start_connector;
pub use deprecated::*;
pub use driver::{Daemons, Driver, DriverError, EventLog, IDLE_POLL, Pace};
pub use message::{
    Connection, ErrorKind, Event, NodeStatus, Qdevice, Refusal, Reply, Request, RingId, Status,
};
pub use programs::NodeProgram;
pub use protocol::with_old_keys;
pub use quorate_ipc::server::{Shortage, remove_abandoned, remove_tree};
use quorate_scenario::message;
pub use quorate_sim::scenario::new_cluster;
pub use real_time::RealTimeNotice;
pub use server::ClusterServer;
pub use test_cluster::TestCluster;
pub use virtual_clock::Activity;
