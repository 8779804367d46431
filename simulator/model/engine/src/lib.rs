//! The rules of votequorum, by which corosync decides whether a partition has enough votes, as a
//! pure state machine.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! An [`Engine`] is votequorum on *one* node, without clock, files or network. The caller passes
//! [`Input`]s and applies the returned [`Effect`]s in order. The engine is deterministic and can be
//! cloned at any point.
//!
//! The rules are those of votequorum(5), and those observed on corosync 3.1.7 where the manual page
//! is silent or wrong. That includes corosync's unsafe arithmetic.
//!
//! # Driving a cluster
//!
//! Each new ring *synchronizes*: its members exchange their votes before they report quorum to
//! clients.
//!
//! 1. Call [`Engine::start`] for every node, then form a ring of that node alone.
//! 2. When a ring forms, pass [`Input::SyncInit`] to each member, then [`Input::SyncProcess`] until
//!    it returns [`Effect::SyncDone`]. Deliver every [`Effect::Multicast`] message to all members
//!    of the ring, including the sender, in one total order, as [`Input::Deliver`].
//! 3. Once all members have returned `SyncDone` and all messages sent until then are delivered,
//!    pass [`Input::SyncActivate`] to each member.
//! 4. If the membership changes before that, pass [`Input::SyncAbort`] and continue with step 2.
//!    Undelivered messages are sent on the next ring.
//!
//! These steps leave some of the order of events open, and so does corosync. If the nodes have
//! different expected votes, the order can decide which nodes are quorate. These orders were
//! observed on corosync 3.1.7:
//!
//! * All nodes multicast in the process phase before any of these messages is delivered. The token
//!   decides whose messages are delivered first.
//! * A starting node may join the others before the synchronization of its own ring ends. Its
//!   first message is then delivered on the common ring, before the other nodes multicast.
//! * A node that moves to another partition often forms a ring of its own in between.
//!
//! # Example
//!
//! The first of three nodes starts and forms a ring alone, in which it is not quorate:
//!
//! ```
//! use quorate_engine::{Compat, Effect, Engine, Input, NodeId, QuorumConfig, RingId};
//!
//! let config = QuorumConfig::with_nodes([1, 2, 3]);
//! let (mut engine, effects) = Engine::start(NodeId(1), config, Compat::default())?;
//! let mut to_deliver = effects;
//! let ring = RingId { node: NodeId(1), seq: 4 };
//! to_deliver.extend(engine.handle(Input::SyncInit { ring, members: vec![NodeId(1)] }));
//! to_deliver.extend(engine.handle(Input::SyncProcess));
//! for effect in to_deliver {
//!     if let Effect::Multicast(message) = effect {
//!         engine.handle(Input::Deliver { from: NodeId(1), message });
//!     }
//! }
//! engine.handle(Input::SyncActivate);
//! let info = engine.node_info(NodeId(1)).expect("the local node is known");
//! assert_eq!((info.total_votes, info.expected_votes, info.quorum), (1, 3, 2));
//! assert!(!engine.is_quorate());
//! # Ok::<(), quorate_engine::StartError>(())
//! ```
#![forbid(unsafe_code)]

mod apply_config;
mod compat;
mod config;
mod downscale;
mod effect;
mod engine;
mod ids;
mod input;
mod last_man_standing;
mod message;
mod multicast;
mod node;
mod node_table;
mod notifications;
mod qdevice;
mod quorum;
mod requests;
mod sync;
mod tie_breaker;
mod wait_for_all;

pub use compat::Compat;
pub use config::{ConfigError, ConfigWarning, DeviceConfig, NodelistEntry, QuorumConfig};
pub use effect::{
    Effect, KeyValue, LogLevel, LogLine, NodeEntry, NodeInfo, Notification, Reply, Timer,
};
pub use engine::{Engine, StartError};
pub use ids::{ClientId, NodeId, RingId};
pub use input::{Input, Request, track};
pub use message::{Message, Reconfigure};
pub use node::{Node, NodeFlags, NodeState};
pub use quorate_proto::votequorum::EXTRA_INFO_MAX;
