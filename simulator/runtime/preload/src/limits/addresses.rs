//! Reads and extends the cluster's list of [addresses](ADDRESSES).

use std::ffi::CStr;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicPtr, AtomicUsize, Ordering::SeqCst};

use quorate_clock::reports::{ADDRESSES, Protocol};

use super::report::append;
use crate::processes::environment::run_dir;
use crate::sockets::node_socket::{close, open_in_cluster, status};
use crate::support::errno::{errno, keeping_errno};
use crate::support::text::Text;
use crate::syscall::direct;

/// The list as it was when this process changed its user or its root directory.
static KEPT: AtomicPtr<u8> = AtomicPtr::new(std::ptr::null_mut());
static KEPT_LEN: AtomicUsize = AtomicUsize::new(0);

/// Whether corosync.conf has this address or name.
pub(super) fn has_host(host: impl fmt::Display) -> bool {
    has_line(format_args!("host {host}"))
}

/// Whether the list cannot be read, because this process has no descriptor left.
pub(super) fn lacks_descriptors() -> bool {
    keeping_errno(|| {
        let file = run_dir().map_or(-1, |dir| open_in_cluster(dir, ADDRESSES, libc::O_PATH));
        close(file);
        file < 0 && matches!(errno(), libc::EMFILE | libc::ENFILE)
    })
}

/// Adds the address to which a name of corosync.conf has resolved.
pub(super) fn add_host(address: IpAddr) {
    add_line(format_args!("host {address}"));
}

/// Whether a program of the cluster listens at this address, or at this port of all addresses.
pub(super) fn has_port(protocol: Protocol, address: SocketAddr) -> bool {
    let network = namespace(c"/proc/self/ns/net");
    let hosts = [
        address.ip(),
        Ipv4Addr::UNSPECIFIED.into(),
        Ipv6Addr::UNSPECIFIED.into(),
    ];
    hosts.into_iter().any(|host| {
        let address = SocketAddr::new(host, address.port());
        has_line(format_args!("port {network} {} {address}", protocol.name()))
    })
}

pub(super) fn add_port(protocol: Protocol, address: SocketAddr) {
    let network = namespace(c"/proc/self/ns/net");
    add_line(format_args!("port {network} {} {address}", protocol.name()));
}

/// Whether this process has the PID namespace of the cluster's own process, or cannot tell.
pub(super) fn is_in_namespace_of_machine() -> bool {
    let own = namespace(c"/proc/self/ns/pid");
    own == 0 || has_line(format_args!("machine {own}"))
}

/// Keeps the list in memory, before this process loses access to the cluster's directory.
pub(super) fn keep() {
    if KEPT_LEN.load(SeqCst) == 0 {
        if let Some(list) = keeping_errno(map) {
            if KEPT
                .compare_exchange(std::ptr::null_mut(), list.cast(), SeqCst, SeqCst)
                .is_ok()
            {
                KEPT_LEN.store(list.len(), SeqCst);
            }
        }
    }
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

fn add_line(line: fmt::Arguments<'_>) {
    if !has_line(line) {
        append(ADDRESSES, line);
    }
}

fn has_line(line: fmt::Arguments<'_>) -> bool {
    let text = Text::new(line);
    let wanted = text.as_str().as_bytes();
    let is_in = |list: &[u8]| {
        list.split(|byte| *byte == b'\n')
            .any(|line| line.eq_ignore_ascii_case(wanted))
    };
    // SAFETY: the file only grows, so both mappings are readable. The kept one is never removed.
    keeping_errno(|| unsafe {
        let Some(list) = map() else {
            let len = KEPT_LEN.load(SeqCst);
            return len > 0 && is_in(std::slice::from_raw_parts(KEPT.load(SeqCst), len));
        };
        let is_found = is_in(&*list);
        libc::munmap(list.cast(), list.len());
        is_found
    })
}

fn map() -> Option<*mut [u8]> {
    let file = open_in_cluster(run_dir()?, ADDRESSES, libc::O_RDONLY);
    if file < 0 {
        return None;
    }
    let len = status(file).st_size as usize;
    // SAFETY: a new mapping.
    let start = unsafe {
        libc::mmap(
            std::ptr::null_mut(),
            len,
            libc::PROT_READ,
            libc::MAP_SHARED,
            file,
            0,
        )
    };
    close(file);
    (start != libc::MAP_FAILED).then(|| std::ptr::slice_from_raw_parts_mut(start.cast(), len))
}
