//! corosync's services.
//!
//! votequorum and cpg exchange messages over the ring; their state on all nodes is [`Services`],
//! a part of the cluster. cfg, cmap and quorum answer a node's clients, and are in `quorate-daemon`.

mod configuration;
mod corosync;
pub(crate) mod cpg;
mod message;
pub(crate) mod notifications;
mod output;
mod process;
mod state;

pub(crate) use configuration::{ConfigFile, RunningConfig};
pub(crate) use corosync::Corosync;
pub use corosync::FORCE_GATHER;
pub(crate) use message::{TotemMessage, Phase, Refusal};
pub use output::{Output, OutputKind};
pub use state::Progress;
pub(crate) use state::{Exit, Services};

use quorate_engine::RingId;

/// A ring id as in the protocols.
pub fn ring_id(ring: RingId) -> quorate_proto::votequorum::RingId {
    quorate_proto::votequorum::RingId {
        nodeid: ring.node.0,
        seq: ring.seq,
    }
}
