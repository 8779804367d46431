//! Maps the names of clusters to their directories.
//!
//! Clients must find a cluster by its name, and two clusters of one user must not get the same
//! name. So the name is part of the name of the cluster's directory. Creating a directory is
//! atomic, and a lock in the directory shows whether its server still runs.
//!
//! All users share `/dev/shm`, so another user could create the directory first. Such a directory
//! is ignored, and the server appends its process id to get a directory of its own. For the cluster
//! `demo` of user 1000:
//!
//! ```text
//! /dev/shm/quorate-served-1000-demo         normally
//! /dev/shm/quorate-served-1000-demo,4711    if another user owns the first path
//! ```

use std::fmt;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use rustix::fs::{Access, access};
use rustix::process::geteuid;
use thiserror::Error;

/// The file name of the control socket in a cluster's directory.
pub const SOCKET: &str = "control";

/// The prefix of the directory name of every simulated cluster, whether or not the cluster has a
/// name.
const PREFIX: &str = "quorate-";

/// The character between the name and the process id in a directory name such as
/// `quorate-served-1000-demo,4711`. A cluster's name cannot contain it.
const SEPARATOR: char = ',';

/// The name by which clients find a running cluster. It is unique among the clusters of one user.
///
/// Create a name with [`str::parse`] from 1 to 64 ASCII letters, digits, `.`, `_` or `-`. The
/// default name is `default`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ClusterName(String);

/// The error of parsing a [`ClusterName`] from a text that is empty, too long or contains a
/// forbidden character.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("expected a name of 1 to 64 letters, digits, '.', '_' or '-'")]
pub struct ClusterNameError;

impl ClusterName {
    /// Returns the names of the current user's clusters, sorted. The list may include a cluster
    /// whose server was killed and has left its directory behind.
    #[must_use]
    pub fn all() -> Vec<Self> {
        let mut names: Vec<_> = directories(&base()).map(|(name, _)| name).collect();
        names.sort_unstable();
        names
    }

    /// Returns the path of the cluster's directory, which contains the control socket and the
    /// nodes' directories. The directory need not exist. A directory for this name that another
    /// user has created in `/dev/shm` is not taken for the cluster's.
    #[must_use]
    pub fn directory(&self) -> PathBuf {
        let base = base();
        let own = directories(&base).find(|(name, _)| name == self);
        let new = || base.join(format!("{}{self}", user_prefix()));
        own.map_or_else(new, |(_, path)| path)
    }

    /// Returns the name of the cluster that has this directory. Returns `None` for any other
    /// directory, such as that of the nameless cluster of `quorate run`.
    #[must_use]
    pub fn of_directory(directory: &Path) -> Option<Self> {
        let name = directory.file_name()?.to_str()?.strip_prefix(PREFIX)?;
        let (_user, name) = name.strip_prefix("served-")?.split_once('-')?;
        name.split(SEPARATOR).next()?.parse().ok()
    }

    /// Returns the file name for this cluster's new directory, without the prefix `quorate-`. The
    /// IPC server adds the prefix, and creates the directory. If another user owns the usual path,
    /// the name ends with this process's id.
    #[doc(hidden)]
    #[must_use]
    pub fn server_name(&self) -> String {
        let path = self.directory();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let name = name.trim_start_matches(PREFIX).to_owned();
        let is_taken = path.symlink_metadata().is_ok_and(|meta| !is_own(&meta));
        if is_taken {
            return format!("{name}{SEPARATOR}{}", std::process::id());
        }
        name
    }
}

/// Lists the name and the directory of each of the current user's clusters below `base`.
fn directories(base: &Path) -> impl Iterator<Item = (ClusterName, PathBuf)> {
    let prefix = user_prefix();
    let entries = std::fs::read_dir(base).into_iter().flatten().flatten();
    entries.filter_map(move |entry| {
        let file_name = entry.file_name();
        let name = file_name.to_str()?.strip_prefix(&prefix)?;
        let name = name.split(SEPARATOR).next()?.parse().ok()?;
        is_own(&entry.metadata().ok()?).then(|| (name, entry.path()))
    })
}

fn user_prefix() -> String {
    format!("{PREFIX}served-{}-", geteuid().as_raw())
}

/// Returns whether a file is a directory that belongs to the current user or to root. Root is
/// accepted because all files seem to be root's under fakeroot.
pub(crate) fn is_own(meta: &std::fs::Metadata) -> bool {
    meta.is_dir() && (meta.uid() == geteuid().as_raw() || meta.uid() == 0)
}

impl Default for ClusterName {
    fn default() -> Self {
        Self("default".to_owned())
    }
}

impl FromStr for ClusterName {
    type Err = ClusterNameError;

    fn from_str(text: &str) -> Result<Self, ClusterNameError> {
        let allowed = |c: u8| c.is_ascii_alphanumeric() || b"._-".contains(&c);
        let valid = (1..=64).contains(&text.len()) && text.bytes().all(allowed);
        valid.then(|| Self(text.to_owned())).ok_or(ClusterNameError)
    }
}

impl fmt::Display for ClusterName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Returns the directory in which simulated clusters create their directories. It prefers a file
/// system in memory: `/dev/shm` if that is writable, then `$XDG_RUNTIME_DIR`, and otherwise the
/// temporary directory.
#[must_use]
pub fn base() -> PathBuf {
    let private = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
    let candidates = [Some(PathBuf::from("/dev/shm")), private];
    let writable =
        |path: &PathBuf| path.is_dir() && access(path, Access::WRITE_OK | Access::EXEC_OK).is_ok();
    let mut candidates = candidates.into_iter().flatten();
    candidates.find(writable).unwrap_or_else(std::env::temp_dir)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cluster_name_accepts_only_file_name_characters() {
        assert!(base().is_dir());
        for good in ["a", "my-test_1.2", &"x".repeat(64)] {
            assert_eq!(good.parse::<ClusterName>().unwrap().to_string(), good);
        }
        for bad in ["", "a/b", "a b", "ä", "a\n", "a,1", &"x".repeat(65)] {
            assert_eq!(bad.parse::<ClusterName>(), Err(ClusterNameError), "{bad}");
        }
    }
}
