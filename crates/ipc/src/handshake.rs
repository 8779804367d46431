//! The first two messages of a connection.

use crate::header::{AUTHENTICATE, RequestHeader, ResponseHeader};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// Length of each path field of the response, terminating NUL included.
pub const PATH_LEN: usize = 4096;

/// `connection_type`: datagram sockets.
pub const TYPE_SOCKET: u32 = 0;
/// `connection_type`: shared-memory rings.
pub const TYPE_SHM: u32 = 1;

/// The message size that libncssdk requests of a simulated node. By this size, the node tells
/// libncssdk's connections from the program's own.
pub const MARKED_MESSAGE_SIZE: u32 = (1 << 20) - 8;

/// The message size of the connection on which libncssdk tests the ring before it joins. Small rings
/// make that connection cheap, and by this size a simulated node keeps a scenario's faults off it.
pub const PROBE_MESSAGE_SIZE: u32 = (64 << 10) - 8;

/// The callbacks that a C program has set for a connection. Only a simulated node is told them, so
/// that a scenario can tell an event that has run a callback from one that was read and dropped.
///
/// A callback is known by its position among the service's events in `quorate-scenario(5)`.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(transparent)]
pub struct CallbackSet(u32);

impl CallbackSet {
    /// Sent by every client other than Quorate's C libraries.
    pub const UNKNOWN: Self = Self(0);

    /// The upper bytes of a known set. The lowest byte has a bit for each callback.
    const MARK: u32 = 0xca11_ba00;

    /// The set with these callbacks, of which there are at most eight.
    #[must_use]
    pub fn new(are_set: &[bool]) -> Self {
        let bits = are_set.iter().rev();
        Self(Self::MARK | bits.fold(0, |bits, is_set| (bits << 1) | u32::from(*is_set)))
    }

    /// Whether the callback at this position is set, or `None` if the client has not told.
    #[must_use]
    pub fn contains(self, position: usize) -> Option<bool> {
        (self.0 & !0xff == Self::MARK).then_some(self.0 & (1 << position) != 0)
    }
}

/// Client to daemon, 24 bytes.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct ConnectionRequest {
    /// `id` is [`AUTHENTICATE`].
    pub header: RequestHeader,
    /// Bytes of the largest message that the client will send or receive.
    pub max_msg_size: u32,
    /// libqb treats this field as padding. It is zero in a request to corosync.
    pub callbacks: CallbackSet,
}

impl ConnectionRequest {
    /// Asks for messages of up to `max_msg_size` bytes.
    pub const fn new(max_msg_size: u32) -> Self {
        Self {
            header: RequestHeader::new(AUTHENTICATE, size_of::<Self>()),
            max_msg_size,
            callbacks: CallbackSet::UNKNOWN,
        }
    }
}

/// Daemon to client, 12,328 bytes, always whole, even to report an error.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct ConnectionResponse {
    /// `error` is 0 or a negative errno.
    pub header: ResponseHeader,
    /// [`TYPE_SHM`] or [`TYPE_SOCKET`].
    pub connection_type: u32,
    /// The largest message in bytes that the three channels carry.
    pub max_msg_size: u32,
    /// The daemon's name for the connection; meaningless to the client.
    pub connection: u64,
    /// Base path of the request ring, NUL-terminated.
    pub request: [u8; PATH_LEN],
    /// Base path of the response ring, NUL-terminated.
    pub response: [u8; PATH_LEN],
    /// Base path of the event ring, NUL-terminated.
    pub event: [u8; PATH_LEN],
}

const _: () = assert!(size_of::<ConnectionRequest>() == 24);
const _: () = assert!(size_of::<ConnectionResponse>() == 12328);
const _: () = assert!(std::mem::offset_of!(ConnectionResponse, request) == 40);
