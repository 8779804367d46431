//! Resources that the machine lacks. A client that fails for want of them is not at fault.

use rustix::fs::{StatVfsMountFlags, statvfs};
use std::path::{Path, PathBuf};
use std::{fmt, io};

/// A file system with less space counts as full: a write has failed, and other files have been removed since.
const MIN_FREE_SPACE: u64 = 64 << 10;

/// A resource that has run out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shortage {
    /// Space or inodes in the file system of this directory.
    Space(PathBuf),
    /// Descriptors of the process or of the system.
    Descriptors,
    /// Memory.
    Memory,
}

impl Shortage {
    /// The shortage that an errno stands for, if the call has used files in this directory.
    #[must_use]
    pub fn of_errno(errno: i32, directory: &Path) -> Option<Self> {
        match errno {
            libc::ENOSPC | libc::EDQUOT => Some(Self::Space(directory.to_owned())),
            libc::EMFILE | libc::ENFILE => Some(Self::Descriptors),
            libc::ENOMEM => Some(Self::Memory),
            _ => None,
        }
    }

    /// The shortage of a directory whose file system is full.
    #[must_use]
    pub fn of_space(directory: &Path) -> Option<Self> {
        let fs = statvfs(directory).ok()?;
        // Only root can use the reserved blocks. A total of 0 means that there is no limit.
        let free = if crate::sys::effective_uid() == 0 {
            fs.f_bfree
        } else {
            fs.f_bavail
        };
        let lacks_blocks = fs.f_blocks > 0 && free.saturating_mul(fs.f_frsize) < MIN_FREE_SPACE;
        let lacks_inodes = fs.f_files > 0 && fs.f_favail == 0;
        let is_writable = !fs.f_flag.contains(StatVfsMountFlags::RDONLY);
        (is_writable && (lacks_blocks || lacks_inodes)).then(|| Self::Space(directory.to_owned()))
    }
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Space(directory) if directory.starts_with("/dev/shm") => {
                f.write_str("no space is left in /dev/shm; enlarge it, in Docker with --shm-size")
            }
            Self::Space(directory) => write!(f, "no space is left in {}", directory.display()),
            Self::Descriptors => f.write_str("too many open files; raise the limit with ulimit -n"),
            Self::Memory => io::Error::from_raw_os_error(libc::ENOMEM).fmt(f),
        }
    }
}
