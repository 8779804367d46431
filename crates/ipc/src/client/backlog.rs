//! Events that were removed from the ring before the program took them.

use crate::sys::RecvBuf;
use std::collections::VecDeque;

/// Maximum bytes of queued events, including their lengths.
const LIMIT: usize = 1 << 20;
/// Bytes of the length before each event.
const PREFIX: usize = 4;

/// The events, in one allocation that is freed when the last one is taken.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    bytes: VecDeque<u8>,
    /// The number of events that were taken.
    popped: u32,
}

impl Backlog {
    fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Reserves memory for an event of up to `len` bytes; false at the limit or if memory is out.
    pub(super) fn reserve(&mut self, len: usize) -> bool {
        let whole = PREFIX + len;
        self.bytes.len() + whole <= LIMIT && self.bytes.try_reserve(whole).is_ok()
    }

    /// Appends an event, for which memory must be reserved.
    pub(super) fn push(&mut self, event: &[u8]) {
        self.bytes.extend((event.len() as u32).to_ne_bytes());
        self.bytes.extend(event);
    }

    /// The length of the oldest event; 0 if there is none.
    pub(super) fn next_len(&self) -> usize {
        let mut prefix = [0; PREFIX];
        for (byte, from) in prefix.iter_mut().zip(&self.bytes) {
            *byte = *from;
        }
        u32::from_ne_bytes(prefix) as usize
    }

    /// Discards the events that other processes have taken from their copies: `popped` in all.
    pub(super) fn skip_to(&mut self, popped: u32) {
        while self.popped != popped && self.pop(&mut RecvBuf::none()).is_some() {}
    }

    /// Takes the oldest event, truncated to the buffer; returns its length.
    #[cold]
    pub(super) fn pop(&mut self, room: &mut RecvBuf<'_>) -> Option<usize> {
        if self.is_empty() {
            return None;
        }
        let len = self.next_len();
        self.bytes.drain(..PREFIX);
        let (first, second) = self.bytes.as_slices();
        room.push(&first[..len.min(first.len())]);
        room.push(&second[..len.saturating_sub(first.len())]);
        self.bytes.drain(..len);
        self.popped = self.popped.wrapping_add(1);
        if self.bytes.is_empty() {
            self.bytes = VecDeque::new();
        }
        Some(len)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pop(backlog: &mut Backlog) -> Option<Vec<u8>> {
        let mut bytes = vec![0; 64];
        let len = backlog.pop(&mut RecvBuf::from(bytes.as_mut_slice()))?;
        bytes.truncate(len);
        Some(bytes)
    }

    #[test]
    fn events_are_returned_whole_and_in_order() {
        let mut backlog = Backlog::default();
        let event = |n: usize| vec![n as u8; n % 50];
        let mut out = 0;
        for n in 0..1000 {
            assert!(backlog.reserve(50));
            backlog.push(&event(n));
            if n % 3 != 0 {
                assert_eq!(pop(&mut backlog), Some(event(out)));
                out += 1;
            }
        }
        while let Some(bytes) = pop(&mut backlog) {
            assert_eq!(bytes, event(out));
            out += 1;
        }
        assert_eq!(out, 1000);
        assert!(backlog.is_empty() && backlog.bytes.capacity() == 0);
    }

    #[test]
    fn reserve_fails_at_limit() {
        let mut backlog = Backlog::default();
        while backlog.reserve(1000) {
            backlog.push(&[7; 1000]);
        }
        assert!(backlog.bytes.len() <= LIMIT && backlog.bytes.len() + 1004 > LIMIT);
        assert!(backlog.reserve(0) || backlog.bytes.len() + PREFIX > LIMIT);
    }
}
