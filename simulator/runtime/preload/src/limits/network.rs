//! Reports the programs' own TCP and UDP traffic, and keeps them from the addresses in
//! corosync.conf.
//!
//! A simulated node lacks the address that cmap shows, which is either made up, or belongs to a
//! live node. So a program may use such an address only if it leads to another program of this
//! cluster, or if its node has its own network.

use std::ffi::c_int;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use libc::{sockaddr, socklen_t};
use quorate_preload_protocol::reports::{Fact, NodeName, Protocol, Server, Socket, is_group};

use super::addresses;
use super::host_names::Host;
use super::report::{period, report, report_refusal};
use crate::processes::environment::{has_filter, is_check, run_dir};
use crate::sockets::inet::{
    address_of, is_local, is_taken, is_unmapped, parse, protocol_of, raw_address_of,
};
use crate::sockets::own_network;
use crate::sockets::socket_timeouts::option;
use crate::support::errno::{errno, fail, keeping_errno};
use crate::support::fd::inode;
use crate::support::interpose::interpose;
use crate::support::text::Text;

/// Refuses a `connect` or a send that might reach a live node, and otherwise reports its
/// destination. Returns -1 with `errno` for a refusal, and `None` if the call may proceed.
///
/// # Safety
///
/// `address` must be null or have `len` readable bytes.
pub(crate) unsafe fn refuse_or_report(
    fd: c_int,
    address: *const sockaddr,
    len: socklen_t,
) -> Option<c_int> {
    std::ptr::NonNull::new(address.cast_mut())?;
    run_dir()?;
    if is_unmapped(address) {
        return None;
    }
    // SAFETY: the caller passes an address with `len` readable bytes.
    let peer = unsafe { parse(address, len) }?;
    let protocol = protocol_of(fd);
    let host = peer.ip();
    let listed = match (host, protocol) {
        // A node's name must not lead to a server of this machine that listens at all addresses.
        // A seccomp filter could kill the program for the probe.
        (IpAddr::V4(host), Some(protocol)) if NodeName::is_shared(host.into()) => {
            let may_be_taken = || has_filter() || is_taken(protocol, host, peer.port());
            Ok(!addresses::has_port(protocol, peer) && may_be_taken())
        }
        _ if host.is_loopback() => Ok(false),
        _ => addresses::has_host(host),
    };
    if let Err(error @ (libc::EMFILE | libc::ENFILE | libc::EIO)) = listed {
        // Without the list, the address might be that of a live node, so fail the call.
        return Some(fail(error));
    }
    // Refuse an address of corosync.conf, unless it can lead only to a program of the cluster.
    let is_configured = listed == Ok(true);
    let is_ours = || {
        if addresses::has_own_network() {
            return NodeName::is_shared(host) || Host::find(|node| node.address == host).is_some();
        }
        protocol.is_some_and(|it| addresses::has_port(it, peer)) && is_local(host)
    };
    if is_configured && !is_ours() {
        let host = Text::new(format_args!("{host}"));
        report_refusal(Fact::Unreachable(host.as_str()), host.as_str());
        return Some(fail(libc::ENETUNREACH));
    }
    if addresses::has_own_network() {
        own_network::before_sending(fd);
        return None;
    }
    if protocol == Some(Protocol::Udp) && (is_configured || is_group(host)) {
        bind_if_unbound(fd);
    }
    if !is_check() {
        report_sending(Socket {
            protocol: protocol?,
            address: peer,
            inode: inode(fd),
        });
        if protocol == Some(Protocol::Tcp) {
            report_call(fd, Server::Tcp(peer));
        }
    }
    None
}

/// Reports which process listens at the other end of a connected Unix socket.
pub(crate) fn report_unix_peer(fd: c_int) {
    if !is_check() && option(fd, libc::SO_TYPE, 0) != libc::SOCK_DGRAM {
        // The option begins with the process id, and the kernel truncates it.
        report_call(fd, Server::Process(option(fd, libc::SO_PEERCRED, 0)));
    }
}

fn report_call(fd: c_int, server: Server) {
    report(Fact::Calls {
        process: std::process::id(),
        inode: inode(fd),
        server,
    });
}

/// Reports that a socket connects or sends to an address. A repeated report within one [`period`]
/// of 10 ms is usually left out.
fn report_sending(socket: Socket) {
    static RECENT: [AtomicU64; 64] = [const { AtomicU64::new(0) }; 64];
    let key = (socket.inode, socket.address, period());
    let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(key);
    if RECENT[hash as usize % RECENT.len()].swap(hash, Relaxed) != hash {
        report(Fact::Sends(socket));
    }
}

/// Binds a UDP socket to a free port if it has none yet, before the kernel does so implicitly on
/// sending. This goes through the interposed `bind`, which records the port as one of the cluster's
/// own. This library would otherwise refuse replies to the socket that go to an address in
/// corosync.conf.
fn bind_if_unbound(fd: c_int) {
    let (own, len) = raw_address_of(fd);
    // An IPv4 address has its port at the same place.
    if own.sin6_port == 0 {
        // SAFETY: `raw_address_of` limits `len` to the size of the local `own`.
        keeping_errno(|| unsafe { bind(fd, (&raw const own).cast(), len) });
    }
}

/// Reports that a socket listens at its local address, and lets the cluster's other programs reach
/// that port.
fn report_listener(fd: c_int, protocol: Protocol) -> Option<()> {
    let address = address_of(fd)?;
    if !address.ip().is_loopback() || NodeName::is_shared(address.ip()) {
        addresses::add_port(protocol, address);
    }
    if !is_check() {
        report(Fact::Listens(Socket {
            protocol,
            address,
            inode: inode(fd),
        }));
    }
    Some(())
}

/// Reports a failed `bind` or `listen` if `errno` says that the port was in use, or if the address
/// is in corosync.conf. Such a call might have succeeded on a node with its own network.
fn report_failed_bind(fd: c_int, address: SocketAddr) -> Option<()> {
    if errno() == libc::EADDRINUSE {
        report(Fact::PortInUse(Socket {
            protocol: protocol_of(fd)?,
            address,
            inode: inode(fd),
        }));
    } else if addresses::has_host(address.ip()) == Ok(true) {
        let host = Text::new(format_args!("{}", address.ip()));
        report(Fact::NoAddress(host.as_str()));
    }
    Some(())
}

interpose! {
    missing fail(libc::ENOSYS);

    fn bind(fd: c_int, address: *const sockaddr, len: socklen_t) -> c_int {
        run_dir()?;
        if addresses::has_own_network() {
            // SAFETY: the program passes an address of `len` bytes, or one that is not mapped.
            return unsafe {
                (!is_unmapped(address)).then(|| parse(address, len))??;
                own_network::bind_any_port(fd, address, len).map(|()| 0)
            };
        }
        // SAFETY: the program's arguments are valid for `bind`, and are passed on unchanged.
        let result = unsafe { bind::original()?(fd, address, len) };
        if result == 0 && protocol_of(fd) == Some(Protocol::Udp) {
            report_listener(fd, Protocol::Udp);
        }
        if result < 0 && matches!(errno(), libc::EADDRNOTAVAIL | libc::EADDRINUSE) {
            // SAFETY: these errors show that the kernel has read `len` bytes of the address.
            unsafe { parse(address, len) }.and_then(|own| report_failed_bind(fd, own));
        }
        Some(result)
    }

    fn listen(fd: c_int, backlog: c_int) -> c_int {
        if run_dir().is_none() || addresses::has_own_network() {
            return None;
        }
        // SAFETY: `listen` takes no pointers.
        let result = unsafe { listen::original()?(fd, backlog) };
        if result == 0 {
            report_listener(fd, Protocol::Tcp);
        } else if errno() == libc::EADDRINUSE {
            address_of(fd).and_then(|own| report_failed_bind(fd, own));
        }
        Some(result)
    }
}
