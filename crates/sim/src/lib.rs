//! A simulated corosync cluster in virtual time.
//!
//! Internal to Quorate, except `Scenario::parse` and `Scenario::load`: any release may change the rest.
//!
//! A [`Cluster`] runs votequorum ([`quorate_engine::Engine`]) and other services on any number of
//! nodes. Operations start, kill, pause and partition nodes. Time only advances on request. The
//! same configuration, operations and seed give the same [log](Cluster::log), byte for byte.
//!
//! ```
//! use quorate_engine::{Compat, NodeId};
//! use quorate_sim::Cluster;
//! use quorate_sim::config::ClusterConfig;
//!
//! let mut cluster = Cluster::new(ClusterConfig::with_nodes(1..=3), Compat::default(), 42);
//! cluster.start_all()?;
//! cluster.run_until_idle();
//! cluster.partition(&[vec![NodeId(1)], vec![NodeId(2), NodeId(3)]])?;
//! cluster.run_until_idle();
//! let is_quorate = |node| cluster.engine(NodeId(node)).is_some_and(|e| e.is_quorate());
//! assert_eq!([1, 2, 3].map(is_quorate), [false, true, true]);
//! assert!(cluster.violations().is_empty());
//! # Ok::<(), quorate_sim::OperationError>(())
//! ```
//!
//! [`scenario`] runs scenarios written in TOML, [`search`] generates random ones, and [`replay`]
//! makes one from a recording. [`daemon`] serves corosync's sockets to programs.
//!
//! # The model
//!
//! **Network.** Every node is in one group. Nodes in the same group reach each other if they are
//! running and not paused. There are no one-way partitions and no lost packets.
//!
//! **Rings** (`totemsrp.c` of corosync 3.1). A starting node forms a ring of its own. A ring's
//! representative is its lowest node id. Its sequence number is the highest one stored by a member,
//! plus 4; a start adds 1 first. Members keep it across restarts.
//!
//! **Detection** uses the timeouts of the configuration (`totemconfig.c`):
//!
//! | event | detected after |
//! |---|---|
//! | crash, partition or pause | token timeout plus consensus timeout |
//! | clean stop | 5 ms |
//! | rings that reach each other | a random part of `merge` (200 ms), plus the consensus timeout if a node was just lost |
//! | interruption shorter than the token timeout | not detected: the token is retransmitted |
//! | interruption between both timeouts | `join` (50 ms): a new ring of the same nodes |
//!
//! All nodes of a group detect an event at the same time. A ring with a lost member delivers
//! nothing until the next ring forms.
//!
//! **Order.** A token round takes 0.1 to 0.2 ms, as on a local network. Messages of a round are delivered to all members
//! before the next one; undelivered messages are sent on the next ring. The order of senders
//! follows corosync's token, with random delays, so that every order is possible.
//!
//! **Synchronization** has the phases of `sync.c`: the nodes exchange their lists of services, then
//! synchronize and activate service by service, votequorum last.
//!
//! **Violations.** A paused or separated node may consider itself quorate until it detects the
//! change, as on a real cluster, where only fencing helps. This is not a [violation](Violation).
//!
//! **Randomness** only concerns detection times and the token. [`Cluster::replay_rings`] replaces
//! both by a recording.
#![forbid(unsafe_code)]

mod client_event;
mod cluster;
pub mod config;
pub mod daemon;
mod escape;
pub mod failures;
pub mod fault;
pub mod input;
mod log;
pub mod replay;
mod rng;
pub mod scenario;
pub mod search;
mod services;
mod source_span;

pub use client_event::{Argument, ClientEvent, ClientTrace, Delivered};
pub use cluster::{
    Cluster, DEVICE_NAME, DaemonState, DeviceAction, OperationError, Output, OutputKind,
    RecordedRing, Violation, ViolationKind,
};
pub use escape::{escape, escape_xml};
pub use log::format::notification;
pub use log::{
    LOG_VERSION, LogError, LogEvent, LogLine, NodeView, OWN_FLAGS, Record, View, read_log,
    read_log_from,
};
pub use services::cpg::CpgReply;
pub use source_span::SourceSpan;
