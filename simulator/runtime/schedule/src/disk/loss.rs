//! What a file loses in a power cut.

use std::fmt;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use quorate_preload_protocol::disks::Change;
use quorate_random::Rng;

use super::file_history::History;
use super::directory_entries::Paths;
use super::snapshot::{Difference, SECTOR};

/// How a path differs after a power cut. `Display` writes what follows the path in a sentence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// Its creation or its new name is lost.
    Missing,
    /// Its removal is lost, or that it was renamed.
    Back,
    /// It names the file that another one had replaced.
    Replaced,
    /// The file ends early.
    Short {
        /// The bytes that it has.
        kept: u64,
        /// The bytes that it had.
        of: u64,
    },
    /// The file has its earlier content from this offset on.
    Old(u64),
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Missing => write!(f, "is missing"),
            Self::Back => write!(f, "exists again"),
            Self::Replaced => write!(f, "is the old file again"),
            Self::Short { kept: 0, of } => write!(f, "is empty, and had {of} bytes"),
            Self::Short { kept, of } => write!(f, "has lost the last {} of {of} bytes", of - kept),
            Self::Old(0) => write!(f, "has its old content"),
            Self::Old(from) => write!(f, "has its old content from byte {from} on"),
        }
    }
}

/// The random numbers for a file, which do not depend on other files.
pub(crate) fn stream(seed: u64, path: &Path) -> Rng {
    let bytes = path.as_os_str().as_encoded_bytes().iter();
    Rng::new(bytes.fold(seed, |seed, byte| {
        Rng::new(seed).next_u64() ^ u64::from(*byte)
    }))
}

/// What is left of a file: its present content with another length, and with some old sectors.
#[derive(Debug)]
pub(crate) struct Remains {
    pub(crate) len: u64,
    pub(crate) old_sectors: Vec<Difference>,
}

/// The lengths that a torn file can have.
#[derive(Debug, Default)]
struct Lengths {
    /// The old bytes that no truncation has freed. Other old data never follows new data.
    in_place: u64,
    least: u64,
    /// The lengths that the file has had since it was last shortened.
    had: Vec<u64>,
    /// Where it has grown in one transaction of the journal.
    leaps: Vec<Range<u64>>,
    /// Whether the journal has such a transaction already, so that the old length cannot return.
    is_committed: bool,
}

impl Lengths {
    /// `None` if a change is not understood.
    fn of(old: u64, new: u64, changes: &[(u64, Change)], committed: u64) -> Option<Self> {
        let mut lengths = Self {
            in_place: old.min(new),
            least: old.min(new),
            ..Self::default()
        };
        for &(serial, change) in changes {
            match change {
                Change::Overwrote { .. } => {}
                Change::Extended { end, .. } => lengths.had.push(end),
                Change::Resized { from, to } if to > from && serial > committed => {
                    lengths.had.push(to);
                    lengths.leaps.push(from + 1..to);
                }
                Change::Resized { to, .. } => {
                    lengths = Self {
                        in_place: lengths.in_place.min(to),
                        least: to.min(new),
                        is_committed: lengths.is_committed || serial <= committed,
                        ..Self::default()
                    }
                }
                Change::Other => return None,
            }
        }
        lengths
            .had
            .extend((lengths.least != old).then_some(lengths.least));
        lengths.had.retain(|len| (lengths.least..new).contains(len));
        Some(lengths)
    }

    /// The length if the disk has the new data up to this offset.
    fn with_data_until(&self, end: u64) -> u64 {
        let leap = self.leaps.iter().find(|leap| leap.contains(&end));
        leap.map_or(end, |leap| leap.end).max(self.least)
    }
}

/// Chooses what is left of a file; `None` if it loses nothing. The journal has the changes up to the serial number `committed`.
pub(crate) fn of_content(
    history: &History,
    file: &File,
    committed: u64,
    rng: &mut Rng,
) -> io::Result<Option<(Remains, Loss)>> {
    let new_len = file.metadata()?.len();
    let Some(old) = history.durable() else {
        return Ok(None);
    };
    let lengths = Lengths::of(old.len, new_len, history.changes(), committed);
    let Some(lengths) = lengths.filter(|lengths| old.is_saved_from(lengths.in_place)) else {
        return Ok(None);
    };
    let changed = old.differences(lengths.in_place, file, new_len)?;
    let sector_ends = changed
        .into_iter()
        .map(|sector| sector.end().next_multiple_of(SECTOR));
    let sector_ends = Vec::from_iter(sector_ends.filter(|end| *end < new_len));
    let tears = Vec::from_iter(
        [&lengths.had, &sector_ends]
            .into_iter()
            .filter(|it| !it.is_empty()),
    );
    let tear = match rng.below(4_u32) {
        0 => return Ok(None),
        1 | 2 if !tears.is_empty() => {
            let ends = tears[rng.below(tears.len())];
            Some(rng.pick(ends))
        }
        _ => lengths.is_committed.then_some(0),
    };
    let (old_len, len) = match tear {
        Some(end) => (lengths.in_place, lengths.with_data_until(end).min(new_len)),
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
    Ok(Some((Remains { len, old_sectors }, loss)))
}

/// The paths that name another inode after the cut than before, or none.
pub(crate) fn of_names(before: &Paths, after: &Paths) -> Vec<(PathBuf, Loss)> {
    let loss = |path: &PathBuf| {
        let loss = match (before.get(path), after.get(path)) {
            (Some(one), Some(other)) if one.id == other.id => return None,
            (Some(_), Some(_)) => Loss::Replaced,
            (Some(_), None) => Loss::Missing,
            (None, _) => Loss::Back,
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

    /// The numbers of new bytes and of old ones that are left, for many seeds.
    fn results(old: usize, new: usize, changes: &[Change]) -> Vec<(usize, usize)> {
        let file = File::from(memfd_create("file", MemfdFlags::CLOEXEC).unwrap());
        file.write_all_at(&vec![b'o'; old], 0).unwrap();
        let mut history = History::default();
        history.add_snapshot(Flush::default(), Snapshot::of(&file).unwrap());
        history.save(&file, 0..u64::MAX).unwrap();
        changes
            .iter()
            .for_each(|change| history.add_change(1, *change));
        file.write_all_at(&vec![b'n'; new], 0).unwrap();
        let results = (0..200).map(|seed| {
            let Some((remains, _)) = of_content(&history, &file, 0, &mut Rng::new(seed)).unwrap()
            else {
                return (new, 0);
            };
            let old: usize = remains
                .old_sectors
                .iter()
                .map(|sector| sector.old.len())
                .sum();
            let new = remains.len as usize - old;
            assert!(
                remains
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
