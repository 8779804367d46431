//! Looks up the names of programs in the directories of `PATH`.

use std::env;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

/// Lists the regular files with this name in the directories of `path`, which has the form of
/// `PATH`. An empty entry means the working directory, as in a shell.
pub fn files_in_path(name: &OsStr, path: &OsStr) -> impl Iterator<Item = PathBuf> {
    env::split_paths(path)
        // The "." turns an empty entry into `./name`. Joining an absolute entry replaces it.
        .map(move |directory| Path::new(".").join(directory).join(name))
        .filter(|file| file.is_file())
}

/// Returns the first regular file with this name in this process's own `PATH`.
#[must_use]
pub fn find_in_path(name: &str) -> Option<PathBuf> {
    files_in_path(name.as_ref(), &env::var_os("PATH").unwrap_or_default()).next()
}
