//! Makes a program's standard output line-buffered.
//!
//! The C library buffers output to a pipe or a file until a block is full. The lines would get a
//! later virtual time, and a program that is killed would lose its last lines.
//!
//! The change applies only to the output with which Quorate has started the program, in all
//! processes that inherit that output. The program's own pipes and files are buffered as on a real
//! machine.

use std::ffi::CStr;

use quorate_preload_protocol::programs::PYTHON_UNBUFFERED;

use crate::processes::environment::variable;
use crate::processes::first_process;

unsafe extern "C" {
    static stdout: *mut libc::FILE;
}

#[used]
#[unsafe(link_section = ".init_array")]
static BUFFER_LINES: extern "C" fn() = buffer_lines;

/// Runs when the library is loaded.
extern "C" fn buffer_lines() {
    first_process::identify();
    let is_inherited = first_process::has_same_output();
    tell_python(is_inherited);
    let is_chosen_by_stdbuf = variable(c"_STDBUF_O").is_some();
    if is_inherited && !is_chosen_by_stdbuf {
        // SAFETY: the C library has initialized the stream, and the program has not used it.
        unsafe { libc::setvbuf(stdout, std::ptr::null_mut(), libc::_IOLBF, 0) };
    }
}

/// Turns Python's own buffering of its output off or on, through `PYTHONUNBUFFERED`. Does nothing
/// unless Quorate has set that variable.
fn tell_python(is_unbuffered: bool) {
    const NAME: &CStr = c"PYTHONUNBUFFERED";
    let present = variable(NAME).and_then(|value| value.to_str().ok());
    if present.is_some_and(|value| PYTHON_UNBUFFERED.contains(&value)) {
        let new = PYTHON_UNBUFFERED[usize::from(is_unbuffered)];
        // SAFETY: the variable exists, the initial environment is writable, and the new value has
        // the length of the old value.
        unsafe { libc::getenv(NAME.as_ptr()).copy_from(new.as_ptr().cast(), new.len()) };
    }
}
