//! Unmodified programs in simulated and real clusters: a file for each program.

mod cluster_manager;
mod dlm;
mod examples;
mod fence_virtd;
mod fencing_token;
mod host_programs;
mod lock_service;
mod ncs_guarantees;
mod notifyd;
mod pacemaker;
mod pacemaker_edits;
pub(crate) mod qnetd;
mod quorumtool;
mod readme;
mod replicated;
mod rust_corosync;
mod sbd;
mod soak;
