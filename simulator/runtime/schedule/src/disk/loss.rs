//! Chooses what a file loses in a power cut, and describes the loss.
//!
//! A file with unsynced changes keeps all of them, keeps none, or is *torn*: the disk has the new
//! data only up to some offset. The result must be possible on ext4 or XFS, or a test would blame a
//! correct program. So a file is torn only at the end of a sector or at a length that the file has
//! had. Growth by `ftruncate` or `fallocate` is kept whole or not at all, and data that a
//! truncation has freed never follows new data.
//!
//! ```text
//! unsynced changes                         possible results
//! an empty file grows by three writes,     0, 100, 512, 700, 1024 or 1100 new bytes
//!   which end at 100, 700 and 1100
//! 1000 bytes are overwritten in place      1000 old; 512 new and 488 old; 1000 new
//! 1000 bytes are truncated and rewritten   1000 old; empty; 512 new; 1000 new
//! ```

use std::fmt;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use quorate_preload_protocol::disks::Change;
use quorate_random::Rng;

use super::directory_entries::Paths;
use super::file_history::FileHistory;
use super::snapshot::{Difference, SECTOR};
use crate::file_times::Modified;

/// How a power cut has changed one path. `Display` writes the words that follow the path in a
/// sentence, such as `is missing`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// The path does not exist, because the creation or rename that made it is lost.
    Missing,
    /// The path exists again, because its removal or rename is lost.
    Reappeared,
    /// A program had replaced the file at this path, as by `rename`, and the path refers to the
    /// earlier file again.
    Replaced,
    /// The file has lost its end, and has kept `kept` of `of` bytes.
    Short { kept: u64, of: u64 },
    /// The file has its earlier content from this offset on.
    Old(u64),
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Missing => write!(f, "is missing"),
            Self::Reappeared => write!(f, "exists again"),
            Self::Replaced => write!(f, "is the old file again"),
            Self::Short { kept: 0, of } => write!(f, "is empty, and had {of} bytes"),
            Self::Short { kept, of } => write!(f, "has lost the last {} of {of} bytes", of - kept),
            Self::Old(0) => write!(f, "has its old content"),
            Self::Old(from) => write!(f, "has its old content from byte {from} on"),
        }
    }
}

/// Returns a random generator that depends only on the seed and a file's path, so that the choices
/// for one file do not depend on other files.
pub(crate) fn rng_for_path(seed: u64, path: &Path) -> Rng {
    let bytes = path.as_os_str().as_encoded_bytes().iter();
    Rng::new(bytes.fold(seed, |seed, byte| {
        Rng::new(seed).next_u64() ^ u64::from(*byte)
    }))
}

/// What a power cut leaves of a file: the present content, cut or extended to `len` bytes, with the
/// earlier bytes in `old_sectors` written back over it.
#[derive(Debug)]
pub(crate) struct SurvivingContent {
    pub(crate) len: u64,
    pub(crate) old_sectors: Vec<Difference>,
    /// The time of the earlier content, if no later change has survived.
    pub(crate) modified: Option<Modified>,
}

/// The limits on the length of a torn file.
#[derive(Debug, Default)]
struct TornLengths {
    /// The length of the durable content that no later truncation has cut off. In a torn file, old
    /// bytes can follow the new data up to this offset, and zeros beyond.
    unfreed: u64,
    /// The smallest length that a torn file can have.
    shortest: u64,
    /// The lengths through which the file has grown since it was last shortened. A torn file can
    /// have any of them.
    intermediate: Vec<u64>,
    /// The ranges of lengths that the file has skipped by growing in one step, as with `ftruncate`.
    /// A torn file cannot have such a length.
    skipped: Vec<Range<u64>>,
    /// Whether a resize has already reached the disk through the journal. A power cut then cannot
    /// restore the length that the file had at its last sync.
    is_resize_committed: bool,
}

impl TornLengths {
    /// Computes which lengths a file can have if only a part of its unsynced `changes` survives.
    /// `old` is the length on the disk, and `new` the present length. Each change has the number of
    /// the flush (sync or writeback) that writes it, and resizes up to the number `committed` are
    /// on the disk. Returns `None` if a change is of an unknown kind.
    fn of(old: u64, new: u64, changes: &[(u64, Change)], committed: u64) -> Option<Self> {
        let mut lengths = Self {
            unfreed: old.min(new),
            shortest: old.min(new),
            ..Self::default()
        };
        for &(serial, change) in changes {
            match change {
                Change::Overwrote { .. } => {}
                Change::Extended { end, .. } => lengths.intermediate.push(end),
                Change::Resized { from, to } if to > from && serial > committed => {
                    lengths.intermediate.push(to);
                    lengths.skipped.push(from + 1..to);
                }
                // After a truncation, or growth that is on the disk, no earlier length counts.
                Change::Resized { to, .. } => {
                    lengths = Self {
                        unfreed: lengths.unfreed.min(to),
                        shortest: to.min(new),
                        is_resize_committed: lengths.is_resize_committed || serial <= committed,
                        ..Self::default()
                    }
                }
                Change::Other => return None,
            }
        }
        // The power can fail right after a resize, so that a truncated and rewritten file is empty,
        // for example. The old length is not added, because `choose_content` treats the loss of all
        // changes as a case of its own.
        if lengths.shortest != old {
            lengths.intermediate.push(lengths.shortest);
        }
        lengths
            .intermediate
            .retain(|len| (lengths.shortest..new).contains(len));
        Some(lengths)
    }

    /// Returns the length of a file that is torn at the offset `end`. The length can exceed `end`,
    /// for example because growth by `ftruncate` is kept whole or not at all.
    fn with_data_until(&self, end: u64) -> u64 {
        let gap = self.skipped.iter().find(|gap| gap.contains(&end));
        gap.map_or(end, |gap| gap.end).max(self.shortest)
    }
}

/// Chooses at random what a power cut leaves of a file's content. Returns `None` if the file loses
/// nothing. `committed` is the number of the disk's last completed flush: the resizes that preceded
/// that flush are already on the disk.
pub(crate) fn choose_content(
    history: &FileHistory,
    file: &File,
    committed: u64,
    rng: &mut Rng,
) -> io::Result<Option<(SurvivingContent, Loss)>> {
    let new_len = file.metadata()?.len();
    let Some(old) = history.durable() else {
        return Ok(None);
    };
    // Keep the file if a change is not understood, or if truncated old data was not saved.
    let lengths = TornLengths::of(old.len, new_len, history.changes(), committed);
    let Some(lengths) = lengths.filter(|lengths| old.is_saved_from(lengths.unfreed)) else {
        return Ok(None);
    };
    // The file can be torn at the end of each changed sector.
    let changed = old.differences(lengths.unfreed, file, new_len)?;
    let sector_ends = changed
        .into_iter()
        .map(|sector| sector.end().next_multiple_of(SECTOR));
    let sector_ends = Vec::from_iter(sector_ends.filter(|end| *end < new_len));
    // Choose the kind of tear first, so that the many sectors of a large file do not outweigh its
    // few intermediate lengths.
    let tears = Vec::from_iter(
        [&lengths.intermediate, &sector_ends]
            .into_iter()
            .filter(|offsets| !offsets.is_empty()),
    );
    // Keep all changes in one of four cases, and tear the file in two. Otherwise lose all changes:
    // `None` restores the snapshot, but after a committed resize only the data can be lost, which
    // is a tear at offset 0.
    let tear = match rng.below(4_u32) {
        0 => return Ok(None),
        1 | 2 if !tears.is_empty() => {
            let ends = tears[rng.below(tears.len())];
            Some(rng.pick(ends))
        }
        _ => lengths.is_resize_committed.then_some(0),
    };
    // Compute the result: `len` is the surviving length, and the sectors from the tear on get their
    // old bytes back. Beyond `old_len`, the old bytes are zeros.
    let (old_len, len) = match tear {
        Some(end) => (lengths.unfreed, lengths.with_data_until(end).min(new_len)),
        None => (old.len, old.len),
    };
    let mut old_sectors = old.differences(old_len, file, len)?;
    old_sectors.retain(|sector| sector.offset >= tear.unwrap_or(0));
    let loss = match old_sectors.first() {
        None if len == new_len => return Ok(None),
        None if len < new_len => Loss::Short {
            kept: len,
            of: new_len,
        },
        Some(first) if tear.is_some() => Loss::Old(first.offset),
        _ => Loss::Old(0),
    };
    let modified = old.modified.filter(|_| tear.is_none());
    Ok(Some((
        SurvivingContent {
            len,
            old_sectors,
            modified,
        },
        loss,
    )))
}

/// Returns the paths that a power cut has removed, brought back or given to another inode. A path
/// that has another inode is listed twice, which does no harm, because the caller collects the list
/// into a map.
pub(crate) fn changed_paths(before: &Paths, after: &Paths) -> Vec<(PathBuf, Loss)> {
    let loss = |path: &PathBuf| {
        let loss = match (before.get(path), after.get(path)) {
            (Some(one), Some(other)) if one.id == other.id => return None,
            (Some(_), Some(_)) => Loss::Replaced,
            (Some(_), None) => Loss::Missing,
            (None, _) => Loss::Reappeared,
        };
        Some((path.clone(), loss))
    };
    before.keys().chain(after.keys()).filter_map(loss).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use std::os::unix::fs::FileExt as _;

    use rustix::fs::{MemfdFlags, memfd_create};

    use super::Change::{Extended, Overwrote, Resized};
    use super::*;
    use crate::disk::file_history::Flush;
    use crate::disk::snapshot::Snapshot;

    /// Cuts the power with 200 seeds, after a file of `old` bytes has been rewritten with `new`
    /// bytes. Returns the distinct results, each as the numbers of new and old bytes.
    fn results(old: usize, new: usize, changes: &[Change]) -> Vec<(usize, usize)> {
        let file = File::from(memfd_create("file", MemfdFlags::CLOEXEC).unwrap());
        file.write_all_at(&vec![b'o'; old], 0).unwrap();
        let mut history = FileHistory::default();
        history.add_snapshot(Flush::default(), Snapshot::of(&file).unwrap());
        history.save(&file, 0..u64::MAX).unwrap();
        changes
            .iter()
            .for_each(|change| history.add_change(1, *change));
        file.write_all_at(&vec![b'n'; new], 0).unwrap();
        let results = (0..200).map(|seed| {
            let Some((surviving, _)) =
                choose_content(&history, &file, 0, &mut Rng::new(seed)).unwrap()
            else {
                return (new, 0);
            };
            let old: usize = surviving
                .old_sectors
                .iter()
                .map(|sector| sector.old.len())
                .sum();
            let new = surviving.len as usize - old;
            assert!(
                surviving
                    .old_sectors
                    .iter()
                    .all(|sector| sector.offset >= new as u64),
                "new bytes precede old ones"
            );
            (new, old)
        });
        BTreeSet::from_iter(results).into_iter().collect()
    }

    #[test]
    fn growth_by_ftruncate_is_never_torn() {
        let expected = [(0, 0), (512, 488), (1000, 0)];
        assert_eq!(
            results(
                0,
                1000,
                &[
                    Resized { from: 0, to: 1000 },
                    Overwrote {
                        start: 0,
                        end: 1000
                    }
                ]
            ),
            expected
        );
    }

    #[test]
    fn new_file_is_torn_at_sectors_and_ends_of_writes() {
        let expected = [(0, 0), (100, 0), (512, 0), (700, 0), (1024, 0), (1100, 0)];
        assert_eq!(
            results(
                0,
                1100,
                &[
                    Extended { start: 0, end: 100 },
                    Extended {
                        start: 100,
                        end: 700
                    },
                    Extended {
                        start: 700,
                        end: 1100
                    }
                ]
            ),
            expected
        );
    }

    #[test]
    fn overwritten_file_is_torn_only_at_sectors() {
        let expected = [(0, 1000), (512, 488), (1000, 0)];
        assert_eq!(
            results(
                1000,
                1000,
                &[
                    Overwrote { start: 0, end: 100 },
                    Overwrote {
                        start: 100,
                        end: 1000
                    }
                ]
            ),
            expected
        );
    }

    #[test]
    fn truncated_file_never_mixes_old_and_new() {
        let expected = [(0, 0), (0, 1000), (512, 0), (1000, 0)];
        assert_eq!(
            results(
                1000,
                1000,
                &[
                    Overwrote { start: 0, end: 7 },
                    Resized { from: 1000, to: 0 },
                    Extended {
                        start: 0,
                        end: 1000
                    }
                ]
            ),
            expected
        );
    }
}
