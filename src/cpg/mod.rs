//! libcpg, for closed process groups; the source of `corosync/cpg.h`.
//!
//! Processes on any node join a named group, and all members receive the group's messages and its
//! changes of membership in the same order.
//!
//! * `calls` has the C functions that connect, join, leave and dispatch, `multicast` those that
//!   send, and `iterations` those that list groups and members.
//! * `types` has the C structures, constants and callback types.
//! * `service` decodes the daemon's events and runs the program's callbacks.
//! * `loans` keeps a large received message allocated for as long as a callback may read it.
//! * `replacement` opens a second connection if a forked child has made the first unable to join.
//! * `exit` waits for unread messages when the program ends.

mod calls;
mod exit;
mod iterations;
mod loans;
mod multicast;
mod replacement;
mod service;
mod types;

pub use calls::*;
pub use iterations::*;
pub use multicast::*;
pub use types::*;
