//! Identifiers of nodes, rings and client connections.

pub use quorate_proto::{NodeId, RingId};

/// Identifies the connection of a votequorum client. The caller of the engine chooses the number.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ClientId(pub u64);
