//! Holds a file, directory or symbolic link open, so that the simulator can still reach it after a
//! program has renamed or removed it.

use std::cell::RefCell;
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use quorate_preload_protocol::disks::FileId;

use super::file_history::FileHistory;

/// A regular file, directory or symbolic link on a node's disk, independent of its names.
#[derive(Debug)]
pub(crate) struct Inode {
    pub(crate) id: FileId,
    pub(crate) kind: InodeKind,
    /// An `O_PATH` descriptor, which also keeps the file system from reusing the inode number.
    handle: File,
    /// The durable content, and the later changes that a power cut can still lose. Content is
    /// recorded only for regular files.
    pub(crate) history: RefCell<FileHistory>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum InodeKind {
    File,
    Directory,
    /// A symbolic link, with its target.
    Link(PathBuf),
}

impl Inode {
    /// Opens the inode at a path, without following a final symbolic link. Returns `None` for
    /// sockets, FIFOs and devices, which have no content to lose.
    pub(crate) fn open(path: &Path) -> io::Result<Option<Self>> {
        let flags = libc::O_PATH | libc::O_NOFOLLOW;
        let handle = File::options().read(true).custom_flags(flags).open(path)?;
        let metadata = handle.metadata()?;
        let kind = match metadata.mode() & libc::S_IFMT {
            libc::S_IFREG => InodeKind::File,
            libc::S_IFDIR => InodeKind::Directory,
            libc::S_IFLNK => InodeKind::Link(fs::read_link(path)?),
            _ => return Ok(None),
        };
        Ok(Some(Self {
            id: id_of(&metadata),
            kind,
            handle,
            history: RefCell::default(),
        }))
    }

    /// Returns a path in `/proc` that leads to the inode, even after a rename or removal.
    pub(crate) fn path(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.handle.as_raw_fd()).into()
    }

    pub(crate) fn metadata(&self) -> io::Result<Metadata> {
        self.handle.metadata()
    }

    /// Calls `act` with a path to the inode. If access is denied, as after a program's `chmod`,
    /// gives the owner all permissions for the duration of a second call.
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

    pub(crate) fn open_to_read(&self) -> io::Result<File> {
        // Only a file's owner can read it without moving its atime.
        let unnoticed = File::options()
            .read(true)
            .custom_flags(libc::O_NOATIME)
            .open(self.path());
        unnoticed.or_else(|_| self.with_access(|path| File::open(path)))
    }

    /// Returns the id of the mount through which the inode was opened. If the kernel does not show
    /// that id, returns the device number, which cannot tell two mounts of one file system apart.
    pub(crate) fn mount(&self) -> u64 {
        let info = fs::read_to_string(format!("/proc/self/fdinfo/{}", self.handle.as_raw_fd()));
        let info = info.unwrap_or_default();
        let id = info.lines().find_map(|line| line.strip_prefix("mnt_id:"));
        id.and_then(|id| id.trim().parse().ok())
            .unwrap_or(self.id.0)
    }
}

pub(crate) fn id_of(metadata: &Metadata) -> FileId {
    (metadata.dev(), metadata.ino())
}
