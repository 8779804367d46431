//! Finds the installed programs that a real cluster needs, such as corosync and ip(8).

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The directories in which daemons are installed, and which the `PATH` of ordinary users lacks.
const SYSTEM: &str = "/usr/local/sbin:/usr/sbin:/sbin";

/// Returns the absolute path of a program in `PATH` or in the directories for daemons. If the
/// program is missing, the error tells the user to install `package`.
pub(crate) fn find_program(name: &str, package: &str) -> io::Result<PathBuf> {
    let found = which::which(name).or_else(|_| which::which_in(name, Some(SYSTEM), "/"));
    found.map_err(|_| {
        io::Error::other(format!(
            "{name} is not installed; install the package {package}"
        ))
    })
}

#[derive(Clone, Debug)]
pub struct Corosync {
    pub(crate) file: PathBuf,
    /// Whether the daemon accepts `-c FILE`. Corosync 2 has no option for its configuration file.
    pub(crate) has_option_c: bool,
}

impl Corosync {
    /// Uses the corosync in `file`, or else finds the installed corosync, and asks it for its
    /// version.
    ///
    /// # Errors
    ///
    /// If the executable is missing or cannot run, or if it is not corosync.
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

    /// Returns the directories that this corosync writes to, of which each node needs its own copy.
    #[must_use]
    pub fn private_paths(&self) -> Vec<PathBuf> {
        let mut paths =
            Vec::from(["/run", "/etc/corosync", "/var/lib/corosync"].map(PathBuf::from));
        // A build in `PREFIX/sbin/corosync` may keep its state below its own prefix.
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

    /// Returns the absolute path of the executable.
    #[must_use]
    pub fn file(&self) -> &Path {
        &self.file
    }
}
