//! Opening, reading, writing and syncing, for the node's disk.

pub(crate) mod disk;
pub(crate) mod truncate;
pub(crate) mod open;
pub(crate) mod read;
mod stdout;
pub(crate) mod syncs;
pub(crate) mod writes;
