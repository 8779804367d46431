//! Keeps the content that a file had at one moment, by copy-on-write.
//!
//! Copying a large file at each sync would be too slow. So a snapshot need not be a copy: a page
//! that the snapshot has not saved is read from the file itself. The page is saved when a program
//! announces that it will overwrite the page. If a program overwrites an unsaved page without an
//! announcement, as through `mmap`, the snapshot changes too, and a power cut cannot lose that
//! write.
//!
//! ```text
//! page                  0       1       2       3       4
//! in the snapshot       -       saved   -       saved   -       complete_from = 3
//! content comes from    file    copy    file    copy    zeros (a hole)
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::rc::Rc;

use super::extents;
use crate::file_times::Modified;

/// The unit in which a snapshot saves a file's content, in bytes.
const PAGE: u64 = 4096;

/// The number of bytes that a disk writes completely or not at all.
pub(crate) const SECTOR: u64 = 512;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Snapshot {
    /// The length that the file had when the snapshot was taken.
    pub(crate) len: u64,
    /// The file's time at that moment, or `None` for a file that was just created.
    pub(crate) modified: Option<Modified>,
    /// The saved pages, by page number. Equal snapshots share this map.
    pages: Rc<BTreeMap<u64, Vec<u8>>>,
    /// The page number at which the completely saved tail begins. Each page from there on has been
    /// saved or was a hole, so later writes to it need no copy.
    complete_from: u64,
}

/// The part of one disk sector in which a file differs from its snapshot, from the first changed
/// byte to the last changed byte.
#[derive(Debug)]
pub(crate) struct Difference {
    /// The offset in the file of the first byte that differs.
    pub(crate) offset: u64,
    /// The bytes that the snapshot has at `offset`.
    pub(crate) old: Vec<u8>,
}

impl Difference {
    pub(crate) fn end(&self) -> u64 {
        self.offset + self.old.len() as u64
    }
}

impl Snapshot {
    /// Begins a snapshot of a file's present content. Only the length is stored now; `save` copies
    /// pages before a program overwrites them.
    pub(crate) fn of(file: &File) -> io::Result<Self> {
        let len = file.metadata()?.len();
        Ok(Self {
            len,
            modified: None,
            pages: Rc::default(),
            complete_from: len.div_ceil(PAGE),
        })
    }

    /// Saves the pages that overlap a range of bytes. Pages that are already saved stay as they
    /// are.
    pub(crate) fn save(&mut self, file: &File, range: Range<u64>) -> io::Result<()> {
        let range = range.start / PAGE..range.end.div_ceil(PAGE).min(self.complete_from);
        if range.is_empty() {
            return Ok(());
        }
        // If the range reaches the completely saved tail, the tail grows, and holes need no copy.
        let numbers = if range.end == self.complete_from {
            self.complete_from = range.start;
            pages_with_data(file, range)?
        } else {
            range.collect()
        };
        for number in numbers {
            if !self.pages.contains_key(&number) {
                Rc::make_mut(&mut self.pages).insert(number, read_page(file, number, self.len)?);
            }
        }
        Ok(())
    }

    /// Returns whether all of the snapshot's data from this offset on has been copied out of the
    /// file, so that it can still be restored after the file is truncated there.
    pub(crate) fn is_saved_from(&self, offset: u64) -> bool {
        offset >= self.len.min(self.complete_from * PAGE)
    }

    /// Compares the first `len` bytes of the file with this snapshot, and returns the old bytes of
    /// each sector that differs. The snapshot is read as if it were truncated to `own_len` bytes
    /// and then padded with zeros.
    pub(crate) fn differences(
        &self,
        own_len: u64,
        file: &File,
        len: u64,
    ) -> io::Result<Vec<Difference>> {
        let end = len.div_ceil(PAGE);
        // Only saved pages can differ, and pages with data where the snapshot may have zeros.
        let mut numbers = pages_with_data(file, self.complete_from.min(own_len / PAGE)..end)?;
        numbers.extend(self.pages.range(..end).map(|(number, _)| number));
        let mut differences = Vec::new();
        for number in numbers {
            let new = read_page(file, number, len)?;
            let mut old = match self.pages.get(&number) {
                Some(saved) => saved.clone(),
                None if number < self.complete_from => new.clone(),
                None => Vec::new(),
            };
            old.truncate(size_of_page(number, own_len));
            old.resize(new.len(), 0);
            if old == new {
                continue;
            }
            // In each sector, keep the old bytes from the first difference to the last.
            let sectors = old.chunks(SECTOR as usize).zip(new.chunks(SECTOR as usize));
            for (start, (old, new)) in (number * PAGE..).step_by(SECTOR as usize).zip(sectors) {
                let mut changed = (0..old.len()).filter(|at| old[*at] != new[*at]);
                if let Some(first) = changed.next() {
                    let old = old[first..=changed.next_back().unwrap_or(first)].to_vec();
                    differences.push(Difference {
                        offset: start + first as u64,
                        old,
                    });
                }
            }
        }
        Ok(differences)
    }
}

/// Returns the numbers of those pages in the range that are not entirely holes of the file.
fn pages_with_data(file: &File, pages: Range<u64>) -> io::Result<BTreeSet<u64>> {
    let extents = extents::data(file, pages.start * PAGE..pages.end * PAGE)?;
    Ok(extents
        .into_iter()
        .flat_map(|extent| extent.start / PAGE..extent.end.div_ceil(PAGE))
        .collect())
}

/// Returns how many bytes of the page with this number lie within a file of the given length.
fn size_of_page(number: u64, file_len: u64) -> usize {
    file_len.saturating_sub(number * PAGE).min(PAGE) as usize
}

/// Reads one page of a file as if the file had the length `len`. Bytes beyond the real end are
/// zeros.
fn read_page(file: &File, number: u64, len: u64) -> io::Result<Vec<u8>> {
    let mut page = vec![0; size_of_page(number, len)];
    // One read is enough, because a regular file returns all bytes up to its end.
    file.read_at(&mut page, number * PAGE)?;
    Ok(page)
}
