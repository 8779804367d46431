//! The messages of corosync's cmap service, the configuration map.
//!
//! The map holds typed values under keys such as `totem.token`. A *tracker* is a subscription to
//! the changes of one key, or of all keys with a prefix.

use crate::reply::{Decoder, Encoder};
use crate::wire::{self, Data64, Fault, Field, Octet, SignedWord, Word, requests};
use crate::{CsError, ReplyError};
use quorate_ipc::header::ResponseHeader;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The types of values, as in `cmap_value_types_t` in C.
pub mod value_type {
    pub const I8: u8 = 1;
    pub const U8: u8 = 2;
    pub const I16: u8 = 3;
    pub const U16: u8 = 4;
    pub const I32: u8 = 5;
    pub const U32: u8 = 6;
    pub const I64: u8 = 7;
    pub const U64: u8 = 8;
    pub const F32: u8 = 9;
    pub const F64: u8 = 10;
    pub const TEXT: u8 = 11;
    pub const BINARY: u8 = 12;
}

/// The flags that select which changes a tracker reports, as `CMAP_TRACK_*` in C.
pub mod track {
    pub const DELETE: u32 = 1;
    pub const MODIFY: u32 = 2;
    pub const ADD: u32 = 4;
    /// Tracks all keys that begin with the given name, instead of the one key with that name.
    pub const PREFIX: u32 = 8;
}

/// The maximum length of a cmap key's name, in bytes and without a terminating NUL.
pub const KEY_MAX: usize = 255;

/// The maximum length of a value that a client can store under a cmap key, in bytes.
pub const VALUE_MAX: usize = 16 * 1024;

/// The maximum length of a value in a reply or an event. It exceeds [`VALUE_MAX`] by one byte,
/// because corosync appends a NUL when it stores a string.
pub const STORED_MAX: usize = VALUE_MAX + 1;

const GET_REPLY_LEN: usize = 40;

/// The largest buffer size that a [`Get`] request may state. The reply is padded to that size, and
/// must fit into the 1 MiB that corosync's C library allows for a message.
pub const GET_MAX: u64 = (1 << 20) - GET_REPLY_LEN as u64;

/// The maximum length of an encoded [`Event`] in bytes: the fixed fields, the new value and the old
/// value.
pub const EVENT_MAX: usize = 336 + 2 * STORED_MAX;

// A row reads `CONSTANT = id: Struct[size in bytes] { field: Rust type as layout
// };`. It defines a constant in `request_id`, the struct that a client sends, and a variant of
// `Request`. The layouts `Word` and `Octet` are padded to eight bytes, and `Data64` is the length
// of data that follows the struct. See `wire.rs`.
requests! {
    /// A request to the cmap service, as a daemon decodes it. Decoding does not check that key
    /// names and value types are valid: the daemon's map does that.
    pub enum Request<'a> {
        /// Stores a value under a key, and creates the key if it does not exist.
        SET = 0: Set[296] {
            name: &'a [u8] as KeyName,
            value: &'a [u8] as Data64,
            value_type: u8 as Octet,
        };
        DELETE = 1: Delete[280] { name: &'a [u8] as KeyName };
        /// Asks for the value of a key. The value in the reply is padded to `room` bytes.
        GET = 2: Get[288] {
            name: &'a [u8] as KeyName,
            /// The size of the client's buffer for the value, at most [`GET_MAX`]. With 0, the
            /// reply contains only the value's length and type.
            room: u64 as Capacity,
        };
        /// Adds `step`, which may be negative, to the integer value of a key.
        ADJUST_INT = 3: AdjustInt[288] { name: &'a [u8] as KeyName, step: i32 as SignedWord };
        /// Starts an iteration over the keys that begin with `prefix`.
        ITER_INIT = 4: IterInit[280] { prefix: &'a [u8] as OptionalKeyName };
        /// Asks for the next key of the iteration with this handle.
        ITER_NEXT = 5: IterNext[24] { handle: u64 as u64 };
        /// Ends the iteration with this handle.
        ITER_FINALIZE = 6: IterFinalize[24] { handle: u64 as u64 };
        TRACK_ADD = 7: TrackAdd[296] {
            /// The key or prefix to track. An empty prefix matches all keys.
            name: &'a [u8] as OptionalKeyName,
            /// A combination of the flags in [`track`].
            track_type: u32 as Word,
            /// A number of the client's choice, which the daemon repeats in every event of this
            /// tracker.
            cookie: u64 as u64,
        };
        TRACK_DELETE = 8: TrackDelete[24] {
            /// The tracker's handle, from the reply to [`TrackAdd`].
            handle: u64 as u64,
        };
        /// Selects which of corosync's two maps the connection's later requests use.
        SET_CURRENT_MAP = 9: SetCurrentMap[24] {
            /// 0 selects the configuration map (icmap), and 1 selects the map of statistics.
            map: u32 as Word,
        };
    }
}

impl Set {
    /// Encodes the complete request, including the value that follows the struct.
    pub fn message(name: &[u8], value_type: u8, value: &[u8]) -> Vec<u8> {
        wire::with_data(Self::new(name, value, value_type), value)
    }

    /// The request's length in bytes without the value.
    pub const FIXED_LEN: usize = size_of::<Self>();

    /// The length of the longest [`Set`] request that corosync accepts, in bytes.
    pub const MAX_LEN: usize = Self::FIXED_LEN + VALUE_MAX;

    /// Encodes the request without allocating. Returns the used part of `buffer`, or `None` if the
    /// request does not fit.
    pub fn encode<'a>(
        name: &[u8],
        value_type: u8,
        value: &[u8],
        buffer: &'a mut [u8],
    ) -> Option<&'a [u8]> {
        let message = buffer.get_mut(..Self::FIXED_LEN + value.len())?;
        wire::write_fixed(message, 0, Self::new(name, value, value_type));
        message[Self::FIXED_LEN..].copy_from_slice(value);
        Some(message)
    }
}

/// The layout of a key's name in a message. The daemon reads the name up to its terminating NUL,
/// and uses `length` only to tell whether an optional name is absent.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct KeyName {
    length: u16,
    pad: [u8; 6],
    value: [u8; KEY_MAX + 1],
}

impl KeyName {
    /// Returns the name without its terminating NUL, or `None` if the NUL is missing.
    pub fn get(&self) -> Option<&[u8]> {
        wire::c_string(&self.value).ok()
    }
}

impl Field for KeyName {
    type Value<'a> = &'a [u8];

    fn new(name: &[u8]) -> Self {
        Self {
            length: name.len().min(KEY_MAX) as u16,
            pad: [0; 6],
            value: wire::c_field(name),
        }
    }

    fn read(message: &[u8], at: usize) -> Result<&[u8], Fault> {
        // The name follows the eight bytes of `length` and `pad`.
        let value = message.get(at + 8..at + size_of::<Self>());
        wire::c_string(value.ok_or(Fault::Short)?)
    }
}

/// A key name or prefix that a request may omit. A length of 0 means that the name is absent, and
/// the field is then read as an empty name.
#[derive(Clone, Copy, Debug, IntoBytes, Immutable)]
#[repr(transparent)]
struct OptionalKeyName(KeyName);

impl Field for OptionalKeyName {
    type Value<'a> = &'a [u8];

    fn new(name: &[u8]) -> Self {
        Self(KeyName::new(name))
    }

    fn read(message: &[u8], at: usize) -> Result<&[u8], Fault> {
        match wire::read::<u16>(message, at)? {
            0 => Ok(&[]),
            _ => KeyName::read(message, at),
        }
    }
}

/// The buffer size in a [`Get`] request. Decoding rejects a size above [`GET_MAX`].
#[derive(Clone, Copy, Debug, IntoBytes, Immutable)]
#[repr(transparent)]
struct Capacity(u64);

impl Field for Capacity {
    type Value<'a> = u64;

    fn new(room: u64) -> Self {
        Self(room)
    }

    fn read(message: &[u8], at: usize) -> Result<u64, Fault> {
        match wire::read(message, at)? {
            room @ 0..=GET_MAX => Ok(room),
            _ => Err(Fault::Value("no reply has room for the value")),
        }
    }
}

/// The values of `header.id` in replies. A reply is a bare header unless a type is named here.
pub mod reply_id {
    pub const SET: i32 = 0;
    pub const DELETE: i32 = 1;
    /// The id of a [`super::GetReply`].
    pub const GET: i32 = 2;
    pub const ADJUST_INT: i32 = 3;
    /// The id of the [`HandleReply`](crate::HandleReply) that contains a new iteration's handle.
    pub const ITER_INIT: i32 = 4;
    /// The id of a [`super::NextReply`].
    pub const ITER_NEXT: i32 = 5;
    pub const ITER_FINALIZE: i32 = 6;
    /// The id of the [`HandleReply`](crate::HandleReply) that contains a new tracker's handle.
    pub const TRACK_ADD: i32 = 7;
    /// The id of the [`HandleReply`](crate::HandleReply) that confirms a tracker's deletion. In
    /// place of a handle, it contains the cookie that the client passed to [`super::TrackAdd`].
    pub const TRACK_DELETE: i32 = 8;
    pub const SET_CURRENT_MAP: i32 = 10;
}

/// The reply to [`Get`]. In the encoded reply, the value is padded to the buffer size that the
/// request has stated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GetReply<'a> {
    /// One of the numbers in [`value_type`].
    pub value_type: u8,
    /// The length of the stored value, even if the request has stated a buffer size of 0.
    pub value_len: u64,
    /// The value's bytes, which are empty if the request has stated a buffer size of 0.
    pub value: &'a [u8],
}

impl<'a> GetReply<'a> {
    pub const FIXED_LEN: usize = GET_REPLY_LEN;

    /// Encodes the reply to a client whose buffer has `room` bytes. Unless `room` is 0, a value
    /// that does not fit gives `CS_ERR_INVALID_PARAM`.
    pub fn message(value_type: u8, value: &[u8], room: u64) -> Vec<u8> {
        if room != 0 && value.len() as u64 > room {
            return Self::refusal(CsError::CS_ERR_INVALID_PARAM);
        }
        Encoder::reply(reply_id::GET, CsError::CS_OK)
            .field::<u64>(value.len() as u64)
            .field::<Octet>(value_type)
            .bytes(if room == 0 { &[][..] } else { value })
            .pad_to(Self::FIXED_LEN + room as usize)
            .finish()
    }

    /// Encodes a reply that reports an error, and contains no value.
    pub fn refusal(error: CsError) -> Vec<u8> {
        let reply = Encoder::reply(reply_id::GET, error);
        reply.pad_to(Self::FIXED_LEN).finish()
    }

    /// Decodes the reply. `room` is the buffer size that the [`Get`] request has stated.
    pub fn decode(bytes: &'a [u8], room: u64) -> Result<Self, ReplyError> {
        let mut reply = Decoder::reply(bytes, reply_id::GET, Self::FIXED_LEN)?;
        let value_len = reply.field::<u64>()?;
        Ok(Self {
            value_len,
            value_type: reply.field::<Octet>()?,
            value: reply.list(if room == 0 { 0 } else { value_len })?,
        })
    }
}

/// The reply to [`IterNext`], which describes the next key of an iteration.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct NextReply {
    /// The reply's header. After the last key, its error code is `CS_ERR_NO_SECTIONS`.
    pub header: ResponseHeader,
    pub name: KeyName,
    pub value_len: u64,
    /// One of the numbers in [`value_type`].
    pub value_type: Octet,
}

/// The description of a key, from which [`NextReply::new`] builds a reply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Entry<'a> {
    /// The key's name, without a terminating NUL.
    pub name: &'a [u8],
    pub value_len: u64,
    /// One of the numbers in [`value_type`].
    pub value_type: u8,
}

impl NextReply {
    /// Builds the reply that describes an iteration's next key, or that reports an error such as
    /// the end of the iteration.
    pub fn new(entry: Result<Entry<'_>, CsError>) -> Self {
        let error = entry.err().unwrap_or(CsError::CS_OK);
        let entry = entry.unwrap_or_default();
        Self {
            header: ResponseHeader::new(reply_id::ITER_NEXT, size_of::<Self>(), error as i32),
            name: KeyName::new(entry.name),
            value_len: entry.value_len,
            value_type: Octet::new(entry.value_type),
        }
    }
}

const _: () = assert!(size_of::<NextReply>() == 304);

/// The value of `header.id` that identifies an [`Event`].
const CHANGE: i32 = 9;

/// The old or new value of a key in an [`Event`]. If the key did not exist before the change, or
/// does not exist after it, that value has type 0 and no bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Value<'a> {
    /// One of the numbers in [`value_type`], or 0 if there is no value.
    pub value_type: u8,
    /// The value as corosync stores it. A string includes its terminating NUL.
    pub bytes: &'a [u8],
}

/// The only event of the cmap service. It reports that a tracked key was added, modified or
/// deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event<'a> {
    /// The number that the client has passed in [`TrackAdd`].
    pub cookie: u64,
    pub name: &'a [u8],
    /// What has happened to the key: [`track::DELETE`], [`track::MODIFY`] or [`track::ADD`].
    pub change: u32,
    pub new: Value<'a>,
    pub old: Value<'a>,
}

impl<'a> Event<'a> {
    pub fn encode(&self) -> Vec<u8> {
        Encoder::event(CHANGE)
            .field::<u64>(self.cookie)
            .field::<KeyName>(self.name)
            .field::<Word>(self.change)
            .field::<Octet>(self.new.value_type)
            .field::<Octet>(self.old.value_type)
            .field::<u64>(self.new.bytes.len() as u64)
            .field::<u64>(self.old.bytes.len() as u64)
            .bytes(self.new.bytes)
            .bytes(self.old.bytes)
            .finish()
    }

    /// Decodes an event. Returns `None` for an unknown event, which a newer daemon may send.
    pub fn decode(bytes: &'a [u8]) -> Result<Option<Self>, ReplyError> {
        // `CHANGE` is a constant, so the pattern matches only an event with that id.
        let (CHANGE, mut event) = Decoder::event(bytes)? else {
            return Ok(None);
        };
        let cookie = event.field::<u64>()?;
        let name = event.field::<KeyName>()?;
        let change = event.field::<Word>()?;
        let (new_type, old_type) = (event.field::<Octet>()?, event.field::<Octet>()?);
        let (new_len, old_len) = (event.field::<u64>()?, event.field::<u64>()?);
        // Each call takes the next bytes of the message, where the new value precedes the old.
        let mut value = |value_type, len: u64| {
            let bytes = event.list(len)?;
            Ok(Value { value_type, bytes })
        };
        Ok(Some(Self {
            cookie,
            name,
            change,
            new: value(new_type, new_len)?,
            old: value(old_type, old_len)?,
        }))
    }
}
