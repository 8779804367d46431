//! Operations on file descriptors for the library's own use. They make direct system calls, so
//! neither this library's interposed functions nor a sanitizer sees them.

use libc::c_int;

use crate::support::errno::keeping_errno;
use crate::support::kernel::direct;

/// Closes a descriptor, and leaves `errno` unchanged.
pub(crate) fn close(fd: c_int) {
    // SAFETY: `close` takes no pointers, and callers own the descriptor.
    keeping_errno(|| unsafe { direct!(SYS_close(fd)) });
}

/// Returns what `fstat` says about a descriptor, or all zeros if the descriptor is closed.
pub(crate) fn status(fd: c_int) -> libc::stat {
    // SAFETY: all zeros is a valid `stat`, and the struct has the kernel's layout on all 64-bit
    // CPUs.
    unsafe {
        let mut status: libc::stat = std::mem::zeroed();
        direct!(SYS_fstat(fd, &raw mut status));
        status
    }
}

/// Returns the lower 32 bits of a descriptor's inode number, or 0 if the descriptor is closed.
pub(crate) fn inode(socket: c_int) -> u32 {
    status(socket).st_ino as u32
}

/// Returns an `iovec` for a call that only reads `bytes`. The compiler does not check that `bytes`
/// outlives the result, so never pass a temporary.
pub(crate) fn iovec_of(bytes: &[u8]) -> libc::iovec {
    libc::iovec {
        iov_base: bytes.as_ptr().cast_mut().cast(),
        iov_len: bytes.len(),
    }
}

/// Sends `bytes` on a Unix socket, with `fd` attached as `SCM_RIGHTS`. Returns whether that
/// succeeded.
pub(crate) fn send_with_descriptor(socket: c_int, bytes: &[u8], fd: c_int) -> bool {
    const FD_LEN: u32 = size_of::<c_int>() as u32;
    let mut part = iovec_of(bytes);
    let mut control = [0_u64; 4];
    // SAFETY: all zeros is a valid `msghdr`. `control` is aligned and has space for one descriptor,
    // and all buffers outlive the call.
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
