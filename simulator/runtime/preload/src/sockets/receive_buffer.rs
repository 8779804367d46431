//! Keeps the receive buffers large on a node's own network, where the kernel does not enlarge them.
//!
//! The simulated network makes a buffer seem small by narrowing its windows. If the kernel's buffer
//! shrank while the socket is connected, the kernel would drop data that it has invited.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use libc::{c_int, c_void, socklen_t};
use quorate_preload_protocol::tcp::{Occasion, RECEIVE_BUFFER};

use super::inet::peer_of;
use super::own_network::{is_simulated, report_connection, set_option};
use super::socket_timeouts::option;
use crate::support::fd::inode;

/// The option that says which sizes a program has set, and its bit for the receive buffer.
const SO_BUF_LOCK: c_int = 72;
const RECEIVE_LOCK: c_int = 2;

/// The inodes of some sockets, each with the size that the kernel has not got.
static REQUESTED: [AtomicU64; 256] = [const { AtomicU64::new(0) }; 256];

fn slot(inode: u32) -> &'static AtomicU64 {
    &REQUESTED[inode as usize % REQUESTED.len()]
}

/// Takes over a call of `setsockopt` that would shrink the buffer of a connected socket.
///
/// # Safety
///
/// `value` must be null or have `size` readable bytes.
pub(super) unsafe fn shrink(
    fd: c_int,
    level: c_int,
    name: c_int,
    value: *const c_void,
    size: socklen_t,
) -> Option<c_int> {
    let is_buffer =
        level == libc::SOL_SOCKET && [libc::SO_RCVBUF, libc::SO_RCVBUFFORCE].contains(&name);
    if !is_buffer || value.is_null() || (size as usize) < size_of::<c_int>() || !is_simulated(fd) {
        return None;
    }
    peer_of(fd)?;
    // SAFETY: the checks above leave a pointer to an integer. The kernel would double it.
    let wanted = unsafe { value.cast::<u32>().read_unaligned() }.saturating_mul(2);
    let (inode, is_smaller) = (inode(fd), wanted < option(fd, libc::SO_RCVBUF, 0));
    slot(inode).store(
        (u64::from(inode) << 32 | u64::from(wanted)) * u64::from(is_smaller),
        Relaxed,
    );
    report_connection(fd, Occasion::Resized(wanted));
    is_smaller.then_some(0)
}

/// Returns the size that [`shrink`] has kept from the kernel, if it still knows that.
pub(super) fn requested(fd: c_int) -> Option<u32> {
    let inode = inode(fd);
    let entry = slot(inode).load(Relaxed);
    (entry >> 32 == u64::from(inode)).then_some(entry as u32)
}

/// Returns whether the program has chosen the size of a socket's buffer, or waits for much data at
/// once. If the node's own `tcp_rmem` has made the buffer small, it first gets its full size.
pub(super) fn is_own(fd: c_int) -> bool {
    let (size, threshold) = (
        option(fd, libc::SO_RCVBUF, RECEIVE_BUFFER),
        option(fd, libc::SO_RCVLOWAT, 1),
    );
    if size < RECEIVE_BUFFER {
        // The kernel makes room for this threshold, unless the program has set `SO_RCVBUF`.
        for value in [RECEIVE_BUFFER as c_int, threshold] {
            set_option(fd, libc::SOL_SOCKET, libc::SO_RCVLOWAT, value);
        }
    }
    // Before Linux 5.14, each other size counts as the program's.
    let is_set = || option(fd, SO_BUF_LOCK, RECEIVE_LOCK) & RECEIVE_LOCK != 0;
    threshold > u16::MAX.into() || (size != RECEIVE_BUFFER && is_set())
}
