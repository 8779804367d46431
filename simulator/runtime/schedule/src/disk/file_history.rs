//! Tracks which content of one file is on the simulated disk, and which changes the disk lacks.
//!
//! A *flush* (a sync or a periodic writeback) takes virtual time, and counts only when it has
//! ended. So a file has one *snapshot* (a record) of its durable content, and one more for each
//! flush in progress. The flushes of a disk are numbered, and each change carries the number of the
//! disk's next flush. A flush of this file writes the changes whose numbers are at most its own.
//!
//! ```text
//! snapshots:  flush 3 (ended)              flush 5 (in progress)
//! changes:                     4   4   5                           6
//! ```
//!
//! When flush 5 ends, its snapshot becomes the durable content, and only the change 6 remains.

use std::fs::File;
use std::io;
use std::ops::Range;

use quorate_preload_protocol::disks::{Change, HiddenSyncs, SMALL_FILE};

use super::snapshot::Snapshot;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Flush {
    /// The number of this flush, which counts upwards on each disk.
    pub(crate) serial: u64,
    /// The virtual time in nanoseconds at which the flush ends.
    pub(crate) end: u64,
}

/// The durable content of one file, the syncs in progress, and the changes that a power cut can
/// still lose.
#[derive(Debug, Default)]
pub(crate) struct FileHistory {
    /// The snapshots, oldest first. Each was taken when its flush began, and the first is durable.
    /// The list is empty while the content is unknown.
    snapshots: Vec<(Flush, Snapshot)>,
    /// The writes and resizes that are not on the disk yet, oldest first, each with the number of
    /// the next flush at the time of the change.
    changes: Vec<(u64, Change)>,
    /// Which changes of the file may reach the disk without a sync that the preload library
    /// reports, as with `O_SYNC` or `aio_fsync`. A power cut must not undo them. `None` if all
    /// syncs are reported.
    pub(crate) hidden_syncs: Option<HiddenSyncs>,
}

impl FileHistory {
    /// Returns the content of the file that is on the disk, or `None` if that content is unknown.
    pub(crate) fn durable(&self) -> Option<&Snapshot> {
        self.snapshots.first().map(|(_, snapshot)| snapshot)
    }

    pub(crate) fn changes(&self) -> &[(u64, Change)] {
        &self.changes
    }

    pub(crate) fn forget_content(&mut self) {
        self.snapshots.clear();
        self.changes.clear();
    }

    /// Discards what is known about the file's content, and records that the disk has an empty
    /// file.
    pub(crate) fn begin_empty(&mut self) {
        self.forget_content();
        self.snapshots.push(Default::default());
    }

    /// Records a write or resize that a program has reported. `serial` is the number of the next
    /// flush. The change is ignored while the file's content on the disk is unknown.
    pub(crate) fn add_change(&mut self, serial: u64, change: Change) {
        if self.durable().is_some() {
            self.changes.push((serial, change));
        }
    }

    /// Records the content that `flush` is writing to the disk. If the content equals the previous
    /// snapshot, the two snapshots share their memory.
    pub(crate) fn add_snapshot(&mut self, flush: Flush, snapshot: Snapshot) {
        let equal = self.snapshots.last().filter(|(_, last)| *last == snapshot);
        self.snapshots
            .push((flush, equal.map_or(snapshot, |(_, last)| last.clone())));
    }

    /// Makes the snapshot of the last flush that has ended by `now` the durable content. Drops the
    /// older snapshots, and the changes that this flush has written.
    pub(crate) fn complete_flushes(&mut self, now: u64) {
        let mut flushes = self.snapshots.iter().map(|(flush, _)| flush);
        if let Some(last) = flushes.rposition(|flush| flush.end <= now) {
            let written = self.snapshots[last].0.serial;
            self.snapshots.drain(..last);
            let is_written = |(serial, _): &(u64, Change)| *serial <= written;
            let count = self.changes.partition_point(is_written);
            self.changes.drain(..count);
        }
    }

    /// Copies a range of the file into all snapshots, before a program overwrites it. An end of
    /// `u64::MAX` means that the program truncates the file at the start of the range.
    pub(crate) fn save(&mut self, file: &File, mut range: Range<u64>) -> io::Result<()> {
        // Programs do not announce changes to a small file. So if this truncation makes the file
        // small, save the rest of the file too.
        if range.end == u64::MAX && range.start <= SMALL_FILE {
            range.start = 0;
        }
        self.snapshots
            .iter_mut()
            .try_for_each(|(_, snapshot)| snapshot.save(file, range.clone()))
    }

    /// Returns whether a hidden sync, as with `O_SYNC` or `aio_fsync`, may have made a change
    /// durable. A power cut must then keep the file's content.
    pub(crate) fn may_be_synced(&self, file: &File) -> io::Result<bool> {
        let (Some(hidden), Some(old)) = (self.hidden_syncs, self.durable()) else {
            return Ok(false);
        };
        // Compute the length that the reported appends explain. Any other change could hide an
        // unreported write, by overwriting it or cutting it off.
        let mut len = old.len;
        for (_, change) in &self.changes {
            match (hidden, *change) {
                (HiddenSyncs::OfUnreportedWrites, Change::Extended { start, end })
                    if start == len =>
                {
                    len = end
                }
                _ => return Ok(true),
            }
        }
        // Another length, or a difference in the old bytes, shows an unreported write.
        Ok(file.metadata()?.len() != len || !old.differences(old.len, file, old.len)?.is_empty())
    }
}
