//! Adapts the sockets on a node's own network: their ports repeat, and their timers run in virtual
//! time.
//!
//! The simulated network runs those timers, by the options that this module reports. The kernel gets
//! much higher values, so that its own timers do not expire first in a slow simulation.

use std::net::SocketAddr;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use libc::{c_int, c_void, sockaddr, sockaddr_in6, socklen_t, ssize_t};
use quorate_preload_protocol::reports::{Fact, Protocol};
use quorate_preload_protocol::tcp::{Connection, Occasion, Timeout, Timeouts};

use super::inet::{address_of, peer_of, protocol_of, raw_address_of};
use super::receive_buffer;
use super::socket_timeouts::{option, option_at};
use crate::limits::addresses::{has_own_network, has_used_own_network};
use crate::limits::cluster_file::TIMEOUTS;
use crate::limits::network::bind;
use crate::limits::report::report;
use crate::processes::environment::has_filter;
use crate::support::errno::{errno, fail, keeping_errno, set_errno};
use crate::support::fd::inode;
use crate::support::interpose::interpose;
use crate::support::kernel::direct;
use crate::support::text::Text;
use crate::time::clock::Clock;
use crate::time::ledger;

/// The kernel's default range of source ports.
const PORTS: Range<u64> = 32768..61000;
/// The number of ports to try before the kernel chooses.
const ATTEMPTS: usize = 100;

/// The options that the kernel gets raised: each with its highest value that needs this, and the
/// amount that is added.
const RAISED: [(c_int, c_int, c_int); 3] = [
    (libc::TCP_KEEPIDLE, 3600, 29_000),
    (libc::TCP_SYNCNT, 12, 100),
    (libc::TCP_USER_TIMEOUT, 3_600_000, 2_000_000_000),
];

/// The options that would only delay a connection or its data, by the wall clock.
const DELAYS: [(c_int, c_int); 4] = [
    (libc::IPPROTO_TCP, libc::TCP_CONGESTION),
    (libc::IPPROTO_TCP, libc::TCP_CORK),
    (libc::IPPROTO_TCP, libc::TCP_DEFER_ACCEPT),
    (libc::SOL_SOCKET, libc::SO_MAX_PACING_RATE),
];

/// The options of timers that the simulated network does not follow.
const UNMODELLED: [(c_int, &str); 4] = [
    (libc::TCP_LINGER2, "TCP_LINGER2"),
    (libc::TCP_THIN_LINEAR_TIMEOUTS, "TCP_THIN_LINEAR_TIMEOUTS"),
    (44, "TCP_RTO_MAX_MS"),
    (45, "TCP_RTO_MIN_US"),
];

/// The option of IPv4 and IPv6 with which iptables-legacy replaces a table.
const REPLACE_TABLE: c_int = 64;

/// Whether this process has ever set `SO_LINGER`.
static MAY_LINGER: AtomicBool = AtomicBool::new(false);

pub(super) fn is_simulated(fd: c_int) -> bool {
    Clock::current().is_some() && has_own_network() && protocol_of(fd) == Some(Protocol::Tcp)
}

/// Returns whether `setsockopt` must succeed without setting this option.
pub(crate) fn is_ignored(fd: c_int, level: c_int, name: c_int) -> bool {
    DELAYS.contains(&(level, name)) && is_simulated(fd)
}

/// Returns for how many seconds a `close` of `fd` may wait for the network, unless that is 0.
pub(crate) fn linger_of(fd: c_int) -> Option<u32> {
    if !MAY_LINGER.load(Relaxed) || !is_simulated(fd) {
        return None;
    }
    let [is_on, seconds] = option(fd, libc::SO_LINGER, [0_u32; 2]);
    (is_on != 0 && seconds > 0).then_some(seconds)
}

/// Tells the network how long the `close` of `fd` that follows may take.
pub(crate) fn report_linger(fd: c_int) -> Option<bool> {
    report_connection(fd, Occasion::Lingering(linger_of(fd)?))
}

/// Returns the value that the program has set, given the kernel's.
fn lowered(name: c_int, value: c_int) -> c_int {
    let rule = RAISED.into_iter().find(|it| it.0 == name);
    let rule = rule.filter(|(_, limit, added)| (added + 1..=added + limit).contains(&value));
    rule.map_or(value, |(.., added)| value - added)
}

/// Returns an option of TCP as the program or its node has set it, and raises the kernel's value if
/// that has yet to be done.
fn raised_option(fd: c_int, name: c_int) -> u32 {
    let value = option_at(fd, libc::IPPROTO_TCP, name, 0);
    let rule = RAISED
        .into_iter()
        .find(|it| it.0 == name && (1..=it.1).contains(&value));
    if let Some((.., added)) = rule
        && Clock::current().is_some()
        && has_own_network()
    {
        set_option(fd, libc::IPPROTO_TCP, name, value + added);
    }
    lowered(name, value) as u32
}

/// Binds a socket to `address` with the run's next source port, because the kernel would choose one
/// at random. Returns `None` if that is left to the kernel.
pub(crate) fn bind_next_port(
    fd: c_int,
    (mut address, len): (sockaddr_in6, socklen_t),
) -> Option<()> {
    let (_, ledger) = ledger::writable()?;
    // An IPv4 address has its port at the same place.
    if address.sin6_port != 0 || protocol_of(fd).is_none() {
        return None;
    }
    let original = bind::original()?;
    keeping_errno(|| {
        for _ in 0..ATTEMPTS {
            let port = PORTS.start + ledger.ports.fetch_add(1, Relaxed) % (PORTS.end - PORTS.start);
            address.sin6_port = (port as u16).to_be();
            // SAFETY: the caller limits `len` to the size of `address`.
            let is_bound = unsafe { original(fd, (&raw const address).cast(), len) } == 0;
            if is_bound || errno() != libc::EADDRINUSE {
                return is_bound.then_some(());
            }
        }
        None
    })
}

/// Implements `bind` for an address without a port, like [`bind_next_port`].
///
/// # Safety
///
/// `address` must have `len` readable bytes.
pub(crate) unsafe fn bind_any_port(
    fd: c_int,
    address: *const sockaddr,
    len: socklen_t,
) -> Option<()> {
    let len = len.min(size_of::<sockaddr_in6>() as socklen_t);
    // SAFETY: all zeros is a valid `sockaddr_in6`, which has room for the `len` bytes.
    let copy = unsafe {
        let mut copy: sockaddr_in6 = std::mem::zeroed();
        address
            .cast::<u8>()
            .copy_to((&raw mut copy).cast(), len as usize);
        copy
    };
    bind_next_port(fd, (copy, len))
}

/// Gives a socket that is about to connect or send its port. A seccomp filter may forbid `bind`.
pub(crate) fn before_sending(fd: c_int) {
    let own = raw_address_of(fd);
    if own.0.sin6_port == 0 && !has_filter() {
        bind_next_port(fd, own);
    }
}

/// Returns whether the simulator runs a timer for a socket that has connected to `peer`.
pub(super) fn is_worth_reporting(fd: c_int, peer: SocketAddr) -> bool {
    !peer.ip().is_loopback() || option_at(fd, libc::IPPROTO_TCP, libc::TCP_USER_TIMEOUT, 0) != 0
}

/// Returns what the simulator must know of a TCP socket.
pub(super) fn connection(fd: c_int, peer: SocketAddr, occasion: Occasion) -> Option<Connection> {
    let value = |name| raised_option(fd, name);
    let mut timeouts = Timeouts {
        user_timeout: value(libc::TCP_USER_TIMEOUT),
        syn_retries: value(libc::TCP_SYNCNT),
        ..Timeouts::DEFAULT
    };
    if option(fd, libc::SO_KEEPALIVE, 0) != 0 {
        timeouts.idle = value(libc::TCP_KEEPIDLE);
        timeouts.interval = value(libc::TCP_KEEPINTVL);
        timeouts.probes = value(libc::TCP_KEEPCNT);
    }
    Some(Connection {
        inode: inode(fd),
        own: address_of(fd)?,
        peer,
        timeouts,
        has_own_buffer: has_own_network() && receive_buffer::is_own(fd),
        occasion,
    })
}

pub(super) fn report_connection(fd: c_int, occasion: Occasion) -> Option<bool> {
    protocol_of(fd).filter(|it| *it == Protocol::Tcp)?;
    let peer = peer_of(fd).filter(|peer| is_worth_reporting(fd, *peer))?;
    Some(report(Fact::Connection(connection(fd, peer, occasion)?)))
}

/// Reports the options of a socket that is new or has changed, if it has a peer. Returns `fd`.
pub(crate) fn describe(fd: c_int) -> c_int {
    if fd >= 0 && has_own_network() {
        report_connection(fd, Occasion::Options);
    }
    fd
}

/// Follows a call of `setsockopt`, and returns its `result`.
pub(crate) fn after_setting(fd: c_int, level: c_int, name: c_int, result: c_int) -> c_int {
    if (level, name) == (libc::SOL_SOCKET, libc::SO_LINGER) && has_own_network() {
        MAY_LINGER.store(true, Relaxed);
    }
    let fact = match level {
        libc::IPPROTO_IP | libc::IPPROTO_IPV6 => (name == REPLACE_TABLE).then_some(Fact::Firewall),
        libc::IPPROTO_TCP => {
            let is_set = |it: &(c_int, _)| it.0 == name && option_at(fd, level, name, 0) > 0;
            UNMODELLED
                .into_iter()
                .find(is_set)
                .map(|(_, name)| Fact::TimerOption(name))
        }
        _ => None,
    };
    if let Some(fact) = fact
        && result == 0
        && has_own_network()
    {
        report(fact);
    }
    let is_reported = match level {
        libc::SOL_SOCKET => [libc::SO_KEEPALIVE, libc::SO_RCVLOWAT].contains(&name),
        libc::IPPROTO_TCP => {
            RAISED.iter().any(|it| it.0 == name)
                || [libc::TCP_KEEPINTVL, libc::TCP_KEEPCNT].contains(&name)
        }
        _ => false,
    };
    if result == 0 && is_reported && has_own_network() {
        if level == libc::IPPROTO_TCP {
            raised_option(fd, name);
        }
        describe(fd);
    }
    result
}

pub(super) fn set_option(fd: c_int, level: c_int, name: c_int, value: c_int) {
    let (value, size) = (&raw const value, size_of::<c_int>());
    // SAFETY: the pointer is to a local variable of the given size.
    keeping_errno(|| unsafe { direct!(SYS_setsockopt(fd, level, name, value, size)) });
}

/// Follows a call that has sent with `flags`, and returns its `result`.
pub(crate) fn after_sending(fd: c_int, flags: c_int, result: ssize_t) -> ssize_t {
    if result > 0 && flags & libc::MSG_MORE != 0 && has_used_own_network() && is_simulated(fd) {
        // This sends what the kernel would hold back by the wall clock.
        set_option(fd, libc::IPPROTO_TCP, libc::TCP_NODELAY, 1);
    }
    if flags & libc::MSG_FASTOPEN != 0 {
        describe(fd);
    }
    explain(fd, result)
}

/// Returns the error of a timeout if the network has ended a socket for that reason, or else `error`.
fn cause_of(fd: c_int, error: c_int) -> c_int {
    if ![libc::ECONNRESET, libc::ECONNREFUSED, libc::ECONNABORTED].contains(&error)
        || has_filter()
        || !has_own_network()
    {
        return error;
    }
    let inode = inode(fd);
    let lines = [false, true].map(|is_unroutable| {
        Text::new(format_args!(
            "{}",
            Timeout {
                inode,
                is_unroutable
            }
        ))
    });
    let place = |line: &[u8]| lines.iter().position(|it| it.as_str().as_bytes() == line);
    match TIMEOUTS.find(place) {
        // Linux reports the last error that ICMP has brought, which the socket still has.
        Ok(Some(0)) => Some(option(fd, libc::SO_ERROR, 0))
            .filter(|it| *it != 0)
            .unwrap_or(libc::ETIMEDOUT),
        Ok(Some(_)) => libc::ENETUNREACH,
        _ => error,
    }
}

/// Corrects `errno` if a call on `fd` has failed because of a timer. Returns the call's `result`.
pub(crate) fn explain<R: PartialOrd + Default>(fd: c_int, result: R) -> R {
    if result < R::default() {
        set_errno(cause_of(fd, errno()));
    }
    result
}

interpose! {
    missing fail(libc::ENOSYS);

    fn getsockopt(fd: c_int, level: c_int, name: c_int, value: *mut c_void, size: *mut socklen_t) -> c_int {
        let is_error = (level, name) == (libc::SOL_SOCKET, libc::SO_ERROR);
        let is_raised = level == libc::IPPROTO_TCP && RAISED.iter().any(|it| it.0 == name) && has_own_network();
        let is_buffer = (level, name) == (libc::SOL_SOCKET, libc::SO_RCVBUF) && has_used_own_network();
        if !is_error && !is_raised && !is_buffer {
            return None;
        }
        let original = getsockopt::original()?;
        // SAFETY: the program's arguments are valid for the original, which has written `size` bytes
        // if it has succeeded.
        unsafe {
            let result = original(fd, level, name, value, size);
            if result == 0 && *size as usize == size_of::<c_int>() {
                let kernel = value.cast::<c_int>().read_unaligned();
                let shown = if is_error {
                    cause_of(fd, kernel)
                } else if is_buffer {
                    receive_buffer::requested(fd).map_or(kernel, |it| it as c_int)
                } else {
                    lowered(name, kernel)
                };
                value.cast::<c_int>().write_unaligned(shown);
            }
            Some(result)
        }
    }
}
