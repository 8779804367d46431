//! Keeps a program in virtual time after it has changed its user or its root directory.
//!
//! Such a program can no longer reach the simulator's socket in the cluster's directory. So before
//! the change, the library maps the clock and opens a [broker
//! connection](quorate_preload_protocol::BROKER). For each later connection it creates a socket
//! pair, and passes one end to the simulator through the broker connection.

use libc::{c_char, c_int, uid_t};
use quorate_preload_protocol::BROKER;

use crate::descriptors::private::PrivateFd;
use crate::scheduling::connection;
use crate::support::errno::{errno, fail, set_errno};
use crate::support::fd::{close, send_with_descriptor};
use crate::support::interpose::interpose;
use crate::support::kernel::direct;
use crate::time::clock::Clock;

const KIND: c_int = libc::SOCK_SEQPACKET | libc::SOCK_CLOEXEC;

/// The broker connection, which `prepare` opens.
pub(crate) static CONNECTION: PrivateFd = PrivateFd::new();

/// Opens the cluster's files and the broker connection. Call this before `setuid`, `chroot` or
/// another call that may make the cluster's directory unreachable. Leaves `errno` unchanged.
/// Returns `None`, so that the original is called.
pub(crate) fn prepare() -> Option<c_int> {
    crate::limits::cluster_file::keep_all();
    let clock = Clock::current()?;
    let reason = errno();
    let is_missing = CONNECTION.get().is_none();
    if let Some(socket) = is_missing.then(|| connection::open(clock)).flatten() {
        let socket = CONNECTION.set(socket);
        let (start, size) = (BROKER.as_ptr(), BROKER.len());
        // SAFETY: `start` and `size` describe the constant `BROKER`.
        unsafe { direct!(SYS_sendto(socket, start, size, libc::MSG_NOSIGNAL)) };
    }
    set_errno(reason);
    None
}

/// Replaces `socket` by one end of a socket pair, and sends the other end through the broker
/// connection. Returns whether that succeeded. Leaves `errno` unchanged.
pub(crate) fn connect(socket: c_int) -> bool {
    let reason = errno();
    let mut ends = [0; 2];
    let connected = CONNECTION.get().is_some_and(|broker| {
        // SAFETY: `ends` has room for two descriptors, and the caller owns `socket`, which `dup3`
        // replaces.
        unsafe {
            if libc::socketpair(libc::AF_UNIX, KIND, 0, ends.as_mut_ptr()) < 0 {
                return false;
            }
            let connected = send_with_descriptor(broker, BROKER, ends[0])
                && libc::dup3(ends[1], socket, libc::O_CLOEXEC) >= 0;
            ends.into_iter().for_each(close);
            connected
        }
    });
    set_errno(reason);
    connected
}

/// Defines replacements for the functions after which the cluster's directory may be out of reach.
macro_rules! interpose_changes {
    ($($name:ident($($argument:ident: $type:ty),*);)*) => {
        interpose! {
            missing fail(libc::ENOSYS);
            $(fn $name($($argument: $type),*) -> c_int {
                prepare()
            })*
        }
    };
}

interpose_changes! {
    chroot(path: *const c_char);
    pivot_root(new: *const c_char, old: *const c_char);
    setns(fd: c_int, kind: c_int);
    setuid(user: uid_t);
    seteuid(effective: uid_t);
    setreuid(real: uid_t, effective: uid_t);
    setresuid(real: uid_t, effective: uid_t, saved: uid_t);
    setfsuid(user: uid_t);
}
