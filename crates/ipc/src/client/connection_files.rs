//! Opens and removes the shared files that the daemon creates for a connection.
//!
//! The daemon names the files in its response to the handshake. The client does not trust these
//! names, so it checks each path and the file's owner. The client also unlinks the files, because a
//! daemon that crashes would leave them in `/dev/shm`.

use crate::endpoint::{Daemon, is_trusted_owner, try_concat};
use crate::error::Error;
use crate::sys;
use std::ffi::{CStr, OsString};
use std::fs::{self, File, OpenOptions};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Component, Path, PathBuf};

/// The directory in which libqb creates its files. Since libqb 1.0.4, each connection has a
/// subdirectory there.
const SHM: &str = "/dev/shm/";

/// Opens a shared file that the daemon has named, and checks its path and owner. `field` is a path
/// field of the handshake's response, and `suffix` is appended to it, such as `-header`. Returns
/// the file and its path.
///
/// The owner is not checked for the system's corosync, whose files belong to the program's real
/// user. In a set-user-ID program, that is not the effective user.
pub(super) fn open(field: &[u8], suffix: &str, daemon: Daemon) -> Result<(File, PathBuf), Error> {
    let path = shared_path(field, suffix)?;
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .custom_flags(libc::O_NOFOLLOW)
        .open(&path)
        .map_err(|e| Error::system("open", e))?;
    if daemon != Daemon::System {
        let meta = sys::fstat(&file)?;
        let is_file = meta.st_mode & libc::S_IFMT == libc::S_IFREG;
        if !is_file || !is_trusted_owner(meta.st_uid) {
            return Err(Error::Untrusted("a connection's file is not this user's"));
        }
        // Any user may be behind an unknown daemon, and could name this user's own files.
        if daemon == Daemon::UnknownUser && !is_of_libqb(&path, &meta) {
            return Err(Error::Untrusted("a connection's file is not libqb's"));
        }
    }
    Ok((file, path))
}

/// Returns whether a file that was opened at `path` has a name of libqb, and lies below `/dev/shm`.
fn is_of_libqb(path: &Path, file: &libc::stat) -> bool {
    let name = path.file_name().unwrap_or_default().as_encoded_bytes();
    // A symbolic link can lead out of `/dev/shm`, so the devices must match. An entry there can be
    // a mount point, as the cluster's directory is on a private node.
    let is_entry = |it: &&Path| it.parent() == Some(Path::new(SHM));
    let entry = path.ancestors().find(is_entry).and_then(sys::lstat);
    name.starts_with(b"qb-") && entry.is_some_and(|entry| entry.st_dev == file.st_dev)
}

/// When the client unlinks a connection's files. The daemon needs the files' names only to unlink
/// them itself, which it cannot do after a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Removal {
    /// Each file is unlinked right after it was opened. No other process can then open and truncate
    /// the file, and no crash leaves the file behind.
    AtOnce,
    /// The files are unlinked when the connection closes, and those of rings only if the daemon has
    /// ended. This is used under a seccomp filter, which may allow only what corosync's own
    /// libraries do.
    AtClose,
}

/// Removes a connection's files and directory from `/dev/shm`, and ignores failures.
#[derive(Debug)]
pub(super) struct Cleanup {
    removal: Removal,
    paths: Vec<PathBuf>,
}

impl Cleanup {
    pub(super) fn new(removal: Removal) -> Self {
        Self {
            removal,
            paths: Vec::new(),
        }
    }

    /// Remembers one of the connection's files for the later removal. With `Removal::AtOnce`,
    /// unlinks the file now. `file` and `path` are the results of [`open`].
    pub(super) fn add(&mut self, file: &File, path: PathBuf) -> Result<(), Error> {
        if self.removal == Removal::AtOnce && sys::is_at(file, &path) {
            let _ = fs::remove_file(&path);
        }
        self.paths.try_reserve(1).map_err(|_| Error::NoMemory)?;
        self.paths.push(path);
        Ok(())
    }

    /// Removes those files of a connection's rings that are not unlinked yet, and then their
    /// directory. Uses `unlinkat` as libqb does, because a seccomp filter may allow nothing else.
    pub(super) fn remove_rings(&self) {
        // A daemon that stops cleanly leaves no files, and a seccomp filter may not expect
        // `unlinkat` in that case.
        let last = self.named_files().last();
        if last.is_some_and(|file| !sys::exists(file)) {
            return;
        }
        for file in self.named_files() {
            sys::unlink_at(file, 0);
        }
        if let Some(directory) = self.directory() {
            sys::unlink_at(directory, libc::AT_REMOVEDIR);
        }
    }

    /// Removes the one shared file of a datagram connection, and its directory. Uses `unlink` and
    /// `rmdir` as libqb does, because a seccomp filter may allow nothing else.
    pub(super) fn remove_control_file(&self) {
        for file in self.named_files() {
            let _ = fs::remove_file(file);
        }
        if let Some(directory) = self.directory() {
            let _ = fs::remove_dir(directory);
        }
    }

    /// Returns the paths of the files that the client has not unlinked yet.
    fn named_files(&self) -> &[PathBuf] {
        match self.removal {
            Removal::AtOnce => &[],
            Removal::AtClose => &self.paths,
        }
    }

    /// Returns the directory that the daemon has created for the connection, or `None` if the files
    /// are directly in `/dev/shm`.
    fn directory(&self) -> Option<&Path> {
        let directory = self.paths.last()?.parent()?;
        (directory != Path::new(SHM)).then_some(directory)
    }
}

/// Builds a file's path from a path field of the handshake and a suffix. Accepts only an absolute
/// path without `..`.
fn shared_path(field: &[u8], suffix: &str) -> Result<PathBuf, Error> {
    let base = CStr::from_bytes_until_nul(field)
        .map_err(|_| Error::Protocol("a path in the handshake is not terminated"))?
        .to_bytes();
    if base.is_empty() {
        return Err(Error::Protocol("a path in the handshake is empty"));
    }
    // libqb before 1.0.4 sends names without a directory, and omits "qb-" from the names of rings.
    let (directory, prefix) = if base.contains(&b'/') {
        ("", "")
    } else if base.starts_with(b"qb-") {
        (SHM, "")
    } else {
        (SHM, "qb-")
    };
    let path = try_concat(&[
        directory.as_bytes(),
        prefix.as_bytes(),
        base,
        suffix.as_bytes(),
    ])?;
    let path = PathBuf::from(OsString::from_vec(path));
    let plain = |c: Component<'_>| matches!(c, Component::RootDir | Component::Normal(_));
    if !path.is_absolute() || !path.components().all(plain) {
        return Err(Error::Untrusted(
            "a path in the handshake is not a plain absolute one",
        ));
    }
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn malformed_path_is_rejected() {
        assert_matches!(
            shared_path(b"/dev/shm/../etc/x\0", "-data"),
            Err(Error::Untrusted(_))
        );
        assert_matches!(shared_path(b"shm/x\0", "-data"), Err(Error::Untrusted(_)));
        assert_matches!(shared_path(b"\0", "-data"), Err(Error::Protocol(_)));
        assert_matches!(shared_path(b"/dev/shm/x", "-data"), Err(Error::Protocol(_)));
        assert_eq!(
            shared_path(b"/a/b\0junk", "-data").unwrap(),
            Path::new("/a/b-data")
        );
        assert_eq!(
            shared_path(b"x\0", "-data").unwrap(),
            Path::new("/dev/shm/qb-x-data")
        );
    }
}
