//! Connects to the sockets, and opens the files, of the simulated node that `QUORATE_RUN_DIR` names
//! and of its cluster.
//!
//! The cluster's directory is the parent of the node's directory. A directory is trusted only if
//! nobody but this user or root can create a socket in it.

use std::ffi::CStr;
use std::mem::offset_of;

use libc::{c_int, sockaddr_un, socklen_t};
use quorate_preload_protocol::programs::PUBLIC;

use crate::support::errno::{errno, fail, set_errno};
use crate::support::fd::{close, status};
use crate::support::kernel::direct;

pub(crate) const PATH_OFFSET: usize = offset_of!(sockaddr_un, sun_path);
/// The capacity of the path in a `sockaddr_un`, including its NUL.
pub(crate) const PATH_LEN: usize = size_of::<sockaddr_un>() - PATH_OFFSET;

/// Opens the node's directory `dir`, or the cluster's directory if `parent` is true. Returns -1 and
/// sets `errno` if that fails, or if the directory is not trusted.
fn open_dir(dir: &CStr, parent: bool) -> c_int {
    let flags = libc::O_PATH | libc::O_DIRECTORY | libc::O_CLOEXEC;
    // SAFETY: `dir` is a NUL-terminated string.
    let mut handle = unsafe { direct!(SYS_openat(libc::AT_FDCWD, dir.as_ptr(), flags)) };
    if parent && handle >= 0 {
        // SAFETY: the path is a NUL-terminated literal, and `handle` was opened above.
        let above = unsafe { direct!(SYS_openat(handle, c"..".as_ptr(), flags)) };
        close(handle);
        handle = above;
    }
    if handle >= 0 && !is_trusted(handle) {
        close(handle);
        return fail(libc::EACCES);
    }
    handle
}

/// Opens the file `name` in the cluster's directory, given the node's directory `dir`. Returns -1
/// if that fails.
pub(crate) fn open_in_cluster(dir: &CStr, name: &str, flags: c_int) -> c_int {
    let mut cluster = open_dir(dir, true);
    if cluster < 0 && errno() == libc::EACCES {
        cluster = open_dir(PUBLIC, false);
        set_errno(libc::EACCES);
    }
    if cluster < 0 {
        return cluster;
    }
    let mut path = [0; 32];
    path[..31]
        .iter_mut()
        .zip(name.bytes())
        .for_each(|(to, from)| *to = from);
    let flags = flags | libc::O_CLOEXEC | libc::O_NOFOLLOW;
    // SAFETY: the last byte of `path` stays NUL, and `cluster` was opened above.
    let file = unsafe { direct!(SYS_openat(cluster, path.as_ptr(), flags, 0o600)) };
    close(cluster);
    file
}

/// Connects `fd` to the socket `name` in the node's directory, or in the cluster's directory if
/// `parent` is true. A missing socket gives `ECONNREFUSED`, as it would for an abstract socket.
pub(crate) fn connect(fd: c_int, dir: &CStr, parent: bool, name: &[u8]) -> c_int {
    let refused = |reason| match reason {
        libc::ENOENT => libc::ECONNREFUSED,
        other => other,
    };
    let handle = open_dir(dir, parent);
    if handle < 0 && parent && errno() == libc::EACCES && connect(fd, PUBLIC, false, name) == 0 {
        return 0;
    } else if handle < 0 {
        return fail(refused(errno()));
    }
    let connected = connect_below(fd, dir, handle, parent, name);
    close(handle);
    if connected < 0 {
        return fail(refused(errno()));
    }
    connected
}

/// Returns whether only this user or root can create a socket in the open directory `dir`.
fn is_trusted(dir: c_int) -> bool {
    let meta = status(dir);
    // SAFETY: `geteuid` takes no pointers. The direct call returns the kernel's value, like
    // `status`, even under fakeroot.
    let own = unsafe { direct!(SYS_geteuid(0)) } as libc::uid_t;
    // `status` gives all zeros after an error. 0o022 are the write bits of the group and of others.
    let is_open = meta.st_mode != 0;
    is_open && (meta.st_uid == 0 || meta.st_uid == own) && meta.st_mode & 0o022 == 0
}

/// Connects `fd` to the socket `name` in the directory that is open as `handle`. If the directory's
/// path is too long for a socket address, the address goes through `/proc`.
fn connect_below(fd: c_int, dir: &CStr, handle: c_int, parent: bool, name: &[u8]) -> c_int {
    let mut path = SocketPath {
        // SAFETY: `sockaddr_un` consists of integers, so all zeros is a valid value.
        address: unsafe { std::mem::zeroed() },
        len: 0,
    };
    path.address.sun_family = libc::AF_UNIX as libc::sa_family_t;
    let above: &[u8] = if parent { b"/.." } else { b"" };
    if dir.count_bytes() + above.len() + 1 + name.len() < PATH_LEN {
        path.push(dir.to_bytes());
        path.push(above);
    } else {
        path.push(b"/proc/thread-self/fd/");
        path.push_number(handle as u32);
    }
    path.push(b"/");
    path.push(name);
    let len = PATH_OFFSET + path.len + 1;
    let address = std::ptr::from_ref(&path.address).cast();
    let Some(connect) = crate::sockets::connect::connect::original() else {
        return fail(libc::ENOSYS);
    };
    // SAFETY: the address is initialized, and has at least `len` bytes.
    unsafe { connect(fd, address, len as socklen_t) }
}

/// The address of a Unix socket while its path is being built.
struct SocketPath {
    address: sockaddr_un,
    len: usize,
}

impl SocketPath {
    /// Appends bytes to the path. Bytes that do not fit are dropped, but callers stay within the
    /// capacity.
    fn push(&mut self, bytes: &[u8]) {
        let room = &mut self.address.sun_path[self.len..PATH_LEN - 1];
        for (slot, byte) in room.iter_mut().zip(bytes) {
            *slot = *byte as libc::c_char;
            self.len += 1;
        }
    }

    fn push_number(&mut self, number: u32) {
        if number >= 10 {
            self.push_number(number / 10);
        }
        self.push(&[b'0' + (number % 10) as u8]);
    }
}
