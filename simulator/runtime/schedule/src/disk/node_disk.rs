//! What one node's disk has, and what is on its way there. Times are virtual nanoseconds.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use quorate_preload_protocol::disks::{Change, FileId, HiddenSyncs, SMALL_FILE};
use quorate_random::Rng;

use super::file_history::{Flush, History};
use super::inode::{Inode, Kind};
use super::loss::{self, Loss};
use super::directory_entries::{Name, Names};
use super::restore::restore;
use super::snapshot::Snapshot;
use super::tree::{News, Tree};

/// The bytes that snapshots may copy beyond [`SMALL_FILE`] each. A copy is exact, but must not cost more and more as a file grows.
const COPYING_BUDGET: u64 = 32 << 20;

/// Linux has written back what is older than this: `vm.dirty_expire_centisecs`.
const EXPIRY: u64 = 30_000_000_000;

/// The interval at which all files get a snapshot, if time does not skip it. So what is younger than 25 s can be lost.
pub(crate) const INTERVAL: u64 = 5_000_000_000;

/// The interval once a disk has had more than [`MANY_FILES`], because each snapshot reads its file.
const LONG_INTERVAL: u64 = 4 * INTERVAL;
const MANY_FILES: usize = 256;

#[derive(Debug)]
pub(crate) struct Disk {
    tree: Tree,
    /// The changes of names that the disk lacks: each with its serial number, and with the inode that the name had before. As in
    /// ext4 and XFS, they are written in order, and any flush writes all that precede it.
    journal: Vec<(u64, Name, Option<Rc<Inode>>)>,
    /// The flushes that have not ended, and the serial numbers of the last one that has and of the next one.
    flushes: Vec<Flush>,
    committed: u64,
    serial: u64,
    /// What programs have reported of files that were not in the directory when it was last read.
    unnamed: BTreeMap<FileId, History>,
    /// The part of [`COPYING_BUDGET`] that is used.
    copied: u64,
    /// Between two writebacks.
    interval: u64,
    now: u64,
}

impl Disk {
    /// A disk that has none of the names.
    pub(crate) fn new(tree: Tree) -> Self {
        Self {
            tree,
            journal: Vec::new(),
            flushes: Vec::new(),
            committed: 0,
            serial: 1,
            unnamed: BTreeMap::new(),
            copied: 0,
            interval: INTERVAL,
            now: 0,
        }
    }

    pub(crate) fn change(&mut self, id: FileId, change: Change) {
        if let Some(file) = self.tree.inode(id) {
            file.history.borrow_mut().add_change(self.serial, change);
        } else if let Change::Resized { to: 0, .. } = change {
            self.find_empty(id);
        } else if let Some(history) = self.unnamed.get_mut(&id) {
            history.add_change(self.serial, change);
        }
    }

    /// A known file may have been written and synced by another thread meanwhile.
    pub(crate) fn find_empty(&mut self, id: FileId) {
        if self.tree.inode(id).is_none() {
            self.unnamed.entry(id).or_default().begin_empty();
        }
    }

    pub(crate) fn hide_syncs(&mut self, id: FileId, hidden: HiddenSyncs) -> io::Result<()> {
        let hide =
            |history: &mut History| history.hidden_syncs = history.hidden_syncs.max(Some(hidden));
        match self.tree.inode(id) {
            Some(file) => hide(&mut file.history.borrow_mut()),
            None => hide(self.unnamed.entry(id).or_default()),
        }
        match hidden {
            // It may be a directory, or have nothing new but its name.
            HiddenSyncs::OfAll => self.sync(id, self.now),
            HiddenSyncs::OfUnreportedWrites => Ok(()),
        }
    }

    /// See [`History::save`].
    pub(crate) fn save(&self, id: FileId, range: Range<u64>) -> io::Result<()> {
        let Some(file) = self.tree.inode(id) else {
            return Ok(());
        };
        let mut history = file.history.borrow_mut();
        history.settle(self.now);
        history.save(&file.open_to_read()?, range)
    }

    /// Begins to write an inode as it is now. The disk has nothing of that before the `end`.
    pub(crate) fn sync(&mut self, id: FileId, end: u64) -> io::Result<()> {
        self.read(Tree::read_changes)?;
        self.unnamed.entry(id).and_modify(History::forget_content);
        self.tree
            .inode(id)
            .map_or(Ok(()), |inode| self.flush(vec![inode], end))
    }

    /// The same for the inodes with these numbers.
    pub(crate) fn sync_numbers(&mut self, numbers: &[u64], end: u64) -> io::Result<()> {
        self.read(Tree::read_changes)?;
        let devices = &self.tree.devices | &BTreeSet::from([self.tree.root.id.0]);
        for device in devices {
            numbers
                .iter()
                .try_for_each(|number| self.sync((device, *number), end))?;
        }
        Ok(())
    }

    /// The same for all inodes.
    pub(crate) fn sync_all(&mut self, end: u64) -> io::Result<()> {
        self.read(Tree::read_all)?;
        self.unnamed
            .retain(|_, history| history.hidden_syncs.is_some());
        self.unnamed.values_mut().for_each(History::forget_content);
        self.flush(self.tree.inodes().collect(), end)
    }

    /// Begins the periodic writeback if it is due between these two times.
    pub(crate) fn write_back(&mut self, before: u64, now: u64) -> io::Result<()> {
        if self.tree.names.all().len() > MANY_FILES {
            self.interval = LONG_INTERVAL;
        }
        if before / self.interval == now / self.interval {
            return Ok(());
        }
        self.sync_all(before + EXPIRY - self.interval)
    }

    fn read(&mut self, read: fn(&mut Tree) -> io::Result<News>) -> io::Result<()> {
        let News { names, mut files } = read(&mut self.tree)?;
        self.journal.extend(
            names
                .into_iter()
                .map(|(name, old)| (self.serial, name, old)),
        );
        for file in &files {
            file.history
                .replace(self.unnamed.remove(&file.id).unwrap_or_default());
        }
        // A file that was not seen empty may have come from elsewhere, with content of any age.
        files.retain(|file| file.history.borrow().durable().is_none());
        self.take_snapshots(files, Flush::default())
    }

    fn flush(&mut self, inodes: Vec<Rc<Inode>>, end: u64) -> io::Result<()> {
        let flush = Flush {
            serial: self.serial,
            end,
        };
        self.serial += 1;
        self.flushes.push(flush);
        self.take_snapshots(inodes, flush)
    }

    fn take_snapshots(&mut self, mut inodes: Vec<Rc<Inode>>, flush: Flush) -> io::Result<()> {
        inodes.retain(|inode| inode.kind == Kind::File);
        // Which files the budget is spent on must not depend on the numbers of their inodes.
        inodes.sort_by_cached_key(|inode| self.tree.names.path_of(inode.id));
        for inode in inodes {
            let file = inode.open_to_read()?;
            let mut snapshot = Snapshot::of(&file)?;
            self.copied = self.copied.saturating_sub(SMALL_FILE);
            if self.copied + snapshot.len <= COPYING_BUDGET {
                self.copied += snapshot.len;
                snapshot.save(&file, 0..snapshot.len)?;
            }
            let mut history = inode.history.borrow_mut();
            history.settle(self.now);
            history.add_snapshot(flush, snapshot);
        }
        Ok(())
    }

    /// Completes the flushes that have ended.
    pub(crate) fn advance(&mut self, now: u64) {
        self.now = now;
        if let Some(last) = self.flushes.iter().rposition(|flush| flush.end <= now) {
            self.committed = self.flushes[last].serial;
            self.flushes.drain(..=last);
            self.journal.retain(|(serial, ..)| *serial > self.committed);
        }
    }

    /// The names at the beginning of a flush.
    fn names_at(&self, flush: u64) -> Names {
        let mut names = self.tree.names.clone();
        for (_, name, old) in self
            .journal
            .iter()
            .rev()
            .take_while(|(serial, ..)| *serial > flush)
        {
            names.set(name.clone(), old.clone());
        }
        names
    }

    /// The files with changes that may have been synced unseen.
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

    /// Rewrites the directory as a power cut may leave it. Only files with a path that `may_suffer` lose anything. Returns
    /// `None` if there is no file.
    pub(crate) fn cut_power(
        &mut self,
        seed: u64,
        mut may_suffer: impl FnMut(&Path) -> bool,
    ) -> io::Result<Option<Vec<(PathBuf, Loss)>>> {
        self.read(Tree::read_all)?;
        self.tree
            .inodes()
            .for_each(|inode| inode.history.borrow_mut().settle(self.now));
        let possibly_synced = self.possibly_synced()?;
        if !possibly_synced.is_empty() {
            self.committed = self.serial;
        }
        let mut rng = Rng::new(seed);
        let moment = match rng.below(5_u32) {
            0 | 1 => self.serial,
            2 if !self.flushes.is_empty() => rng.pick(&self.flushes).serial.max(self.committed),
            _ => self.committed,
        };
        let mut names = self.names_at(moment);
        let before = self.tree.names.paths();
        let earlier = [names.paths(), self.names_at(self.committed).paths()];
        let all = || before.iter().chain(earlier.iter().flatten());
        let mut exposed = BTreeSet::from_iter(
            all()
                .filter(|(path, _)| may_suffer(path))
                .map(|(_, inode)| inode.id),
        );
        let spared = all()
            .map(|(_, inode)| inode.id)
            .filter(|id| !exposed.contains(id));
        names.adopt(&self.tree.names, spared.collect());
        let mut after = names.paths();
        after.retain(|path, _| !self.tree.mounts.iter().any(|mount| path.starts_with(mount)));

        let mut contents = BTreeMap::new();
        let mut losses = BTreeMap::new();
        for (path, file) in &after {
            // A file with several names is decided once.
            if file.kind != Kind::File
                || possibly_synced.contains(&file.id)
                || !exposed.remove(&file.id)
            {
                continue;
            }
            let rng = &mut loss::stream(seed, path);
            if let Some((remains, loss)) = loss::of_content(
                &file.history.borrow(),
                &file.open_to_read()?,
                self.committed,
                rng,
            )? {
                contents.insert(file.id, remains);
                losses.insert(path.clone(), loss);
            }
        }
        losses.extend(loss::of_names(&before, &after));
        restore(&self.tree.root, &before, &after, &contents)?;
        let has_files = all().any(|(_, inode)| inode.kind == Kind::File);
        Ok(has_files.then(|| losses.into_iter().collect()))
    }

    /// Forgets all but the present files, which the disk then has.
    pub(crate) fn restart(&mut self) -> io::Result<()> {
        self.unnamed.clear();
        self.read(Tree::read_all)?;
        self.journal.clear();
        self.copied = 0;
        self.flush(self.tree.inodes().collect(), self.now)?;
        self.advance(self.now);
        Ok(())
    }
}
