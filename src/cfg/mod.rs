//! libcfg, for administering corosync; the source of `corosync/cfg.h`.
//!
//! A program reads the state of the network links, reloads the configuration, and shuts corosync
//! down or vetoes a shutdown.
//!
//! * `calls` has the C functions.
//! * `types` has the C structures, constants and callback types.
//! * `service` passes the daemon's only event, a request to shut down, to the program's callback.

mod calls;
mod service;
mod types;

pub use calls::*;
pub use types::*;
