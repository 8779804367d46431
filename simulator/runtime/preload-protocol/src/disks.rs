//! The messages by which the preload library reports a program's writes and syncs.
//!
//! The simulator needs them to decide what a power cut loses, and which calls fail on a failing
//! disk. The library sends them only while a scenario has one of these two faults enabled.
//!
//! A message names a file by its inode, because a path depends on the program's mount namespace.
//! The library reports all regular files and directories: only the simulator knows which of them
//! are on the node's disk.

use zerocopy::{IntoBytes, TryFromBytes, transmute};

use crate::version::{STAMP, Stamp};

/// A file's device and inode numbers.
pub type FileId = (u64, u64);

/// The start and the exclusive end of a range of addresses in a program's memory.
pub type AddressRange = (u64, u64);

/// The size of an encoded [`DiskRequest`] in bytes.
pub const LEN: usize = size_of::<WireRequest>();

/// The reply to [`DiskAction::WillUse`] or [`DiskAction::WillSyncMapping`] if the call may proceed,
/// for example because the file is not on the failing disk.
pub const UNAFFECTED: u64 = u64::MAX;

/// The length up to which the simulator copies a whole file at each sync, in order to restore it
/// after a power cut. Before a program changes a longer file, it sends [`DiskAction::WillReplace`],
/// so that the simulator can copy the old bytes.
pub const SMALL_FILE: u64 = 64 << 10;

/// What a call has done to a file. Offsets and lengths are in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change {
    /// The call has written to `start..end` without making the file longer.
    Overwrote { start: u64, end: u64 },
    /// The call has written to `start..end`, and `end` is the file's new length.
    Extended { start: u64, end: u64 },
    /// The call has set the file's length. For `O_TRUNC`, both lengths are 0.
    Resized { from: u64, to: u64 },
    /// The call has changed the file in another way, such as by punching a hole.
    Other,
}

/// What a call is about to do with a file while the node's disk is failing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileUse {
    /// The call writes to the offsets `start..end`, and may end with a short write.
    Write { start: u64, end: u64 },
    /// The call either writes or allocates all of the offsets `start..end`, or fails.
    WholeWrite { start: u64, end: u64 },
    /// The call syncs the file.
    Sync,
}

/// Says which changes of a file may get synced without a report from the preload library. A power
/// cut must not undo such changes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum HiddenSyncs {
    /// The file is open with `O_SYNC` or `O_DSYNC`, so each write is synced at once. That includes
    /// writes that the preload library cannot see or report, such as those inside stdio.
    OfUnreportedWrites,
    /// Any change of the file may be synced in the background, for example by `aio_fsync`.
    OfAll,
}

/// What a program has done to its files, or is about to do.
///
/// Only the actions whose names begin with `Will` get a reply, which is one little-endian `u64`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DiskAction {
    Changed(FileId, Change),
    /// The program has seen that a file is empty, so all later content of the file is new.
    FindsEmpty(FileId),
    /// The program is about to overwrite the offsets `start..end` of a file, or to truncate the
    /// file at `start` if `end` is `u64::MAX`. The reply comes when the simulator has saved the old
    /// bytes.
    WillReplace {
        file: FileId,
        start: u64,
        end: u64,
    },
    /// The program is about to sync a file or a directory. The reply is 1 if the disk has all of it
    /// already, and the sync is then complete.
    WillFlush(FileId),
    /// The program syncs a file or a directory, which takes until the virtual time `until`.
    Syncs {
        file: FileId,
        until: u64,
    },
    /// The program syncs the files that are mapped at these addresses, which takes until the
    /// virtual time `until`.
    SyncsMapping {
        range: AddressRange,
        until: u64,
    },
    /// The program syncs all files, which takes until the virtual time `until`.
    SyncsAll {
        until: u64,
    },
    /// The program will sync a file in a way that the preload library cannot see.
    HidesSyncs(FileId, HiddenSyncs),
    /// The program is about to use a file while the disk is failing. The reply is 0 if the call
    /// must fail, the number of bytes of a short write, or [`UNAFFECTED`].
    WillUse(FileId, FileUse),
    /// The program is about to sync the files that are mapped at these addresses while the disk is
    /// failing. The reply is 0 if the call must fail, or [`UNAFFECTED`].
    WillSyncMapping(AddressRange),
}

/// A message in which the preload library tells the simulator about a program's use of files.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskRequest {
    pub node: u32,
    pub action: DiskAction,
}

#[derive(IntoBytes, TryFromBytes)]
#[repr(u32)]
enum Opcode {
    Overwrote = 1,
    Extended = 2,
    Resized = 3,
    OtherChange = 4,
    WillReplace = 5,
    Syncs = 6,
    SyncsMapping = 7,
    SyncsAll = 8,
    HidesSome = 9,
    HidesAll = 10,
    Write = 11,
    WholeWrite = 12,
    WillSync = 13,
    WillSyncMapping = 14,
    FindsEmpty = 15,
    WillFlush = 16,
}

/// The layout of an encoded [`DiskRequest`]. Unused words are 0.
#[derive(IntoBytes, TryFromBytes)]
#[repr(C)]
struct WireRequest {
    stamp: Stamp,
    node: u32,
    opcode: Opcode,
    /// What the action applies to: a [`FileId`], or the [`AddressRange`] of a memory mapping.
    subject: [u64; 2],
    /// The action's arguments, depending on the opcode: the start and end offset, the old and new
    /// length, or the virtual time at which a sync ends.
    operands: [u64; 2],
}

impl DiskRequest {
    #[must_use]
    pub fn to_bytes(self) -> [u8; LEN] {
        use {Change::*, DiskAction::*, FileUse::*, HiddenSyncs::*};
        let (opcode, subject, operands) = match self.action {
            Changed(file, Overwrote { start, end }) => (Opcode::Overwrote, file, [start, end]),
            Changed(file, Extended { start, end }) => (Opcode::Extended, file, [start, end]),
            Changed(file, Resized { from, to }) => (Opcode::Resized, file, [from, to]),
            Changed(file, Other) => (Opcode::OtherChange, file, [0, 0]),
            WillReplace { file, start, end } => (Opcode::WillReplace, file, [start, end]),
            Syncs { file, until } => (Opcode::Syncs, file, [until, 0]),
            SyncsMapping { range, until } => (Opcode::SyncsMapping, range, [until, 0]),
            SyncsAll { until } => (Opcode::SyncsAll, (0, 0), [until, 0]),
            HidesSyncs(file, OfUnreportedWrites) => (Opcode::HidesSome, file, [0, 0]),
            HidesSyncs(file, OfAll) => (Opcode::HidesAll, file, [0, 0]),
            WillUse(file, Write { start, end }) => (Opcode::Write, file, [start, end]),
            WillUse(file, WholeWrite { start, end }) => (Opcode::WholeWrite, file, [start, end]),
            WillUse(file, Sync) => (Opcode::WillSync, file, [0, 0]),
            WillSyncMapping(range) => (Opcode::WillSyncMapping, range, [0, 0]),
            FindsEmpty(file) => (Opcode::FindsEmpty, file, [0, 0]),
            WillFlush(file) => (Opcode::WillFlush, file, [0, 0]),
        };
        transmute!(WireRequest {
            stamp: STAMP,
            node: self.node,
            opcode,
            subject: subject.into(),
            operands,
        })
    }

    /// Decodes a message. Returns `None` if it has the wrong size or an unknown opcode.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        use {Change::*, DiskAction::*, FileUse::*, HiddenSyncs::*};
        let wire = WireRequest::try_read_from_bytes(bytes).ok()?;
        let node = wire.node;
        // The opcode says which of these names apply to the words.
        let file: FileId = wire.subject.into();
        let range: AddressRange = wire.subject.into();
        let [start, end] = wire.operands;
        let [from, to] = wire.operands;
        let [until, _] = wire.operands;
        let action = match wire.opcode {
            Opcode::Overwrote => Changed(file, Overwrote { start, end }),
            Opcode::Extended => Changed(file, Extended { start, end }),
            Opcode::Resized => Changed(file, Resized { from, to }),
            Opcode::OtherChange => Changed(file, Other),
            Opcode::WillReplace => WillReplace { file, start, end },
            Opcode::Syncs => Syncs { file, until },
            Opcode::SyncsMapping => SyncsMapping { range, until },
            Opcode::SyncsAll => SyncsAll { until },
            Opcode::HidesSome => HidesSyncs(file, OfUnreportedWrites),
            Opcode::HidesAll => HidesSyncs(file, OfAll),
            Opcode::Write => WillUse(file, Write { start, end }),
            Opcode::WholeWrite => WillUse(file, WholeWrite { start, end }),
            Opcode::WillSync => WillUse(file, Sync),
            Opcode::WillSyncMapping => WillSyncMapping(range),
            Opcode::FindsEmpty => FindsEmpty(file),
            Opcode::WillFlush => WillFlush(file),
        };
        Some(Self { node, action })
    }
}

#[cfg(test)]
mod tests {
    use super::{Change::*, DiskAction::*, FileUse::*, HiddenSyncs::*};
    use super::{DiskRequest, WireRequest};

    #[test]
    fn each_action_is_decoded_unchanged() {
        let file = (21, 22);
        let range = (31, 32);
        let (start, end) = (41, 42);
        let until = 51;
        for action in [
            Changed(file, Overwrote { start, end }),
            Changed(file, Extended { start, end }),
            Changed(file, Resized { from: 8, to: 9 }),
            Changed(file, Other),
            WillReplace { file, start, end },
            Syncs { file, until },
            SyncsMapping { range, until },
            SyncsAll { until },
            HidesSyncs(file, OfUnreportedWrites),
            HidesSyncs(file, OfAll),
            WillUse(file, Write { start, end }),
            WillUse(file, WholeWrite { start, end }),
            WillUse(file, Sync),
            WillSyncMapping(range),
            FindsEmpty(file),
            WillFlush(file),
        ] {
            let request = DiskRequest { node: 7, action };
            assert_eq!(DiskRequest::from_bytes(&request.to_bytes()), Some(request));
        }
    }

    #[test]
    fn unknown_opcode_or_wrong_size_is_rejected() {
        let action = SyncsAll { until: 1 };
        let mut bytes = DiskRequest { node: 7, action }.to_bytes();
        assert_eq!(DiskRequest::from_bytes(&bytes[1..]), None);
        bytes[core::mem::offset_of!(WireRequest, opcode)] = u8::MAX;
        assert_eq!(DiskRequest::from_bytes(&bytes), None);
    }
}
