//! Reads a node's directory, without leaving it by a link or a mount.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, Read as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::rc::{Rc, Weak};

use quorate_clock::disks::FileId;

use crate::names::Names;

/// The most bytes in the files of one node. There can be seven copies of each.
const CAPACITY: u64 = 256 << 20;

/// The content of a file, which copies share while it does not change.
pub(crate) type Content = Rc<Vec<u8>>;

/// A file, directory or symbolic link. It is kept open, so that its number is not reused.
#[derive(Debug)]
pub(crate) struct Inode {
    pub(crate) id: FileId,
    pub(crate) kind: Kind,
    handle: File,
    /// What the disk has of a file, and the serial number of the flush that has written it.
    pub(crate) durable: RefCell<(u64, Content)>,
    last_copy: RefCell<Weak<Vec<u8>>>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    File,
    Directory,
    Link(PathBuf),
}

impl Inode {
    /// `None` for sockets, FIFOs and devices, which have no content to lose.
    pub(crate) fn open(path: &Path) -> io::Result<Option<Self>> {
        let flags = libc::O_PATH | libc::O_NOFOLLOW;
        let handle = File::options().read(true).custom_flags(flags).open(path)?;
        let metadata = handle.metadata()?;
        let kind = match metadata.mode() & libc::S_IFMT {
            libc::S_IFREG => Kind::File,
            libc::S_IFDIR => Kind::Directory,
            libc::S_IFLNK => Kind::Link(fs::read_link(path)?),
            _ => return Ok(None),
        };
        Ok(Some(Self {
            id: id_of(&metadata),
            kind,
            handle,
            durable: RefCell::default(),
            last_copy: RefCell::default(),
        }))
    }

    /// A path that leads to it whatever its names are.
    pub(crate) fn path(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.handle.as_raw_fd()).into()
    }

    pub(crate) fn metadata(&self) -> io::Result<Metadata> {
        self.handle.metadata()
    }

    /// Calls `act`, and once more with the owner's permissions if a program has taken them away.
    pub(crate) fn with_access<R>(&self, act: impl Fn(&Path) -> io::Result<R>) -> io::Result<R> {
        let path = self.path();
        match act(&path) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                let before = self.metadata()?.permissions();
                fs::set_permissions(&path, Permissions::from_mode(before.mode() | 0o700))?;
                let result = act(&path);
                fs::set_permissions(&path, before)?;
                result
            }
            result => result,
        }
    }

    /// The present content of a file.
    pub(crate) fn copy(&self) -> io::Result<Content> {
        let size = self.metadata()?.len().min(CAPACITY);
        let mut bytes = Vec::with_capacity(size as usize);
        let file = self.with_access(|path| File::open(path))?;
        file.take(size).read_to_end(&mut bytes)?;
        let last = self.last_copy.borrow().upgrade();
        let content = last.filter(|last| **last == bytes);
        let content = content.unwrap_or_else(|| Rc::new(bytes));
        self.last_copy.replace(Rc::downgrade(&content));
        Ok(content)
    }

    /// Tells mounts apart, also two of one file system if the kernel shows that.
    fn mount(&self) -> u64 {
        let info = fs::read_to_string(format!("/proc/self/fdinfo/{}", self.handle.as_raw_fd()));
        let info = info.unwrap_or_default();
        let id = info.lines().find_map(|line| line.strip_prefix("mnt_id:"));
        id.and_then(|id| id.trim().parse().ok())
            .unwrap_or(self.id.0)
    }
}

fn id_of(metadata: &Metadata) -> FileId {
    (metadata.dev(), metadata.ino())
}

/// A node's directory.
#[derive(Debug)]
pub(crate) struct Tree {
    pub(crate) root: Rc<Inode>,
    mount: u64,
    /// The directories below it that are in memory on a real machine.
    volatile: Vec<PathBuf>,
    /// The mount points that the last walk has found.
    pub(crate) mounts: Vec<PathBuf>,
    known: BTreeMap<FileId, Weak<Inode>>,
    /// Files that were synced while they had no name in the tree, as one of `O_TMPFILE` is.
    pub(crate) synced_elsewhere: BTreeSet<FileId>,
    /// The bytes in all files at the last walk, and the largest file.
    size: u64,
    largest: (u64, PathBuf),
}

impl Tree {
    pub(crate) fn open(directory: &Path, volatile: Vec<PathBuf>) -> io::Result<Self> {
        let root = Inode::open(directory)?.filter(|root| root.kind == Kind::Directory);
        let root = Rc::new(root.ok_or(io::ErrorKind::NotADirectory)?);
        Ok(Self {
            mount: root.mount(),
            root,
            volatile,
            mounts: Vec::new(),
            known: BTreeMap::new(),
            synced_elsewhere: BTreeSet::new(),
            size: 0,
            largest: Default::default(),
        })
    }

    /// As [`Self::walk`], if the files can be copied.
    pub(crate) fn names(&mut self) -> io::Result<Names> {
        let names = self.walk()?;
        if self.size <= CAPACITY {
            return Ok(names);
        }
        let [all, own] = [self.size, self.largest.0].map(|size| size.div_ceil(1 << 20));
        Err(io::Error::other(format!(
            "{} is too large to copy: it has {own} MiB, and all files of the node have {all} MiB; the limit is {} MiB",
            self.largest.1.display(),
            CAPACITY >> 20
        )))
    }

    /// The present names.
    pub(crate) fn walk(&mut self) -> io::Result<Names> {
        self.known.retain(|_, inode| inode.strong_count() > 0);
        (self.size, self.largest, self.mounts) = Default::default();
        let mut names = Names::new(self.root.id);
        let mut visited = BTreeSet::from([self.root.id]);
        let mut directories = vec![(PathBuf::new(), Rc::clone(&self.root))];
        while let Some((above, directory)) = directories.pop() {
            let list = |path: &Path| fs::read_dir(path)?.collect::<io::Result<Vec<_>>>();
            for entry in directory.with_access(list).map_err(at(&above))? {
                let (name, path) = (entry.file_name(), above.join(entry.file_name()));
                if self.volatile.contains(&path) {
                    continue;
                }
                let inode = match self.look_up(&directory, &entry, &path) {
                    // A program that time does not wait for may remove it meanwhile.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => None,
                    found => found.map_err(at(&path))?,
                };
                match inode {
                    Some(inode) if inode.kind != Kind::Directory => {
                        names.insert(directory.id, name, inode);
                    }
                    // Only a mount gives a directory a second name.
                    Some(inode) if visited.insert(inode.id) => {
                        directories.push((path, Rc::clone(&inode)));
                        names.insert(directory.id, name, inode);
                    }
                    _ => {}
                }
            }
        }
        Ok(names)
    }

    fn look_up(
        &mut self,
        directory: &Inode,
        entry: &fs::DirEntry,
        path: &Path,
    ) -> io::Result<Option<Rc<Inode>>> {
        let metadata = directory.with_access(|_| entry.metadata())?;
        let mut inode = self.known.get(&id_of(&metadata)).and_then(Weak::upgrade);
        if inode.is_none() {
            let new = directory.with_access(|path| Inode::open(&path.join(entry.file_name())))?;
            let Some(new) = new else {
                return Ok(None);
            };
            if new.mount() != self.mount {
                self.mounts.push(path.to_owned());
                return Ok(None);
            }
            // The content of a file that comes from outside may be of any age.
            let is_old = self.synced_elsewhere.remove(&new.id) || metadata.nlink() > 1;
            if new.kind == Kind::File && is_old {
                new.durable.replace((0, new.copy()?));
            }
            let new = inode.insert(Rc::new(new));
            self.known.insert(new.id, Rc::downgrade(new));
        }
        if metadata.is_file() {
            self.size = self.size.saturating_add(metadata.len());
            if metadata.len() > self.largest.0 {
                self.largest = (metadata.len(), path.to_owned());
            }
        }
        Ok(inode)
    }
}

/// Names the file in an error.
pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
