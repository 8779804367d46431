//! Names and directories of served clusters.
//!
//! A cluster's name is that of its directory: creating a directory is atomic, and a lock in it shows whether
//! the server still runs.

use std::fmt;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use rustix::fs::{Access, access};
use rustix::process::geteuid;
use thiserror::Error;

/// The control socket's file in the cluster's directory.
pub const SOCKET: &str = "control";

/// The prefix of the directories of all simulated clusters.
pub(crate) const PREFIX: &str = "quorate-";

/// Separates a cluster's name from the suffix that its directory has if another user took the name.
const SUFFIX: char = ',';

/// The name of a served cluster, unique among the clusters of a user. The default is `default`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct ClusterName(String);

/// The text is not a cluster's name.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
#[error("expected a name of 1 to 64 letters, digits, '.', '_' or '-'")]
pub struct ClusterNameError;

impl ClusterName {
    /// The names of this user's clusters, sorted. A server that was killed may have left one.
    #[must_use]
    pub fn all() -> Vec<Self> {
        let mut names: Vec<_> = directories(&base()).map(|(name, _)| name).collect();
        names.sort_unstable();
        names
    }

    /// The cluster's directory, whether it exists or not. One of this name in `/dev/shm` that another user
    /// has created is ignored.
    #[must_use]
    pub fn directory(&self) -> PathBuf {
        let base = base();
        let own = directories(&base).find(|(name, _)| name == self);
        let new = || base.join(format!("{}{self}", prefix()));
        own.map_or_else(new, |(_, path)| path)
    }

    /// The name of the served cluster with this directory; `None` for that of a run.
    #[must_use]
    pub fn of_directory(directory: &Path) -> Option<Self> {
        let name = directory.file_name()?.to_str()?.strip_prefix(PREFIX)?;
        let (_user, name) = name.strip_prefix("served-")?.split_once('-')?;
        name.split(SUFFIX).next()?.parse().ok()
    }

    /// The name under which a new IPC server creates the cluster's directory.
    #[doc(hidden)]
    #[must_use]
    pub fn server_name(&self) -> String {
        let path = self.directory();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let name = name.trim_start_matches(PREFIX).to_owned();
        let taken = path.symlink_metadata().is_ok_and(|meta| !is_own(&meta));
        match taken {
            true => format!("{name}{SUFFIX}{}", std::process::id()),
            false => name,
        }
    }
}

/// The directories of this user's clusters.
fn directories(base: &Path) -> impl Iterator<Item = (ClusterName, PathBuf)> {
    let prefix = prefix();
    let entries = std::fs::read_dir(base).into_iter().flatten().flatten();
    entries.filter_map(move |entry| {
        let file_name = entry.file_name();
        let name = file_name.to_str()?.strip_prefix(&prefix)?;
        let name = name.split(SUFFIX).next()?.parse().ok()?;
        let meta = entry.metadata().ok().filter(is_own);
        meta.map(|_| (name, entry.path()))
    })
}

fn prefix() -> String {
    format!("{PREFIX}served-{}-", geteuid().as_raw())
}

/// Under fakeroot all files seem to be root's.
fn is_own(meta: &std::fs::Metadata) -> bool {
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

/// The directory for simulated clusters: in memory if possible.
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
