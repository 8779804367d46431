//! Messages of corosync's client protocol, `cs_error_t` and flags.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! Each service has a module with its requests, replies and events, for both sides: a client encodes
//! requests and decodes replies and events, a server does the reverse. A table defines the requests.
//!
//! Integers are in host byte order, because the protocol is local. Decoding checks all lengths. Replies have
//! exactly the documented sizes, because C clients have receive buffers of exactly those sizes.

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
