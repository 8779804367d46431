//! Implements `connect` for TCP in virtual time.
//!
//! The kernel repeats a lost SYN by the wall clock, and a blocking call would wait there unseen. So
//! each call first begins without blocking, and the simulator learns of the attempt.

use std::net::SocketAddr;

use libc::c_int;
use quorate_preload_protocol::reports::{Fact, Protocol};
use quorate_preload_protocol::tcp::Occasion;

use super::inet::{address_of, peer_of, protocol_of};
use super::own_network::{connection, describe, is_worth_reporting};
use super::socket_timeouts::{await_handshake, option, option_at};
use crate::descriptors::awaited;
use crate::limits::addresses::has_own_network;
use crate::limits::report::report;
use crate::processes::environment::has_filter;
use crate::support::errno::{errno, fail, keeping_errno, set_errno};
use crate::support::kernel::direct;
use crate::time::clock::Clock;
use crate::waits::sleep::sleep_until;
use crate::waits::unannounced;

/// Two states of TCP.
const SYN_SENT: u8 = 2;
const CLOSED: u8 = 7;
/// The virtual time in which the simulator frees a port.
const FREEING_NS: u64 = 1000;

/// Connects `fd` to `peer`, by calling `original` with a descriptor of the socket.
pub(super) fn connect(
    fd: c_int,
    peer: Option<SocketAddr>,
    original: impl Fn(c_int) -> c_int,
) -> c_int {
    // A seccomp filter may forbid `fcntl`.
    let is_followed = |_: &Clock| !has_filter() && protocol_of(fd) == Some(Protocol::Tcp);
    let (Some(peer), Some(clock)) = (peer, Clock::current().filter(is_followed)) else {
        let result = unannounced::call(|| original(fd));
        if has_filter() {
            describe(fd);
        }
        return result;
    };
    let reason = errno();
    let fcntl = |command: c_int, flags: c_int| {
        // SAFETY: these commands of `fcntl` take no pointers.
        keeping_errno(|| unsafe { direct!(SYS_fcntl(fd, command, flags)) })
    };
    let flags = fcntl(libc::F_GETFL, 0) as c_int;
    let blocks = flags & libc::O_NONBLOCK == 0;
    let begin = || {
        unannounced::call(|| {
            if !blocks {
                return original(fd);
            }
            fcntl(libc::F_SETFL, flags | libc::O_NONBLOCK);
            let result = original(fd);
            fcntl(libc::F_SETFL, flags);
            result
        })
    };

    let mut result = begin();
    if result < 0 && errno() == libc::EADDRNOTAVAIL && has_own_network() {
        connection(fd, peer, Occasion::PortTaken).map(|it| report(Fact::Connection(it)));
        sleep_until(clock, clock.now() + FREEING_NS);
        result = begin();
    }
    let error = errno();
    if result == 0 || ![libc::EINPROGRESS, libc::EALREADY].contains(&error) {
        return result;
    }
    if error == libc::EINPROGRESS {
        keeping_errno(|| report_attempt(fd));
    }
    if !blocks {
        return result;
    }
    set_errno(reason);
    let timed = awaited::holding(fd, |fd| {
        if !await_handshake(fd())? {
            return Some(if errno() == libc::EAGAIN {
                fail(error)
            } else {
                -1
            });
        }
        Some(if state(fd()) == CLOSED {
            give_up(fd())
        } else {
            original(fd())
        })
    });
    timed.unwrap_or_else(|| unannounced::call(|| original(fd)))
}

fn state(fd: c_int) -> u8 {
    // That is the first byte of `struct tcp_info`.
    option_at(fd, libc::IPPROTO_TCP, libc::TCP_INFO, 0)
}

/// Ends an attempt that has failed. After a `shutdown`, a further `connect` would begin a new one.
fn give_up(fd: c_int) -> c_int {
    let error = option(fd, libc::SO_ERROR, 0);
    let nowhere = libc::AF_UNSPEC as libc::sa_family_t;
    // SAFETY: the pointer is to a local variable of the given size.
    unsafe { direct!(SYS_connect(fd, &raw const nowhere, size_of_val(&nowhere))) };
    fail(if error == 0 {
        libc::ECONNABORTED
    } else {
        error
    })
}

fn report_attempt(fd: c_int) -> Option<bool> {
    // The program may have named the wildcard address, which stands for the node itself.
    let peer = peer_of(fd)?;
    // Within a node, the handshake is over when `connect` returns, unless the SYN is lost.
    let is_lost = || state(fd) == SYN_SENT;
    let attempt = || connection(fd, peer, Occasion::Connecting);
    if has_own_network() {
        (is_worth_reporting(fd, peer) || is_lost()).then_some(())?;
        return Some(report(Fact::Connection(attempt()?)));
    }
    let is_local =
        || peer.ip().is_loopback() || address_of(fd).is_some_and(|it| it.ip() == peer.ip());
    (is_lost() && is_local()).then_some(())?;
    Some(report(Fact::LostSyn(attempt()?)))
}
