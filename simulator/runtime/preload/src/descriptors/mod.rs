//! The functions that close or replace descriptors, and the descriptors that must outlast them.

pub(crate) mod awaited;
pub(crate) mod close;
pub(crate) mod private;
