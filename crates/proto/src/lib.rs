//! The messages that corosync exchanges with its client libraries, and the error codes and flags
//! that these messages contain.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! Corosync offers five services: cfg, cmap, cpg, quorum and votequorum. Each service has a module
//! with its requests, replies and events. The modules serve both sides: a client encodes requests
//! and decodes replies and events, and a simulated daemon does the reverse. A table near the top of
//! each module defines the requests.
//!
//! Integers are in host byte order, because the messages never leave the machine. Decoding checks
//! all lengths. Replies have exactly the sizes that this crate's README lists, because C clients
//! have receive buffers of exactly those sizes.

#![forbid(unsafe_code)]

pub mod cfg;
pub mod cmap;
mod corotypes;
pub mod cpg;
mod ids;
pub mod ncs_report;
pub mod quorum;
mod reply;
pub mod votequorum;
mod wire;

pub use corotypes::{CS_TRACK_CHANGES, CS_TRACK_CHANGES_ONLY, CS_TRACK_CURRENT, CsError};
pub use ids::{NodeId, NodeState, RingId};
pub use reply::{HandleReply, ReplyError, WordReply, check as check_reply};
pub use wire::{BadRequest, Fault, Octet, Word, status};
