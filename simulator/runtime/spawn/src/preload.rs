//! Provides `libquorate_preload.so` as a file that the dynamic linker can load.
//!
//! `LD_PRELOAD` cannot name a path with a space or a colon, and the linker only warns about a
//! library that it cannot load. So the installed library is used only if it is loadable. Otherwise
//! the command uses a copy of the library that is compiled into it.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use quorate_preload_protocol::programs::LIBRARY;

use crate::cache;
use crate::error::LibraryError;

/// Returns the path of the preload library, which is valid for at least as long as this process
/// runs.
pub fn library() -> Result<&'static Path, LibraryError> {
    static PATH: LazyLock<Result<PathBuf, LibraryError>> =
        LazyLock::new(|| installed().map_or_else(|| cache::file(LIBRARY), Ok));
    PATH.as_deref().map_err(Clone::clone)
}

/// Returns a path of the preload library that stays valid after this process has ended.
pub fn lasting_library() -> Result<PathBuf, LibraryError> {
    installed().map_or_else(|| cache::lasting_file(LIBRARY), Ok)
}

/// Returns the path of the preload library that is installed with this executable, if the dynamic
/// linker can load it from there.
fn installed() -> Option<PathBuf> {
    let path = own_directory()?.join("../lib/quorate").join(LIBRARY);
    (path.is_file() && cache::check_loadable(&path).is_ok()).then_some(path)
}

/// Returns the directory that contains this process's executable.
pub fn own_directory() -> Option<PathBuf> {
    Some(std::env::current_exe().ok()?.parent()?.to_owned())
}
