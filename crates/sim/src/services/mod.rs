//! corosync's services.

pub(crate) mod cfg;
pub(crate) mod cmap;
pub(crate) mod cpg;
pub(crate) mod quorum;
pub(crate) mod votequorum;

use quorate_engine::RingId;
pub(crate) use quorate_scenario::api::SERVICES;

/// A ring id as in the protocols.
pub(crate) fn ring_id(ring: RingId) -> quorate_proto::votequorum::RingId {
    quorate_proto::votequorum::RingId {
        nodeid: ring.node.0,
        seq: ring.seq,
    }
}
