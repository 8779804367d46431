//! Keeps a program and all its descendants on their simulated node and under the simulator's
//! control, while they start programs and threads, handle signals, or change their user.
//!
//! * `exec` interposes the functions that start programs. `environment` passes the cluster's
//!   variables on, and `not_preloaded` records the programs that this library cannot reach.
//! * `threads` and `signals` make new threads, forked children and signal handlers wait for their
//!   turn.
//! * `broker` keeps the simulator reachable after `setuid` or `chroot`.
//! * `hostname` returns the node's name as the host name.
//! * `own_cluster` starts a cluster for a program that is run with `QUORATE_SCENARIO`.
//! * `other_release` refuses a cluster with another version of the protocol.
//! * `first_process` and `linkage` say whether Quorate has started this very process, and which
//!   libraries it was linked with.

pub(crate) mod broker;
pub(crate) mod environment;
pub(crate) mod exec;
pub(crate) mod first_process;
pub(crate) mod hostname;
pub(crate) mod linkage;
pub(crate) mod not_preloaded;
mod other_release;
pub(crate) mod own_cluster;
pub(crate) mod signals;
pub(crate) mod threads;
