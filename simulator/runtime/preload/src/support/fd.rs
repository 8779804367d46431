//! Descriptors.

use libc::c_int;

use crate::support::errno::keeping_errno;
use crate::support::kernel::direct;

/// Closes a descriptor and keeps `errno`.
pub(crate) fn close(fd: c_int) {
    // SAFETY: callers own the descriptor.
    keeping_errno(|| unsafe { direct!(SYS_close(fd)) });
}

/// The status of a descriptor; all zeros if it is closed.
pub(crate) fn status(fd: c_int) -> libc::stat {
    // SAFETY: stat is plain data, has the kernel's layout on all 64-bit CPUs, and is writable.
    unsafe {
        let mut status: libc::stat = std::mem::zeroed();
        direct!(SYS_fstat(fd, &raw mut status));
        status
    }
}

/// The inode of a socket; 0 if the descriptor is closed.
pub(crate) fn inode(socket: c_int) -> u32 {
    status(socket).st_ino as u32
}

pub(crate) fn iovec_of(bytes: &[u8]) -> libc::iovec {
    libc::iovec {
        iov_base: bytes.as_ptr().cast_mut().cast(),
        iov_len: bytes.len(),
    }
}

/// Sends a message with a descriptor.
pub(crate) fn send_with_descriptor(socket: c_int, bytes: &[u8], fd: c_int) -> bool {
    const FD_LEN: u32 = size_of::<c_int>() as u32;
    let mut part = iovec_of(bytes);
    let mut control = [0_u64; 4];
    // SAFETY: msghdr is plain data; `control` is aligned and has space for one descriptor.
    unsafe {
        let mut message: libc::msghdr = std::mem::zeroed();
        (message.msg_iov, message.msg_iovlen) = (&raw mut part, 1);
        message.msg_control = control.as_mut_ptr().cast();
        message.msg_controllen = libc::CMSG_SPACE(FD_LEN) as usize;
        let header = libc::CMSG_FIRSTHDR(&message);
        (*header).cmsg_len = libc::CMSG_LEN(FD_LEN) as usize;
        ((*header).cmsg_level, (*header).cmsg_type) = (libc::SOL_SOCKET, libc::SCM_RIGHTS);
        libc::CMSG_DATA(header).cast::<c_int>().write_unaligned(fd);
        direct!(SYS_sendmsg(socket, &raw const message, libc::MSG_NOSIGNAL)) >= 0
    }
}
