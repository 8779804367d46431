//! Turns the [embedded] libraries into files that the dynamic linker can load.
//!
//! The files stay after the command has ended, because a shell of `quorate env` that lost the
//! preload library would reach the machine's real corosync. Each user and each build has its own
//! directory. If no directory is usable, a library can still be provided as a file in memory, which
//! lasts only as long as this process.

use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, Read as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::statvfs::{FsFlags, statvfs};
use nix::unistd::{geteuid, gettid};
use tempfile::NamedTempFile;

use crate::embedded;
use crate::error::LibraryError;

/// Returns the path of a copy of the embedded library with this SONAME. The path is valid for at
/// least as long as this process runs.
pub(crate) fn file(soname: &str) -> Result<PathBuf, LibraryError> {
    lasting_file(soname).or_else(|why| {
        in_memory(soname).map_err(|error| LibraryError::NoMemory(why.into(), error.into()))
    })
}

/// Returns the path of a copy of the library with this SONAME, in the first cache directory that is
/// usable. The file outlasts this process.
pub fn lasting_file(soname: &str) -> Result<PathBuf, LibraryError> {
    let variable = |name| std::env::var_os(name).map(PathBuf::from);
    // /var/tmp comes first because other users can read it, as a program that changes its user
    // must.
    let bases = [
        Some("/var/tmp".into()),
        Some(std::env::temp_dir()),
        variable("XDG_CACHE_HOME").or(variable("HOME").map(|home| home.join(".cache"))),
        variable("XDG_RUNTIME_DIR"),
        Some("/dev/shm".into()),
    ];
    let mut attempts = Vec::new();
    for base in bases.into_iter().flatten() {
        match cached(&base, soname) {
            Ok(path) => return Ok(path),
            Err(error) => attempts.push(LibraryError::Directory(base, error.into())),
        }
    }
    Err(LibraryError::NoDirectory {
        soname: soname.to_owned(),
        attempts,
    })
}

/// Returns whether a path can stand in `LD_PRELOAD` or `LD_LIBRARY_PATH`: it must be absolute, and
/// contain nothing that the dynamic linker takes for a separator or a variable.
pub(crate) fn fits_linker_list(path: &Path) -> bool {
    let bytes = path.as_os_str().as_bytes();
    path.is_absolute() && !bytes.iter().any(|byte| b" :;$".contains(byte))
}

/// Fails if the dynamic linker cannot load a library at or below this path.
pub(crate) fn check_loadable(path: &Path) -> io::Result<()> {
    if !fits_linker_list(path) {
        return Err(io::Error::other("the dynamic linker cannot read this path"));
    }
    if statvfs(path)?.flags().contains(FsFlags::ST_NOEXEC) {
        return Err(io::Error::other("it is mounted with noexec"));
    }
    Ok(())
}

/// Returns the path of a library's copy in a directory below `base` that only this user can change.
/// Writes the copy if it is missing or damaged.
fn cached(base: &Path, soname: &str) -> io::Result<PathBuf> {
    check_loadable(base)?;
    let bytes = embedded::library(soname)?;
    let directory = base.join(format!(".quorate-{}-{:016x}", geteuid(), embedded::hash()));
    let public = || Permissions::from_mode(0o755);
    match DirBuilder::new().mode(0o700).create(&directory) {
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    // Anybody can predict the name, so another user may have created the directory.
    let meta = directory.symlink_metadata()?;
    if !meta.is_dir() || meta.uid() != geteuid().as_raw() || meta.mode() & 0o022 != 0 {
        return Err(io::Error::other(
            "another user can change the directory in it",
        ));
    }
    let path = directory.join(soname);
    if !has_content(&path, bytes).unwrap_or(false) {
        fs::set_permissions(&directory, public())?;
        // Write under another name and rename, so that no program loads a partial file.
        let mut unfinished = NamedTempFile::new_in(&directory)?;
        unfinished.write_all(bytes)?;
        unfinished.as_file().set_permissions(public())?;
        unfinished.persist(&path)?;
    }
    Ok(path)
}

/// Returns whether a file contains exactly `bytes`. Reads the file in pieces, because every run
/// checks several megabytes, and fresh memory for them would cost more than reading them.
fn has_content(path: &Path, bytes: &[u8]) -> io::Result<bool> {
    let mut file = File::open(path)?;
    let mut buffer = vec![0; 64 << 10];
    for expected in bytes.chunks(buffer.len()) {
        let found = &mut buffer[..expected.len()];
        file.read_exact(found)?;
        if found != expected {
            return Ok(false);
        }
    }
    Ok(file.read(&mut buffer)? == 0)
}

/// Copies an embedded library into a file in memory, and returns the file's path in `/proc`. Only
/// programs of this user in this PID namespace can load it.
fn in_memory(soname: &str) -> io::Result<PathBuf> {
    let mut file = File::from(memfd_create(soname, MFdFlags::MFD_CLOEXEC)?);
    file.write_all(embedded::library(soname)?)?;
    // A confined program may open the descriptors of this thread, but not those of another thread.
    let (process, thread) = (std::process::id(), gettid());
    let path = format!("/proc/{process}/task/{thread}/fd/{}", file.as_raw_fd());
    // The path is valid only while the descriptor stays open.
    std::mem::forget(file);
    Ok(path.into())
}
