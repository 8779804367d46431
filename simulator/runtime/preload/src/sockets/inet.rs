//! Parses IPv4 and IPv6 addresses, and asks the kernel about the sockets that use them. All
//! functions leave `errno` unchanged.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use libc::{c_int, sockaddr, sockaddr_in, sockaddr_in6, socklen_t};
use quorate_preload_protocol::reports::Protocol;

use super::socket_timeouts::option;
use crate::support::errno::{errno, keeping_errno};
use crate::support::fd::close;
use crate::support::kernel::direct;

/// Parses an IPv4 or IPv6 socket address, and converts an IPv4-mapped IPv6 address to IPv4. Returns
/// `None` for other families.
///
/// # Safety
///
/// `address` must be null or have `len` readable bytes.
pub(crate) unsafe fn parse(address: *const sockaddr, len: socklen_t) -> Option<SocketAddr> {
    if address.is_null() || (len as usize) < size_of::<sockaddr_in>() {
        return None;
    }
    // SAFETY: `address` is not null, so the caller guarantees `len` readable bytes.
    let bytes = unsafe { std::slice::from_raw_parts(address.cast::<u8>(), len as usize) };
    let (family, rest) = bytes.split_first_chunk()?;
    let (port, rest) = rest.split_first_chunk()?;
    let (ipv4_or_flow, ipv6) = rest.split_first_chunk::<4>()?;
    let host = match u16::from_ne_bytes(*family).into() {
        libc::AF_INET => IpAddr::from(*ipv4_or_flow),
        libc::AF_INET6 => IpAddr::from(*ipv6.first_chunk::<16>()?),
        _ => return None,
    };
    let port = u16::from_be_bytes(*port);
    Some(SocketAddr::new(host.to_canonical(), port))
}

/// Returns whether the kernel would reject this pointer with `EFAULT`. The test is a futex
/// operation that wakes nobody, because nearly every seccomp filter permits futexes.
pub(crate) fn is_unmapped(address: *const sockaddr) -> bool {
    const COMPARE: c_int = libc::FUTEX_CMP_REQUEUE | libc::FUTEX_PRIVATE_FLAG;
    // A futex must be aligned to 4 bytes.
    let word = address.addr() & !3;
    // SAFETY: the kernel only reads the word, and reports an invalid address as an error.
    keeping_errno(|| unsafe { direct!(SYS_futex(word, COMPARE, 0, 0, word, 0)) } < 0 && errno() == libc::EFAULT)
}

/// Returns whether a socket uses TCP or UDP, or `None` for any other descriptor.
pub(crate) fn protocol_of(fd: c_int) -> Option<Protocol> {
    match option(fd, libc::SO_PROTOCOL, 0) {
        libc::IPPROTO_TCP => Some(Protocol::Tcp),
        libc::IPPROTO_UDP => Some(Protocol::Udp),
        _ => None,
    }
}

/// Returns the local address to which an IPv4 or IPv6 socket is bound.
pub(crate) fn address_of(fd: c_int) -> Option<SocketAddr> {
    let (address, len) = raw_address_of(fd);
    // SAFETY: `raw_address_of` limits `len` to the size of the local `address`.
    unsafe { parse((&raw const address).cast(), len) }
}

/// Returns the peer of a socket, also while it is still connecting.
pub(crate) fn peer_of(fd: c_int) -> Option<SocketAddr> {
    let (mut address, mut len) = raw_address_of(fd);
    // SAFETY: `raw_address_of` limits `len` to the size of the local `address`.
    keeping_errno(|| unsafe {
        let (level, name) = (libc::SOL_SOCKET, libc::SO_PEERNAME);
        let result = direct!(SYS_getsockopt(
            fd,
            level,
            name,
            &raw mut address,
            &raw mut len
        ));
        if result < 0 {
            return None;
        }
        parse((&raw const address).cast(), len)
    })
}

/// Returns a socket's local address as `getsockname` writes it, with its length. An IPv4 address
/// has its port at the same place as `sin6_port`.
pub(crate) fn raw_address_of(fd: c_int) -> (sockaddr_in6, socklen_t) {
    const SIZE: socklen_t = size_of::<sockaddr_in6>() as socklen_t;
    // SAFETY: all zeros is a valid `sockaddr_in6`, and `len` tells the kernel the size of
    // `address`.
    keeping_errno(|| unsafe {
        let mut address: sockaddr_in6 = std::mem::zeroed();
        let mut len = SIZE;
        direct!(SYS_getsockname(fd, &raw mut address, &raw mut len));
        (address, len.min(SIZE))
    })
}

/// Returns whether some socket may receive at a local address, because no other can be bound there.
pub(crate) fn is_taken(protocol: Protocol, host: Ipv4Addr, port: u16) -> bool {
    let address = sockaddr_in {
        sin_family: libc::AF_INET as u16,
        sin_port: port.to_be(),
        sin_addr: libc::in_addr {
            s_addr: host.to_bits().to_be(),
        },
        sin_zero: [0; 8],
    };
    // With `SO_REUSEADDR`, a probe for TCP does not get in the way of a server that is starting.
    let (kind, reuses) = match protocol {
        Protocol::Tcp => (libc::SOCK_STREAM, 1),
        Protocol::Udp => (libc::SOCK_DGRAM, 0),
    };
    // SAFETY: each pointer is to a local variable of the given size.
    keeping_errno(|| unsafe {
        let probe = direct!(SYS_socket(libc::AF_INET, kind | libc::SOCK_CLOEXEC));
        direct!(SYS_setsockopt(
            probe,
            libc::SOL_SOCKET,
            libc::SO_REUSEADDR,
            &raw const reuses,
            size_of::<c_int>()
        ));
        let is_taken = direct!(SYS_bind(probe, &raw const address, size_of_val(&address))) < 0;
        close(probe);
        is_taken
    })
}

/// Returns whether a network interface of this machine has the address `host`. The test sends no
/// packet. It does not use `bind`, because cluster nodes often set `ip_nonlocal_bind`.
pub(crate) fn is_local(host: IpAddr) -> bool {
    let family = if host.is_ipv4() {
        libc::AF_INET
    } else {
        libc::AF_INET6
    };
    // SAFETY: all zeros is a valid `sockaddr_in6`, and each pointer is to a local variable of the
    // given size.
    keeping_errno(|| unsafe {
        let probe = direct!(SYS_socket(family, libc::SOCK_DGRAM | libc::SOCK_CLOEXEC));
        let is_local = match host {
            IpAddr::V4(host) => {
                // The kernel accepts this option only with the address of a local interface.
                let bytes = host.octets();
                direct!(SYS_setsockopt(
                    probe,
                    libc::IPPROTO_IP,
                    libc::IP_MULTICAST_IF,
                    bytes.as_ptr(),
                    bytes.len()
                )) == 0
            }
            // For a connection to a local address, the kernel chooses that same address as the
            // source.
            IpAddr::V6(ipv6) => {
                let mut peer: sockaddr_in6 = std::mem::zeroed();
                peer.sin6_family = family as u16;
                peer.sin6_addr.s6_addr = ipv6.octets();
                direct!(SYS_connect(probe, &raw const peer, size_of_val(&peer)));
                address_of(probe).is_some_and(|source| source.ip() == host)
            }
        };
        close(probe);
        is_local
    })
}
