//! The entries of all directories of a node, at one moment or as its disk has them.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::PathBuf;
use std::rc::Rc;

use quorate_clock::disks::FileId;

use crate::tree::Inode;

/// The inodes by their paths below the node's directory. A directory precedes what it contains.
pub(crate) type Paths = BTreeMap<PathBuf, Rc<Inode>>;

#[derive(Clone, Debug)]
pub(crate) struct Names {
    root: FileId,
    /// By the directory, and the name in it.
    entries: BTreeMap<(FileId, OsString), Rc<Inode>>,
}

impl Names {
    pub(crate) fn new(root: FileId) -> Self {
        let entries = BTreeMap::new();
        Self { root, entries }
    }

    pub(crate) fn insert(&mut self, directory: FileId, name: OsString, inode: Rc<Inode>) {
        self.entries.insert((directory, name), inode);
    }

    /// Those with several names repeatedly.
    pub(crate) fn inodes(&self) -> impl Iterator<Item = &Rc<Inode>> {
        self.entries.values()
    }

    pub(crate) fn contains(&self, id: FileId) -> bool {
        id == self.root || self.inodes().any(|inode| inode.id == id)
    }

    fn entries_of(
        &self,
        directory: FileId,
    ) -> impl Iterator<Item = (&(FileId, OsString), &Rc<Inode>)> {
        let from = self.entries.range((directory, OsString::new())..);
        from.take_while(move |(name, _)| name.0 == directory)
    }

    pub(crate) fn paths(&self) -> Paths {
        let (mut paths, mut directories) = (Paths::new(), vec![(PathBuf::new(), self.root)]);
        while let Some((above, directory)) = directories.pop() {
            for ((_, name), inode) in self.entries_of(directory) {
                directories.push((above.join(name), inode.id));
                paths.insert(above.join(name), Rc::clone(inode));
            }
        }
        paths
    }

    /// Takes what a sync of this inode writes from later names: its own names, and its entries if it is a directory.
    pub(crate) fn sync(&mut self, later: &Self, id: FileId) {
        let mut changed = vec![id];
        for (one, other) in [(&*self, later), (later, &*self)] {
            let entries = one.entries_of(id);
            let differing = entries
                .filter(|(name, inode)| other.entries.get(name).is_none_or(|it| it.id != inode.id));
            changed.extend(differing.map(|(_, inode)| inode.id));
        }
        self.adopt(later, changed);
    }

    /// Gives these inodes the names that they have later, or none. So that no rename is half done, the same goes for the
    /// directories above them, for the inodes whose names they take, and for the entries of a removed directory.
    pub(crate) fn adopt(&mut self, later: &Self, mut ids: Vec<FileId>) {
        let mut done = BTreeSet::from([self.root]);
        while let Some(id) = ids.pop() {
            if !done.insert(id) {
                continue;
            }
            self.entries.retain(|_, inode| inode.id != id);
            for (name, inode) in later.entries.iter().filter(|(_, inode)| inode.id == id) {
                let displaced = self.entries.insert(name.clone(), Rc::clone(inode));
                ids.push(name.0);
                ids.extend(displaced.map(|other| other.id));
            }
            if !later.contains(id) {
                ids.extend(self.entries_of(id).map(|(_, inode)| inode.id));
            }
        }
    }
}
