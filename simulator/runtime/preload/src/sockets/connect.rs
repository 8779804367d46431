//! Interposes `connect`, so that connections to corosync's services and to `/dev/log` go to the
//! simulated node.
//!
//! Programs that were sandboxed separately cannot reach each other's abstract sockets. If such a
//! connection fails with `EPERM`, the library asks the cluster's server to make it.

use std::ffi::CStr;

use libc::{c_int, sockaddr, sockaddr_un, socklen_t};
use quorate_preload_protocol::programs::{CONNECTOR, SERVICES, SOCKET_DIRECTORIES, SYSLOG};

use crate::limits::{network, polling, refusals};
use crate::processes::environment::run_dir;
use crate::processes::own_cluster;
use crate::sockets::node_socket::{self, PATH_LEN, PATH_OFFSET};
use crate::sockets::own_network::explain;
use crate::sockets::{inet, tcp_connect};
use crate::support::cleanup::without_cancellation;
use crate::support::errno::{errno, fail, result_of};
use crate::support::fd::{close, send_with_descriptor};
use crate::support::interpose::interpose;

/// The file whose existence makes libqb use sockets in the file system in place of abstract
/// sockets.
const FORCE_FILESYSTEM: &CStr = c"/etc/libqb/force-filesystem-sockets";

interpose! {
    missing fail(libc::ENOSYS);

    fn connect(fd: c_int, address: *const sockaddr, len: socklen_t) -> c_int {
        // An address that is no Unix socket might be that of a live node.
        // SAFETY: the program passes an address with `len` readable bytes, as connect(2) requires.
        let Some(path) = (unsafe { unix_path(address, len) }) else {
            // SAFETY: the program passes an address with `len` readable bytes, as connect(2)
            // requires.
            return unsafe {
                let original = connect::original()?;
                network::refuse_or_report(fd, address, len).or_else(|| {
                    Some(tcp_connect::connect(fd, inet::parse(address, len), |fd| original(fd, address, len)))
                })
            };
        };
        // Outside a cluster, only a connection to the machine's corosync needs attention.
        let Some(dir) = run_dir() else {
            service_of(path)?;
            own_cluster::forbid_corosync();
            // SAFETY: the program's arguments are valid for `connect`, and are passed on unchanged.
            let connected = unsafe { connect::original()?(fd, address, len) };
            if connected < 0 && matches!(errno(), libc::ECONNREFUSED | libc::ENOENT) {
                own_cluster::suggest_scenario();
            }
            return Some(connected);
        };
        // Corosync's own client libraries ask for the machine's socket, and get the node's.
        if let Some(service) = service_of(path) {
            let name = service.as_bytes();
            return Some(to_daemon(name, || node_socket::connect(fd, dir, false, name)));
        }
        // Quorate's client libraries already ask for the node's socket.
        if let Some(name) = name_in_node(path, dir) {
            let original = connect::original()?;
            // SAFETY: the program's arguments are valid for `connect`, and are passed on unchanged.
            return Some(to_daemon(name, || unsafe { original(fd, address, len) }));
        }
        // Log messages go to the node's socket for them, or to `/dev/log` if there is none.
        if path.split(|byte| *byte == 0).next() == Some(b"/dev/log") {
            let connected = node_socket::connect(fd, dir, false, SYSLOG.as_bytes());
            let has_socket = connected == 0 || errno() != libc::ECONNREFUSED;
            return has_socket.then_some(connected);
        }
        // SAFETY: the program's arguments are valid for `connect`, and are passed on unchanged.
        let connected = unsafe { connect::original()?(fd, address, len) };
        if connected == 0 {
            network::report_unix_peer(fd);
        } else if let (Some(name), libc::EPERM) = (path.strip_prefix(b"\0"), errno()) {
            // An abstract name may need the server's help.
            return Some(result_of(without_cancellation(|| connect_by_server(fd, dir, name))));
        }
        Some(connected)
    } => |result| explain(fd, result);
}

/// Calls `connect` for the simulated corosync's socket `name`, and reports if that corosync is
/// down. First sleeps if there have been too many attempts, so that a retry loop lets virtual time
/// pass.
fn to_daemon(name: &[u8], connect: impl FnOnce() -> c_int) -> c_int {
    polling::charge_connection();
    let result = connect();
    if result < 0
        && matches!(errno(), libc::ECONNREFUSED | libc::ENOENT)
        && let Some(service) = SERVICES.iter().find(|service| service.as_bytes() == name)
    {
        refusals::no_daemon(service);
    }
    result
}

/// Returns the socket's name if `path` is in the node's directory `dir`.
fn name_in_node<'a>(path: &'a [u8], dir: &CStr) -> Option<&'a [u8]> {
    let name = path.strip_prefix(dir.to_bytes())?.strip_prefix(b"/")?;
    name.split(|byte| *byte == 0).next()
}

/// Returns the bytes of `sun_path` if `address` is the address of a Unix socket.
///
/// # Safety
///
/// `address` must be null or have `len` readable bytes.
unsafe fn unix_path<'a>(address: *const sockaddr, len: socklen_t) -> Option<&'a [u8]> {
    if address.is_null() || len as usize > size_of::<sockaddr_un>() {
        return None;
    }
    // SAFETY: `address` is not null, so the caller guarantees `len` readable bytes.
    let bytes = unsafe { std::slice::from_raw_parts(address.cast::<u8>(), len as usize) };
    let (family, path) = bytes.split_first_chunk::<PATH_OFFSET>()?;
    (c_int::from(libc::sa_family_t::from_ne_bytes(*family)) == libc::AF_UNIX).then_some(path)
}

/// Returns the corosync service that listens at a Unix socket's path, if any.
///
/// For an abstract socket, libqb passes the whole `sockaddr_un`, padded with NULs, and the kernel
/// compares all of it. So a shorter address names another socket.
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
    // SAFETY: the path is a NUL-terminated string.
    (unsafe { libc::access(FORCE_FILESYSTEM.as_ptr(), libc::F_OK) } == 0).then_some(service)
}

/// Asks the cluster's server to connect `fd` to the abstract socket `name`. `dir` is the node's
/// directory. Returns 0 or an error number.
fn connect_by_server(fd: c_int, dir: &CStr, name: &[u8]) -> c_int {
    // SAFETY: `socket` takes no pointers.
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
        // SAFETY: `reply` points to the local `error`, and the read is limited to its size.
        while unsafe { libc::recv(server, reply, size_of::<c_int>(), 0) } < 0
            && errno() == libc::EINTR
        {}
    }
    close(server);
    error
}
