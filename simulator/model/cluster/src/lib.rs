//! A simulated corosync cluster in virtual time.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! A [`Cluster`] runs votequorum ([`quorate_engine::Engine`]) and other services on any number of
//! nodes. Operations start, kill, pause and partition nodes. Time only advances on request. The
//! same configuration, operations and seed give the same [log](Cluster::log), byte for byte.
//!
//! ```
//! use quorate_engine::{Compat, NodeId};
//! use quorate_cluster::Cluster;
//! use quorate_conf::ClusterConfig;
//!
//! let mut cluster = Cluster::new(ClusterConfig::with_nodes(1..=3), Compat::default(), 42);
//! cluster.start_all()?;
//! cluster.run_until_idle();
//! cluster.partition(&[vec![NodeId(1)], vec![NodeId(2), NodeId(3)]])?;
//! cluster.run_until_idle();
//! let is_quorate = |node| cluster.engine(NodeId(node)).is_some_and(|e| e.is_quorate());
//! assert_eq!([1, 2, 3].map(is_quorate), [false, true, true]);
//! assert!(cluster.violations().is_empty());
//! # Ok::<(), quorate_cluster::OperationError>(())
//! ```
//!
//! [`replay`] makes a scenario from a recording, and [`player`] plays a scenario. The model does no
//! I/O: `quorate-daemon` serves corosync's sockets to programs.
//!
//! `docs/model.md` describes the model, and what it leaves out.
#![forbid(unsafe_code)]

mod apply;
mod cluster;
mod delivery;
mod event_queue;
mod fault;
mod knet;
mod log_text;
mod membership;
mod network;
mod node;
pub mod player;
mod qdevice;
pub mod replay;
mod scenario_nodes;
mod services;
pub mod synchrony;

pub use cluster::{
    Cluster, DEVICE_NAME, FileRead, OperationError, Output, OutputKind, Totem, Violation,
    ViolationKind,
};
pub use delivery::Counters;
pub use fault::Faults;
pub use log_text::notification;
pub use membership::RecordedRing;
pub use services::cpg::CpgReply;
pub use services::notifications::with_event;
pub use services::{FORCE_GATHER, Progress, ring_id};
