//! Lets the directory of a find stand for the scenario or the log in it.

use std::path::{Path, PathBuf};

/// The name of the scenario in the directory of a find.
pub const SCENARIO: &str = "scenario.toml";

/// The name of the event log in the directory of a find.
pub const LOG: &str = "log.jsonl";

/// The file with this name if `path` is the directory of a find, and otherwise `path` itself.
#[must_use]
pub fn resolve(path: &Path, name: &str) -> PathBuf {
    if !path.as_os_str().is_empty() && path.join(SCENARIO).is_file() {
        path.join(name)
    } else {
        path.to_owned()
    }
}
