//! Detects what the simulator cannot do for a program, and keeps the program away from the host
//! machine and from live nodes. The cluster turns the resulting
//! [reports](quorate_preload_protocol::reports) into warnings.

mod addresses;
pub(crate) mod cluster_file;
pub(crate) mod crashes;
pub(crate) mod exits;
pub(crate) mod host_guard;
pub(crate) mod network;
pub(crate) mod polling;
pub(crate) mod refusals;
mod report;
