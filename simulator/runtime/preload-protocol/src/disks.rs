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

/// The length up to which each sync copies a file. For a longer one, a program announces what it [replaces](Action::Replaces).
pub const SMALL_FILE: u64 = 64 << 10;

/// What a call has done to a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change {
    /// It has written from the first offset to the second, inside the file.
    Overwrote(u64, u64),
    /// The same, and the second offset is the new length.
    Extended(u64, u64),
    /// It has set the length from the first number to the second. Both are 0 for `O_TRUNC`.
    Resized(u64, u64),
    /// Something else, such as punching a hole.
    Other,
}

/// What a call is about to do with a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Use {
    /// It writes from the first offset to the second, and may stop early.
    Write(u64, u64),
    /// It writes or reserves all of that range, or fails.
    WholeWrite(u64, u64),
    /// It syncs the file.
    Sync,
}

/// The syncs of a file that cannot be seen.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum HiddenSyncs {
    /// A descriptor has `O_SYNC` or `O_DSYNC`, so each write that is not reported may be synced.
    OfUnreportedWrites,
    /// Any change may be synced, as by `aio_fsync`.
    OfAll,
}

/// What a program does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// It has changed a file.
    Changed(FileId, Change),
    /// It has seen that a file is empty, so what the file gets from now on is new.
    FindsEmpty(FileId),
    /// It is about to overwrite a file between these offsets, or to cut it at the first if the second is `u64::MAX`. It waits
    /// for a reply of one `u64`.
    Replaces(FileId, u64, u64),
    /// It syncs a file or a directory, and waits until this virtual time.
    Syncs(FileId, u64),
    /// The same for the files that it has mapped from the first address up to the second.
    SyncsMapping((u64, u64), u64),
    /// The same for all files.
    SyncsAll(u64),
    /// It will sync a file in a way that cannot be seen.
    Hides(FileId, HiddenSyncs),
    /// It is about to use a file while the disk fails. The reply is a `u64`: the number of
    /// bytes that it writes, 0 if the call fails, or [`UNAFFECTED`].
    Asks(FileId, Use),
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
        let (action, (a, b), c, d) = match self.1 {
            Action::Changed(file, Change::Overwrote(start, end)) => (1, file, start, end),
            Action::Changed(file, Change::Extended(start, end)) => (2, file, start, end),
            Action::Changed(file, Change::Resized(from, to)) => (3, file, from, to),
            Action::Changed(file, Change::Other) => (4, file, 0, 0),
            Action::Replaces(file, start, end) => (5, file, start, end),
            Action::Syncs(file, end) => (6, file, end, 0),
            Action::SyncsMapping(range, end) => (7, range, end, 0),
            Action::SyncsAll(end) => (8, (0, 0), end, 0),
            Action::Hides(file, HiddenSyncs::OfUnreportedWrites) => (9, file, 0, 0),
            Action::Hides(file, HiddenSyncs::OfAll) => (10, file, 0, 0),
            Action::Asks(file, Use::Write(start, end)) => (11, file, start, end),
            Action::Asks(file, Use::WholeWrite(start, end)) => (12, file, start, end),
            Action::Asks(file, Use::Sync) => (13, file, 0, 0),
            Action::AsksMapping(range) => (14, range, 0, 0),
            Action::FindsEmpty(file) => (15, file, 0, 0),
        };
        let words: [u64; LEN / 8] = [u64::from(self.0) << 32 | action, a, b, c, d];
        transmute!(words)
    }

    /// Reads a message; `None` if it is of another kind.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let [head, a, b, c, d] = <[u64; LEN / 8]>::read_from_bytes(bytes).ok()?;
        let file = (a, b);
        let action = match head as u32 {
            1 => Action::Changed(file, Change::Overwrote(c, d)),
            2 => Action::Changed(file, Change::Extended(c, d)),
            3 => Action::Changed(file, Change::Resized(c, d)),
            4 => Action::Changed(file, Change::Other),
            5 => Action::Replaces(file, c, d),
            6 => Action::Syncs(file, c),
            7 => Action::SyncsMapping((a, b), c),
            8 => Action::SyncsAll(c),
            9 => Action::Hides(file, HiddenSyncs::OfUnreportedWrites),
            10 => Action::Hides(file, HiddenSyncs::OfAll),
            11 => Action::Asks(file, Use::Write(c, d)),
            12 => Action::Asks(file, Use::WholeWrite(c, d)),
            13 => Action::Asks(file, Use::Sync),
            14 => Action::AsksMapping((a, b)),
            15 => Action::FindsEmpty(file),
            _ => return None,
        };
        Some(Self((head >> 32) as u32, action))
    }
}
