//! Receive buffers that are not cleared before use, because clearing a large buffer would take
//! longer than receiving a typical message. [`RecvArray`] owns such memory, and [`RecvBuf`] is the
//! cursor through which a message is written into it.

use std::mem::{self, MaybeUninit};

/// A cursor that appends the bytes of a reply or event to a byte slice or a [`RecvArray`].
#[derive(Debug)]
pub struct RecvBuf<'a> {
    /// The part of the buffer that has not been filled yet.
    left: &'a mut [MaybeUninit<u8>],
    /// The count of received bytes of the [`RecvArray`], if the cursor writes into one.
    filled: Option<&'a mut usize>,
    /// Whether an event that is too long for the buffer is cut off, instead of staying queued.
    truncates: bool,
    /// Receives the bytes for which the buffer has no room.
    overflow: Option<&'a mut Vec<u8>>,
}

impl<'a> RecvBuf<'a> {
    /// Returns a buffer without capacity, for a message whose content is ignored.
    pub(crate) fn none() -> Self {
        Self {
            left: &mut [],
            filled: None,
            truncates: true,
            overflow: None,
        }
    }

    /// Makes taking an event that is longer than the buffer fail with [`crate::Error::TooBig`]. The
    /// event stays queued.
    #[must_use]
    pub fn without_truncation(self) -> Self {
        let truncates = false;
        Self { truncates, ..self }
    }

    /// Appends the bytes that do not fit to `overflow`, so that a message's header and payload can
    /// go to different places. The buffer's capacity must be a multiple of a ring's four-byte words.
    #[must_use]
    pub fn with_overflow(self, overflow: &'a mut Vec<u8>) -> Self {
        assert!(self.left().is_multiple_of(4));
        let overflow = Some(overflow);
        Self { overflow, ..self }
    }

    /// Announces a message of `len` bytes that arrives in pieces, so that the overflow grows once.
    pub(crate) fn reserve(&mut self, len: usize) {
        if let Some(overflow) = &mut self.overflow {
            overflow.reserve_exact(len.saturating_sub(self.left.len()));
        }
    }

    #[inline(always)]
    pub(super) fn overflow(&mut self) -> Option<&mut Vec<u8>> {
        self.overflow.as_deref_mut()
    }

    /// Returns the length in bytes of the longest event that this buffer accepts: the remaining
    /// capacity, or `usize::MAX` if longer events are cut off.
    #[inline(always)]
    pub(crate) fn longest(&self) -> usize {
        if self.truncates {
            usize::MAX
        } else {
            self.left()
        }
    }

    /// Returns the remaining capacity in bytes.
    pub(crate) fn left(&self) -> usize {
        self.left.len()
    }

    /// Appends bytes. Without an overflow, they are truncated to the capacity.
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        let len = bytes.len().min(self.left());
        for (to, from) in self.left.iter_mut().zip(bytes) {
            to.write(*from);
        }
        // SAFETY: `len` bytes were just written.
        unsafe { self.advance(len) };
        if let Some(overflow) = self.overflow() {
            overflow.extend_from_slice(&bytes[len..]);
        }
    }

    /// Lets a system call such as `recv` write up to `max_len` bytes into the unused part of the
    /// buffer. `call` gets that space and returns the message's length, which is passed on. The
    /// space is zeroed first, which costs little compared to the system call.
    pub(crate) fn read<E>(
        &mut self,
        max_len: usize,
        call: impl FnOnce(&mut [u8]) -> Result<usize, E>,
    ) -> Result<usize, E> {
        // The call needs one piece of memory, so it writes everything into the overflow.
        if let Some(overflow) = self.overflow.take_if(|_| max_len > self.left.len()) {
            let start = overflow.len();
            overflow.resize(start + max_len, 0);
            let read = call(&mut overflow[start..])?;
            overflow.truncate(start + read.min(max_len));
            let fitting = self.left().min(overflow.len());
            self.push(overflow.drain(..fitting).as_slice());
            self.overflow = Some(overflow);
            return Ok(read);
        }
        let max_len = max_len.min(self.left());
        let room = &mut self.left[..max_len];
        room.fill(MaybeUninit::new(0));
        // SAFETY: the whole slice was just zeroed, and a `&mut [u8]` cannot make it uninitialized.
        let read = call(unsafe { &mut *(std::ptr::from_mut(room) as *mut [u8]) })?;
        // SAFETY: `max_len` bytes were initialized above.
        unsafe { self.advance(read.min(max_len)) };
        Ok(read)
    }

    /// Returns the next `len` unused bytes, or all unused bytes if there are fewer, for the caller
    /// to fill. Call `advance` afterwards.
    ///
    /// # Safety
    ///
    /// The caller must not write uninitialized bytes, because the buffer may be an initialized
    /// slice.
    #[inline(always)]
    pub(super) unsafe fn vacant(&mut self, len: usize) -> &mut [MaybeUninit<u8>] {
        let len = len.min(self.left());
        &mut self.left[..len]
    }

    /// Marks the next `by` bytes as filled.
    ///
    /// # Safety
    ///
    /// These bytes must have been written.
    #[inline(always)]
    pub(super) unsafe fn advance(&mut self, by: usize) {
        // Taking the slice out keeps its full lifetime, which reborrowing through `self` would not.
        self.left = &mut mem::take(&mut self.left)[by..];
        if let Some(filled) = &mut self.filled {
            **filled += by;
        }
    }
}

impl<'a> From<&'a mut [u8]> for RecvBuf<'a> {
    fn from(bytes: &'a mut [u8]) -> Self {
        // SAFETY: both slice types have the same layout, and only initialized bytes are written.
        let left = unsafe { &mut *(std::ptr::from_mut(bytes) as *mut [MaybeUninit<u8>]) };
        Self {
            left,
            filled: None,
            truncates: true,
            overflow: None,
        }
    }
}

impl<'a, const N: usize> From<&'a mut [u8; N]> for RecvBuf<'a> {
    fn from(bytes: &'a mut [u8; N]) -> Self {
        bytes.as_mut_slice().into()
    }
}

impl<'a, const N: usize> From<&'a mut RecvArray<N>> for RecvBuf<'a> {
    fn from(space: &'a mut RecvArray<N>) -> Self {
        space.filled = 0;
        Self {
            left: &mut space.bytes,
            filled: Some(&mut space.filled),
            truncates: true,
            overflow: None,
        }
    }
}

/// A buffer for one message of up to `N` bytes.
#[derive(Debug)]
#[repr(C, align(8))]
pub struct RecvArray<const N: usize> {
    bytes: [MaybeUninit<u8>; N],
    /// The length of the last message, whose bytes are initialized.
    filled: usize,
}

impl<const N: usize> RecvArray<N> {
    pub const fn new() -> Self {
        Self {
            bytes: [const { MaybeUninit::uninit() }; N],
            filled: 0,
        }
    }

    /// Returns the message that was received last. Writes a NUL after the message if there is room,
    /// because programs read a cpg message as a string, which usually works in the large buffer of
    /// corosync's own library.
    pub fn filled(&mut self) -> &mut [u8] {
        if let Some(next) = self.bytes.get_mut(self.filled) {
            next.write(0);
        }
        let filled = &mut self.bytes[..self.filled];
        // SAFETY: a `RecvBuf` has initialized the first `filled` bytes.
        unsafe { &mut *(std::ptr::from_mut(filled) as *mut [u8]) }
    }
}

impl<const N: usize> Default for RecvArray<N> {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    #[test]
    fn array_contains_only_last_message() {
        let mut space = RecvArray::<16>::new();
        assert!(space.filled().is_empty());
        RecvBuf::from(&mut space).push(&[7; 16]);
        let mut room = RecvBuf::from(&mut space);
        room.push(&[1, 2]);
        let read = room.read(2, |bytes| {
            assert_eq!(bytes, [0; 2]);
            bytes[0] = 3;
            Ok::<_, ()>(5)
        });
        assert_eq!((read, room.left()), (Ok(5), 12));
        assert_eq!(room.read(9, |_| Err(6)), Err(6));
        assert_eq!(space.filled(), [1, 2, 3, 0]);
        RecvBuf::from(&mut space).push(&[9; 17]);
        assert_eq!(space.filled(), [9; 16]);
    }

    #[test]
    fn overflow_gets_what_does_not_fit() {
        let message = Vec::from_iter(1..=12);
        for len in 0..=message.len() {
            for pushed in 0..=len {
                let (mut head, mut rest) = (RecvArray::<4>::new(), Vec::new());
                let mut room = RecvBuf::from(&mut head).with_overflow(&mut rest);
                room.push(&message[..pushed]);
                let read = room.read(message.len() - pushed, |bytes| {
                    bytes.copy_from_slice(&message[pushed..]);
                    Ok::<_, ()>(len - pushed)
                });
                assert_eq!(read, Ok(len - pushed));
                assert_eq!(
                    (&*head.filled(), &*rest),
                    message[..len].split_at(len.min(4))
                );
            }
        }
    }

    #[test]
    fn message_is_truncated_to_slice() {
        let mut bytes = [1, 2, 3, 4];
        let mut room = RecvBuf::from(&mut bytes[..3]);
        room.push(&[5, 6]);
        room.push(&[7, 8]);
        assert_eq!(room.left(), 0);
        assert_eq!(bytes, [5, 6, 7, 4]);
    }
}
