//! The field types of corosync's messages, and the macro that defines a service's requests.
//!
//! Corosync sends C structs as they lie in memory. Most members are aligned to eight bytes, so a
//! 32-bit integer usually occupies an eight-byte *slot*, whose other half is undefined. Data of
//! variable length follows the struct. This crate calls the struct the *fixed part* of a message,
//! and the data its *tail*. For example, cpg's multicast of the two bytes `hi` is:
//!
//! ```text
//! offset  0      8        16       24          32         40
//!         id 2   size 42  (error)  guarantee   length 2   h i
//!         └──────────── fixed part: five slots ─────────┘ tail
//! ```
//!
//! A client must write these layouts, and a simulated daemon must read them from bytes that it
//! cannot trust. So that the two sides cannot disagree, each layout is a type that implements
//! [`Field`], and the macro `requests!` generates both sides from one table.

use crate::CsError;
use quorate_ipc::header::{RequestHeader, ResponseHeader};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// The layout of one field of a message, with the conversions between that layout and a Rust value.
/// `at` is always the field's byte offset in the message.
pub(crate) trait Field: IntoBytes + Immutable {
    /// The Rust value that the field represents. A name is a slice without its terminating NUL.
    type Value<'a>;

    fn new(value: Self::Value<'_>) -> Self;

    fn read(message: &[u8], at: usize) -> Result<Self::Value<'_>, Fault>;

    /// Returns the length of the tail if this field states that length, and otherwise 0.
    fn tail(_message: &[u8], _at: usize) -> u64 {
        0
    }
}

/// Copies a `T` out of a message, from byte offset `at`. The offset need not be aligned.
pub(crate) fn read<T: FromBytes>(message: &[u8], at: usize) -> Result<T, Fault> {
    let rest = message.get(at..).ok_or(Fault::Short)?;
    let (value, _) = T::read_from_prefix(rest).map_err(|_| Fault::Short)?;
    Ok(value)
}

/// Implements [`Field`] for integers that a message contains without padding.
macro_rules! integers {
    ($($integer:ty)*) => {$(
        impl Field for $integer {
            type Value<'a> = Self;

            fn new(value: Self) -> Self {
                value
            }

            fn read(message: &[u8], at: usize) -> Result<Self, Fault> {
                // This calls the module's function `read`.
                read(message, at)
            }
        }
    )*};
}

integers!(u32 u64);

/// Defines integer types that are padded to a slot: `Name(integer, bytes of padding)`. The padding
/// is sent as zeros.
macro_rules! slots {
    ($($(#[$doc:meta])* $Slot:ident($value:ty, $pad:literal);)*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
        #[repr(C)]
        pub struct $Slot {
            value: $value,
            pad: [u8; $pad],
        }

        impl $Slot {
            pub const fn new(value: $value) -> Self {
                Self { value, pad: [0; $pad] }
            }

            pub const fn get(self) -> $value {
                self.value
            }
        }

        /// Compares only the integers, because the padding of a received message is undefined.
        impl PartialEq for $Slot {
            fn eq(&self, other: &Self) -> bool {
                self.value == other.value
            }
        }

        impl Eq for $Slot {}

        impl Field for $Slot {
            type Value<'a> = $value;

            fn new(value: $value) -> Self {
                // This calls the inherent `new` above.
                Self::new(value)
            }

            fn read(message: &[u8], at: usize) -> Result<$value, Fault> {
                read::<Self>(message, at).map(Self::get)
            }
        }
    )*};
}

slots! {
    /// A 32-bit integer in its eight-byte slot.
    Word(u32, 4);
    /// A signed 32-bit integer in its slot.
    SignedWord(i32, 4);
    /// A byte in its slot.
    Octet(u8, 7);
}

/// Defines field types that hold the length of the message's tail. Reading such a field yields the
/// tail.
macro_rules! data {
    ($($(#[$doc:meta])* $Data:ident($Length:ty);)*) => {$(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, IntoBytes, Immutable)]
        #[repr(transparent)]
        pub(crate) struct $Data(pub(crate) $Length);

        impl Field for $Data {
            type Value<'a> = &'a [u8];

            fn new(value: &[u8]) -> Self {
                Self(<$Length as Field>::new(value.len() as _))
            }

            fn read(message: &[u8], at: usize) -> Result<&[u8], Fault> {
                let start = message.len().checked_sub(Self::tail(message, at) as usize);
                Ok(&message[start.ok_or(Fault::Short)?..])
            }

            fn tail(message: &[u8], at: usize) -> u64 {
                // If the length is missing, an impossible length makes `check_length` fail.
                <$Length as Field>::read(message, at).map_or(u64::MAX, u64::from)
            }
        }
    )*};
}

data! {
    /// The 32-bit length of a tail, such as a multicast's payload.
    Data(Word);
    /// The 64-bit length of a tail, such as a cmap key's value.
    Data64(u64);
}

/// The reason why a simulated daemon cannot decode a client's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    #[error("a request is shorter than its header")]
    Short,
    #[error("a request of {actual} bytes claims to have {claimed}")]
    Size { claimed: i32, actual: usize },
    #[error("no request has the number {0}")]
    UnknownId(i32),
    /// The request is longer or shorter than its id and its length fields require.
    #[error("a request of kind {id} can't have {actual} bytes")]
    Length { id: i32, actual: usize },
    #[error("a name is not terminated")]
    Unterminated,
    /// The length that the request states for a name exceeds the size of the name's field.
    #[error("a name is longer than its field")]
    NameTooLong,
    #[error("{0}")]
    Value(&'static str),
}

/// The error of decoding a malformed request. [`Self::reply`] returns the daemon's answer to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{fault}")]
pub struct BadRequest {
    pub fault: Fault,
    /// True if the request is of a kind that never gets a reply, such as cpg's multicast. The
    /// daemon must then not send an error reply either.
    pub(crate) silent: bool,
}

impl BadRequest {
    /// Returns the reply to the malformed request: a header with id 0 and an error code.
    ///
    /// Returns `None` for a request that never gets a reply. The client would mistake a reply for
    /// the answer to its next request.
    pub fn reply(&self) -> Option<[u8; 24]> {
        let error = match self.fault {
            Fault::NameTooLong => CsError::CS_ERR_NAME_TOO_LONG,
            _ => CsError::CS_ERR_INVALID_PARAM,
        };
        (!self.silent).then(|| status(0, error))
    }
}

/// Encodes a reply that consists only of a header. With id 0 and an error code other than `CS_OK`,
/// it is a valid reply to every request.
pub fn status(id: i32, error: CsError) -> [u8; 24] {
    zerocopy::transmute!(ResponseHeader::new(id, 24, error as i32))
}

/// Defines a service's requests from one table. A row has this form:
///
/// ```text
/// CONSTANT = id: Struct[size of the fixed part] { field: Rust type as layout, ... };
/// ```
///
/// Each row generates a constant in the module `request_id`, a struct that a client sends, and a
/// variant of the enum `Request`, into which a daemon decodes the bytes. A layout is a type that
/// implements [`Field`]. The compiler checks that the layouts add up to the stated size.
///
/// Two optional lines may follow the table. `ids => Variant;` decodes further ids without reading
/// their fields. `without reply: CONSTANT;` names a request that never gets a reply.
macro_rules! requests {
    (
        $(#[$enum_doc:meta])*
        pub enum Request $(<$lt:lifetime>)? {
            $(
                $(#[$doc:meta])*
                $ID:ident = $id:literal: $Name:ident[$size:literal] $({
                    $($(#[$field_doc:meta])* $field:ident: $value:ty as $layout:ty),* $(,)?
                })?;
            )*
        }
        $($(#[$other_doc:meta])* $other_ids:pat => $Other:ident;)?
        $(without reply: $SILENT:ident;)?
    ) => {
        pub mod request_id {
            $(pub const $ID: i32 = $id;)*
        }

        $(
            $(#[$doc])*
            #[derive(Clone, Copy, Debug, zerocopy::IntoBytes, zerocopy::Immutable)]
            #[repr(C)]
            pub struct $Name {
                header: quorate_ipc::header::RequestHeader,
                $($($field: $layout),*)?
            }

            impl $Name {
                /// Builds the fixed part of the request. If the request has a tail, the caller must
                /// append it and correct the size in the header.
                #[allow(clippy::new_without_default, reason = "some requests have no fields")]
                #[allow(clippy::extra_unused_lifetimes, reason = "some have only integers")]
                pub fn new<'a>($($($field: $value),*)?) -> Self {
                    Self {
                        header: quorate_ipc::header::RequestHeader::new($id, size_of::<Self>()),
                        $($($field: <$layout as $crate::wire::Field>::new($field)),*)?
                    }
                }
            }

            const _: () = assert!(size_of::<$Name>() == $size);
        )*

        $(#[$enum_doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Request $(<$lt>)? {
            $($(#[$doc])* $Name $({ $($(#[$field_doc])* $field: $value),* })?,)*
            $($(#[$other_doc])* $Other,)?
        }

        impl $(<$lt>)? Request $(<$lt>)? {
            /// Decodes the bytes that a daemon has received from a client.
            ///
            /// # Errors
            ///
            /// Fails if the request's id is unknown, or its length or a field is invalid.
            pub fn decode(bytes: &$($lt)? [u8]) -> Result<Self, $crate::BadRequest> {
                Self::parse(bytes).map_err(|fault| $crate::BadRequest {
                    fault,
                    // With `without reply`, compare the id at offset 0 with that request's id.
                    silent: false $(|| $crate::wire::read(bytes, 0) == Ok(request_id::$SILENT))?,
                })
            }

            fn parse(bytes: &$($lt)? [u8]) -> Result<Self, $crate::Fault> {
                use $crate::wire::{Field, check_length};
                Ok(match $crate::wire::request_id(bytes)? {
                    $(request_id::$ID => {
                        // Check the total length first, because the tail is located from the end of
                        // the message. The array has the length of the tail that each field states.
                        // Its leading 0 serves a request without fields.
                        let tail = [0 $($(, <$layout>::tail(bytes, std::mem::offset_of!($Name, $field)))*)?];
                        check_length(bytes, $size, tail.iter().sum())?;
                        Self::$Name $({
                            $($field: <$layout as Field>::read(bytes, std::mem::offset_of!($Name, $field))?),*
                        })?
                    })*
                    $($other_ids => Self::$Other,)?
                    id => return Err($crate::Fault::UnknownId(id)),
                })
            }
        }
    };
}
pub(crate) use requests;

/// Returns the id in a request's header. Fails if the header states a wrong size.
pub(crate) fn request_id(bytes: &[u8]) -> Result<i32, Fault> {
    let header: RequestHeader = read(bytes, 0)?;
    if usize::try_from(header.size) != Ok(bytes.len()) {
        return Err(Fault::Size {
            claimed: header.size,
            actual: bytes.len(),
        });
    }
    Ok(header.id)
}

/// Checks that a request is exactly as long as its `fixed` part plus its `tail`.
pub(crate) fn check_length(bytes: &[u8], fixed: u64, tail: u64) -> Result<(), Fault> {
    if fixed.checked_add(tail) != Some(bytes.len() as u64) {
        return Err(Fault::Length {
            id: read(bytes, 0)?,
            actual: bytes.len(),
        });
    }
    Ok(())
}

/// Joins the fixed part of a request and its tail, and stores the total size in the header.
pub(crate) fn with_data(fixed: impl IntoBytes + Immutable, data: &[u8]) -> Vec<u8> {
    let mut request = [fixed.as_bytes(), data].concat();
    set_size(&mut request, 0);
    request
}

/// Writes the fixed part of a request to the start of the buffer `request`. The size in the header
/// counts the whole buffer, plus `more` bytes that the caller will send after it.
pub(crate) fn write_fixed(request: &mut [u8], more: usize, fixed: impl IntoBytes + Immutable) {
    request[..size_of_val(&fixed)].copy_from_slice(fixed.as_bytes());
    set_size(request, more);
}

/// Stores a message's size in its header: the length of `message`, plus `more` bytes that are sent
/// after it. Requests, replies and events all have their size at offset 8.
pub(crate) fn set_size(message: &mut [u8], more: usize) {
    let size = (message.len() + more) as i32;
    message[8..12].copy_from_slice(&size.to_ne_bytes());
}

/// Returns the bytes of a field up to the first NUL. Fails if the field contains no NUL.
pub(crate) fn c_string(field: &[u8]) -> Result<&[u8], Fault> {
    let end = field.iter().position(|byte| *byte == 0);
    Ok(&field[..end.ok_or(Fault::Unterminated)?])
}

/// Copies `name` into a field of `N` bytes, and fills the rest with NULs. The name must be shorter
/// than the field: a longer name panics in a debug build, and is truncated otherwise.
pub(crate) fn c_field<const N: usize>(name: &[u8]) -> [u8; N] {
    debug_assert!(name.len() < N);
    let mut field = [0; N];
    let len = name.len().min(N - 1);
    field[..len].copy_from_slice(&name[..len]);
    field
}
