//! The functions that open, read, write and sync files. Most of them report to the simulator, which
//! decides what a power cut loses and which calls a failing disk refuses.

pub(crate) mod disk;
pub(crate) mod open;
pub(crate) mod read;
mod stdout;
pub(crate) mod syncs;
pub(crate) mod truncate;
pub(crate) mod writes;
