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

/// Returns the first regular file with this name in this process's own `PATH`. Without that
/// variable nothing is found, not even in the working directory.
#[must_use]
pub fn find_in_path(name: &str) -> Option<PathBuf> {
    files_in_path(name.as_ref(), &env::var_os("PATH")?).next()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    /// Repeats itself in a process without `PATH`. Cargo runs tests in the crate's directory.
    #[test]
    fn find_without_path_ignores_working_directory() {
        if env::var_os("PATH").is_none() {
            assert!(Path::new("Cargo.toml").is_file());
            assert_eq!(find_in_path("Cargo.toml"), None);
            return;
        }
        let output = Command::new(env::current_exe().unwrap())
            .arg("find_without_path_ignores_working_directory")
            .env_remove("PATH")
            .output()
            .unwrap();
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(report.contains("ok. 1 passed"), "{report}");
    }
}
