//! libquorum, which tells whether the cluster has quorum; the source of `corosync/quorum.h`.
//!
//! A program asks whether its node is quorate, and can be notified when that or the membership
//! changes.
//!
//! * `calls` has the C functions.
//! * `types` has the C structures, constants and callback types.
//! * `service` decodes the daemon's events and runs the program's callbacks.

mod calls;
mod service;
mod types;

pub use calls::*;
pub use types::*;
