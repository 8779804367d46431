//! The parts of corosync's services that answer the clients of one node.
//!
//! cfg, cmap and quorum keep their state on one node, and are implemented here. votequorum and cpg
//! exchange messages over the ring, so their state belongs to the model in `quorate-cluster`.

pub(crate) mod cfg;
pub(crate) mod cmap;
pub(crate) mod quorum;
pub(crate) mod votequorum;
