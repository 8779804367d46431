//! Lets a user name the directory of a stored failure wherever a command expects a scenario or a
//! log.
//!
//! A *find* is a failure that `quorate search` has found. The search stores each find in a
//! directory of its own, with the scenario that reproduces it and the event log.

use std::path::{Path, PathBuf};

/// The name of the scenario file in the directory in which a search stores a failure.
pub const SCENARIO: &str = "scenario.toml";

/// The name of the event log in the directory in which a search stores a failure.
pub const LOG: &str = "log.jsonl";

/// Lets a user give the directory of a failure that `quorate search` has stored, in place of a file
/// in it. Returns `path/name` if `path` is a directory with a `scenario.toml`, and otherwise `path`
/// unchanged.
#[must_use]
pub fn resolve(path: &Path, name: &str) -> PathBuf {
    if !path.as_os_str().is_empty() && path.join(SCENARIO).is_file() {
        path.join(name)
    } else {
        path.to_owned()
    }
}
