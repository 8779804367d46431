//! `connect`: connections to the sockets of corosync's services, and to `/dev/log`, go to the simulated node.
//!
//! Programs that were confined separately cannot reach each other's abstract sockets. The cluster's server connects them.

use std::ffi::CStr;

use libc::{c_int, sockaddr, sockaddr_un, socklen_t};
use quorate_preload_protocol::programs::{CONNECTOR, SERVICES, SOCKET_DIRECTORIES, SYSLOG};

use crate::limits::{network, polling, refusals};
use crate::processes::environment::run_dir;
use crate::processes::own_cluster;
use crate::sockets::node_socket::{self, PATH_OFFSET, PATH_LEN};
use crate::support::fd::{close, send_with_descriptor};
use crate::support::cleanup::without_cancellation;
use crate::support::errno::{errno, fail, result_of};
use crate::support::interpose::interpose;

/// Makes libqb use sockets in the file system.
const FORCE_FILESYSTEM: &CStr = c"/etc/libqb/force-filesystem-sockets";

interpose! {
    missing fail(libc::ENOSYS);

    fn connect(fd: c_int, address: *const sockaddr, len: socklen_t) -> c_int {
        // SAFETY: by the contract of `connect`, the address has `len` readable bytes.
        let Some(path) = (unsafe { unix_path(address, len) }) else {
            // SAFETY: as above.
            return unsafe { network::refuse_or_report(fd, address, len) };
        };
        let Some(dir) = run_dir() else {
            service_of(path)?;
            own_cluster::forbid_corosync();
            // SAFETY: the caller's own arguments.
            let connected = unsafe { connect::original()?(fd, address, len) };
            if connected < 0 && matches!(errno(), libc::ECONNREFUSED | libc::ENOENT) {
                own_cluster::suggest_scenario();
            }
            return Some(connected);
        };
        if let Some(service) = service_of(path) {
            let name = service.as_bytes();
            return Some(to_daemon(name, || node_socket::connect(fd, dir, false, name)));
        }
        if let Some(name) = name_in_node(path, dir) {
            let original = connect::original()?;
            // SAFETY: the caller's own arguments.
            return Some(to_daemon(name, || unsafe { original(fd, address, len) }));
        }
        if path.split(|byte| *byte == 0).next() == Some(b"/dev/log") {
            let connected = node_socket::connect(fd, dir, false, SYSLOG.as_bytes());
            let has_socket = connected == 0 || errno() != libc::ECONNREFUSED;
            return has_socket.then_some(connected);
        }
        let name = path.strip_prefix(b"\0")?;
        // SAFETY: the caller's own arguments.
        let connected = unsafe { connect::original()?(fd, address, len) };
        if connected < 0 && errno() == libc::EPERM {
            return Some(result_of(without_cancellation(|| connect_by_server(fd, dir, name))));
        }
        Some(connected)
    }
}

/// Connects to the node's socket with this name.
fn to_daemon(name: &[u8], connect: impl FnOnce() -> c_int) -> c_int {
    polling::charge_connection();
    let result = connect();
    if result < 0 && matches!(errno(), libc::ECONNREFUSED | libc::ENOENT) {
        if let Some(service) = SERVICES.iter().find(|service| service.as_bytes() == name) {
            refusals::no_daemon(service);
        }
    }
    result
}

/// The name of a socket in the node's directory, to which Quorate's libraries connect by its path.
fn name_in_node<'a>(path: &'a [u8], dir: &CStr) -> Option<&'a [u8]> {
    let name = path.strip_prefix(dir.to_bytes())?.strip_prefix(b"/")?;
    name.split(|byte| *byte == 0).next()
}

/// The bytes of `sun_path`, if this is the address of a Unix socket.
///
/// # Safety
///
/// `address` is null or has `len` readable bytes.
unsafe fn unix_path<'a>(address: *const sockaddr, len: socklen_t) -> Option<&'a [u8]> {
    if address.is_null() || len as usize > size_of::<sockaddr_un>() {
        return None;
    }
    // SAFETY: by the contract.
    let bytes = unsafe { std::slice::from_raw_parts(address.cast::<u8>(), len as usize) };
    let (family, path) = bytes.split_first_chunk::<PATH_OFFSET>()?;
    (c_int::from(libc::sa_family_t::from_ne_bytes(*family)) == libc::AF_UNIX).then_some(path)
}

/// The service whose socket this is. For an abstract one libqb gives the whole structure, padded with NULs, and the kernel
/// compares all of it: a shorter address names another socket.
fn service_of(path: &[u8]) -> Option<&'static str> {
    let is_named = |name: &[u8], service: &str| {
        let rest = name.strip_prefix(service.as_bytes());
        rest.is_some_and(|rest| rest.iter().all(|byte| *byte == 0))
    };
    let named = |name| SERVICES.into_iter().find(|service| is_named(name, service));
    if let Some(name) = path.strip_prefix(b"\0") {
        return named(name).filter(|_| path.len() == PATH_LEN);
    }
    let path = path.split(|byte| *byte == 0).next()?;
    let mut directories = SOCKET_DIRECTORIES.iter();
    let service =
        named(directories.find_map(|directory| path.strip_prefix(directory.as_bytes()))?)?;
    // SAFETY: the path is terminated.
    (unsafe { libc::access(FORCE_FILESYSTEM.as_ptr(), libc::F_OK) } == 0).then_some(service)
}

/// Passes the socket to the cluster's server, which connects it. Returns an errno, or 0.
fn connect_by_server(fd: c_int, dir: &CStr, name: &[u8]) -> c_int {
    // SAFETY: socket takes no pointers.
    let server =
        unsafe { libc::socket(libc::AF_UNIX, libc::SOCK_SEQPACKET | libc::SOCK_CLOEXEC, 0) };
    if server < 0 {
        return libc::EPERM;
    }
    let mut error = libc::EPERM;
    if node_socket::connect(server, dir, true, CONNECTOR.as_bytes()) == 0
        && send_with_descriptor(server, name, fd)
    {
        let reply = (&raw mut error).cast();
        // SAFETY: a local variable of this size.
        while unsafe { libc::recv(server, reply, size_of::<c_int>(), 0) } < 0
            && errno() == libc::EINTR
        {}
    }
    close(server);
    error
}
