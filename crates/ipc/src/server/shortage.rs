//! Recognizes that the machine has run out of space, descriptors or memory.
//!
//! A client that fails for such a reason is not at fault, so the simulator reports the shortage
//! instead of blaming the program.

use rustix::fs::{StatVfsMountFlags, statvfs};
use std::path::{Path, PathBuf};
use std::{fmt, io};

/// A file system with fewer free bytes than this counts as full. The threshold is not 0, because
/// other files may have been removed since a write failed.
const MIN_FREE_SPACE: u64 = 64 << 10;

/// A resource of the machine that has run out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shortage {
    /// The file system of this directory has no space or no inodes left.
    Space(PathBuf),
    /// The process or the system has reached its limit on open files.
    Descriptors,
    Memory,
}

impl Shortage {
    /// Returns the shortage that an errno stands for, if any. `directory` is where the failed call
    /// has used files.
    #[must_use]
    pub fn of_errno(errno: i32, directory: &Path) -> Option<Self> {
        match errno {
            libc::ENOSPC | libc::EDQUOT => Some(Self::Space(directory.to_owned())),
            libc::EMFILE | libc::ENFILE => Some(Self::Descriptors),
            libc::ENOMEM => Some(Self::Memory),
            _ => None,
        }
    }

    /// Returns [`Self::Space`] if the directory's file system is writable, but out of space or
    /// inodes.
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
