//! Reads the environment variables by which a user configures the C libraries.
//!
//! * `QUORATE_RUN_DIR` selects a simulated node in place of the system's corosync.
//! * `QUORATE_TIMEOUT_MS` limits how long a call waits for corosync.
//! * `QUORATE_BUSY_POLL=0` makes a thread block at once when it waits for a reply.
//! * `QUORATE_BLOCK_SIGNALS=0` keeps the guard from blocking signals.
//!
//! The first three make up the `Options` of a connection. The file calls `getenv` itself, because
//! `std::env` would abort the program if allocation fails.

use crate::error::Failure;
use crate::handles::try_box;
use once_cell::race::OnceRef;
use quorate_client::{Endpoint, Options, process};
use std::borrow::Cow;
use std::ffi::{CStr, OsString};
use std::os::unix::ffi::OsStringExt;

/// The options of the process's first connection, kept for later connections. This is no `OnceBox`,
/// which would abort if allocation fails.
static CACHED_OPTIONS: OnceRef<'static, Options> = OnceRef::new();

/// Returns the options for a new connection.
///
/// In each shared library, only the process's first connection reads the environment, because a
/// later read could race with another thread's `setenv`. The exception is a process whose first
/// connection was to a simulated node: each of its connections reads the environment, so that a
/// test can switch to another node.
pub(crate) fn options() -> Result<Cow<'static, Options>, Failure> {
    match CACHED_OPTIONS.get() {
        // `RunDir` means that the first connection was to a simulated node.
        Some(old) if matches!(old.endpoint, Endpoint::RunDir(_)) => Ok(Cow::Owned(read()?)),
        Some(cached) => Ok(Cow::Borrowed(cached)),
        None => {
            let options = Box::leak(try_box(read()?)?);
            // Leaks a copy if two threads make the first connection at once.
            Ok(Cow::Borrowed(CACHED_OPTIONS.get_or_init(|| options)))
        }
    }
}

/// Makes the guard block signals, unless `QUORATE_BLOCK_SIGNALS` is 0.
pub(crate) fn configure_guard() {
    let is_zero = with_variable(c"QUORATE_BLOCK_SIGNALS", |value| value == Some(b"0"));
    // SAFETY: the variable is documented as the program's promise that meets this contract.
    unsafe { quorate_ffi::set_blocks_signals(!is_zero) };
}

/// Reads a connection's options from the environment. Also applies `QUORATE_BLOCK_SIGNALS`, which
/// affects all calls of this library, in all threads.
fn read() -> Result<Options, Failure> {
    configure_guard();
    let run_dir = variable(c"QUORATE_RUN_DIR")?;
    let timeout = variable(c"QUORATE_TIMEOUT_MS")?;
    let busy_poll = variable(c"QUORATE_BUSY_POLL")?;
    let (timeout, busy_poll) = (timeout.as_deref(), busy_poll.as_deref());
    Ok(Options::with_values(run_dir, timeout, busy_poll)?)
}

/// Copies an environment variable, without aborting if allocation fails.
fn variable(name: &CStr) -> Result<Option<OsString>, Failure> {
    with_variable(name, |value| {
        let Some(value) = value else { return Ok(None) };
        let mut copy = Vec::new();
        copy.try_reserve_exact(value.len())
            .map_err(|_| Failure::NoMemory)?;
        copy.extend_from_slice(value);
        Ok(Some(OsString::from_vec(copy)))
    })
}

/// Calls `read` with the value of an environment variable, or with `None` if it is unset. In a
/// set-user-ID or set-group-ID program every variable counts as unset.
fn with_variable<T>(name: &CStr, read: impl FnOnce(Option<&[u8]>) -> T) -> T {
    if process::is_privileged() {
        return read(None);
    }
    // SAFETY: `name` is a string.
    let value = unsafe { libc::getenv(name.as_ptr()) };
    // SAFETY: getenv has returned a string. As with any use of getenv, no thread may change the
    // environment meanwhile.
    read((!value.is_null()).then(|| unsafe { CStr::from_ptr(value) }.to_bytes()))
}
