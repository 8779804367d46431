//! Lets a user name the directory of a find wherever a command expects a scenario or a log.
//!
//! A search stores each find in a directory of its own, with the scenario that reproduces the
//! failure, and the event log.

use std::path::{Path, PathBuf};

pub const SCENARIO: &str = "scenario.toml";

pub const LOG: &str = "log.jsonl";

/// Returns `path/name` if `path` is the directory of a find, which has a `scenario.toml`, and
/// otherwise `path` unchanged.
#[must_use]
pub fn resolve(path: &Path, name: &str) -> PathBuf {
    if !path.as_os_str().is_empty() && path.join(SCENARIO).is_file() {
        path.join(name)
    } else {
        path.to_owned()
    }
}
