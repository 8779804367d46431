//! Maps the names in a node's directories to inodes. One such map describes the present
//! directories, and a power cut derives others for earlier moments.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::PathBuf;
use std::rc::Rc;

use quorate_preload_protocol::disks::FileId;

use super::inode::Inode;

/// The inodes of a node, by their paths below the node's directory. A directory sorts before its
/// contents.
pub(crate) type Paths = BTreeMap<PathBuf, Rc<Inode>>;

/// Identifies a directory entry by the directory's inode and the file name within that directory.
pub(crate) type EntryName = (FileId, OsString);

#[derive(Clone, Debug)]
pub(crate) struct DirectoryEntries {
    root: FileId,
    entries: BTreeMap<EntryName, Rc<Inode>>,
    /// An index of `entries` by inode, for finding all hard links of an inode.
    links: BTreeSet<(FileId, EntryName)>,
}

impl DirectoryEntries {
    pub(crate) fn new(root: FileId) -> Self {
        Self {
            root,
            entries: BTreeMap::new(),
            links: BTreeSet::new(),
        }
    }

    pub(crate) fn all(&self) -> impl ExactSizeIterator<Item = &EntryName> {
        self.entries.keys()
    }

    /// Makes a directory entry refer to an inode, or removes the entry if `inode` is `None`.
    /// Returns the inode to which the entry referred before.
    pub(crate) fn set(&mut self, name: EntryName, inode: Option<Rc<Inode>>) -> Option<Rc<Inode>> {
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

    fn names_of(&self, id: FileId) -> impl Iterator<Item = &EntryName> {
        let from = self.links.range((id, EntryName::default())..);
        from.map_while(move |(other, name)| (*other == id).then_some(name))
    }

    fn entries_of(&self, directory: FileId) -> impl Iterator<Item = (&EntryName, &Rc<Inode>)> {
        let from = self.entries.range((directory, OsString::new())..);
        from.take_while(move |(name, _)| name.0 == directory)
    }

    /// Returns a path of an inode below the node's directory, or `None` if no path leads to the
    /// inode. Among several hard links, the smallest file name is chosen.
    pub(crate) fn path_of(&self, mut id: FileId) -> Option<PathBuf> {
        let mut components = Vec::new();
        // Limit the depth, because entries that were read while a program renamed directories can
        // form a cycle.
        while id != self.root && components.len() <= self.entries.len() {
            let (directory, name) = self.names_of(id).min_by_key(|(_, name)| name)?;
            components.push(name);
            id = *directory;
        }
        (id == self.root).then(|| components.into_iter().rev().collect())
    }

    /// Returns all paths that can be reached from the node's directory, with their inodes.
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

    /// Exempts the creations, renames and removals of the inodes `ids` from a power cut. `self` has
    /// the names that the cut would leave, and `later` has the present names. The inodes get
    /// exactly the names that they have in `later`, which may be none.
    ///
    /// So that no rename is half done, the names of further inodes are copied too: of the
    /// directories above a copied name, of an inode whose name is taken over, and of the contents
    /// of a removed directory.
    pub(crate) fn copy_names_from(&mut self, later: &Self, mut ids: Vec<FileId>) {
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
                // `name.0` is the directory that contains the name.
                ids.push(name.0);
                ids.extend(displaced.map(|other| other.id));
            }
            if later.names_of(id).next().is_none() {
                ids.extend(self.entries_of(id).map(|(_, inode)| inode.id));
            }
        }
    }
}
