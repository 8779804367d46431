//! Whose client libraries a program uses: corosync's or Quorate's.

use std::fmt;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;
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
