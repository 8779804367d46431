//! Tells the clients of a served cluster why it has ended without a verdict.
//!
//! The server's standard error may lead nowhere, its directory is removed, and no client need be
//! connected. So the message goes into a file beside the directory, which stays until a client
//! stops the cluster, or one of the same name is served.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags, open};
use rustix::process::geteuid;

/// The ending of the file's name. No cluster's name contains a plus sign.
const SUFFIX: &str = "+crash";

fn file_of(directory: &Path) -> PathBuf {
    let mut path = directory.as_os_str().to_owned();
    path.push(SUFFIX);
    path.into()
}

/// Calls `serve` for the cluster in `directory`, and leaves the message of its error or panic for
/// the clients. The control socket must stay open until this has returned.
///
/// # Errors
///
/// Returns the error of `serve`.
pub fn recording<T, E: Display>(
    directory: &Path,
    serve: impl FnOnce() -> Result<T, E>,
) -> Result<T, E> {
    forget(directory);
    let path = file_of(directory);
    let record = |message: &str| {
        let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
        if let Ok(file) = open(&path, flags, Mode::RUSR | Mode::WUSR) {
            // Without the message, clients still see that the cluster has ended.
            let _ = write!(File::from(file), "the cluster has crashed: {message}");
        }
    };
    match catch_unwind(AssertUnwindSafe(serve)) {
        Ok(result) => result.inspect_err(|error| record(&error.to_string())),
        Err(panic) => {
            let formatted = panic.downcast_ref::<String>().map(String::as_str);
            let message = formatted.or_else(|| panic.downcast_ref::<&str>().copied());
            record(message.unwrap_or("a panic"));
            resume_unwind(panic)
        }
    }
}

/// Removes the message that the cluster in `directory` has left, if any.
pub fn forget(directory: &Path) {
    // There is normally no such file.
    let _ = fs::remove_file(file_of(directory));
}

/// Returns the message that the cluster in `directory` has left, if it has crashed.
#[must_use]
pub fn message(directory: &Path) -> Option<String> {
    // Any user can create a file of this name, also a FIFO.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    let mut file = File::from(open(file_of(directory), flags, Mode::empty()).ok()?);
    if file.metadata().ok()?.uid() != geteuid().as_raw() {
        return None;
    }
    let mut message = String::new();
    file.read_to_string(&mut message).ok()?;
    Some(message)
}
