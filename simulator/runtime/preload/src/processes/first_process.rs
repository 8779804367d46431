//! Tells the process that Quorate has started for a program from that process's descendants.

use std::ffi::CStr;

use quorate_preload_protocol::programs::{self, UNKNOWN_PROCESS};

use super::environment::{FIRST_PROCESS, variable};
use crate::support::fd::status;

/// A number in hexadecimal. The variable has two: the process id, and the standard output.
type Digits = [u8; UNKNOWN_PROCESS.len() / 2];

/// Fills in the variable if this is the first process.
pub(crate) fn identify() {
    if variable(programs::FIRST_PROCESS).map(CStr::to_str) != Some(Ok(UNKNOWN_PROCESS)) {
        return;
    }
    // SAFETY: the initial environment is writable, and the value keeps its length. `setenv` would
    // not do, because bash defines its own.
    unsafe {
        let value = libc::getenv(programs::FIRST_PROCESS.as_ptr());
        value.cast::<[Digits; 2]>().write([own_id(), own_output()]);
    }
}

/// Whether this process has the standard output of the first one.
pub(crate) fn has_same_output() -> bool {
    FIRST_PROCESS
        .get()
        .is_some_and(|first| first.to_bytes().ends_with(&own_output()))
}

/// Whether this process descends from a first one.
pub(crate) fn is_descendant() -> bool {
    FIRST_PROCESS
        .get()
        .is_some_and(|first| !first.to_bytes().starts_with(&own_id()))
}

fn own_id() -> Digits {
    digits(std::process::id().into())
}

fn own_output() -> Digits {
    let status = status(libc::STDOUT_FILENO);
    digits(status.st_ino ^ status.st_dev.reverse_bits())
}

fn digits(number: u64) -> Digits {
    std::array::from_fn(|digit| b"0123456789abcdef"[(number >> (4 * digit)) as usize % 16])
}
