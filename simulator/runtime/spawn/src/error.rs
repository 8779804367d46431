//! The error for a library that cannot be provided to a program.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// The reason why a library is not available as a file that programs can load. The error can be
/// cloned, because each library is looked up only once and the result is kept.
#[derive(Clone, Debug, thiserror::Error)]
pub enum LibraryError {
    /// None of the cache directories can hold the library. `attempts` has the error of each
    /// directory.
    #[error("no directory can hold {soname}: {}", list(.attempts))]
    NoDirectory {
        soname: String,
        attempts: Vec<LibraryError>,
    },
    /// An embedded library could be written neither to a cache directory nor to a file in memory.
    /// The fields are the errors of these two attempts.
    #[error("{0}; in memory: {1}")]
    NoMemory(Box<LibraryError>, #[source] Arc<io::Error>),
    /// The library, or a link to it, cannot be put into this directory.
    #[error("{}: {}", .0.display(), .1)]
    Directory(PathBuf, #[source] Arc<io::Error>),
}

fn list(errors: &[LibraryError]) -> String {
    Vec::from_iter(errors.iter().map(ToString::to_string)).join("; ")
}
