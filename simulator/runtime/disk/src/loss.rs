//! What a file loses in a power cut.

use std::fmt;
use std::path::{Path, PathBuf};

use quorate_random::Rng;

use crate::names::Paths;

/// The unit that a disk writes completely or not at all.
const SECTOR: usize = 512;

/// What a program has reported of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// A write has ended at this offset.
    Wrote(usize),
    /// The file was cut to this length.
    Truncated(usize),
}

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
        kept: usize,
        /// The bytes that it had.
        of: usize,
    },
    /// The file has its earlier content from this offset on.
    Old(usize),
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

/// Chooses what is left of a file that has the content `old` on the disk and `new` in memory; `None` if it loses nothing.
pub(crate) fn of_content(
    old: &[u8],
    new: &[u8],
    changes: &[Change],
    rng: &mut Rng,
) -> Option<(Vec<u8>, Loss)> {
    // A truncation frees blocks, so that old data beyond it never follows new data.
    let (mut in_place, mut ends) = (old.len().min(new.len()), Vec::new());
    for change in changes {
        match *change {
            Change::Wrote(end) => ends.push(end),
            Change::Truncated(length) => {
                in_place = in_place.min(length);
                ends.retain(|end| *end <= length);
            }
        }
    }
    let same = old[..in_place]
        .iter()
        .zip(new)
        .take_while(|(a, b)| a == b)
        .count();
    // Only the length of a file can end inside a sector.
    ends.extend((in_place < old.len()).then_some(in_place));
    ends.retain(|end| (in_place..new.len()).contains(end));
    let sectors = Vec::from_iter(((same + 1).next_multiple_of(SECTOR)..new.len()).step_by(SECTOR));
    let parts = Vec::from_iter([ends, sectors].into_iter().filter(|it| !it.is_empty()));
    let content = match rng.below(4_u32) {
        0 => return None,
        1 | 2 if !parts.is_empty() => {
            let ends = &parts[rng.below(parts.len())];
            let end = rng.pick(ends);
            [&new[..end], old.get(end..in_place).unwrap_or_default()].concat()
        }
        _ => old.to_vec(),
    };
    let (kept, of) = (content.len(), new.len());
    let loss = match content.iter().zip(new).position(|(a, b)| a != b) {
        None if kept == of => return None,
        None if kept < of => Loss::Short { kept, of },
        _ if content == old => Loss::Old(0),
        first => Loss::Old(first.unwrap_or(of)),
    };
    Some((content, loss))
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

    use super::Change::{Truncated, Wrote};
    use super::*;

    /// The numbers of new bytes and of old ones that are left, for many seeds.
    fn results(old: usize, new: usize, changes: &[Change]) -> Vec<(usize, usize)> {
        let (old, new) = (vec![b'o'; old], vec![b'n'; new]);
        let results = (0..200).map(|seed| {
            let left = of_content(&old, &new, changes, &mut Rng::new(seed));
            let left = left.map_or(new.clone(), |(content, _)| content);
            assert!(left.is_sorted(), "new bytes precede old ones");
            let count = left.partition_point(|byte| *byte == b'n');
            (count, left.len() - count)
        });
        BTreeSet::from_iter(results).into_iter().collect()
    }

    #[test]
    fn new_file_is_torn_at_sectors_and_ends_of_writes() {
        let expected = [(0, 0), (100, 0), (512, 0), (700, 0), (1024, 0), (1100, 0)];
        assert_eq!(
            results(0, 1100, &[Wrote(100), Wrote(700), Wrote(1100)]),
            expected
        );
    }

    #[test]
    fn overwritten_file_is_torn_only_at_sectors() {
        let expected = [(0, 1000), (512, 488), (1000, 0)];
        assert_eq!(results(1000, 1000, &[Wrote(100), Wrote(1000)]), expected);
    }

    #[test]
    fn truncated_file_never_mixes_old_and_new() {
        let expected = [(0, 0), (0, 1000), (512, 0), (1000, 0)];
        assert_eq!(
            results(1000, 1000, &[Wrote(7), Truncated(0), Wrote(1000)]),
            expected
        );
    }
}
