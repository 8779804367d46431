//! libvotequorum, for the votes behind quorum; the source of `corosync/votequorum.h`.
//!
//! A program reads and changes the nodes' votes, and can be notified of changes.
//!
//! * `calls` has the C functions that connect, query, set votes and dispatch.
//! * `qdevice` has the C functions for a quorum device.
//! * `types` has the C structures, constants and callback types.
//! * `service` decodes the daemon's events and runs the program's callbacks.

mod calls;
mod qdevice;
mod service;
mod types;

pub use calls::*;
pub use qdevice::*;
pub use types::*;
