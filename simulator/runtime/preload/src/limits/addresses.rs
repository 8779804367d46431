//! Says which addresses belong to corosync.conf, and at which ones the cluster's programs listen.

use std::ffi::{CStr, c_int};
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use quorate_preload_protocol::reports::Protocol;

use super::cluster_file::{ADDRESSES, PORTS};
use crate::support::errno::keeping_errno;
use crate::support::text::Text;
use crate::support::kernel::direct;

/// Whether corosync.conf has this address or name; an error number if the list cannot be read.
pub(super) fn has_host(host: impl fmt::Display) -> Result<bool, c_int> {
    ADDRESSES.has_any(&[Text::new(format_args!("host {host}"))])
}

/// Adds the address to which a name of corosync.conf has resolved.
pub(super) fn add_host(address: IpAddr) {
    if has_host(address) == Ok(false) {
        ADDRESSES.append(format_args!("host {address}"));
    }
}

/// Whether a program of the cluster listens at this address, or at this port of all addresses.
pub(super) fn has_port(protocol: Protocol, address: SocketAddr) -> bool {
    let hosts = [
        address.ip(),
        Ipv4Addr::UNSPECIFIED.into(),
        Ipv6Addr::UNSPECIFIED.into(),
    ];
    let lines = hosts.map(|host| port_line(protocol, SocketAddr::new(host, address.port())));
    PORTS.has_any(&lines) == Ok(true)
}

pub(super) fn add_port(protocol: Protocol, address: SocketAddr) {
    PORTS.append(format_args!("{}", port_line(protocol, address).as_str()));
}

fn port_line(protocol: Protocol, address: SocketAddr) -> Text {
    let network = namespace(c"/proc/self/ns/net");
    Text::new(format_args!("{network} {} {address}", protocol.name()))
}

/// Whether this process has the PID namespace of the cluster's own process, or cannot tell.
pub(super) fn is_in_namespace_of_machine() -> bool {
    let own = namespace(c"/proc/self/ns/pid");
    own == 0 || ADDRESSES.has_any(&[Text::new(format_args!("machine {own}"))]) != Ok(false)
}

/// The number of one of this process's namespaces, or 0.
fn namespace(path: &CStr) -> u64 {
    // SAFETY: stat is plain data, and the path is terminated.
    keeping_errno(|| unsafe {
        let mut status: libc::stat = std::mem::zeroed();
        direct!(SYS_newfstatat(
            libc::AT_FDCWD,
            path.as_ptr(),
            &raw mut status,
            0
        ));
        status.st_ino
    })
}
