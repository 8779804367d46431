//! Files that the daemon creates for a connection and names in the handshake.

use crate::endpoint::{Daemon, joined, trusted_owner};
use crate::error::Error;
use crate::sys;
use std::ffi::{CStr, OsString};
use std::fs::{self, File, OpenOptions};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Component, Path, PathBuf};

/// Where libqb creates its files: since 1.0.4 in a directory for each connection.
const SHM: &str = "/dev/shm/";

/// Opens a file that the daemon named, after checking its path and owner; returns its path as well.
///
/// The owner of the system's daemon's files is not checked: it is the program's real user, which
/// differs from the effective one in a set-user-ID program.
pub(super) fn open(field: &[u8], suffix: &str, daemon: Daemon) -> Result<(File, PathBuf), Error> {
    let path = shared_path(field, suffix)?;
    let file = OpenOptions::new()
        .read(true)
        .write(true)
        .custom_flags(libc::O_NOFOLLOW)
        .open(&path)
        .map_err(|e| Error::system("open", e))?;
    if daemon == Daemon::Other {
        let meta = sys::status(&file)?;
        let is_file = meta.st_mode & libc::S_IFMT == libc::S_IFREG;
        if !is_file || !trusted_owner(meta.st_uid) {
            return Err(Error::Untrusted("a connection's file is not this user's"));
        }
    }
    Ok((file, path))
}

/// Removes the file's name, if it still refers to the file. Returns the connection's directory, if it has one.
///
/// Without a name, no other process can truncate the file, and nothing is left behind after a crash. The daemon uses
/// the name only to remove it. A refusal is ignored.
pub(super) fn unlink(file: &File, mut path: PathBuf) -> Option<PathBuf> {
    if sys::is_at(file, &path) {
        let _ = fs::remove_file(&path);
    }
    path.pop();
    (path != Path::new(SHM)).then_some(path)
}

fn shared_path(field: &[u8], suffix: &str) -> Result<PathBuf, Error> {
    let base = CStr::from_bytes_until_nul(field)
        .map_err(|_| Error::Protocol("a path in the handshake is not terminated"))?
        .to_bytes();
    if base.is_empty() {
        return Err(Error::Protocol("a path in the handshake is empty"));
    }
    // libqb before 1.0.4 sends names without a directory, and those of rings also without their prefix.
    let (directory, prefix) = if base.contains(&b'/') {
        ("", "")
    } else if base.starts_with(b"qb-") {
        (SHM, "")
    } else {
        (SHM, "qb-")
    };
    let path = joined(&[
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

    #[test]
    fn malformed_path_is_rejected() {
        assert!(matches!(
            shared_path(b"/dev/shm/../etc/x\0", "-data"),
            Err(Error::Untrusted(_))
        ));
        assert!(matches!(
            shared_path(b"shm/x\0", "-data"),
            Err(Error::Untrusted(_))
        ));
        assert!(matches!(
            shared_path(b"\0", "-data"),
            Err(Error::Protocol(_))
        ));
        assert!(matches!(
            shared_path(b"/dev/shm/x", "-data"),
            Err(Error::Protocol(_))
        ));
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
