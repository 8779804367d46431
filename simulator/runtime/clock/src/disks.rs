//! What programs say about their files, while power cuts lose writes or a disk fails.
//!
//! A file is named by its inode, since its path depends on the program's namespace. Only the simulation knows whether it
//! belongs to the node's disk.

use zerocopy::{FromBytes as _, transmute};

/// A file's device and inode numbers.
pub type FileId = (u64, u64);

/// The size of a request, which is not that of one about a wait or a timer.
pub const LEN: usize = 40;

/// The reply to [`Action::Asks`] for a file that is not on the failing disk.
pub const UNAFFECTED: u64 = u64::MAX;

/// What a program does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// It has written to a file, up to this offset.
    Wrote(FileId, u64),
    /// It has created a file, or cut it to this length.
    Truncated(FileId, u64),
    /// It syncs a file or a directory, and waits until this virtual time.
    Syncs(FileId, u64),
    /// The same for the files that it has mapped from the first address up to the second.
    SyncsMapping((u64, u64), u64),
    /// The same for all files.
    SyncsAll(u64),
    /// It will sync a file in a way that cannot be seen.
    SyncsUnseen(FileId),
    /// It is about to write this many bytes to a file, or to sync it, while the disk fails. The reply is a `u64`: the number of
    /// bytes that it writes, 0 if the call fails, or [`UNAFFECTED`].
    Asks(FileId, u64),
    /// The same before it syncs a mapping. No other action has a reply.
    AsksMapping((u64, u64)),
}

/// A message of a program on this node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Request(pub u32, pub Action);

impl Request {
    /// The message.
    #[must_use]
    pub fn to_bytes(self) -> [u8; LEN] {
        let (action, (a, b), c) = match self.1 {
            Action::Wrote(file, end) => (1, file, end),
            Action::Truncated(file, length) => (2, file, length),
            Action::Syncs(file, end) => (3, file, end),
            Action::SyncsMapping(range, end) => (4, range, end),
            Action::SyncsAll(end) => (5, (0, 0), end),
            Action::SyncsUnseen(file) => (6, file, 0),
            Action::Asks(file, size) => (7, file, size),
            Action::AsksMapping(range) => (8, range, 0),
        };
        let words: [u64; LEN / 8] = [self.0.into(), action, a, b, c];
        transmute!(words)
    }

    /// Reads a message; `None` if it is of another kind.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let [node, action, a, b, c] = <[u64; LEN / 8]>::read_from_bytes(bytes).ok()?;
        let action = match action {
            1 => Action::Wrote((a, b), c),
            2 => Action::Truncated((a, b), c),
            3 => Action::Syncs((a, b), c),
            4 => Action::SyncsMapping((a, b), c),
            5 => Action::SyncsAll(c),
            6 => Action::SyncsUnseen((a, b)),
            7 => Action::Asks((a, b), c),
            8 => Action::AsksMapping((a, b)),
            _ => return None,
        };
        Some(Self(node.try_into().ok()?, action))
    }
}
