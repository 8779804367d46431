//! Items that earlier releases had. They remain because `quorate-client` re-exports them, and that
//! crate's interface is stable.

use crate::process::Signals;
use crate::{Connection, Endpoint, Error, sys};
use std::ffi::OsString;
use std::os::fd::BorrowedFd;

#[doc(hidden)]
impl Endpoint {
    #[deprecated(note = "use `with_run_dir`")]
    pub fn asked_for(run_dir: Option<OsString>) -> Self {
        Self::with_run_dir(run_dir)
    }
}

/// Stubs of the former methods that busy-polled for events, so that old callers still compile. A
/// wait for events never spins, so `expects_event` is always false and `poll_event` does nothing.
#[doc(hidden)]
impl Connection {
    pub fn expects_event(&self) -> bool {
        false
    }

    pub fn poll_event(&self) {}
}

#[doc(hidden)]
impl Connection {
    #[deprecated(note = "use `may_be_simulated`")]
    pub fn is_simulated(&self) -> bool {
        self.may_be_simulated()
    }
}

#[doc(hidden)]
impl Signals {
    #[deprecated(note = "use `Inherited`")]
    #[expect(non_upper_case_globals, reason = "it was a variant")]
    pub const AsHere: Self = Self::Inherited;
}

/// Returns whether a socket is writable now, or has hung up.
#[deprecated(note = "poll the descriptor")]
pub fn has_room(fd: BorrowedFd<'_>) -> Result<bool, Error> {
    sys::is_writable(fd)
}
