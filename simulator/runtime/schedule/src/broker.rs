//! Receives file descriptors from programs over Unix sockets. For example, a program that cannot
//! reach the clock's socket after `chroot` passes new connections over a
//! [broker connection](quorate_preload_protocol::BROKER) that it opened earlier.

use std::io::IoSliceMut;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;

use rustix::io::{Errno, ioctl_fionbio};
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};

/// The size of a message received on a Unix socket, with the descriptor and the sender's pid from
/// its ancillary data.
#[derive(Default)]
pub(crate) struct Message {
    pub(crate) size: usize,
    pub(crate) descriptor: Option<OwnedFd>,
    pub(crate) sender: Option<u32>,
}

impl Message {
    pub(crate) fn receive(socket: &OwnedFd, bytes: &mut [u8]) -> Result<Self, Errno> {
        let mut space =
            [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1), ScmCredentials(1))];
        let mut control = RecvAncillaryBuffer::new(&mut space);
        let parts = &mut [IoSliceMut::new(bytes)];
        let mut message = Self {
            size: recvmsg(socket, parts, &mut control, RecvFlags::CMSG_CLOEXEC)?.bytes,
            ..Self::default()
        };
        for part in control.drain() {
            match part {
                RecvAncillaryMessage::ScmRights(mut all) => message.descriptor = all.next(),
                RecvAncillaryMessage::ScmCredentials(sender) => {
                    message.sender = sender.pid.as_raw_nonzero().get().try_into().ok()
                }
                _ => {}
            }
        }
        Ok(message)
    }
}

/// Receives a new connection to the virtual clock, which a program has passed over `broker`, and
/// makes it non-blocking. After an error other than `EAGAIN` or `EINTR`, the caller closes
/// `broker`.
pub(crate) fn receive(broker: &OwnedFd) -> Result<OwnedFd, Errno> {
    // A message without a descriptor, as at the end of the stream, counts as a broken pipe.
    let connection = Message::receive(broker, &mut [0])?
        .descriptor
        .ok_or(Errno::PIPE)?;
    // Only the failure matters: it rejects a passed descriptor that has no peer's credentials.
    rustix::net::sockopt::socket_peercred(&connection)?;
    ioctl_fionbio(&connection, true)?;
    Ok(connection)
}
