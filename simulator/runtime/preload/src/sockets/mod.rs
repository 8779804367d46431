//! The functions for sockets. They connect corosync's own client libraries to the simulated node,
//! run socket timeouts in virtual time, and capture `syslog`.

pub(crate) mod connect;
mod got_redirect;
pub(crate) mod inet;
pub(crate) mod libqb;
pub(crate) mod node_socket;
pub(crate) mod socket_timeouts;
pub(crate) mod sparse_rings;
mod syslog;
pub(crate) mod tcp_nodelay;
