//! Looks up and extends two lists in the cluster's directory: the hosts of corosync.conf, which
//! programs must not reach, and the ports at which the cluster's own programs listen.

use std::ffi::{CStr, c_int};
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicI8, Ordering::Relaxed};

use quorate_preload_protocol::reports::Protocol;

use super::cluster_file::{ADDRESSES, PORTS};
use crate::processes::environment::run_dir;
use crate::support::errno::keeping_errno;
use crate::support::kernel::direct;
use crate::support::text::Text;

/// Returns whether programs must not reach `host`, which is an address or a host name. Returns an
/// error number if the list cannot be read.
pub(super) fn has_host(host: impl fmt::Display) -> Result<bool, c_int> {
    ADDRESSES.has_any(&[Text::new(format_args!("host {host}"))])
}

/// Adds an address to the hosts that programs must not reach. Call this when a host name from
/// corosync.conf has resolved to the address.
pub(super) fn add_host(address: IpAddr) {
    if has_host(address) == Ok(false) {
        ADDRESSES.append(format_args!("host {address}"));
    }
}

/// Returns whether a program of the cluster listens at `address`, or at the same port of the
/// wildcard address.
pub(super) fn has_port(protocol: Protocol, address: SocketAddr) -> bool {
    let hosts = [
        address.ip(),
        Ipv4Addr::UNSPECIFIED.into(),
        Ipv6Addr::UNSPECIFIED.into(),
    ];
    let lines = hosts.map(|host| port_line(protocol, SocketAddr::new(host, address.port())));
    PORTS.has_any(&lines) == Ok(true)
}

/// Whether this process is on a node's own network, or -1 until that is known.
static OWN_NETWORK: AtomicI8 = AtomicI8::new(-1);

/// Returns whether this process is on a node's own network, in which no live node can be.
pub(crate) fn has_own_network() -> bool {
    if OWN_NETWORK.load(Relaxed) < 0 && run_dir().is_some() {
        let own = namespace(c"/proc/thread-self/ns/net");
        let line = Text::new(format_args!("network net:[{own}]"));
        OWN_NETWORK.store((ADDRESSES.has_any(&[line]) == Ok(true)).into(), Relaxed);
    }
    has_used_own_network()
}

/// Like [`has_own_network`], but without a system call, so it is false until a socket has been used.
pub(crate) fn has_used_own_network() -> bool {
    OWN_NETWORK.load(Relaxed) == 1
}

/// Records that a program of the cluster listens at `address`.
pub(super) fn add_port(protocol: Protocol, address: SocketAddr) {
    PORTS.append(format_args!("{}", port_line(protocol, address).as_str()));
}

/// Formats a line of the list of ports: `NAMESPACE PROTOCOL ADDRESS:PORT`, with this process's
/// network namespace.
fn port_line(protocol: Protocol, address: SocketAddr) -> Text {
    let network = namespace(c"/proc/thread-self/ns/net");
    Text::new(format_args!("{network} {} {address}", protocol.name()))
}

/// Returns whether this process is in the PID namespace of the process that runs the cluster, where
/// a `reboot` would hit the real machine. Also returns true if that cannot be determined.
pub(super) fn is_in_namespace_of_machine() -> bool {
    let own = namespace(c"/proc/thread-self/ns/pid");
    own == 0 || ADDRESSES.has_any(&[Text::new(format_args!("machine {own}"))]) != Ok(false)
}

/// Returns the inode number of the namespace at `path`, or 0 if it cannot be read, as below
/// `/proc/self` once the main thread has exited.
fn namespace(path: &CStr) -> u64 {
    // SAFETY: all zeros is a valid `stat`, and `path` is a NUL-terminated string.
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
