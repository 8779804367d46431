//! The buffer on the heap into which a cpg session receives an event of any size.
//!
//! An event can have a mebibyte. But malloc may map so much memory afresh for each event, and a
//! program that has locked its memory then pays for every page. So a buffer is only as large as the
//! largest event that it has received.

use super::CpgEvent;
use quorate_ipc::Error as IpcError;
use quorate_ipc::client::RecvBuf;
use quorate_proto::cpg::{Event as RawEvent, Message};
use zerocopy::IntoBytes;

/// A buffer for one event of a [`Cpg`](super::Cpg) session.
#[derive(Debug, Default)]
pub struct CpgBuffer {
    /// The bytes of the last event. They are stored as `u64` to align them to eight bytes.
    words: Vec<u64>,
    /// The event's length in bytes.
    len: usize,
    /// The last reassembled message, which the decoded event borrows.
    pub(super) message: Vec<u8>,
}

impl CpgBuffer {
    /// Frees the last reassembled message, which can have any size. The buffer then holds at most 1
    /// MiB.
    pub fn shrink(&mut self) {
        self.message = Vec::new();
    }

    /// Decodes a copy of an event that is still queued, so that libcpg can deliver many messages in
    /// a batch. Returns `None` unless the event is a message that was sent whole. Other events must
    /// be taken one by one, because they can affect the reassembly of long messages.
    #[doc(hidden)]
    pub fn decode_ahead(bytes: &mut [u8]) -> Option<CpgEvent<'_>> {
        // The first `?` rejects a malformed event, and the second an event of an unknown type.
        let RawEvent::Deliver { .. } = RawEvent::decode(bytes).ok()?? else {
            return None;
        };
        Message::decode(bytes).ok().map(CpgEvent::Deliver)
    }

    /// Lets `take` write the connection's next event into the buffer, and returns the event's
    /// length, or `None` if no event is queued. If the event does not fit, grows the buffer and
    /// calls `take` again.
    pub(super) fn receive(
        &mut self,
        take: impl Fn(RecvBuf<'_>) -> Result<Option<usize>, IpcError>,
    ) -> Result<Option<usize>, IpcError> {
        loop {
            // The last byte is reserved for the NUL that `parts` writes behind the event.
            let capacity = size_of_val(&self.words[..]).saturating_sub(1);
            let room = RecvBuf::from(&mut self.words.as_mut_bytes()[..capacity]);
            match take(room.without_truncation()) {
                Err(IpcError::TooBig { size, .. }) => self.grow(size)?,
                // Remember the event's length for `parts`.
                taken => return taken.inspect(|len| self.len = len.unwrap_or(0).min(capacity)),
            }
        }
    }

    /// Stores the two pieces of an event, and returns their aligned concatenation.
    pub(super) fn join(&mut self, head: &[u8], rest: &[u8]) -> Result<&[u8], IpcError> {
        self.len = head.len() + rest.len();
        self.grow(self.len)?;
        let (event, _) = self.parts();
        event[..head.len()].copy_from_slice(head);
        event[head.len()..].copy_from_slice(rest);
        Ok(event)
    }

    /// Makes room for an event of `len` bytes, and for the NUL behind it.
    pub(super) fn grow(&mut self, len: usize) -> Result<(), IpcError> {
        let more = (len / size_of::<u64>() + 1).saturating_sub(self.words.len());
        let reserved = self.words.try_reserve_exact(more);
        reserved.map_err(|_| IpcError::NoMemory)?;
        self.words.resize(self.words.len() + more, 0);
        Ok(())
    }

    /// Returns the bytes of the last event, and the vector for a reassembled message. Also writes a
    /// NUL behind the event, because programs read a message as a string, which usually works with
    /// corosync's own library.
    pub(super) fn parts(&mut self) -> (&mut [u8], &mut Vec<u8>) {
        let (event, rest) = self.words.as_mut_bytes().split_at_mut(self.len);
        if let Some(next) = rest.first_mut() {
            *next = 0;
        }
        (event, &mut self.message)
    }
}
