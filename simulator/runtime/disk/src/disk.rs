//! What one node's disk has, and what is on its way there. Times are virtual nanoseconds.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use quorate_clock::disks::FileId;
use quorate_random::Rng;

use crate::loss::{self, Change, Loss};
use crate::names::Names;
use crate::restore::restore;
use crate::tree::{Content, Inode, Kind, Tree};

/// A sync or a writeback that has begun.
#[derive(Debug)]
struct Flush {
    serial: u64,
    end: u64,
    /// The inode that is synced; `None` for all.
    scope: Option<FileId>,
    /// All names at its beginning, with what later flushes have written.
    names: Names,
    contents: Vec<(Rc<Inode>, Content)>,
}

#[derive(Debug)]
pub(crate) struct Disk {
    tree: Tree,
    durable: Names,
    /// By their serial numbers.
    flushes: Vec<Flush>,
    /// Orders the flushes and the changes.
    serial: u64,
    /// What programs have reported of each file, with serial numbers.
    changes: BTreeMap<FileId, Vec<(u64, Change)>>,
    /// The files that lose nothing, because their syncs cannot be seen.
    pub(crate) unseen: BTreeSet<FileId>,
}

impl Disk {
    /// A disk that has none of the files.
    pub(crate) fn new(tree: Tree) -> Self {
        Self {
            durable: Names::new(tree.root.id),
            tree,
            flushes: Vec::new(),
            serial: 0,
            changes: BTreeMap::new(),
            unseen: BTreeSet::new(),
        }
    }

    pub(crate) fn change(&mut self, id: FileId, change: Change) {
        self.serial += 1;
        let changes = self.changes.entry(id).or_default();
        changes.push((self.serial, change));
    }

    /// Begins to write an inode or all of them, as they are now. The disk has nothing of that before the `end`.
    pub(crate) fn flush(&mut self, scope: Option<FileId>, end: u64) -> io::Result<()> {
        let names = self.tree.names()?;
        let foreign = scope.filter(|id| !names.contains(*id));
        self.tree.synced_elsewhere.extend(foreign);
        let is_written =
            |it: &&Rc<Inode>| it.kind == Kind::File && scope.is_none_or(|id| id == it.id);
        let files = names.inodes().filter(is_written);
        let contents = files.map(|file| Ok((Rc::clone(file), file.copy()?)));
        self.serial += 1;
        self.flushes.push(Flush {
            serial: self.serial,
            end,
            scope,
            contents: contents.collect::<io::Result<_>>()?,
            names,
        });
        Ok(())
    }

    /// As [`Self::flush`], for the inodes with these numbers.
    pub(crate) fn flush_numbers(&mut self, numbers: &[u64], end: u64) -> io::Result<()> {
        let names = self.tree.names()?;
        let mut synced = names.inodes().filter(|inode| numbers.contains(&inode.id.1));
        synced.try_for_each(|inode| self.flush(Some(inode.id), end))
    }

    /// Completes the flushes that have ended.
    pub(crate) fn advance(&mut self, now: u64) {
        while let Some(at) = self.flushes.iter().position(|flush| flush.end <= now) {
            let flush = self.flushes.remove(at);
            for (file, content) in flush.contents {
                if file.durable.borrow().0 < flush.serial {
                    file.durable.replace((flush.serial, content));
                }
            }
            let Some(id) = flush.scope else {
                self.flushes.drain(..at);
                self.durable = flush.names;
                self.changes.retain(|_, changes| {
                    changes.retain(|(serial, _)| *serial > flush.serial);
                    !changes.is_empty()
                });
                continue;
            };
            let earlier = self.flushes[..at].iter_mut().map(|other| &mut other.names);
            for names in earlier.chain([&mut self.durable]) {
                names.sync(&flush.names, id);
            }
        }
    }

    /// Rewrites the directory as a power cut may leave it. Only files with a path that `may_suffer` lose anything. Returns
    /// `None` if there is no file.
    pub(crate) fn cut_power(
        &mut self,
        seed: u64,
        may_suffer: impl Fn(&Path) -> bool,
    ) -> io::Result<Option<Vec<(PathBuf, Loss)>>> {
        let present = self.tree.names()?;
        // The journal of a file system keeps the changes of names in order, so the disk has those up to some moment.
        let mut rng = Rng::new(seed);
        let mut names = match rng.below(5_u32) {
            0 | 1 => &present,
            2 if !self.flushes.is_empty() => &self.flushes[rng.below(self.flushes.len())].names,
            _ => &self.durable,
        }
        .clone();
        let (before, chosen) = (present.paths(), names.paths());
        let all = || before.iter().chain(&chosen);
        let exposed =
            all().filter(|(path, inode)| may_suffer(path) && !self.unseen.contains(&inode.id));
        let exposed = BTreeSet::from_iter(exposed.map(|(_, inode)| inode.id));
        let spared = all().map(|(_, inode)| inode.id);
        names.adopt(
            &present,
            spared.filter(|id| !exposed.contains(id)).collect(),
        );
        let mut after = names.paths();
        after.retain(|path, _| !self.tree.mounts.iter().any(|mount| path.starts_with(mount)));

        let (mut contents, mut losses) = (BTreeMap::new(), BTreeMap::new());
        let files = after.iter().filter(|(_, inode)| inode.kind == Kind::File);
        for (path, file) in files {
            if contents.contains_key(&file.id) || !exposed.contains(&file.id) {
                continue;
            }
            let (serial, old) = file.durable.borrow().clone();
            let changes = self.changes.get(&file.id).into_iter().flatten();
            let changes = changes.filter(|(other, _)| *other > serial);
            let changes = Vec::from_iter(changes.map(|(_, change)| *change));
            let mut rng = loss::stream(seed, path);
            if let Some((content, loss)) = loss::of_content(&old, &file.copy()?, &changes, &mut rng)
            {
                contents.insert(file.id, content);
                losses.insert(path.clone(), loss);
            }
        }
        losses.extend(loss::of_names(&before, &after));
        restore(&self.tree.root, &before, &after, &contents)?;
        let has_files = all().any(|(_, inode)| inode.kind == Kind::File);
        self.unseen.clear();
        self.flush(None, 0)?;
        self.advance(0);
        Ok(has_files.then(|| losses.into_iter().collect()))
    }
}
