//! Receives descriptors from programs, such as the connections that they pass over a [broker connection](quorate_clock::BROKER).

use std::io::IoSliceMut;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;

use rustix::io::{Errno, ioctl_fionbio};
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};

/// A message, with what the kernel has passed beside it.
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

/// The next connection, which does not block. An error other than `EAGAIN` ends the broker connection.
pub(crate) fn receive(broker: &OwnedFd) -> Result<OwnedFd, Errno> {
    let connection = Message::receive(broker, &mut [0])?
        .descriptor
        .ok_or(Errno::PIPE)?;
    rustix::net::sockopt::socket_peercred(&connection)?;
    ioctl_fionbio(&connection, true)?;
    Ok(connection)
}
