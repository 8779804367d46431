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

/// A process id, or the number that identifies a standard output, as text for the environment
/// variable `QUORATE_FIRST_PROCESS`, by which a process tells whether Quorate has started it. The
/// text is 16 hexadecimal digits, the lowest first: 0x4d2 is `2d40000000000000`. The width is fixed
/// so that the two numbers can overwrite the variable's placeholder in place.
type Digits = [u8; UNKNOWN_PROCESS.len() / 2];

/// Marks this process as the one that Quorate has started for its program, by writing its id and
/// standard output into `QUORATE_FIRST_PROCESS`. Does nothing unless the variable still has its
/// placeholder, which an ancestor would have overwritten.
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

/// Returns whether this process has the same standard output as the process that Quorate has
/// started.
pub(crate) fn has_same_output() -> bool {
    FIRST_PROCESS
        .get()
        .is_some_and(|first| first.to_bytes().ends_with(&own_output()))
}

/// Returns whether this process descends from a process that Quorate has started, and is not that
/// process itself.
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
