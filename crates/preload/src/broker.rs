//! Keeps a program in virtual time after it has changed its user or its root directory.
//!
//! Such a program can no longer reach the cluster's directory. So before the change it maps the clock and opens a
//! [broker connection](quorate_clock::BROKER), through which it passes its later connections.

use std::sync::atomic::{AtomicU64, Ordering};

use libc::{c_char, c_int, uid_t};
use quorate_clock::{BROKER, SOCKET};

use crate::cleanup::without_cancellation;
use crate::clock::Clock;
use crate::environment::run_dir;
use crate::errno::{errno, fail, set_errno};
use crate::node_socket::{self, close, inode, send_with_descriptor};
use crate::original::interpose;

/// The lowest descriptor for the connection, which programs do not expect to be in use.
const HIGH: c_int = 250;

const KIND: c_int = libc::SOCK_SEQPACKET | libc::SOCK_CLOEXEC;

/// The inode of the connection in the upper half and its descriptor in the lower one, or 0.
static CONNECTION: AtomicU64 = AtomicU64::new(0);

/// The connection, unless the program has closed it.
fn connection() -> Option<c_int> {
    let both = CONNECTION.load(Ordering::Relaxed);
    (both != 0 && inode(both as c_int) == (both >> 32) as u32).then_some(both as c_int)
}

/// Opens the connection if there is none. Keeps `errno`, and returns `None` so that the original is called.
pub(crate) fn prepare() -> Option<c_int> {
    let (dir, reason) = (Clock::current().and(run_dir())?, errno());
    // SAFETY: the message is a constant of this size; the other calls take no pointers.
    without_cancellation(|| unsafe {
        if connection().is_some() {
            return;
        }
        let socket = libc::socket(libc::AF_UNIX, KIND, 0);
        if node_socket::connect(socket, dir, true, SOCKET.as_bytes()) == 0
            && libc::send(
                socket,
                BROKER.as_ptr().cast(),
                BROKER.len(),
                libc::MSG_NOSIGNAL,
            ) >= 0
        {
            let high = libc::fcntl(socket, libc::F_DUPFD_CLOEXEC, HIGH);
            CONNECTION.store(
                u64::from(inode(high)) << 32 | u64::from(high as u32),
                Ordering::Relaxed,
            );
        }
        close(socket);
    });
    set_errno(reason);
    None
}

/// Replaces a socket by a connection to the simulation. Keeps `errno`.
pub(crate) fn connect(socket: c_int) -> bool {
    let (reason, mut ends) = (errno(), [0; 2]);
    let connected = connection().is_some_and(|broker| {
        // SAFETY: the array has two descriptors; the socket belongs to the caller.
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
