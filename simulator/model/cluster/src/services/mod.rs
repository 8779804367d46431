//! Simulates those services of corosync that exchange messages between nodes.
//!
//! These are votequorum and cpg. [`Services`] holds their state on all nodes, and [`Corosync`]
//! calls them on one node. The services cfg, cmap and quorum mainly answer a node's own clients, so
//! they are in `quorate-daemon`, which follows the nodes through their [`Output`]s.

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
pub(crate) use message::{Phase, Refusal, TotemMessage};
pub use output::{Output, OutputKind};
pub use state::Progress;
pub(crate) use state::{Exit, Services};

use quorate_engine::RingId;

/// Converts a ring id from the type of votequorum's engine to the type that the client protocols
/// send.
pub fn ring_id(ring: RingId) -> quorate_proto::votequorum::RingId {
    quorate_proto::votequorum::RingId {
        nodeid: ring.node.0,
        seq: ring.seq,
    }
}
