//! Scans a node's directory, and finds the entries that have changed since the last scan.
//!
//! Programs do not report creations, renames and removals, so the simulator finds them by comparing
//! scans. A small tree is read completely each time. In a large tree, inotify says which entries to
//! read again. A scan never leaves the node's directory by a symbolic link or a mount point.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};

use quorate_preload_protocol::disks::FileId;

use super::directory_entries::{DirectoryEntries, EntryName};
use super::inode::{Inode, InodeKind, id_of};
use super::watcher::Watcher;

/// The number of directory entries above which a tree is watched with inotify. Smaller trees are
/// not watched, because a user may have only few inotify instances, and closing one takes
/// milliseconds.
const MANY_NAMES: usize = 64;

/// A node's directory and everything below it, as the last scan has found them.
#[derive(Debug)]
pub(crate) struct Tree {
    pub(crate) root: Rc<Inode>,
    pub(crate) names: DirectoryEntries,
    /// The id of the mount that contains the node's directory. Other mounts are not scanned.
    mount: u64,
    /// The subdirectories that are in memory on a real machine, such as `run`. They are not on the
    /// disk, and are not scanned.
    volatile: Vec<PathBuf>,
    /// The paths below the node's directory at which the scans have found mount points.
    pub(crate) mounts: Vec<PathBuf>,
    /// The inodes that the scans have found, by device and inode number. The references are weak:
    /// an inode lives while it has a name, or while a power cut could still bring one back.
    known: BTreeMap<FileId, Weak<Inode>>,
    /// The device numbers of the inodes that the scans have found. An overlay file system has
    /// several.
    pub(crate) devices: BTreeSet<u64>,
    /// The directories whose entries have been read, each with its path below the node's directory.
    listed: BTreeMap<FileId, (PathBuf, Rc<Inode>)>,
    /// The inotify instance that reports changed entries; `None` if the tree is small or inotify
    /// has failed.
    watcher: Option<Watcher>,
    has_tried_watching: bool,
}

#[derive(Debug, Default)]
pub(crate) struct TreeChanges {
    pub(crate) entries: Vec<EntryChange>,
    /// The regular files that no earlier scan has found.
    pub(crate) new_files: Vec<Rc<Inode>>,
}

/// A name that was created, removed or pointed to another inode. It keeps the previous inode, so
/// that a power cut can undo the change.
#[derive(Debug)]
pub(crate) struct EntryChange {
    pub(crate) name: EntryName,
    /// The inode to which the entry referred before the change; `None` if the entry is new.
    pub(crate) old: Option<Rc<Inode>>,
}

impl Tree {
    /// Opens a node's directory, without reading any entry yet.
    pub(crate) fn open(directory: &Path, volatile: Vec<PathBuf>) -> io::Result<Self> {
        let root = Inode::open(directory)?.filter(|root| root.kind == InodeKind::Directory);
        let root = Rc::new(root.ok_or(io::ErrorKind::NotADirectory)?);
        Ok(Self {
            names: DirectoryEntries::new(root.id),
            mount: root.mount(),
            volatile,
            mounts: Vec::new(),
            known: BTreeMap::from([(root.id, Rc::downgrade(&root))]),
            devices: BTreeSet::new(),
            listed: BTreeMap::new(),
            watcher: None,
            has_tried_watching: false,
            root,
        })
    }

    pub(crate) fn inode(&self, id: FileId) -> Option<Rc<Inode>> {
        self.known.get(&id)?.upgrade()
    }

    pub(crate) fn inodes(&self) -> impl Iterator<Item = Rc<Inode>> {
        self.known.values().filter_map(Weak::upgrade)
    }

    /// Scans the directory entries that inotify has reported as changed, or the whole tree if
    /// inotify cannot tell.
    pub(crate) fn read_changes(&mut self) -> io::Result<TreeChanges> {
        match self.watcher.as_mut().and_then(Watcher::take_changes) {
            Some(changed) => self.read(changed.into_iter().collect(), BTreeSet::new()),
            None => self.read_all(),
        }
    }

    pub(crate) fn read_all(&mut self) -> io::Result<TreeChanges> {
        if self.names.all().len() > MANY_NAMES && !self.has_tried_watching {
            self.has_tried_watching = true;
            self.watcher = Watcher::new().ok();
        }
        self.listed.clear();
        self.mounts.clear();
        self.known.retain(|_, inode| inode.strong_count() > 0);
        let first = self.list(PathBuf::new(), Rc::clone(&self.root))?;
        self.read(first, self.names.all().cloned().collect())
    }

    /// Scans the entries `names`, and recursively the new directories among them. Each entry in
    /// `unconfirmed` that the scan does not come across is recorded as removed.
    fn read(
        &mut self,
        mut names: Vec<EntryName>,
        mut unconfirmed: BTreeSet<EntryName>,
    ) -> io::Result<TreeChanges> {
        let mut changes = TreeChanges::default();
        while let Some(name) = names.pop() {
            let Some((above, directory)) = self.listed.get(&name.0).cloned() else {
                continue;
            };
            let path = above.join(&name.1);
            let inode = match self.look_up(&directory, &name, &path, &mut changes) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => None,
                found => found.map_err(error_with_path(&path))?,
            };
            let is_unlisted = |inode: &Rc<Inode>| {
                inode.kind == InodeKind::Directory && !self.listed.contains_key(&inode.id)
            };
            if let Some(directory) = inode.clone().filter(is_unlisted) {
                names.extend(self.list(path, directory)?);
            }
            unconfirmed.remove(&name);
            self.set(name, inode, &mut changes);
        }
        unconfirmed
            .into_iter()
            .for_each(|name| self.set(name, None, &mut changes));
        Ok(changes)
    }

    /// Stores the inode that a scan has found for a directory entry, and adds the entry to
    /// `changes` if it referred to another inode before.
    fn set(&mut self, name: EntryName, inode: Option<Rc<Inode>>, changes: &mut TreeChanges) {
        let id = inode.as_ref().map(|inode| inode.id);
        let old = self.names.set(name.clone(), inode);
        if old.as_ref().map(|old| old.id) != id {
            changes.entries.push(EntryChange { name, old });
        }
    }

    /// Returns the entries of a directory, and begins to watch the directory if inotify is in use.
    fn list(&mut self, path: PathBuf, directory: Rc<Inode>) -> io::Result<Vec<EntryName>> {
        // Give up inotify if one directory cannot be watched, because changes would be missed.
        self.watcher
            .take_if(|watcher| watcher.watch(&directory).is_err());
        let name = |entry: io::Result<fs::DirEntry>| Ok((directory.id, entry?.file_name()));
        let names = directory
            .with_access(|path| fs::read_dir(path)?.map(name).collect())
            .map_err(error_with_path(&path));
        self.listed.insert(directory.id, (path, directory));
        names
    }

    /// Returns the inode to which a directory entry refers, and adds a newly found regular file to
    /// `changes`. Returns `None` for what is not on the simulated disk: a volatile directory, a
    /// mount point, a socket, a FIFO or a device.
    fn look_up(
        &mut self,
        directory: &Inode,
        (_, name): &EntryName,
        path: &Path,
        changes: &mut TreeChanges,
    ) -> io::Result<Option<Rc<Inode>>> {
        if self.volatile.iter().any(|volatile| volatile == path) {
            return Ok(None);
        }
        let metadata =
            directory.with_access(|directory| directory.join(name).symlink_metadata())?;
        // A known directory is opened again, because it may be bind-mounted at this path.
        let known = self.inode(id_of(&metadata));
        if let Some(known) = known.filter(|known| known.kind != InodeKind::Directory) {
            return Ok(Some(known));
        }
        let Some(new) = directory.with_access(|directory| Inode::open(&directory.join(name)))?
        else {
            return Ok(None);
        };
        if new.mount() != self.mount {
            self.mounts.push(path.to_owned());
            return Ok(None);
        }
        // Keep using the known inode, if there is one. Otherwise register the new one.
        Ok(Some(self.inode(new.id).unwrap_or_else(|| {
            let new = Rc::new(new);
            self.known.insert(new.id, Rc::downgrade(&new));
            self.devices.insert(new.id.0);
            if new.kind == InodeKind::File {
                changes.new_files.push(Rc::clone(&new));
            }
            new
        })))
    }
}

/// Returns a function that puts a path in front of the message of an I/O error.
pub(crate) fn error_with_path(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
