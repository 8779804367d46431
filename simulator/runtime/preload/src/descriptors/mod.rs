//! The functions that close or replace descriptors, and the protection of the descriptors that this
//! library still needs.

pub(crate) mod awaited;
pub(crate) mod close;
pub(crate) mod private;
