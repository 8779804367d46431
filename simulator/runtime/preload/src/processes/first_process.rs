//! Distinguishes a program's *first process*, which Quorate has started, from its descendants.
//!
//! Quorate starts the program with a placeholder in `QUORATE_FIRST_PROCESS`. The first process
//! overwrites the placeholder with its id and the identity of its standard output. Its descendants
//! inherit that value, and compare it with their own id and output.
//!
//! ```text
//! --------------------------------    as Quorate sets it
//! 2d4000000000000087c5000000000030    written by process 1234 (0x4d2)
//! <- process id -><--- output --->
//! ```

use std::ffi::CStr;

use quorate_preload_protocol::programs::{self, UNKNOWN_PROCESS};

use super::environment::{FIRST_PROCESS, variable};
use crate::support::fd::status;

/// A process id or the identity of an output, as one half of the variable's value: 16 hexadecimal
/// digits, the lowest first. The width is fixed so that the two numbers can overwrite the
/// placeholder in place.
type Digits = [u8; UNKNOWN_PROCESS.len() / 2];

/// Marks this process as the first process by writing its id and output into the variable, unless
/// an ancestor has already overwritten the placeholder.
pub(crate) fn identify() {
    if variable(programs::FIRST_PROCESS).map(CStr::to_str) != Some(Ok(UNKNOWN_PROCESS)) {
        return;
    }
    // SAFETY: the variable exists, the initial environment is writable, and the value keeps its
    // length. `setenv` would not work, because bash defines its own.
    unsafe {
        let value = libc::getenv(programs::FIRST_PROCESS.as_ptr());
        value.cast::<[Digits; 2]>().write([own_id(), own_output()]);
    }
}

/// Returns whether this process has the same standard output as the first process.
pub(crate) fn has_same_output() -> bool {
    FIRST_PROCESS
        .get()
        .is_some_and(|first| first.to_bytes().ends_with(&own_output()))
}

/// Returns whether this process descends from a first process, and is not that process itself.
pub(crate) fn is_descendant() -> bool {
    FIRST_PROCESS
        .get()
        .is_some_and(|first| !first.to_bytes().starts_with(&own_id()))
}

fn own_id() -> Digits {
    digits(std::process::id().into())
}

/// Returns a number that identifies the file behind this process's standard output.
fn own_output() -> Digits {
    let status = status(libc::STDOUT_FILENO);
    digits(status.st_ino ^ status.st_dev.reverse_bits())
}

fn digits(number: u64) -> Digits {
    std::array::from_fn(|digit| b"0123456789abcdef"[(number >> (4 * digit)) as usize % 16])
}
