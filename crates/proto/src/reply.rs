//! Encodes, checks and decodes the messages that the daemon sends: replies and events.
//!
//! Both begin with a header of 24 bytes, which contains an id, the message's size and an error
//! code. A reply that is only this header is called a *bare header*. Corosync may reject any
//! request with a bare header whose id is 0, so a client must look at the error code before it
//! expects an id or a size: see [`check`].

use crate::CsError;
use crate::wire::{Field, Word, read, set_size, status};
use quorate_ipc::header::ResponseHeader;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

/// A reply whose only result is a 32-bit integer, such as the local node's id.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct WordReply {
    header: ResponseHeader,
    pub value: Word,
}

impl WordReply {
    pub fn new(id: i32, error: CsError, value: u32) -> Self {
        Self {
            header: ResponseHeader::new(id, size_of::<Self>(), error as i32),
            value: Word::new(value),
        }
    }
}

/// A reply whose only result is a 64-bit handle, such as that of a new iteration or a cmap tracker.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
pub struct HandleReply {
    header: ResponseHeader,
    pub handle: u64,
}

impl HandleReply {
    pub fn new(id: i32, error: CsError, handle: u64) -> Self {
        Self {
            header: ResponseHeader::new(id, size_of::<Self>(), error as i32),
            handle,
        }
    }
}

/// The `header.id` of the bare header with which corosync can reject any request.
const STATUS: i32 = 0;

/// The reason why a message from the daemon yields no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReplyError {
    /// The daemon answered the request with this error code.
    #[error("the daemon replied with {0}")]
    Rejected(CsError),
    /// The message answers another request, is too short, or has an invalid field. The string says
    /// which.
    #[error("malformed message: {0}")]
    Malformed(&'static str),
}

/// The error for a reply or event that ends before all its fields have been read.
pub(crate) const MALFORMED: ReplyError =
    ReplyError::Malformed("a message is shorter than its fields");

/// Checks that a received reply of `len` bytes reports success, has the expected `id`, and has at
/// least `size` bytes. The error code is checked first, because a rejection may be a bare header.
pub fn check(header: &ResponseHeader, len: usize, id: i32, size: usize) -> Result<(), ReplyError> {
    if len < size_of::<ResponseHeader>() {
        return Err(ReplyError::Malformed("a reply is shorter than its header"));
    }
    let error = CsError::from_reply(header.error);
    if error != CsError::CS_OK {
        return Err(if header.id == id || header.id == STATUS {
            ReplyError::Rejected(error)
        } else {
            ReplyError::Malformed("a refusal answers another request")
        });
    }
    if header.id != id {
        return Err(ReplyError::Malformed("a reply answers another request"));
    }
    if len < size {
        return Err(ReplyError::Malformed("a reply is shorter than its fields"));
    }
    Ok(())
}

/// Builds a reply or an event by appending one field after another to a header.
pub(crate) struct Encoder(Vec<u8>);

impl Encoder {
    /// Begins an event with this id. Its header reports `CS_OK`.
    pub(crate) fn event(id: i32) -> Self {
        Self::reply(id, CsError::CS_OK)
    }

    pub(crate) fn reply(id: i32, error: CsError) -> Self {
        Self(status(id, error).to_vec())
    }

    /// Appends a value to the message in the layout `F`. For example, `field::<Word>(7)` appends a
    /// 32-bit 7 and four bytes of padding.
    pub(crate) fn field<F: Field>(self, value: F::Value<'_>) -> Self {
        self.bytes(F::new(value).as_bytes())
    }

    /// Appends the bytes of a struct or a list as they are, without a length or padding.
    pub(crate) fn bytes(mut self, bytes: &(impl IntoBytes + Immutable + ?Sized)) -> Self {
        self.0.extend_from_slice(bytes.as_bytes());
        self
    }

    /// Appends zeros until the message is `end` bytes long.
    pub(crate) fn pad_to(mut self, end: usize) -> Self {
        self.0.resize(end, 0);
        self
    }

    /// Stores the final size in the header, and returns the message.
    pub(crate) fn finish(mut self) -> Vec<u8> {
        set_size(&mut self.0, 0);
        self.0
    }
}

/// Reads the fields of a reply or an event one after another, and checks that each lies within the
/// message.
#[derive(Clone, Copy)]
pub(crate) struct Decoder<'a> {
    message: &'a [u8],
    /// The byte offset of the next field.
    at: usize,
}

impl<'a> Decoder<'a> {
    /// Returns an event's id, and a decoder for the fields after its header.
    pub(crate) fn event(message: &'a [u8]) -> Result<(i32, Self), ReplyError> {
        let header: ResponseHeader = read(message, 0).map_err(|_| MALFORMED)?;
        let at = size_of::<ResponseHeader>();
        Ok((header.id, Self { message, at }))
    }

    /// Returns a decoder for the fields after a reply's header. Fails unless the reply reports
    /// success, has this `id` and has at least `size` bytes.
    pub(crate) fn reply(message: &'a [u8], id: i32, size: usize) -> Result<Self, ReplyError> {
        let header = read(message, 0).map_err(|_| MALFORMED)?;
        check(&header, message.len(), id, size)?;
        let at = size_of::<ResponseHeader>();
        Ok(Self { message, at })
    }

    /// Reads the message's next field, which has the layout `F`. For example, `field::<Word>()`
    /// returns a `u32` and skips its padding.
    pub(crate) fn field<F: Field>(&mut self) -> Result<F::Value<'a>, ReplyError> {
        let value = F::read(self.message, self.at).map_err(|_| MALFORMED)?;
        self.at += size_of::<F>();
        Ok(value)
    }

    /// Borrows the next `count` elements from the message. Fails if the message is too short, or if
    /// the elements are not aligned for `T`.
    pub(crate) fn list<T: FromBytes + Immutable + KnownLayout>(
        &mut self,
        count: impl TryInto<usize>,
    ) -> Result<&'a [T], ReplyError> {
        let rest = self.message.get(self.at..).ok_or(MALFORMED)?;
        let count = count.try_into().map_err(|_| MALFORMED)?;
        let (list, _) = <[T]>::ref_from_prefix_with_elems(rest, count).map_err(|_| MALFORMED)?;
        self.at += size_of_val(list);
        Ok(list)
    }

    /// Reads an unpadded 32-bit count, and then borrows that many elements from the message.
    pub(crate) fn counted_list<T: FromBytes + Immutable + KnownLayout>(
        &mut self,
    ) -> Result<&'a [T], ReplyError> {
        let count = self.field::<u32>()?;
        self.list(count)
    }

    /// Reads the length of a list in the message, and returns the number of elements and the byte
    /// offset at which they start. `Len` is the layout of the length field. Pass the result to
    /// [`list_mut`] to borrow the list mutably, which the decoder cannot do itself.
    pub(crate) fn list_position<Len>(&mut self) -> Result<(usize, usize), ReplyError>
    where
        Len: for<'b> Field<Value<'b> = u32>,
    {
        let count = self.field::<Len>()?;
        Ok((count as usize, self.at))
    }

    pub(crate) fn error(&self) -> CsError {
        // The error code is the header's third eight-byte slot.
        read(self.message, 16).map_or(CsError::CS_ERR_LIBRARY, CsError::from_reply)
    }
}

/// Mutably borrows a list of `count` elements at byte offset `at` of a message.
/// [`Decoder::list_position`] supplies the two numbers.
pub(crate) fn list_mut<T: FromBytes + IntoBytes + Immutable + KnownLayout>(
    bytes: &mut [u8],
    (count, at): (usize, usize),
) -> Result<&mut [T], ReplyError> {
    let list = <[T]>::mut_from_prefix_with_elems(&mut bytes[at..], count);
    list.map_or(Err(MALFORMED), |(list, _)| Ok(list))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn check_error_needs_only_a_header() {
        assert_eq!(
            check(&ResponseHeader::new(0, 24, 6), 24, 1, 320),
            Err(ReplyError::Rejected(CsError::CS_ERR_TRY_AGAIN))
        );
        assert_eq!(
            check(&ResponseHeader::new(1, 320, 12), 320, 1, 320),
            Err(ReplyError::Rejected(CsError::CS_ERR_NOT_EXIST))
        );
    }

    #[test]
    fn check_rejects_wrong_id_and_short_reply() {
        for (header, len) in [
            (ResponseHeader::new(2, 320, 1), 320),
            (ResponseHeader::new(2, 24, 7), 24),
            (ResponseHeader::new(1, 24, 1), 24),
            (ResponseHeader::new(1, 320, 1), 23),
        ] {
            assert_matches!(check(&header, len, 1, 320), Err(ReplyError::Malformed(_)));
        }
        assert_eq!(check(&ResponseHeader::new(1, 320, 1), 320, 1, 320), Ok(()));
    }
}
