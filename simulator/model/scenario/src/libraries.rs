//! Whose client libraries a program uses: corosync's or Quorate's.

use std::collections::BTreeSet;
use std::fmt;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::error::ScenarioErrorKind;

/// The client libraries that a cluster gives its programs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Libraries {
    /// Those that a program finds by itself, and Quorate's where it finds none.
    #[default]
    Installed,
    /// Quorate's.
    Quorate,
}

impl Libraries {
    /// Its name in scenarios and options.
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
    /// The original.
    Corosync,
    /// The replacement.
    Quorate,
}

impl Vendor {
    /// Examines a file such as `libcpg.so.4`. Only the originals require libqb.
    ///
    /// # Errors
    ///
    /// If the file cannot be read.
    pub fn of_file(library: &Path) -> io::Result<Self> {
        const LIBQB: &[u8] = b"\0libqb.so.";
        // The names of required libraries precede the code, and end within the first 5 KiB in the originals.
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

/// The programs that have connected with corosync's libraries, after someone has asked for Quorate's.
///
/// They are the lines of a file in the cluster's directory, so that `quorate exec` can report them as well as the server.
#[derive(Debug)]
pub struct OriginalUses {
    file: PathBuf,
    /// The length of the lines that belong to earlier commands.
    start: usize,
}

impl OriginalUses {
    /// All uses in the cluster of this directory.
    #[must_use]
    pub fn of(cluster: &Path) -> Self {
        Self {
            file: cluster.join("original-libraries"),
            start: 0,
        }
    }

    /// Turns recording on, and leaves out what was recorded so far.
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

    /// Whether recording is on.
    #[must_use]
    pub fn are_recorded(&self) -> bool {
        self.file.exists()
    }

    /// Records the process with this directory in `/proc`, if recording is on.
    pub fn add(&self, process: &Path) {
        if let Ok(mut file) = File::options().append(true).open(&self.file) {
            let name = std::fs::read(process.join("comm"));
            // A full file system also fails the connection, which is reported.
            let _ = file.write_all(name.as_deref().unwrap_or(b"?\n"));
        }
    }

    /// One message for each program.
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
