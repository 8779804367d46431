//! The content of a file at one moment.
//!
//! A snapshot need not be a copy. A page that it has not saved is read from the file, and is saved when a program announces that
//! it will overwrite it. If a program does so unannounced, as by `mmap`, the snapshot changes too, and that write cannot be lost.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::rc::Rc;

use super::extents;

const PAGE: u64 = 4096;

/// The unit that a disk writes completely or not at all.
pub(crate) const SECTOR: u64 = 512;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Snapshot {
    pub(crate) len: u64,
    /// By their numbers. Equal snapshots share them.
    pages: Rc<BTreeMap<u64, Vec<u8>>>,
    /// From this page on, all are saved except the holes.
    complete_from: u64,
}

/// The bytes of a sector from the first one that has changed to the last one, as the snapshot has them.
#[derive(Debug)]
pub(crate) struct Difference {
    pub(crate) offset: u64,
    pub(crate) old: Vec<u8>,
}

impl Difference {
    pub(crate) fn end(&self) -> u64 {
        self.offset + self.old.len() as u64
    }
}

impl Snapshot {
    /// A snapshot that has saved nothing yet.
    pub(crate) fn of(file: &File) -> io::Result<Self> {
        let len = file.metadata()?.len();
        Ok(Self {
            len,
            pages: Rc::default(),
            complete_from: len.div_ceil(PAGE),
        })
    }

    /// Saves a range before it changes.
    pub(crate) fn save(&mut self, file: &File, range: Range<u64>) -> io::Result<()> {
        let range = range.start / PAGE..range.end.div_ceil(PAGE).min(self.complete_from);
        if range.is_empty() {
            return Ok(());
        }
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

    /// Whether it does not depend on the file from this offset on.
    pub(crate) fn is_saved_from(&self, offset: u64) -> bool {
        offset >= self.len.min(self.complete_from * PAGE)
    }

    /// Compares its first `own_len` bytes, and then zeros, with the file up to `len`.
    pub(crate) fn differences(
        &self,
        own_len: u64,
        file: &File,
        len: u64,
    ) -> io::Result<Vec<Difference>> {
        let end = len.div_ceil(PAGE);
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

fn pages_with_data(file: &File, pages: Range<u64>) -> io::Result<BTreeSet<u64>> {
    let extents = extents::data(file, pages.start * PAGE..pages.end * PAGE)?;
    Ok(extents
        .into_iter()
        .flat_map(|extent| extent.start / PAGE..extent.end.div_ceil(PAGE))
        .collect())
}

fn size_of_page(number: u64, file_len: u64) -> usize {
    file_len.saturating_sub(number * PAGE).min(PAGE) as usize
}

/// A page of the file as if that had this length.
fn read_page(file: &File, number: u64, len: u64) -> io::Result<Vec<u8>> {
    let mut page = vec![0; size_of_page(number, len)];
    // A regular file returns all bytes up to its end.
    file.read_at(&mut page, number * PAGE)?;
    Ok(page)
}
