//! libcmap, for corosync's configuration map; the source of `corosync/cmap.h`.
//!
//! The map is a store of keys and typed values in each node's daemon, such as `totem.token`. It
//! holds the configuration and runtime state, and a second map holds statistics.
//!
//! * `calls` has the C functions that connect, and that get, set and list keys.
//! * `numbers` has a getter and a setter for each numeric type, such as `cmap_get_uint32`.
//! * `trackers` has the C functions that add and delete trackers, which subscribe to changes of
//!   keys.
//! * `types` has the C structures, constants and callback types.
//! * `service` decodes the daemon's events and runs the trackers' callbacks.

mod calls;
mod numbers;
mod service;
mod trackers;
mod types;

pub use calls::*;
pub use numbers::*;
pub use trackers::*;
pub use types::*;
