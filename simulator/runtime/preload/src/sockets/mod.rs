//! The functions for sockets. They connect corosync's own client libraries to the simulated node,
//! run socket timeouts in virtual time, and capture `syslog`.
//!
//! * `connect` redirects connections to the node's sockets, which `node_socket` finds.
//!   `got_redirect` applies that to a process that has started without this library.
//! * `socket_timeouts` interposes sending, receiving and accepting.
//! * `tcp_connect` lets the simulator follow each attempt to connect by TCP.
//! * `own_network` adapts the sockets of a node that has its own network, and `receive_buffer` their
//!   buffers.
//! * `packet_times` gives the timestamps of packets the node's date.
//! * `tcp_nodelay` keeps the kernel from holding back data while virtual time passes.
//! * `syslog` sends log messages to the run's output.
//! * `libqb` watches the multicasts of corosync's own libcpg, and `sparse_rings` keeps libqb's ring
//!   buffers from filling the memory.
//! * `inet` parses and examines IP addresses.

pub(crate) mod connect;
mod got_redirect;
pub(crate) mod inet;
pub(crate) mod libqb;
pub(crate) mod node_socket;
pub(crate) mod own_network;
mod packet_times;
mod receive_buffer;
pub(crate) mod socket_timeouts;
pub(crate) mod sparse_rings;
mod syslog;
mod tcp_connect;
pub(crate) mod tcp_nodelay;
