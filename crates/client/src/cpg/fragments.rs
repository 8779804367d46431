//! Reassembles cpg messages that were too long for one request, and so arrive in fragments. The
//! fragments of different senders may be interleaved, but those of one sender arrive in order.
//!
//! Corosync passes on the lengths that the sender has written, without checking them. A message is
//! therefore delivered only if it has the length that its first fragment announced, and its memory
//! grows with the bytes that have arrived.

use crate::Error;
use quorate_ipc::Error as IpcError;
use quorate_proto::cpg::{Address, fragment_kind};

/// The messages of which a session has received some fragments, but not yet the last.
#[derive(Debug, Default)]
pub struct CpgFragments {
    unfinished: Vec<Unfinished>,
    /// The vector in which the Rust API has received the last fragment. A new one for each
    /// fragment would cost page faults.
    pub(super) spare: Vec<u8>,
}

/// The node id and the process id of a message's sender. Each sender has at most one unfinished
/// message.
type Sender = (u32, u32);

/// The fragments of one sender's message that have arrived so far, joined in `data`.
#[derive(Debug)]
struct Unfinished {
    sender: Sender,
    /// The length in bytes of the whole message, as its first fragment has announced it. `data`
    /// never exceeds this length.
    total: usize,
    data: Vec<u8>,
}

impl CpgFragments {
    /// Adds a fragment to its sender's unfinished message, and returns the message if it is
    /// complete. `total` is the length of the whole message, and `kind` is the fragment's position
    /// from `fragment_kind`. If memory is out or the lengths do not add up, the message is dropped.
    pub(super) fn add(
        &mut self,
        sender: Sender,
        total: u32,
        kind: u32,
        fragment: &[u8],
    ) -> Result<Option<Vec<u8>>, Error> {
        // Take the message out of the list, so that every early return drops it.
        let mut message = match (kind, self.remove(sender)) {
            // The sender has given up an earlier message, if there is one.
            (fragment_kind::FIRST, _) => Unfinished {
                sender,
                total: total as usize,
                data: Vec::new(),
            },
            (_, Some(message)) => message,
            // The message began before this process joined, or it was dropped.
            (_, None) => return Ok(None),
        };
        if fragment.len() > message.total - message.data.len() {
            return Ok(None);
        }
        message.append(fragment)?;
        if kind == fragment_kind::LAST {
            let is_whole = message.data.len() == message.total;
            return Ok(is_whole.then_some(message.data));
        }
        self.unfinished
            .try_reserve(1)
            .map_err(|_| IpcError::NoMemory)?;
        self.unfinished.push(message);
        Ok(None)
    }

    /// Drops the unfinished messages of processes that have left the group.
    pub(super) fn forget(&mut self, left: &[Address]) {
        for address in left {
            self.remove((address.nodeid.get(), address.pid.get()));
        }
    }

    fn remove(&mut self, sender: Sender) -> Option<Unfinished> {
        let at = self
            .unfinished
            .iter()
            .position(|message| message.sender == sender)?;
        Some(self.unfinished.swap_remove(at))
    }

    /// Returns the bytes that are allocated for the contents of unfinished messages, so that tests
    /// can check that a sender's lengths do not waste memory.
    #[cfg(any(test, fuzzing))]
    pub fn allocated(&self) -> usize {
        self.unfinished
            .iter()
            .map(|message| message.data.capacity())
            .sum()
    }
}

impl Unfinished {
    /// Appends a fragment, and allocates at most twice the bytes that have arrived. The caller
    /// ensures that the message does not grow beyond `total`.
    fn append(&mut self, fragment: &[u8]) -> Result<(), IpcError> {
        let len = self.data.len() + fragment.len();
        if len > self.data.capacity() {
            let more = len.saturating_mul(2).min(self.total) - self.data.len();
            self.data
                .try_reserve_exact(more)
                .map_err(|_| IpcError::NoMemory)?;
        }
        self.data.extend_from_slice(fragment);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use fragment_kind::{CONTINUED, FIRST, LAST};

    const SENDER: Sender = (1, 7);
    const OTHER_NODE: Sender = (2, 7);
    const OTHER_PROCESS: Sender = (1, 8);

    /// Adds fragments, and returns the messages that they complete.
    fn add_all(fragments: &mut CpgFragments, all: &[(Sender, u32, u32, &str)]) -> Vec<String> {
        let add = |&(sender, total, kind, text): &(Sender, u32, u32, &str)| {
            fragments.add(sender, total, kind, text.as_bytes()).unwrap()
        };
        let text = |bytes| String::from_utf8(bytes).unwrap();
        all.iter().filter_map(add).map(text).collect()
    }

    /// The messages that fragments of one sender yield. None may remain unfinished.
    fn delivered(all: &[(u32, u32, &str)]) -> Vec<String> {
        let of_sender = |&(total, kind, text)| (SENDER, total, kind, text);
        let mut fragments = CpgFragments::default();
        let messages = add_all(&mut fragments, &Vec::from_iter(all.iter().map(of_sender)));
        assert!(fragments.unfinished.is_empty(), "{fragments:?}");
        messages
    }

    #[test]
    fn fragments_in_order_yield_message() {
        let all = [
            (6, FIRST, "a"),
            (6, CONTINUED, "bcd"),
            (6, CONTINUED, ""),
            (6, LAST, "ef"),
        ];
        assert_eq!(delivered(&all), ["abcdef"]);
    }

    #[test]
    fn interleaved_senders_are_kept_apart() {
        let all = [
            (SENDER, 2, FIRST, "a"),
            (OTHER_NODE, 2, FIRST, "c"),
            (OTHER_PROCESS, 2, FIRST, "e"),
            (SENDER, 2, LAST, "b"),
            (OTHER_PROCESS, 2, LAST, "f"),
            (OTHER_NODE, 2, LAST, "d"),
        ];
        assert_eq!(
            add_all(&mut CpgFragments::default(), &all),
            ["ab", "ef", "cd"]
        );
    }

    #[test]
    fn fragments_without_first_are_skipped() {
        assert!(delivered(&[(2, CONTINUED, "a"), (2, LAST, "b"), (1, LAST, "c")]).is_empty());
    }

    #[test]
    fn first_fragment_replaces_unfinished_message() {
        let all = [(3, FIRST, "x"), (2, FIRST, "a"), (2, LAST, "b")];
        assert_eq!(delivered(&all), ["ab"]);
    }

    #[test]
    fn message_longer_than_announced_is_dropped_at_once() {
        assert!(delivered(&[(2, FIRST, "abc")]).is_empty());
        assert!(delivered(&[(2, FIRST, "a"), (2, CONTINUED, "bc"), (2, LAST, "d")]).is_empty());
        assert!(delivered(&[(2, FIRST, "a"), (3, LAST, "bc")]).is_empty());
    }

    #[test]
    fn message_shorter_than_announced_is_dropped() {
        assert!(delivered(&[(3, FIRST, "a"), (2, LAST, "b"), (3, LAST, "c")]).is_empty());
    }

    #[test]
    fn sender_that_leaves_loses_only_its_message() {
        let senders = [SENDER, OTHER_NODE, OTHER_PROCESS];
        let mut fragments = CpgFragments::default();
        add_all(
            &mut fragments,
            &senders.map(|sender| (sender, 2, FIRST, "a")),
        );
        fragments.forget(&[Address::new(SENDER.0, SENDER.1, 0)]);
        let last = [
            (SENDER, 2, LAST, "1"),
            (OTHER_NODE, 2, LAST, "2"),
            (OTHER_PROCESS, 2, LAST, "3"),
        ];
        assert_eq!(add_all(&mut fragments, &last), ["a2", "a3"]);
    }

    #[test]
    fn memory_is_bounded_by_received_and_announced_length() {
        let mut fragments = CpgFragments::default();
        add_all(&mut fragments, &[(SENDER, u32::MAX, FIRST, "abcd")]);
        assert!(fragments.allocated() <= 8, "{}", fragments.allocated());
        add_all(&mut fragments, &[(SENDER, 5, FIRST, "abcd")]);
        assert_eq!(fragments.allocated(), 5);
    }
}
