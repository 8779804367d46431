//! The arguments of the operations `lose_writes`, `disk_error` and `clock_step`, which affect a
//! node's disk and date.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize};

use crate::toml_values::node;

/// The value of `lose_writes`, which selects the files whose unsynced writes a power cut may lose.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    untagged,
    expecting = "expected true, false, or a list of files like [\"node1/log\"]"
)]
pub enum Losses {
    /// With `true`, a power cut may discard the unsynced writes to any file. With `false`, it
    /// discards none.
    All(bool),
    /// The listed files, and all files below the listed directories. Each entry has the form
    /// `node1/log`, as [`Self::name`] returns it.
    Only(Vec<String>),
}

#[derive(Debug, thiserror::Error)]
#[error(
    "'{0}' is on no node; expected the directory of a node and a path below it, like \"node1/log\""
)]
pub(crate) struct FileOnNoNode(String);

impl Losses {
    /// Returns the name by which `lose_writes` refers to a path in a node's directory, such as
    /// `node1/log`.
    #[must_use]
    pub fn name(node: NodeId, path: &Path) -> String {
        format!("node{node}/{}", path.display())
    }

    /// Returns whether a power cut may discard the unsynced writes to the file at `path`, which is
    /// relative to the node's directory.
    #[must_use]
    pub fn include(&self, node: NodeId, path: &Path) -> bool {
        match self {
            Self::All(all) => *all,
            Self::Only(files) => {
                let name = Self::name(node, path);
                files.iter().any(|file| Path::new(&name).starts_with(file))
            }
        }
    }

    /// Checks that each path in `lose_writes` begins with the directory of one of `nodes`, as
    /// `node1/log` does.
    pub(crate) fn validate(&self, nodes: &[NodeId]) -> Result<(), FileOnNoNode> {
        let Self::Only(files) = self else {
            return Ok(());
        };
        let is_known = |file: &&String| {
            let mut directories = nodes.iter().map(|node| Self::name(*node, Path::new("")));
            directories.any(|directory| Path::new(file).starts_with(directory))
        };
        match files.iter().find(|file| !is_known(file)) {
            Some(file) => Err(FileOnNoNode(file.clone())),
            None => Ok(()),
        }
    }
}

/// The argument of `disk_error`, which makes the writes and syncs on a node's disk fail for some
/// time.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, error = \"ENOSPC\", for = \"5s\" }"
)]
pub struct DiskError {
    #[serde(with = "node")]
    pub node: NodeId,
    pub error: Errno,
    /// How long the disk fails, in virtual time. A new error replaces the node's previous error, so
    /// a time of 0 ends that error.
    #[serde(rename = "for", with = "crate::time")]
    pub time: Duration,
}

/// The errors that a scenario can inject into the writes and syncs on a disk.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub enum Errno {
    /// `ENOSPC`: the disk is full.
    #[serde(rename = "ENOSPC")]
    NoSpace,
    /// `EIO`: the disk has an input/output error.
    #[serde(rename = "EIO")]
    Io,
}

impl fmt::Display for Errno {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoSpace => "ENOSPC",
            Self::Io => "EIO",
        })
    }
}

impl std::str::FromStr for Errno {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let mut all = [Self::NoSpace, Self::Io].into_iter();
        let found = all.find(|error| error.to_string().eq_ignore_ascii_case(name));
        found.ok_or("expected \"ENOSPC\" or \"EIO\"")
    }
}

impl TryFrom<String> for Errno {
    type Error = &'static str;

    fn try_from(name: String) -> Result<Self, Self::Error> {
        name.parse()
    }
}

/// The argument of `clock_step`, which makes a node's `CLOCK_REALTIME` jump forwards or backwards.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, by = \"-30s\" }"
)]
pub struct ClockStep {
    #[serde(with = "node")]
    pub node: NodeId,
    pub by: Offset,
}

/// A signed duration, which a scenario writes as `-30s`, `+1h` or `1h`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(try_from = "crate::toml_values::Word", into = "String")]
pub struct Offset {
    /// The duration in microseconds, which is negative for a jump backwards.
    pub micros: i64,
}

impl Offset {
    /// The largest permitted offset. It is fifty years, so that a jump backwards from today's date
    /// cannot end before 1970.
    const LONGEST: Duration = Duration::from_hours(50 * 365 * 24);
}

impl fmt::Display for Offset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.micros < 0 { "-" } else { "+" };
        let time = Duration::from_micros(self.micros.unsigned_abs());
        write!(f, "{sign}{}", crate::time::text(time))
    }
}

impl std::str::FromStr for Offset {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let time = crate::time::parse(text.trim_prefix(['-', '+']));
        let time = time.filter(|time| *time <= Self::LONGEST);
        let time = time.ok_or("expected a time like \"-30s\" or \"+1h\", of less than 50 years")?;
        let sign = if text.starts_with('-') { -1 } else { 1 };
        let micros = sign * time.as_micros() as i64;
        Ok(Self { micros })
    }
}

impl TryFrom<crate::toml_values::Word> for Offset {
    type Error = &'static str;

    fn try_from(word: crate::toml_values::Word) -> Result<Self, Self::Error> {
        word.parse()
    }
}

impl From<Offset> for String {
    fn from(offset: Offset) -> Self {
        offset.to_string()
    }
}
