//! What is known of one file: its content on the disk, the syncs that have begun, and the changes since.

use std::fs::File;
use std::io;
use std::ops::Range;

use quorate_preload_protocol::disks::{Change, HiddenSyncs, SMALL_FILE};

use super::snapshot::Snapshot;

/// A sync or a writeback.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Flush {
    /// Counts the flushes of a disk. Each change has the number of the next one.
    pub(crate) serial: u64,
    /// The virtual time from which the disk has its data.
    pub(crate) end: u64,
}

#[derive(Debug, Default)]
pub(crate) struct History {
    /// The first one is on the disk. There is none while nothing is known of the content.
    snapshots: Vec<(Flush, Snapshot)>,
    changes: Vec<(u64, Change)>,
    pub(crate) hidden_syncs: Option<HiddenSyncs>,
}

impl History {
    /// What the disk has.
    pub(crate) fn durable(&self) -> Option<&Snapshot> {
        self.snapshots.first().map(|(_, snapshot)| snapshot)
    }

    /// The changes that the disk lacks, with their serial numbers.
    pub(crate) fn changes(&self) -> &[(u64, Change)] {
        &self.changes
    }

    pub(crate) fn forget_content(&mut self) {
        self.snapshots.clear();
        self.changes.clear();
    }

    /// Begins again with an empty file.
    pub(crate) fn begin_empty(&mut self) {
        self.forget_content();
        self.snapshots.push(Default::default());
    }

    pub(crate) fn add_change(&mut self, serial: u64, change: Change) {
        if self.durable().is_some() {
            self.changes.push((serial, change));
        }
    }

    pub(crate) fn add_snapshot(&mut self, flush: Flush, snapshot: Snapshot) {
        let equal = self.snapshots.last().filter(|(_, last)| *last == snapshot);
        self.snapshots
            .push((flush, equal.map_or(snapshot, |(_, last)| last.clone())));
    }

    /// Drops what the flushes that have ended make obsolete.
    pub(crate) fn settle(&mut self, now: u64) {
        if let Some(last) = self
            .snapshots
            .iter()
            .rposition(|(flush, _)| flush.end <= now)
        {
            let written = self.snapshots[last].0.serial;
            self.snapshots.drain(..last);
            self.changes.drain(
                ..self
                    .changes
                    .partition_point(|(serial, _)| *serial <= written),
            );
        }
    }

    /// Saves a range that is about to be overwritten, or cut off if it has no end.
    pub(crate) fn save(&mut self, file: &File, mut range: Range<u64>) -> io::Result<()> {
        // Changes of a small file are not announced.
        if range.end == u64::MAX && range.start <= SMALL_FILE {
            range.start = 0;
        }
        self.snapshots
            .iter_mut()
            .try_for_each(|(_, snapshot)| snapshot.save(file, range.clone()))
    }

    /// Whether the file has a change that may have been synced unseen.
    pub(crate) fn may_be_synced(&self, file: &File) -> io::Result<bool> {
        let (Some(hidden), Some(old)) = (self.hidden_syncs, self.durable()) else {
            return Ok(false);
        };
        // Any change but a reported append could hide such a write, by overwriting it or cutting it off.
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
        Ok(file.metadata()?.len() != len || !old.differences(old.len, file, old.len)?.is_empty())
    }
}
