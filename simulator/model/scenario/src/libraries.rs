//! Chooses between corosync's client libraries and Quorate's, and detects which ones a program has
//! really used.

use std::collections::BTreeSet;
use std::fmt;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::error::ScenarioErrorKind;

/// The choice of client libraries for programs, as made by `--libraries` or the key `libraries`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Libraries {
    /// A program loads the client libraries that the dynamic linker finds for it anyway, such as
    /// corosync's. Quorate's are used only where none is found.
    #[default]
    Installed,
    /// A program uses Quorate's libraries, even if corosync's are installed.
    Quorate,
}

impl Libraries {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Installed => "installed",
            Self::Quorate => "quorate",
        }
    }
}

impl FromStr for Libraries {
    type Err = ScenarioErrorKind;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let mut all = [Self::Installed, Self::Quorate].into_iter();
        all.find(|libraries| libraries.name() == name)
            .ok_or_else(|| "expected \"installed\" or \"quorate\"".into())
    }
}

/// The project that a client library comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Vendor {
    Corosync,
    Quorate,
}

impl Vendor {
    /// Determines who has built a library file such as `libcpg.so.4`. Only corosync's libraries
    /// depend on libqb, so this looks for that name in the file.
    ///
    /// # Errors
    ///
    /// If the file cannot be read.
    pub fn of_file(library: &Path) -> io::Result<Self> {
        // The leading NUL makes this match only the start of an entry in the ELF string table.
        const LIBQB: &[u8] = b"\0libqb.so.";
        // The names of required libraries precede the code. In corosync's libraries they end within
        // the first 5 KiB, so it is enough to read the head of the file.
        const HEAD: u64 = 32 << 10;
        let mut head = Vec::new();
        File::open(library)?.take(HEAD).read_to_end(&mut head)?;
        if head.windows(LIBQB.len()).any(|bytes| bytes == LIBQB) {
            Ok(Self::Corosync)
        } else {
            Ok(Self::Quorate)
        }
    }
}

impl fmt::Display for Vendor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Corosync => "corosync",
            Self::Quorate => "Quorate",
        })
    }
}

/// A record of the programs that have connected with corosync's original libraries although the
/// user has asked for Quorate's.
///
/// The record is a file in the cluster's directory, with one program name in each line. That way
/// both the cluster's server and `quorate exec`, which is another process, can warn about these
/// programs.
#[derive(Debug)]
pub struct CorosyncLibraryUsers {
    file: PathBuf,
    /// The offset in `file` from which `warnings` reads, so that it does not repeat the programs of
    /// earlier `quorate` commands.
    start: usize,
}

impl CorosyncLibraryUsers {
    /// Returns the whole record in the directory `cluster`. This does not create the file, and so
    /// does not turn recording on.
    #[must_use]
    pub fn of(cluster: &Path) -> Self {
        Self {
            file: cluster.join("original-libraries"),
            start: 0,
        }
    }

    /// Turns recording on, by creating the file in the directory `cluster` if the file is missing.
    /// The returned record ignores the names that the file already has.
    ///
    /// # Errors
    ///
    /// If the file cannot be created.
    pub fn record_from_now(cluster: &Path) -> io::Result<Self> {
        let mut uses = Self::of(cluster);
        let file = File::options().append(true).create(true).open(&uses.file)?;
        uses.start = file.metadata()?.len() as usize;
        Ok(uses)
    }

    /// Returns whether recording is on, which it is once `record_from_now` has created the file.
    #[must_use]
    pub fn are_recorded(&self) -> bool {
        self.file.exists()
    }

    /// Records that a process has connected with corosync's libraries. `process` is its directory
    /// `/proc/PID`, from which its name is read. Does nothing if recording is off.
    pub fn add(&self, process: &Path) {
        if let Ok(mut file) = File::options().append(true).open(&self.file) {
            let name = std::fs::read(process.join("comm"));
            // The error can be ignored: a full file system also makes the connection fail, and that
            // is reported.
            let _ = file.write_all(name.as_deref().unwrap_or(b"?\n"));
        }
    }

    /// Returns one warning for each recorded program.
    #[must_use]
    pub fn warnings(&self) -> BTreeSet<String> {
        let bytes = std::fs::read(&self.file).unwrap_or_default();
        let programs = String::from_utf8_lossy(bytes.get(self.start..).unwrap_or_default());
        let warning = |program| {
            format!(
                "'{program}' ran on corosync's client libraries, not on Quorate's; let its start script keep \
                 LD_LIBRARY_PATH, and remove an RPATH or LD_PRELOAD that names corosync's"
            )
        };
        programs.lines().map(warning).collect()
    }
}
