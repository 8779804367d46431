//! Stores replies that their callers have not taken in time, so that later calls can proceed.
//!
//! A caller that does not take its reply may be gone, or may only be waiting for a CPU. A later
//! call cannot tell which, so it moves the reply here, under the *ticket* (the number) of its
//! request. A reply whose caller is gone stays until its space is needed.

use super::relaxed::{get, set};
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering, compiler_fence};
use zerocopy::FromZeros;

/// The most replies that a connection keeps at a time.
const CAPACITY: usize = 256;

/// Returns the size in bytes of the buffer for kept replies. The buffer's pages take no memory
/// until they are used or locked.
pub(super) fn buffer_len(max_msg_size: usize) -> usize {
    max_msg_size.max(128 << 10)
}

/// A table that says where each kept reply is in a separate buffer. All methods require the
/// connection's lock.
#[derive(Debug, FromZeros)]
#[repr(C)]
pub(super) struct KeptReplies([Slot; CAPACITY]);

#[derive(Debug, FromZeros)]
#[repr(C)]
struct Slot {
    ticket: AtomicU32,
    /// The byte offset at which the reply starts in the buffer.
    start: AtomicU32,
    /// The reply's length in bytes, or 0 if the slot is free.
    len: AtomicU32,
}

impl Slot {
    fn range(&self) -> Range<usize> {
        let start = get(&self.start) as usize;
        start..start + get(&self.len) as usize
    }
}

impl KeptReplies {
    /// Keeps a reply of `len` bytes under `ticket`. `write` copies the reply into the part of
    /// `buffer` that it is given. Evicts the oldest replies to make space. A reply that is longer
    /// than the whole buffer is not kept.
    pub(super) fn insert<E>(
        &self,
        ticket: u32,
        len: usize,
        buffer: &mut [u8],
        write: impl FnOnce(&mut [u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        // Tickets wrap around, so a stale slot may have this ticket.
        self.remove(ticket);
        loop {
            let start = self.first_gap(len);
            let free = self.0.iter().find(|slot| get(&slot.len) == 0);
            if let (Some(slot), Some(buf)) = (free, buffer.get_mut(start..start + len)) {
                // The slot stays marked as free until it is complete, because the process can be
                // killed at any instruction.
                compiler_fence(Ordering::SeqCst);
                write(buf)?;
                set(&slot.ticket, ticket);
                set(&slot.start, start as u32);
                compiler_fence(Ordering::SeqCst);
                set(&slot.len, len as u32);
                return Ok(());
            }
            // No slot is free, or no gap is large enough.
            // Evict the oldest reply and try again. If none is left, the new one can never fit.
            let age = |slot: &&Slot| ticket.wrapping_sub(get(&slot.ticket));
            match self.used().max_by_key(age) {
                Some(oldest) => set(&oldest.len, 0),
                None => return Ok(()),
            }
        }
    }

    /// Removes a reply from the table, and returns its byte range in the buffer. The bytes stay
    /// valid until the next [`Self::insert`].
    pub(super) fn remove(&self, ticket: u32) -> Option<Range<usize>> {
        let slot = self.used().find(|slot| get(&slot.ticket) == ticket)?;
        let range = slot.range();
        set(&slot.len, 0);
        Some(range)
    }

    fn used(&self) -> impl Iterator<Item = &Slot> {
        self.0.iter().filter(|slot| get(&slot.len) != 0)
    }

    /// Returns the lowest offset at which `len` bytes overlap no kept reply. The caller must check
    /// that they do not extend beyond the end of the buffer.
    fn first_gap(&self, len: usize) -> usize {
        let mut start = 0;
        loop {
            // The slots are not sorted, so repeat until a pass finds no overlap.
            let before = start;
            for used in self.used().map(Slot::range) {
                if used.start < start + len && start < used.end {
                    start = used.end;
                }
            }
            if start == before {
                return start;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each byte of the reply is its ticket.
    fn insert(kept: &KeptReplies, buffer: &mut [u8], ticket: u32, len: usize) {
        let write = |buf: &mut [u8]| {
            buf.fill(ticket as u8);
            Ok::<_, ()>(())
        };
        kept.insert(ticket, len, buffer, write).unwrap();
    }

    #[test]
    fn reply_outlasts_any_number_of_claimed_ones() {
        let (kept, buffer) = (KeptReplies::new_zeroed(), &mut [0; 64]);
        let len = |ticket: u32| 1 + ticket as usize * 7 % 16;
        insert(&kept, buffer, 1, 5);
        insert(&kept, buffer, 2, len(2));
        for ticket in 2..600 {
            insert(&kept, buffer, ticket + 1, len(ticket + 1));
            let reply = &buffer[kept.remove(ticket).unwrap()];
            assert_eq!(reply, vec![ticket as u8; len(ticket)]);
        }
        assert_eq!(buffer[kept.remove(1).unwrap()], [1; 5]);
        assert_eq!(kept.remove(1), None);
    }

    #[test]
    fn insert_without_room_discards_oldest_reply() {
        // The first case runs out of entries, and the second out of buffer space.
        for (len, count) in [(1, CAPACITY as u32), (100, 10)] {
            let (kept, buffer) = (KeptReplies::new_zeroed(), &mut [0; 1000]);
            let mut tickets = (0..=count).map(|number| number.wrapping_sub(3));
            for ticket in tickets.clone() {
                insert(&kept, buffer, ticket, len);
            }
            assert_eq!(kept.remove(tickets.next().unwrap()), None);
            for ticket in tickets {
                assert_eq!(
                    buffer[kept.remove(ticket).unwrap()],
                    vec![ticket as u8; len]
                );
            }
        }
    }

    #[test]
    fn reply_longer_than_buffer_is_not_kept() {
        let (kept, buffer) = (KeptReplies::new_zeroed(), &mut [0; 8]);
        insert(&kept, buffer, 1, 9);
        assert_eq!(kept.remove(1), None);
    }
}
