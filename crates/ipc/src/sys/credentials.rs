//! The credentials that the kernel attaches to a message.

use super::Transfer;
use crate::error::Error;
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd};

/// The process id and the *real* user and group ids of a message's sender, attested by the kernel.
/// Corosync authorizes its clients by these ids too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(C)]
pub struct Credentials {
    /// The process id, or 0 if the sender is not in the receiver's pid namespace or below it.
    pub pid: i32,
    /// The real user id.
    pub uid: u32,
    /// The real group id. Supplementary groups are not transmitted.
    pub gid: u32,
}

/// A buffer for the ancillary data of `recvmsg`. The buffer has room for only one set of
/// credentials, so that the kernel drops any descriptors that a client attaches.
#[repr(C, align(8))]
struct ControlBuffer([u8; CONTROL_LEN]);

// SAFETY: CMSG_SPACE only computes a size, and accesses no memory.
const CONTROL_LEN: usize =
    unsafe { libc::CMSG_SPACE(size_of::<Credentials>() as libc::c_uint) } as usize;

/// Receives from a socket without blocking. Also returns the sender's credentials, which the kernel
/// attaches if the socket has `SO_PASSCRED` set.
pub(crate) fn recv_with_credentials(
    fd: BorrowedFd<'_>,
    buffer: &mut [u8],
) -> Result<(Transfer, Option<Credentials>), Error> {
    let mut control = ControlBuffer([0; CONTROL_LEN]);
    let mut part = libc::iovec {
        iov_base: buffer.as_mut_ptr().cast(),
        iov_len: buffer.len(),
    };
    // SAFETY: msghdr is plain data; all zeros is a valid value.
    let mut message: libc::msghdr = unsafe { std::mem::zeroed() };
    message.msg_iov = &mut part;
    message.msg_iovlen = 1;
    message.msg_control = control.0.as_mut_ptr().cast();
    message.msg_controllen = CONTROL_LEN;
    // SAFETY: the message names a writable buffer and a writable, aligned control area, with their
    // lengths.
    let n = unsafe { libc::recvmsg(fd.as_raw_fd(), &mut message, libc::MSG_DONTWAIT) };
    let Ok(n) = usize::try_from(n) else {
        let error = io::Error::last_os_error();
        return match error.raw_os_error() {
            Some(libc::EAGAIN | libc::EINTR) => Ok((Transfer::WouldBlock, None)),
            _ => Err(Error::system("recvmsg", error)),
        };
    };
    // SAFETY: the kernel has set the control length to what it has written, and the header is
    // checked before the data behind it is read.
    let credentials = unsafe {
        let header = libc::CMSG_FIRSTHDR(&message);
        let length = libc::CMSG_LEN(size_of::<Credentials>() as libc::c_uint) as usize;
        if !header.is_null()
            && (*header).cmsg_level == libc::SOL_SOCKET
            && (*header).cmsg_type == libc::SCM_CREDENTIALS
            && (*header).cmsg_len >= length as _
        {
            Some(
                libc::CMSG_DATA(header)
                    .cast::<Credentials>()
                    .read_unaligned(),
            )
        } else {
            None
        }
    };
    Ok((Transfer::Done(n), credentials))
}
