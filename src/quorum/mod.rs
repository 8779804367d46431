//! libquorum, which tells whether the cluster has quorum; the source of `corosync/quorum.h`.
//!
//! * `calls` has the C functions.
//! * `types` has the C structures, constants and callback types.
//! * `service` decodes the daemon's events and runs the program's callbacks.

mod calls;
mod service;
mod types;

pub use calls::*;
pub use types::*;
