//! Tracks what is durable on one node's disk, and carries out the node's power cuts.
//!
//! Data reaches the disk by *flushes*: the syncs of programs, and the periodic writeback. A flush
//! takes virtual time, and counts only when it has ended. The content of a file is durable once
//! that file has been flushed. Names are different. As in ext4 and XFS, all creations, renames and
//! removals go into one journal, which is written in order, and a flush of any file writes all
//! earlier entries. A power cut undoes the end of the journal, and then chooses what each file
//! loses.
//!
//! ```text
//! the program                journal entry    serial number
//! creates a.tmp              a.tmp is new     1
//! syncs a.tmp (flush 1)
//! renames a.tmp to a         a.tmp is gone    2
//!                            a is replaced    2
//! ```
//!
//! A power cut after the end of flush 1 may undo the entries with the number 2. Then `a` is the old
//! file again, and `a.tmp` is back. A sync of any file after the rename would have prevented that.
//!
//! Times are virtual nanoseconds.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use quorate_preload_protocol::disks::{Change, FileId, HiddenSyncs, SMALL_FILE};
use quorate_random::Rng;

use super::directory_entries::DirectoryEntries;
use super::file_history::{FileHistory, Flush};
use super::inode::{Inode, InodeKind};
use super::loss::{self, Loss};
use super::restore::restore;
use super::snapshot::Snapshot;
use super::tree::{EntryChange, Tree, TreeChanges};
use crate::file_times::FileTimes;

/// The number of bytes that a disk may spend on copying whole files into snapshots (records of
/// their synced content). Each new snapshot adds [`SMALL_FILE`] bytes to the budget. A full copy is
/// exact, but without a limit each sync of a growing file would cost more. Beyond the limit,
/// snapshots copy only what a program is about to overwrite.
const COPYING_BUDGET: u64 = 32 << 20;

/// The age at which Linux has written unsynced data to the disk (`vm.dirty_expire_centisecs`), in
/// nanoseconds.
const EXPIRY: u64 = 30_000_000_000;

/// The virtual time between two periodic snapshots of all files, unless time skips further. A
/// snapshot becomes durable 25 s after it was taken, so any unsynced write that is younger than 25
/// s can be lost.
pub(crate) const WRITEBACK_INTERVAL: u64 = 5_000_000_000;

/// The time between two periodic writebacks once a disk has had more than `MANY_FILES` directory
/// entries. It is longer because each writeback reads every file. A snapshot then becomes durable
/// after 10 s.
const LONG_WRITEBACK_INTERVAL: u64 = 4 * WRITEBACK_INTERVAL;
const MANY_FILES: usize = 256;

#[derive(Debug)]
pub(crate) struct Disk {
    tree: Tree,
    file_times: Rc<FileTimes>,
    /// The creations, renames and removals that are not on the disk yet, oldest first. Each has the
    /// serial number of the flush that writes it.
    journal: Vec<(u64, EntryChange)>,
    /// The flushes in progress, oldest first.
    flushes: Vec<Flush>,
    /// The serial number of the last flush that has ended. The journal is on the disk up to this
    /// number.
    committed: u64,
    /// The serial number of the next flush, with which new changes are marked.
    next_serial: u64,
    /// The recorded writes and syncs of files for which no path is known yet. Such a file was
    /// created after the last scan, or is not on this disk at all.
    unnamed: BTreeMap<FileId, FileHistory>,
    /// The bytes of `COPYING_BUDGET` that have been spent on copying whole files.
    copied: u64,
    /// The time between two periodic writebacks.
    interval: u64,
    now: u64,
}

impl Disk {
    /// Creates the disk for a node's directory. Nothing is on the disk yet: the first scan treats
    /// every name as newly created.
    pub(crate) fn new(tree: Tree, file_times: Rc<FileTimes>) -> Self {
        Self {
            tree,
            file_times,
            journal: Vec::new(),
            flushes: Vec::new(),
            committed: 0,
            next_serial: 1,
            unnamed: BTreeMap::new(),
            copied: 0,
            interval: WRITEBACK_INTERVAL,
            now: 0,
        }
    }

    /// Records a write or a resize that a program has reported for a file.
    pub(crate) fn change(&mut self, id: FileId, change: Change) {
        if let Some(file) = self.tree.inode(id) {
            file.history
                .borrow_mut()
                .add_change(self.next_serial, change);
        } else if let Change::Resized { to: 0, .. } = change {
            self.note_empty(id);
        } else if let Some(history) = self.unnamed.get_mut(&id) {
            history.add_change(self.next_serial, change);
        }
    }

    /// Records that a program has seen a file empty, as after creating it, so that a power cut can
    /// lose all that is written to it later. Ignored for a file that a scan has already found,
    /// because another thread may have written and synced that file meanwhile.
    pub(crate) fn note_empty(&mut self, id: FileId) {
        if self.tree.inode(id).is_none() {
            self.unnamed.entry(id).or_default().begin_empty();
        }
    }

    /// Records that a program can make a file's data durable in a way that the preload library
    /// cannot see, such as `O_SYNC` or `aio_fsync`. A power cut then keeps such changes.
    pub(crate) fn hide_syncs(&mut self, id: FileId, hidden: HiddenSyncs) -> io::Result<()> {
        let hide = |history: &mut FileHistory| {
            history.hidden_syncs = history.hidden_syncs.max(Some(hidden))
        };
        match self.tree.inode(id) {
            Some(file) => hide(&mut file.history.borrow_mut()),
            None => hide(self.unnamed.entry(id).or_default()),
        }
        match hidden {
            // Sync at once, because the inode may be a directory, or have nothing new but its name.
            // A later comparison of contents would find no change then.
            HiddenSyncs::OfAll => self.sync(id, self.now),
            HiddenSyncs::OfUnreportedWrites => Ok(()),
        }
    }

    /// Copies a range of a file into the file's snapshots before a program overwrites or truncates
    /// the range. See [`FileHistory::save`].
    pub(crate) fn save(&self, id: FileId, range: Range<u64>) -> io::Result<()> {
        let Some(file) = self.tree.inode(id) else {
            return Ok(());
        };
        let mut history = file.history.borrow_mut();
        history.complete_flushes(self.now);
        history.save(&file.open_to_read()?, range)
    }

    /// Syncs a file or directory at once if the disk has all names, and the file as it is. Returns
    /// whether that was so.
    pub(crate) fn sync_if_unchanged(&mut self, id: FileId) -> io::Result<bool> {
        self.scan(Tree::read_changes)?;
        let Some(inode) = self.tree.inode(id).filter(|_| self.journal.is_empty()) else {
            return Ok(false);
        };
        if inode.kind == InodeKind::File {
            let mut history = inode.history.borrow_mut();
            history.complete_flushes(self.now);
            let modified = Some(self.file_times.modified(&inode.metadata()?)?);
            let Some(old) = history.durable().filter(|old| old.modified == modified) else {
                return Ok(false);
            };
            // A write through `mmap` may leave the times unchanged.
            let (file, len) = (inode.open_to_read()?, inode.metadata()?.len());
            if len != old.len || !old.differences(len, &file, len)?.is_empty() {
                return Ok(false);
            }
        }
        self.flush(vec![inode], self.now)?;
        self.advance(self.now);
        Ok(true)
    }

    /// Handles a program's sync of a file or directory: begins a flush of its present content and
    /// of the journal, which ends at the time `end`.
    pub(crate) fn sync(&mut self, id: FileId, end: u64) -> io::Result<()> {
        self.scan(Tree::read_changes)?;
        // A file without a name gets no snapshot. Forget its old content, so that the file counts
        // as durable if it gets a name later.
        self.unnamed
            .entry(id)
            .and_modify(FileHistory::forget_content);
        self.tree
            .inode(id)
            .map_or(Ok(()), |inode| self.flush(vec![inode], end))
    }

    /// [Syncs](Self::sync) the files with these inode numbers on each device of the disk. This
    /// serves `msync`, for which the devices of the mapped files are unknown.
    pub(crate) fn sync_inode_numbers(&mut self, numbers: &[u64], end: u64) -> io::Result<()> {
        self.scan(Tree::read_changes)?;
        // `devices` lacks the root's device until a scan has found another inode there.
        let devices = &self.tree.devices | &BTreeSet::from([self.tree.root.id.0]);
        for device in devices {
            numbers
                .iter()
                .try_for_each(|number| self.sync((device, *number), end))?;
        }
        Ok(())
    }

    /// Begins a flush of all files, as sync(2) or the periodic writeback does. It ends at the time
    /// `end`.
    pub(crate) fn sync_all(&mut self, end: u64) -> io::Result<()> {
        self.scan(Tree::read_all)?;
        self.unnamed
            .retain(|_, history| history.hidden_syncs.is_some());
        self.unnamed
            .values_mut()
            .for_each(FileHistory::forget_content);
        self.flush(self.tree.inodes().collect(), end)
    }

    /// Begins the periodic writeback, if one is due while time advances from `before` to `now`.
    pub(crate) fn write_back(&mut self, before: u64, now: u64) -> io::Result<()> {
        if self.tree.names.all().len() > MANY_FILES {
            self.interval = LONG_WRITEBACK_INTERVAL;
        }
        if before / self.interval == now / self.interval {
            return Ok(());
        }
        // The oldest write in this snapshot is one interval old, and must be durable at the age of
        // `EXPIRY`.
        self.sync_all(before + EXPIRY - self.interval)
    }

    /// Scans the node's directory with `read`, adds the changed entries to the journal, and begins
    /// to track the content of the new files.
    fn scan(&mut self, read: fn(&mut Tree) -> io::Result<TreeChanges>) -> io::Result<()> {
        let changes = read(&mut self.tree)?;
        for entry in changes.entries {
            self.journal.push((self.next_serial, entry));
        }
        let mut files = changes.new_files;
        for file in &files {
            file.history
                .replace(self.unnamed.remove(&file.id).unwrap_or_default());
        }
        // A file that was not seen empty may have come from elsewhere, with content of any age. So
        // its present content counts as durable.
        files.retain(|file| file.history.borrow().durable().is_none());
        // The default flush has ended at time 0.
        self.take_snapshots(files, Flush::default())
    }

    /// Begins to write the present content of these inodes, and the journal so far, to the disk.
    /// Both are durable from the time `end` on.
    fn flush(&mut self, inodes: Vec<Rc<Inode>>, end: u64) -> io::Result<()> {
        let flush = Flush {
            serial: self.next_serial,
            end,
        };
        self.next_serial += 1;
        self.flushes.push(flush);
        self.take_snapshots(inodes, flush)
    }

    /// Records the present content of the regular files among `inodes`, as what will be on the disk
    /// once `flush` has ended. A file is copied at once if [`COPYING_BUDGET`] allows that, and
    /// otherwise only as programs overwrite it.
    fn take_snapshots(&mut self, mut inodes: Vec<Rc<Inode>>, flush: Flush) -> io::Result<()> {
        inodes.retain(|inode| inode.kind == InodeKind::File);
        // Sort by path, because the files on which the budget is spent must not depend on inode
        // numbers, which differ between runs.
        inodes.sort_by_cached_key(|inode| self.tree.names.path_of(inode.id));
        for inode in inodes {
            let file = inode.open_to_read()?;
            let mut snapshot = Snapshot::of(&file)?;
            snapshot.modified = Some(self.file_times.modified(&file.metadata()?)?);
            // Each snapshot adds to the budget, so that a small file can always be copied.
            self.copied = self.copied.saturating_sub(SMALL_FILE);
            if self.copied + snapshot.len <= COPYING_BUDGET {
                self.copied += snapshot.len;
                snapshot.save(&file, 0..snapshot.len)?;
            }
            let mut history = inode.history.borrow_mut();
            history.complete_flushes(self.now);
            history.add_snapshot(flush, snapshot);
        }
        Ok(())
    }

    /// Completes the flushes that end by `now`, and forgets the journal entries that they have
    /// written.
    pub(crate) fn advance(&mut self, now: u64) {
        self.now = now;
        if let Some(last) = self.flushes.iter().rposition(|flush| flush.end <= now) {
            self.committed = self.flushes[last].serial;
            self.flushes.drain(..=last);
            self.journal.retain(|(serial, _)| *serial > self.committed);
        }
    }

    /// Returns the directory entries as they were when the flush with this serial number began.
    fn names_at(&self, flush: u64) -> DirectoryEntries {
        let mut names = self.tree.names.clone();
        let newest_first = self.journal.iter().rev();
        for (_, EntryChange { name, old }) in newest_first.take_while(|(serial, _)| *serial > flush)
        {
            names.set(name.clone(), old.clone());
        }
        names
    }

    /// Returns the files whose content a power cut must keep, because a program may have synced
    /// them without a report, as with `O_SYNC`.
    fn possibly_synced(&self) -> io::Result<BTreeSet<FileId>> {
        let mut ids = BTreeSet::new();
        for file in self.tree.inodes() {
            let history = file.history.borrow();
            if history.hidden_syncs.is_some() && history.may_be_synced(&file.open_to_read()?)? {
                ids.insert(file.id);
            }
        }
        Ok(ids)
    }

    /// Chooses at random the serial number up to which the journal survives a power cut. With a
    /// chance of 2 in 5 all entries survive, and with 1 in 5 those up to a flush in progress, if
    /// there is one. Otherwise only the committed entries survive.
    fn choose_journal_end(&self, seed: u64) -> u64 {
        let mut rng = Rng::new(seed);
        match rng.below(5_u32) {
            0 | 1 => self.next_serial,
            2 if !self.flushes.is_empty() => rng.pick(&self.flushes).serial.max(self.committed),
            _ => self.committed,
        }
    }

    /// Rewrites the node's directory as a power cut may leave it, and returns the changed paths. A
    /// file loses something only if `may_lose` accepts one of its paths. Returns `None` if the node
    /// has no regular file.
    pub(crate) fn cut_power(
        &mut self,
        seed: u64,
        mut may_lose: impl FnMut(&Path) -> bool,
    ) -> io::Result<Option<Vec<(PathBuf, Loss)>>> {
        self.scan(Tree::read_all)?;
        for inode in self.tree.inodes() {
            inode.history.borrow_mut().complete_flushes(self.now);
        }
        // Files that may have been synced without a report keep their content.
        let possibly_synced = self.possibly_synced()?;
        if !possibly_synced.is_empty() {
            // An unreported sync would have written the whole journal too.
            self.committed = self.next_serial;
        }

        // Undo the end of the journal. Inodes for which `may_lose` accepts neither a present nor an
        // earlier path keep their present names.
        let mut names = self.names_at(self.choose_journal_end(seed));
        let before = self.tree.names.paths();
        let earlier = [names.paths(), self.names_at(self.committed).paths()];
        let all = || before.iter().chain(earlier.iter().flatten());
        let accepted = all().filter(|(path, _)| may_lose(path));
        let mut losable = BTreeSet::from_iter(accepted.map(|(_, inode)| inode.id));
        let protected = all()
            .map(|(_, inode)| inode.id)
            .filter(|id| !losable.contains(id));
        names.copy_names_from(&self.tree.names, protected.collect());
        let mut after = names.paths();
        // Nothing may be restored at or below a mount point.
        after.retain(|path, _| !self.tree.mounts.iter().any(|mount| path.starts_with(mount)));

        // Choose the content of each file that still has a name.
        let mut contents = BTreeMap::new();
        let mut losses = BTreeMap::new();
        for (path, file) in &after {
            // Removing the id ensures that a file with several hard links is decided only once.
            if file.kind != InodeKind::File
                || possibly_synced.contains(&file.id)
                || !losable.remove(&file.id)
            {
                continue;
            }
            let rng = &mut loss::rng_for_path(seed, path);
            let history = file.history.borrow();
            let chosen =
                loss::choose_content(&history, &file.open_to_read()?, self.committed, rng)?;
            if let Some((surviving, loss)) = chosen {
                contents.insert(file.id, surviving);
                losses.insert(path.clone(), loss);
            }
        }
        losses.extend(loss::changed_paths(&before, &after));
        restore(
            &self.tree.root,
            &before,
            &after,
            &contents,
            &self.file_times,
        )?;
        let has_files = all().any(|(_, inode)| inode.kind == InodeKind::File);
        Ok(has_files.then(|| losses.into_iter().collect()))
    }

    /// Makes the present content of the node's directory durable, and forgets everything older.
    /// Call this after a power cut.
    pub(crate) fn restart(&mut self) -> io::Result<()> {
        self.unnamed.clear();
        self.scan(Tree::read_all)?;
        self.journal.clear();
        self.copied = 0;
        self.flush(self.tree.inodes().collect(), self.now)?;
        self.advance(self.now);
        Ok(())
    }
}
