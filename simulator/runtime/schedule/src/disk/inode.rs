//! A file, directory or symbolic link, whatever its names are.

use std::cell::RefCell;
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use quorate_preload_protocol::disks::FileId;

use super::file_history::History;

/// It is kept open, so that its number is not reused.
#[derive(Debug)]
pub(crate) struct Inode {
    pub(crate) id: FileId,
    pub(crate) kind: Kind,
    handle: File,
    pub(crate) history: RefCell<History>,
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
            history: RefCell::default(),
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

    pub(crate) fn open_to_read(&self) -> io::Result<File> {
        self.with_access(|path| File::open(path))
    }

    /// Tells mounts apart, also two of one file system if the kernel shows that.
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
