//! corosync's services.
//!
//! votequorum and cpg exchange messages over the ring; their state on all nodes is [`Services`],
//! a part of the cluster. cfg, cmap and quorum answer a node's clients, and belong to its daemon.

pub(crate) mod cfg;
pub(crate) mod cmap;
mod configuration;
mod corosync;
pub(crate) mod cpg;
mod message;
mod output;
mod process;
pub(crate) mod quorum;
mod state;
pub(crate) mod votequorum;

pub(crate) use configuration::{ConfigFile, RunningConfig};
pub(crate) use corosync::Corosync;
pub(crate) use message::{Message, Phase, Refusal};
pub use output::{Output, OutputKind};
pub use state::Progress;
pub(crate) use state::{Exit, Services};

use quorate_engine::RingId;

/// A ring id as in the protocols.
pub(crate) fn ring_id(ring: RingId) -> quorate_proto::votequorum::RingId {
    quorate_proto::votequorum::RingId {
        nodeid: ring.node.0,
        seq: ring.seq,
    }
}
