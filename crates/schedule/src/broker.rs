//! Receives the connections that programs pass over a [broker connection](quorate_clock::BROKER).

use std::io::IoSliceMut;
use std::mem::MaybeUninit;
use std::os::fd::OwnedFd;

use rustix::io::{Errno, ioctl_fionbio};
use rustix::net::{RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, recvmsg};

/// The next connection, which does not block. An error other than `EAGAIN` ends the broker connection.
pub(crate) fn receive(broker: &OwnedFd) -> Result<OwnedFd, Errno> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    recvmsg(
        broker,
        &mut [IoSliceMut::new(&mut [0])],
        &mut control,
        RecvFlags::CMSG_CLOEXEC,
    )?;
    let Some(RecvAncillaryMessage::ScmRights(mut sockets)) = control.drain().next() else {
        return Err(Errno::PIPE);
    };
    let connection = sockets.next().ok_or(Errno::PIPE)?;
    rustix::net::sockopt::socket_peercred(&connection)?;
    ioctl_fionbio(&connection, true)?;
    Ok(connection)
}
