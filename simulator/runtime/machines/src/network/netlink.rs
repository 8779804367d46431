//! Sends and receives the few messages of netlink(7) that the network needs.

use std::os::fd::{AsRawFd as _, OwnedFd};

use nix::errno::Errno;
use nix::sys::socket::{self, MsgFlags};

use super::bytes_at;

const HEADER: usize = size_of::<libc::nlmsghdr>();
const ATTRIBUTE_HEADER: usize = size_of::<libc::nlattr>();
/// The kernel fills no more of a buffer that is no larger.
const BUFFER: usize = 8192;

pub(super) struct Message<'a> {
    pub(super) kind: u16,
    /// The port of the socket whose request has caused the message, or 0.
    pub(super) port: u32,
    pub(super) body: &'a [u8],
}

pub(super) fn send(to: &OwnedFd, kind: u16, flags: i32, body: &[u8]) -> Result<(), Errno> {
    let length = (HEADER + body.len()) as u32;
    let flags = (flags | libc::NLM_F_REQUEST) as u16;
    let sequence_and_port = [0; 8];
    let message = [
        &length.to_ne_bytes()[..],
        &kind.to_ne_bytes(),
        &flags.to_ne_bytes(),
        &sequence_and_port,
        body,
    ];
    socket::send(to.as_raw_fd(), &message.concat(), MsgFlags::empty()).map(drop)
}

/// Passes the messages of the next datagram to `take`, without waiting. The kernel has answered a
/// request when `send` returns.
pub(super) fn receive(from: &OwnedFd, mut take: impl FnMut(Message<'_>)) -> Result<(), Errno> {
    let mut buffer = [0; BUFFER];
    let size = socket::recv(from.as_raw_fd(), &mut buffer, MsgFlags::MSG_DONTWAIT)?;
    let mut rest = &buffer[..size];
    while let Some((message, length)) = Message::first(rest) {
        take(message);
        rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
    }
    Ok(())
}

impl<'a> Message<'a> {
    fn first(bytes: &'a [u8]) -> Option<(Self, usize)> {
        let length = u32::from_ne_bytes(bytes_at(bytes, 0)?) as usize;
        let message = Self {
            kind: u16::from_ne_bytes(bytes_at(bytes, 4)?),
            port: u32::from_ne_bytes(bytes_at(bytes, 12)?),
            body: bytes.get(HEADER..length.min(bytes.len()))?,
        };
        Some((message, length))
    }

    /// Returns the result of the request if this message ends its answer.
    pub(super) fn ending(&self) -> Option<Result<(), Errno>> {
        [libc::NLMSG_ERROR, libc::NLMSG_DONE]
            .contains(&self.kind.into())
            .then(|| match bytes_at(self.body, 0).map(i32::from_ne_bytes) {
                Some(error @ ..0) => Err(Errno::from_raw(-error)),
                _ => Ok(()),
            })
    }
}

pub(super) fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = ATTRIBUTE_HEADER + value.len();
    let mut bytes = [&(length as u16).to_ne_bytes(), &kind.to_ne_bytes(), value].concat();
    bytes.resize(length.next_multiple_of(4), 0);
    bytes
}

/// Returns the type and the value of each attribute.
pub(super) fn attributes(mut bytes: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let length = usize::from(u16::from_ne_bytes(bytes_at(bytes, 0)?));
        let kind = u16::from_ne_bytes(bytes_at(bytes, 2)?) & libc::NLA_TYPE_MASK as u16;
        let value = bytes.get(ATTRIBUTE_HEADER..length)?;
        bytes = bytes.get(length.next_multiple_of(4)..).unwrap_or_default();
        Some((kind, value))
    })
}

pub(super) fn find_attribute(bytes: &[u8], kind: u16) -> Option<&[u8]> {
    attributes(bytes).find(|it| it.0 == kind).map(|it| it.1)
}
