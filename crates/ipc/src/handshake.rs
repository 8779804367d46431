//! The first two messages on a connection's socket: the client's request to connect, and the
//! daemon's response, which names the shared files.

use crate::header::{AUTHENTICATE, RequestHeader, ResponseHeader};
use crate::side_channels::CallbackSet;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The length of each path field of a [`ConnectionResponse`], including the terminating NUL.
pub const PATH_LEN: usize = 4096;

/// The `connection_type` for datagram sockets.
pub const TYPE_SOCKET: u32 = 0;
/// The `connection_type` for rings in shared memory.
pub const TYPE_SHM: u32 = 1;

/// The first message from a client to the daemon.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct ConnectionRequest {
    /// The message header, whose `id` is [`AUTHENTICATE`].
    pub header: RequestHeader,
    /// The size in bytes of the largest message that the client will send or receive.
    pub max_msg_size: u32,
    /// Tells a simulated node which callbacks the program has set. libqb treats this field as
    /// padding, and the field is zero in a request to corosync.
    pub callbacks: CallbackSet,
}

impl ConnectionRequest {
    pub const fn new(max_msg_size: u32) -> Self {
        Self {
            header: RequestHeader::new(AUTHENTICATE, size_of::<Self>()),
            max_msg_size,
            callbacks: CallbackSet::UNKNOWN,
        }
    }
}

/// The daemon's answer to a [`ConnectionRequest`]. The daemon sends all 12,328 bytes even if it
/// refuses the client.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct ConnectionResponse {
    /// The message header, whose `error` is 0, or a negative errno if the daemon refuses the
    /// client.
    pub header: ResponseHeader,
    /// How messages are carried: [`TYPE_SHM`] or [`TYPE_SOCKET`].
    pub connection_type: u32,
    /// The size in bytes of the largest request, reply or event that the connection carries.
    pub max_msg_size: u32,
    /// The daemon's identifier for the connection, which the client does not use.
    pub connection: u64,
    /// The NUL-terminated path of the request ring's files, without their suffixes. With datagram
    /// sockets, the path of the control file.
    pub request: [u8; PATH_LEN],
    /// The NUL-terminated path of the response ring's files, without their suffixes. With datagram
    /// sockets, the common beginning of the sockets' names.
    pub response: [u8; PATH_LEN],
    /// The NUL-terminated path of the event ring's files, without their suffixes.
    pub event: [u8; PATH_LEN],
}

const _: () = assert!(size_of::<ConnectionRequest>() == 24);
const _: () = assert!(size_of::<ConnectionResponse>() == 12328);
const _: () = assert!(std::mem::offset_of!(ConnectionResponse, request) == 40);
