//! Finds the installed programs that a real cluster consists of.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_scenario::search_path::{files_in_path, find_in_path};

/// The directories of daemons, which the PATH of ordinary users lacks.
const SYSTEM: &str = "/usr/local/sbin:/usr/sbin:/sbin";

/// The file of a program. The error names the package that has it.
pub(crate) fn find_program(name: &str, package: &str) -> io::Result<PathBuf> {
    let found = find_in_path(name).or_else(|| files_in_path(name.as_ref(), SYSTEM.as_ref()).next());
    let missing = || {
        io::Error::other(format!(
            "{name} is not installed; install the package {package}"
        ))
    };
    std::path::absolute(found.ok_or_else(missing)?)
}

/// A build of corosync.
#[derive(Clone, Debug)]
pub struct Corosync {
    pub(crate) file: PathBuf,
    /// Corosync 2 has no option for its configuration file.
    pub(crate) has_option_c: bool,
}

impl Corosync {
    /// The daemon in this file, or else the installed one.
    ///
    /// # Errors
    ///
    /// If there is none, or it is another program.
    pub fn find(file: Option<&Path>) -> io::Result<Self> {
        let named = |file: &Path, reason: &dyn std::fmt::Display| {
            io::Error::other(format!("{}: {reason}", file.display()))
        };
        let file = match file {
            Some(file) => file.canonicalize().map_err(|error| named(file, &error))?,
            None => find_program("corosync", "corosync, or name a build with --corosync")?,
        };
        let version = Command::new(&file)
            .arg("-v")
            .output()
            .map_err(|error| named(&file, &error))?;
        let version = String::from_utf8_lossy(&version.stdout);
        if !version.starts_with("Corosync Cluster Engine") {
            return Err(named(&file, &"expected the daemon corosync"));
        }
        let has_option_c = !version.contains("version '2.");
        Ok(Self { file, has_option_c })
    }

    /// The directories that it writes to, of which each node needs its own.
    #[must_use]
    pub fn private_paths(&self) -> Vec<PathBuf> {
        let mut paths =
            Vec::from(["/run", "/etc/corosync", "/var/lib/corosync"].map(PathBuf::from));
        let prefix = self
            .file
            .ancestors()
            .nth(2)
            .filter(|prefix| !["/", "/usr"].map(Path::new).contains(prefix));
        paths.extend(
            prefix
                .into_iter()
                .flat_map(|prefix| ["var/run", "var/lib/corosync"].map(|path| prefix.join(path))),
        );
        paths
    }

    /// Its file.
    #[must_use]
    pub fn file(&self) -> &Path {
        &self.file
    }
}
