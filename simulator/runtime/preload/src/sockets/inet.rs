//! Asks the kernel about sockets and addresses of IPv4 and IPv6. All functions keep `errno`.

use std::net::{IpAddr, SocketAddr};

use libc::{c_int, sockaddr, sockaddr_in, sockaddr_in6, socklen_t};
use quorate_preload_protocol::reports::Protocol;

use crate::support::fd::close;
use super::socket_timeouts::option;
use crate::support::errno::{errno, keeping_errno};
use crate::support::kernel::direct;

/// The address, if it is one of IPv4 or IPv6. An IPv4 address loses its IPv6 form.
///
/// # Safety
///
/// `address` is null or has `len` readable bytes.
pub(crate) unsafe fn parse(address: *const sockaddr, len: socklen_t) -> Option<SocketAddr> {
    if address.is_null() || (len as usize) < size_of::<sockaddr_in>() {
        return None;
    }
    // SAFETY: by the contract.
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

/// Whether the kernel would refuse this pointer with `EFAULT`. The question is a futex operation
/// that wakes nobody, because nearly every seccomp filter permits futexes.
pub(crate) fn is_unmapped(address: *const sockaddr) -> bool {
    const COMPARE: c_int = libc::FUTEX_CMP_REQUEUE | libc::FUTEX_PRIVATE_FLAG;
    let word = address.addr() & !3;
    // SAFETY: the kernel only reads the word.
    keeping_errno(|| unsafe { direct!(SYS_futex(word, COMPARE, 0, 0, word, 0)) } < 0 && errno() == libc::EFAULT)
}

pub(crate) fn protocol_of(fd: c_int) -> Option<Protocol> {
    match option(fd, libc::SO_PROTOCOL, 0) {
        libc::IPPROTO_TCP => Some(Protocol::Tcp),
        libc::IPPROTO_UDP => Some(Protocol::Udp),
        _ => None,
    }
}

/// The address to which a socket is bound.
pub(crate) fn address_of(fd: c_int) -> Option<SocketAddr> {
    let (address, len) = raw_address_of(fd);
    // SAFETY: a local variable of at least this size.
    unsafe { parse((&raw const address).cast(), len) }
}

/// As [`address_of`], with its length. The port is at the same place for IPv4.
pub(crate) fn raw_address_of(fd: c_int) -> (sockaddr_in6, socklen_t) {
    const SIZE: socklen_t = size_of::<sockaddr_in6>() as socklen_t;
    // SAFETY: the address is plain data, and a local variable of this size.
    keeping_errno(|| unsafe {
        let mut address: sockaddr_in6 = std::mem::zeroed();
        let mut len = SIZE;
        direct!(SYS_getsockname(fd, &raw mut address, &raw mut len));
        (address, len.min(SIZE))
    })
}

/// Whether an interface of this machine has the address. Nothing is sent. A `bind` would not tell,
/// because cluster nodes often set `ip_nonlocal_bind`.
pub(crate) fn is_local(host: IpAddr) -> bool {
    let family = if host.is_ipv4() {
        libc::AF_INET
    } else {
        libc::AF_INET6
    };
    // SAFETY: the addresses are plain data, and local variables of these sizes.
    keeping_errno(|| unsafe {
        let probe = direct!(SYS_socket(family, libc::SOCK_DGRAM | libc::SOCK_CLOEXEC));
        let is_local = match host {
            IpAddr::V4(host) => {
                let bytes = host.octets();
                direct!(SYS_setsockopt(
                    probe,
                    libc::IPPROTO_IP,
                    libc::IP_MULTICAST_IF,
                    bytes.as_ptr(),
                    bytes.len()
                )) == 0
            }
            // The kernel chooses a local address as the source for itself.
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
