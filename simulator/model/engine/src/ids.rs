//! Identifiers of nodes, rings and client connections.

pub use quorate_proto::{NodeId, RingId};

/// A client connection; the caller of the engine chooses the number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ClientId(pub u64);
