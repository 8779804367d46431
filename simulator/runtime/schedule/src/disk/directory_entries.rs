//! The entries of all directories of a node, at one moment or as its disk has them.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::PathBuf;
use std::rc::Rc;

use quorate_preload_protocol::disks::FileId;

use super::inode::Inode;

/// The inodes by their paths below the node's directory. A directory precedes what it contains.
pub(crate) type Paths = BTreeMap<PathBuf, Rc<Inode>>;

/// A directory, and a name in it.
pub(crate) type Name = (FileId, OsString);

#[derive(Clone, Debug)]
pub(crate) struct Names {
    root: FileId,
    entries: BTreeMap<Name, Rc<Inode>>,
    /// The same, by inode.
    links: BTreeSet<(FileId, Name)>,
}

impl Names {
    pub(crate) fn new(root: FileId) -> Self {
        Self {
            root,
            entries: BTreeMap::new(),
            links: BTreeSet::new(),
        }
    }

    pub(crate) fn all(&self) -> impl ExactSizeIterator<Item = &Name> {
        self.entries.keys()
    }

    /// Gives a name to an inode or to none, and returns the one that had it.
    pub(crate) fn set(&mut self, name: Name, inode: Option<Rc<Inode>>) -> Option<Rc<Inode>> {
        let old = self.entries.remove(&name);
        if let Some(old) = &old {
            self.links.remove(&(old.id, name.clone()));
        }
        if let Some(inode) = inode {
            self.links.insert((inode.id, name.clone()));
            self.entries.insert(name, inode);
        }
        old
    }

    fn names_of(&self, id: FileId) -> impl Iterator<Item = &Name> {
        let from = self.links.range((id, Name::default())..);
        from.map_while(move |(other, name)| (*other == id).then_some(name))
    }

    fn entries_of(&self, directory: FileId) -> impl Iterator<Item = (&Name, &Rc<Inode>)> {
        let from = self.entries.range((directory, OsString::new())..);
        from.take_while(move |(name, _)| name.0 == directory)
    }

    /// A path of an inode below the node's directory, if it has one.
    pub(crate) fn path_of(&self, mut id: FileId) -> Option<PathBuf> {
        let mut components = Vec::new();
        // Names that were read while a program renamed directories can form a circle.
        while id != self.root && components.len() <= self.entries.len() {
            let (directory, name) = self.names_of(id).min_by_key(|(_, name)| name)?;
            components.push(name);
            id = *directory;
        }
        (id == self.root).then(|| components.into_iter().rev().collect())
    }

    pub(crate) fn paths(&self) -> Paths {
        let mut paths = Paths::new();
        let mut directories = vec![(PathBuf::new(), self.root)];
        let mut visited = BTreeSet::from([self.root]);
        while let Some((above, directory)) = directories.pop() {
            for ((_, name), inode) in self.entries_of(directory) {
                if visited.insert(inode.id) {
                    directories.push((above.join(name), inode.id));
                }
                paths.insert(above.join(name), Rc::clone(inode));
            }
        }
        paths
    }

    /// Gives these inodes the names that they have later, or none. So that no rename is half done, the same goes for the
    /// directories above them, for the inodes whose names they take, and for the entries of a removed directory.
    pub(crate) fn adopt(&mut self, later: &Self, mut ids: Vec<FileId>) {
        let mut done = BTreeSet::from([self.root]);
        while let Some(id) = ids.pop() {
            if !done.insert(id) {
                continue;
            }
            for name in Vec::from_iter(self.names_of(id).cloned()) {
                self.set(name, None);
            }
            for name in later.names_of(id) {
                let displaced = self.set(name.clone(), later.entries.get(name).cloned());
                ids.push(name.0);
                ids.extend(displaced.map(|other| other.id));
            }
            if later.names_of(id).next().is_none() {
                ids.extend(self.entries_of(id).map(|(_, inode)| inode.id));
            }
        }
    }
}
