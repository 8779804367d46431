//! The session with corosync's configuration map (cmap), a key-value store on each node. It holds
//! the keys of corosync.conf, the daemon's state and programs' own keys.
//!
//! A session reads and writes keys, and lists them. It can also add a *tracker*: a subscription to
//! the changes of one key, or of all keys with a prefix.

use crate::error::KEY_TOO_LONG;
use crate::flags::flags;
use crate::options::MAX_MSG_SIZE;
use crate::session::{Link, Session, event_methods, linked_session, text};
use crate::{Error, Options};
use quorate_ipc::client::{RecvArray, RecvBuf};
use quorate_ipc::{Connection, Error as IpcError, Service};
use quorate_proto::CsError::*;
use quorate_proto::cmap::{
    AdjustInt, Delete, EVENT_MAX, Event as RawEvent, Get, GetReply, IterFinalize, IterInit,
    IterNext, KEY_MAX, NextReply, STORED_MAX, Set, SetCurrentMap, TrackAdd, TrackDelete, VALUE_MAX,
    Value as RawValue, reply_id, track, value_type,
};
use quorate_proto::{HandleReply, ReplyError};
use std::fmt;
use std::sync::atomic::Ordering;
use zerocopy::IntoBytes;

/// The most keys that [`Cmap::keys`] reads, so that an endless list cannot block the caller.
const KEYS_MAX: usize = 1 << 16;

/// The size in bytes of the longest value among corosync's statistics (`stats.*`), which is the
/// name of a process. Corosync writes a statistic into its reply whatever buffer size the request
/// states, so such a request must always state at least this size.
const STATISTIC_MAX: usize = 16;

/// The initial value of `Connection::shared_word`. No process that shares the connection has asked
/// to select a map (configuration or statistics), so the connection is known to use `Map::ICMAP`.
const NEVER_SELECTED: u32 = 0;

/// Defines the enum `Value` and its conversions from a table of cmap's number types. A row
/// `Variant(Rust type) = CONSTANT` names a variant, its content, and its number in `value_type`.
macro_rules! numbers {
    ($($Type:ident($number:ident) = $kind:ident,)*) => {
        /// The value of a cmap key: an integer, a floating-point number, a text or bytes.
        #[derive(Clone, Debug, PartialEq)]
        #[expect(missing_docs, reason = "the names are those of the types")]
        pub enum Value {
            $($Type($number),)*
            Text(String),
            Binary(Vec<u8>),
            /// A value that fits no other variant, as its `cmap_value_types_t` and its bytes: a
            /// text that is not UTF-8, or a number whose length does not match its type.
            Other(u8, Vec<u8>),
        }

        impl Value {
            fn decode(kind: u8, bytes: &[u8]) -> Self {
                let number = match kind {
                    $(value_type::$kind => {
                        bytes.try_into().ok().map($number::from_ne_bytes).map(Self::$Type)
                    })*
                    value_type::TEXT => {
                        let text = bytes.trim_suffix(b"\0");
                        std::str::from_utf8(text).ok().map(Self::from)
                    }
                    value_type::BINARY => Some(Self::Binary(bytes.to_vec())),
                    _ => None,
                };
                number.unwrap_or_else(|| Self::Other(kind, bytes.to_vec()))
            }

            /// Passes the value's `cmap_value_types_t` and its bytes to `write`, in the form in
            /// which a request stores them.
            fn encode<T>(&self, write: impl FnOnce(u8, &[u8]) -> T) -> T {
                match self {
                    $(Self::$Type(number) => write(value_type::$kind, &number.to_ne_bytes()),)*
                    Self::Text(text) => write(value_type::TEXT, text.as_bytes()),
                    Self::Binary(bytes) => write(value_type::BINARY, bytes),
                    Self::Other(kind, bytes) => write(*kind, bytes),
                }
            }
        }

        /// Writes a number or a text as it would stand in corosync.conf, and other bytes in hexadecimal.
        impl fmt::Display for Value {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $(Self::$Type(number) => number.fmt(f),)*
                    Self::Text(text) => text.fmt(f),
                    Self::Binary(bytes) | Self::Other(_, bytes) => {
                        bytes.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
                    }
                }
            }
        }

        $(impl From<$number> for Value {
            fn from(number: $number) -> Self {
                Self::$Type(number)
            }
        })*
    };
}

numbers! {
    I8(i8) = I8,
    U8(u8) = U8,
    I16(i16) = I16,
    U16(u16) = U16,
    I32(i32) = I32,
    U32(u32) = U32,
    I64(i64) = I64,
    U64(u64) = U64,
    F32(f32) = F32,
    F64(f64) = F64,
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

/// A change of a key, which a session receives after [`Cmap::track`] or [`Cmap::track_add`].
#[derive(Clone, Debug, PartialEq)]
pub struct Event {
    /// The key's name.
    pub key: String,
    /// The value before the change, or `None` if the key was added. For a changed statistic,
    /// corosync sends the new value here too.
    pub old: Option<Value>,
    /// The value after the change, or `None` if the key was deleted.
    pub new: Option<Value>,
}

#[doc(hidden)]
impl From<RawEvent<'_>> for Event {
    fn from(event: RawEvent<'_>) -> Self {
        // In the map of statistics, corosync sends both values also for an added or deleted key.
        let value = |value: RawValue<'_>, absent_for: u32| {
            // Type 0 means that there is no value.
            let exists = value.value_type != 0 && event.change != absent_for;
            exists.then(|| Value::decode(value.value_type, value.bytes))
        };
        Self {
            key: text(event.name),
            old: value(event.old, track::ADD),
            new: value(event.new, track::DELETE),
        }
    }
}

// Defines a wrapper of `u32` with one constant for each line: see `flags.rs`.
flags! {
    /// `CMAP_TRACK_*`: selects which changes of keys a subscription by `Cmap::track_add` reports.
    TrackFlags {
        /// Reports a key that is deleted.
        DELETE = track::DELETE;
        /// Reports a key whose value changes.
        MODIFY = track::MODIFY;
        /// Reports a key that is added.
        ADD = track::ADD;
        /// Tracks all keys that start with the given name, and not only the key with that name.
        PREFIX = track::PREFIX;
    }
}

/// `cmap_map_t`: one of cmap's two sets of keys, for [`Cmap::select_map`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Map(pub u32);

impl Map {
    /// The default map, with the configuration, the daemon's state and the programs' own keys.
    pub const ICMAP: Self = Self(0);
    /// Corosync's statistics. Only the keys `stats.clear.*` can be set, which resets them.
    pub const STATS: Self = Self(1);
}

/// A session with corosync's cmap service, a node's key-value store of configuration and state.
///
/// A session stores no context pointer: use your own variables in the loop over [`Self::events`].
///
/// ```no_run
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use quorate_client::{Cmap, Options};
///
/// let cmap = Cmap::connect(&Options::from_environment()?)?;
/// cmap.set("my.limit", 7_u32)?;
/// for key in cmap.keys("nodelist.")? {
///     if let Some(value) = cmap.get(&key)? {
///         println!("{key} = {value}");
///     }
/// }
/// cmap.track("my.")?;
/// for change in cmap.events() {
///     println!("{:?}", change?);
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[doc(alias = "cmap_context_get")]
#[doc(alias = "cmap_context_set")]
pub struct Cmap<L = Connection> {
    session: Session<L>,
}

impl Cmap {
    /// Connects to the cmap service of the daemon that the options select.
    ///
    /// # Errors
    ///
    /// [`Error::Ipc`] if corosync does not run, is still starting, or does not admit this user.
    #[doc(alias = "cmap_initialize")]
    pub fn connect(options: &Options) -> Result<Self, Error> {
        let session = Session::connect(Service::Cmap, options)?;
        Ok(Self { session })
    }
}

event_methods!(Cmap, "cmap_dispatch", "cmap_fd_get", "cmap_finalize");
linked_session!(Cmap, RawEvent, CmapBuffer[EVENT_MAX]);

impl<L: Link> Cmap<L> {
    /// Selects whether the session's later requests refer to the configuration or to the
    /// statistics. A new session uses [`Map::ICMAP`], the configuration.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NOT_EXIST`: there is no such map; `CS_ERR_BUSY`: the session has lists or trackers; otherwise as
    /// any request: see [`Error`].
    #[doc(alias = "cmap_initialize_map")]
    pub fn select_map(&self, map: Map) -> Result<(), Error> {
        // A new connection already uses this map, and the request would crash corosync 2.
        let selected = self.session.link.connection().shared_word();
        if map == Map::ICMAP && selected.load(Ordering::Relaxed) == NEVER_SELECTED {
            return Ok(());
        }
        self.session.if_supported(|| {
            // Any other value records that the connection may no longer use the default map.
            selected.store(!NEVER_SELECTED, Ordering::Relaxed);
            let request = SetCurrentMap::new(map.0);
            self.session
                .status(request.as_bytes(), reply_id::SET_CURRENT_MAP)
        })
    }

    /// Returns the value of a key, or `None` if it does not exist.
    ///
    /// Match on the [`Value`] instead of calling a function for each type.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the key has more than 255 bytes; otherwise as any request: see [`Error`].
    #[doc(alias = "cmap_get")]
    #[doc(alias = "cmap_get_int8")]
    #[doc(alias = "cmap_get_uint8")]
    #[doc(alias = "cmap_get_int16")]
    #[doc(alias = "cmap_get_uint16")]
    #[doc(alias = "cmap_get_int32")]
    #[doc(alias = "cmap_get_uint32")]
    #[doc(alias = "cmap_get_int64")]
    #[doc(alias = "cmap_get_uint64")]
    #[doc(alias = "cmap_get_float")]
    #[doc(alias = "cmap_get_double")]
    #[doc(alias = "cmap_get_string")]
    pub fn get(&self, key: impl AsRef<[u8]>) -> Result<Option<Value>, Error> {
        let decode = |found: &GetReply<'_>| Value::decode(found.value_type, found.value);
        match self.with_value(key, STORED_MAX, decode) {
            Ok(value) => Ok(Some(value)),
            Err(Error::Reply(ReplyError::Rejected(CS_ERR_NOT_EXIST))) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Asks the daemon for the value of a key, and passes the reply to `read` without copying it.
    /// `room` is the length in bytes of the longest value that the caller accepts. With 0, `read`
    /// gets only the value's type and length.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the key has more than 255 bytes. `CS_ERR_NOT_EXIST`: there is no such key;
    /// `CS_ERR_INVALID_PARAM`: the value is longer than `room`; otherwise as any request: see [`Error`].
    #[doc(hidden)]
    pub fn with_value<T>(
        &self,
        key: impl AsRef<[u8]>,
        room: usize,
        read: impl FnOnce(&GetReply<'_>) -> T,
    ) -> Result<T, Error> {
        let key = validate_key(key.as_ref())?;
        // Corosync writes a statistic whole, so offer at least `STATISTIC_MAX` bytes for one. The
        // caller's own limit is applied to the reply below.
        let is_statistic = key.starts_with(b"stats.");
        let least = if is_statistic { STATISTIC_MAX } else { 0 };
        let offered = room.clamp(least, STORED_MAX) as u64;
        let request = Get::new(key, offered);
        let mut reply = RecvArray::<{ GetReply::FIXED_LEN + STORED_MAX }>::new();
        self.session
            .link
            .call(request.as_bytes(), &mut RecvBuf::from(&mut reply))?;
        match GetReply::decode(reply.filled(), offered) {
            // Drop a statistic's bytes, which arrive even if the caller has asked for none.
            Ok(found) if room == 0 => Ok(read(&GetReply {
                value: &[],
                ..found
            })),
            Ok(found) if found.value.len() <= room => Ok(read(&found)),
            Ok(_) => Err(ReplyError::Rejected(CS_ERR_INVALID_PARAM).into()),
            Err(error) => Err(self.session.refused_or_malformed(error)),
        }
    }

    /// Sets a key, on this node only.
    ///
    /// The Rust type of `value` selects the type of the key: `7_u32` is stored as [`Value::U32`].
    ///
    /// # Errors
    ///
    /// As [`Self::set_bytes`].
    #[doc(alias = "cmap_set")]
    #[doc(alias = "cmap_set_int8")]
    #[doc(alias = "cmap_set_uint8")]
    #[doc(alias = "cmap_set_int16")]
    #[doc(alias = "cmap_set_uint16")]
    #[doc(alias = "cmap_set_int32")]
    #[doc(alias = "cmap_set_uint32")]
    #[doc(alias = "cmap_set_int64")]
    #[doc(alias = "cmap_set_uint64")]
    #[doc(alias = "cmap_set_float")]
    #[doc(alias = "cmap_set_double")]
    #[doc(alias = "cmap_set_string")]
    pub fn set(&self, key: impl AsRef<[u8]>, value: impl Into<Value>) -> Result<(), Error> {
        let value = value.into();
        value.encode(|kind, bytes| self.set_bytes(key, kind, bytes))
    }

    /// Sets a key to a value of any type, on this node only. `kind` is a `cmap_value_types_t`.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the key has more than 255 bytes, or the value more than 16 KiB.
    /// `CS_ERR_ACCESS`: the key is read-only; `CS_ERR_NAME_TOO_LONG`: the key is not acceptable;
    /// `CS_ERR_INVALID_PARAM`: the value is not; otherwise as any request: see [`Error`].
    pub fn set_bytes(&self, key: impl AsRef<[u8]>, kind: u8, value: &[u8]) -> Result<(), Error> {
        if value.len() > VALUE_MAX {
            return Err(Error::Argument("the value has more than 16 KiB"));
        }
        self.try_set_bytes(key.as_ref(), kind, value)
    }

    /// Sets a key like [`Self::set_bytes`], but also sends a value of more than 16 KiB, so that a C
    /// program gets the error that corosync gives.
    ///
    /// # Errors
    ///
    /// As [`Self::set_bytes`]; [`IpcError::TooBig`]: the request has more than 1 MiB.
    #[doc(hidden)]
    pub fn try_set_bytes(&self, key: &[u8], kind: u8, value: &[u8]) -> Result<(), Error> {
        let (size, limit) = (Set::FIXED_LEN.saturating_add(value.len()), MAX_MSG_SIZE);
        // Only a value that corosync will refuse needs memory on the heap.
        let (mut small, mut large) = ([0; Set::MAX_LEN], Vec::new());
        let buffer = if (Set::MAX_LEN + 1..=limit).contains(&size) {
            large
                .try_reserve_exact(size)
                .map_err(|_| IpcError::NoMemory)?;
            large.resize(size, 0);
            &mut large[..]
        } else {
            &mut small[..]
        };
        // A request beyond `limit` has got the small buffer, and so fails to encode.
        let request = Set::encode(validate_key(key)?, kind, value, buffer);
        let request = request.ok_or(IpcError::TooBig { size, limit })?;
        self.session.status(request, reply_id::SET)
    }

    /// Adds `step` to the integer in a key, on this node only. The sum wraps around on overflow.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the key has more than 255 bytes. `CS_ERR_NOT_EXIST`: there is no such key;
    /// `CS_ERR_INVALID_PARAM`: it is not an integer; otherwise as any request: see [`Error`].
    #[doc(alias = "cmap_inc")]
    #[doc(alias = "cmap_dec")]
    pub fn adjust(&self, key: impl AsRef<[u8]>, step: i32) -> Result<(), Error> {
        let request = AdjustInt::new(validate_key(key.as_ref())?, step);
        self.session
            .status(request.as_bytes(), reply_id::ADJUST_INT)
    }

    /// Deletes a key, on this node only.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the key has more than 255 bytes. `CS_ERR_NOT_EXIST`: there is no such key;
    /// `CS_ERR_ACCESS`: it is read-only; otherwise as any request: see [`Error`].
    #[doc(alias = "cmap_delete")]
    pub fn delete(&self, key: impl AsRef<[u8]>) -> Result<(), Error> {
        let request = Delete::new(validate_key(key.as_ref())?);
        self.session.status(request.as_bytes(), reply_id::DELETE)
    }

    /// Returns the keys that start with a prefix, in order.
    ///
    /// This call runs the whole iteration, so you have no handle to advance or free.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the prefix has more than 255 bytes. `IpcError::Protocol`: there are
    /// more than 65,536 keys, and the session has ended; otherwise as any request: see [`Error`].
    #[doc(alias = "cmap_iter_init")]
    #[doc(alias = "cmap_iter_next")]
    #[doc(alias = "cmap_iter_finalize")]
    pub fn keys(&self, prefix: impl AsRef<[u8]>) -> Result<Vec<String>, Error> {
        let list = self.list(prefix)?;
        let mut keys = Vec::new();
        let ended = loop {
            if keys.len() > KEYS_MAX {
                let endless = ReplyError::Malformed("a list of keys has no end");
                return Err(self.session.refused_or_malformed(endless));
            }
            match self.next_key(list) {
                Ok(entry) => {
                    let name = entry.name.get().unwrap_or_default();
                    keys.push(text(name));
                }
                // This is how corosync reports the end of the list.
                Err(Error::Reply(ReplyError::Rejected(CS_ERR_NO_SECTIONS))) => break Ok(keys),
                Err(error) => break Err(error),
            }
        };
        self.end_list(list)?;
        ended
    }

    /// Starts an iteration over the keys with a prefix, and returns the daemon's handle for it.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the prefix has more than 255 bytes; otherwise as any request: see [`Error`].
    #[doc(hidden)]
    pub fn list(&self, prefix: impl AsRef<[u8]>) -> Result<u64, Error> {
        let request = IterInit::new(validate_key(prefix.as_ref())?);
        let list: HandleReply = self.session.call(request.as_bytes(), reply_id::ITER_INIT)?;
        Ok(list.handle)
    }

    /// Returns the next key of an iteration that [`Self::list`] has started.
    ///
    /// # Errors
    ///
    /// `CS_ERR_NO_SECTIONS`: there is none; `CS_ERR_BAD_HANDLE`: there is no such list; otherwise as any
    /// request: see [`Error`].
    #[doc(hidden)]
    pub fn next_key(&self, list: u64) -> Result<NextReply, Error> {
        self.session
            .call(IterNext::new(list).as_bytes(), reply_id::ITER_NEXT)
    }

    /// Ends an iteration that [`Self::list`] has started, so that the daemon frees its memory.
    ///
    /// # Errors
    ///
    /// `CS_ERR_BAD_HANDLE`: there is no such list; otherwise as any request: see [`Error`].
    #[doc(hidden)]
    pub fn end_list(&self, list: u64) -> Result<(), Error> {
        let request = IterFinalize::new(list);
        self.session
            .status(request.as_bytes(), reply_id::ITER_FINALIZE)
    }

    /// Requests an event for every change of a key that starts with a prefix, on this node.
    ///
    /// # Errors
    ///
    /// As [`Self::track_add`].
    pub fn track(&self, prefix: impl AsRef<[u8]>) -> Result<(), Error> {
        let every = TrackFlags::DELETE | TrackFlags::MODIFY | TrackFlags::ADD;
        self.track_add(prefix, every | TrackFlags::PREFIX, 0)
            .map(drop)
    }

    /// Adds a tracker, which requests events for changes of a key, or of all keys with a prefix, on
    /// this node. Returns the tracker's number, for `track_delete`. The daemon repeats `cookie` in
    /// its messages, but an [`Event`] does not contain it, so you can pass 0.
    ///
    /// # Errors
    ///
    /// [`Error::Argument`]: the key has more than 255 bytes. `CS_ERR_INVALID_PARAM`: unknown `flags`;
    /// otherwise as any request: see [`Error`].
    #[doc(alias = "cmap_track_add")]
    pub fn track_add(
        &self,
        key: impl AsRef<[u8]>,
        flags: TrackFlags,
        cookie: u64,
    ) -> Result<u64, Error> {
        let request = TrackAdd::new(validate_key(key.as_ref())?, flags.0, cookie);
        let tracker: HandleReply = self.session.call(request.as_bytes(), reply_id::TRACK_ADD)?;
        Ok(tracker.handle)
    }

    /// Ends a subscription to changes of keys. `tracker` is the number that [`Self::track_add`] has
    /// returned. The events that are queued already still arrive.
    ///
    /// # Errors
    ///
    /// `CS_ERR_BAD_HANDLE`: there is no such tracker; otherwise as any request: see [`Error`].
    #[doc(alias = "cmap_track_delete")]
    pub fn track_delete(&self, tracker: u64) -> Result<(), Error> {
        let request = TrackDelete::new(tracker);
        let id = reply_id::TRACK_DELETE;
        self.session.call::<HandleReply>(request.as_bytes(), id)?;
        Ok(())
    }
}

fn validate_key(key: &[u8]) -> Result<&[u8], Error> {
    if key.len() > KEY_MAX {
        return Err(Error::Argument(KEY_TOO_LONG));
    }
    Ok(key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_encode_decode_round_trips() {
        for (value, written) in [
            (Value::from(-7_i8), "-7"),
            (Value::from(u64::MAX), "18446744073709551615"),
            (Value::from(1.5_f32), "1.5"),
            (Value::from("text"), "text"),
            (Value::Binary(vec![1, 0xab]), "01ab"),
            (Value::Other(99, vec![]), ""),
        ] {
            assert_eq!(value.encode(Value::decode), value);
            assert_eq!(value.to_string(), written);
        }
    }

    #[test]
    fn damaged_value_decodes_as_other() {
        for (kind, bytes) in [(value_type::U32, &[1, 2][..]), (value_type::TEXT, b"\xff")] {
            assert_eq!(
                Value::decode(kind, bytes),
                Value::Other(kind, bytes.to_vec())
            );
        }
        assert_eq!(
            Value::decode(value_type::TEXT, b"ends\0"),
            Value::from("ends")
        );
    }
}
