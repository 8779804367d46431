//! Replies that other calls have taken for their callers.
//!
//! A caller that does not take its reply may be gone, or only wait for a processor. Later calls can't tell, so
//! they move the reply here. Those of callers that are gone stay until their room is needed.

use super::relaxed::{get, set};
use std::ops::Range;
use std::sync::atomic::{AtomicU32, Ordering, compiler_fence};
use zerocopy::FromZeros;

/// The number of replies that can be kept.
const CAPACITY: usize = 256;

/// Bytes of a connection's buffer for these replies. Its pages take no memory until they are used or locked.
pub(super) fn buffer_len(max_msg_size: usize) -> usize {
    max_msg_size.max(128 << 10)
}

/// Where each reply is in the buffer. All methods require the connection's lock.
#[derive(Debug, FromZeros)]
#[repr(C)]
pub(super) struct KeptReplies([Entry; CAPACITY]);

#[derive(Debug, FromZeros)]
#[repr(C)]
struct Entry {
    /// The number of the request.
    ticket: AtomicU32,
    start: AtomicU32,
    /// 0: the entry is free.
    len: AtomicU32,
}

impl Entry {
    fn range(&self) -> Range<usize> {
        let start = get(&self.start) as usize;
        start..start + get(&self.len) as usize
    }
}

impl KeptReplies {
    /// Keeps a reply of `len` bytes, which `write` copies into the buffer, unless it is longer than that. Discards the
    /// oldest replies if there is no room.
    pub(super) fn insert<E>(
        &self,
        ticket: u32,
        len: usize,
        buffer: &mut [u8],
        write: impl FnOnce(&mut [u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        // Tickets wrap around.
        self.remove(ticket);
        loop {
            let start = self.first_gap(len);
            let free = self.0.iter().find(|entry| get(&entry.len) == 0);
            if let (Some(entry), Some(room)) = (free, buffer.get_mut(start..start + len)) {
                // The entry is free while it changes, because the process can be killed at any instruction.
                compiler_fence(Ordering::SeqCst);
                write(room)?;
                set(&entry.ticket, ticket);
                set(&entry.start, start as u32);
                compiler_fence(Ordering::SeqCst);
                set(&entry.len, len as u32);
                return Ok(());
            }
            let age = |entry: &&Entry| ticket.wrapping_sub(get(&entry.ticket));
            match self.used().max_by_key(age) {
                Some(oldest) => set(&oldest.len, 0),
                None => return Ok(()),
            }
        }
    }

    /// Forgets a reply, and returns its place in the buffer.
    pub(super) fn remove(&self, ticket: u32) -> Option<Range<usize>> {
        let entry = self.used().find(|entry| get(&entry.ticket) == ticket)?;
        let range = entry.range();
        set(&entry.len, 0);
        Some(range)
    }

    fn used(&self) -> impl Iterator<Item = &Entry> {
        self.0.iter().filter(|entry| get(&entry.len) != 0)
    }

    /// The lowest offset of `len` unused bytes.
    fn first_gap(&self, len: usize) -> usize {
        let mut start = 0;
        loop {
            let before = start;
            for used in self.used().map(Entry::range) {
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
        let write = |room: &mut [u8]| {
            room.fill(ticket as u8);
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
        // The entries run out, or the bytes.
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
