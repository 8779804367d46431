//! Sockets, and the connections of corosync's own libraries to the simulated node.

pub(crate) mod connect;
pub(crate) mod inet;
pub(crate) mod libqb;
mod got_redirect;
pub(crate) mod node_socket;
pub(crate) mod sparse_rings;
pub(crate) mod socket_timeouts;
mod syslog;
pub(crate) mod tcp_nodelay;
