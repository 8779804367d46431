//! Reads a node's directory, without leaving it by a link or a mount.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};

use quorate_preload_protocol::disks::FileId;

use super::inode::{Inode, Kind, id_of};
use super::directory_entries::{Name, Names};
use super::watcher::Watcher;

/// The number of names from which a tree is watched. A user has few instances of inotify, and closing one takes milliseconds.
const MANY_NAMES: usize = 64;

/// A node's directory.
#[derive(Debug)]
pub(crate) struct Tree {
    pub(crate) root: Rc<Inode>,
    pub(crate) names: Names,
    mount: u64,
    /// The directories below it that are in memory on a real machine.
    volatile: Vec<PathBuf>,
    /// The mount points that were found.
    pub(crate) mounts: Vec<PathBuf>,
    /// The inodes with a name, now or in the journal.
    known: BTreeMap<FileId, Weak<Inode>>,
    /// The devices of these. An overlay file system has several.
    pub(crate) devices: BTreeSet<u64>,
    /// The directories whose entries have been read.
    listed: BTreeMap<FileId, (PathBuf, Rc<Inode>)>,
    watcher: Option<Watcher>,
    has_tried_watching: bool,
}

/// What has changed since the directory was last read.
#[derive(Debug, Default)]
pub(crate) struct News {
    /// Each with the inode that it named before.
    pub(crate) names: Vec<(Name, Option<Rc<Inode>>)>,
    pub(crate) files: Vec<Rc<Inode>>,
}

impl Tree {
    pub(crate) fn open(directory: &Path, volatile: Vec<PathBuf>) -> io::Result<Self> {
        let root = Inode::open(directory)?.filter(|root| root.kind == Kind::Directory);
        let root = Rc::new(root.ok_or(io::ErrorKind::NotADirectory)?);
        Ok(Self {
            names: Names::new(root.id),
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

    /// Reads the names that have changed, or all if those are not known.
    pub(crate) fn read_changes(&mut self) -> io::Result<News> {
        match self.watcher.as_mut().and_then(Watcher::take_changes) {
            Some(changed) => self.read(changed.into_iter().collect(), BTreeSet::new()),
            None => self.read_all(),
        }
    }

    pub(crate) fn read_all(&mut self) -> io::Result<News> {
        if self.names.all().len() > MANY_NAMES
            && !std::mem::replace(&mut self.has_tried_watching, true)
        {
            self.watcher = Watcher::new().ok();
        }
        self.listed.clear();
        self.mounts.clear();
        self.known.retain(|_, inode| inode.strong_count() > 0);
        let first = self.list(PathBuf::new(), Rc::clone(&self.root))?;
        self.read(first, self.names.all().cloned().collect())
    }

    /// Looks up these names and those in new directories. The `doubtful` names are removed unless they are among them.
    fn read(&mut self, mut names: Vec<Name>, mut doubtful: BTreeSet<Name>) -> io::Result<News> {
        let mut news = News::default();
        while let Some(name) = names.pop() {
            let Some((above, directory)) = self.listed.get(&name.0).cloned() else {
                continue;
            };
            let path = above.join(&name.1);
            let inode = match self.look_up(&directory, &name, &path, &mut news) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => None,
                found => found.map_err(at(&path))?,
            };
            let is_unlisted =
                |it: &Rc<Inode>| it.kind == Kind::Directory && !self.listed.contains_key(&it.id);
            if let Some(directory) = inode.clone().filter(is_unlisted) {
                names.extend(self.list(path, directory)?);
            }
            doubtful.remove(&name);
            self.set(name, inode, &mut news);
        }
        doubtful
            .into_iter()
            .for_each(|name| self.set(name, None, &mut news));
        Ok(news)
    }

    fn set(&mut self, name: Name, inode: Option<Rc<Inode>>, news: &mut News) {
        let id = inode.as_ref().map(|inode| inode.id);
        let old = self.names.set(name.clone(), inode);
        if old.as_ref().map(|old| old.id) != id {
            news.names.push((name, old));
        }
    }

    fn list(&mut self, path: PathBuf, directory: Rc<Inode>) -> io::Result<Vec<Name>> {
        self.watcher
            .take_if(|watcher| watcher.watch(&directory).is_err());
        let name = |entry: io::Result<fs::DirEntry>| Ok((directory.id, entry?.file_name()));
        let names = directory
            .with_access(|path| fs::read_dir(path)?.map(name).collect())
            .map_err(at(&path));
        self.listed.insert(directory.id, (path, directory));
        names
    }

    fn look_up(
        &mut self,
        directory: &Inode,
        (_, name): &Name,
        path: &Path,
        news: &mut News,
    ) -> io::Result<Option<Rc<Inode>>> {
        if self.volatile.iter().any(|volatile| volatile == path) {
            return Ok(None);
        }
        let metadata =
            directory.with_access(|directory| directory.join(name).symlink_metadata())?;
        // A known directory may be mounted here.
        if let Some(known) = self
            .inode(id_of(&metadata))
            .filter(|known| known.kind != Kind::Directory)
        {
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
        Ok(Some(self.inode(new.id).unwrap_or_else(|| {
            let new = Rc::new(new);
            self.known.insert(new.id, Rc::downgrade(&new));
            self.devices.insert(new.id.0);
            news.files
                .extend((new.kind == Kind::File).then(|| Rc::clone(&new)));
            new
        })))
    }
}

/// Names the file in an error.
pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
