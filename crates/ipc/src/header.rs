//! The headers with which libqb begins every request, response and event. Every field is a 32-bit
//! integer in an eight-byte slot.
//!
//! The four bytes after each field are garbage in messages from libqb. They are ignored when
//! received and zero when sent.

use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The `id` in the header of a client's request to connect, and of the daemon's response to it.
pub const AUTHENTICATE: i32 = -1;
/// The id of a request that asks the daemon to close the connection.
pub const DISCONNECT: i32 = -3;

/// The header of every request.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct RequestHeader {
    /// The type of the request, as a number that the service defines.
    pub id: i32,
    pad0: u32,
    /// The size of the whole message in bytes, including this header.
    pub size: i32,
    pad1: u32,
}

impl RequestHeader {
    pub const fn new(id: i32, size: usize) -> Self {
        Self {
            id,
            pad0: 0,
            size: size as i32,
            pad1: 0,
        }
    }
}

/// The header of every response and every event.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct ResponseHeader {
    /// The type of the response or event, as a number that the service defines.
    pub id: i32,
    pad0: u32,
    /// The size of the whole message in bytes, including this header.
    pub size: i32,
    pad1: u32,
    /// The result as a `cs_error_t`, in which 1 means success. In the handshake, the field is
    /// instead 0 or a negative errno.
    pub error: i32,
    pad2: u32,
}

impl ResponseHeader {
    pub const fn new(id: i32, size: usize, error: i32) -> Self {
        Self {
            id,
            pad0: 0,
            size: size as i32,
            pad1: 0,
            error,
            pad2: 0,
        }
    }
}

const _: () = assert!(size_of::<RequestHeader>() == 16);
const _: () = assert!(size_of::<ResponseHeader>() == 24);
