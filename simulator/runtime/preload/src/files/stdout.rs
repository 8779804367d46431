//! Makes a program's standard output line-buffered.
//!
//! The C library buffers output to a pipe or a file until a block is full. The lines would get a
//! later virtual time, and a program that is killed would lose its last words.
//!
//! This applies only to the output with which Quorate has started the program, in all processes
//! that inherit it. The program's own pipes and files are buffered as on a real machine.

use std::ffi::c_int;

use quorate_clock::programs::{self, UNKNOWN_STDOUT};

use crate::processes::environment::{STDOUT, Strings, program_name, strings, variable};
use crate::sockets::node_socket;

unsafe extern "C" {
    static stdout: *mut libc::FILE;
}

#[used]
#[unsafe(link_section = ".init_array")]
static BUFFER_LINES: unsafe extern "C" fn(c_int, Strings) = buffer_lines;

/// # Safety
///
/// The arguments are those of `main`, as glibc passes them to a constructor.
unsafe extern "C" fn buffer_lines(_: c_int, arguments: Strings) {
    identify_first();
    let is_inherited = STDOUT
        .get()
        .is_some_and(|first| first.to_bytes() == identity());
    let is_chosen_by_stdbuf = variable(c"_STDBUF_O").is_some();
    // SAFETY: by the contract.
    if is_inherited && !is_chosen_by_stdbuf && !unsafe { is_brief_tool(arguments) } {
        // SAFETY: the C library has initialized the stream, and the program has not used it.
        unsafe { libc::setvbuf(stdout, std::ptr::null_mut(), libc::_IOLBF, 0) };
    }
}

/// In a program's first process, records in the environment which file its standard output is.
pub(crate) fn identify_first() {
    if variable(programs::STDOUT).is_none_or(|it| it.to_bytes() != UNKNOWN_STDOUT.as_bytes()) {
        return;
    }
    // SAFETY: the initial environment is writable, and the value keeps its length. `setenv` would
    // not do, because bash defines its own.
    unsafe {
        libc::getenv(programs::STDOUT.as_ptr())
            .cast::<Identity>()
            .write(identity())
    };
}

/// A file's device and inode, as hexadecimal digits.
type Identity = [u8; UNKNOWN_STDOUT.len()];

fn identity() -> Identity {
    let status = node_socket::status(libc::STDOUT_FILENO);
    let number = status.st_ino ^ status.st_dev.reverse_bits();
    std::array::from_fn(|digit| b"0123456789abcdef"[(number >> (4 * digit)) as usize % 16])
}

/// Whether this is a tool of corosync that prints once and exits, without `-m` or `-t` to keep
/// watching. Scripts pipe these tools into `grep -q`, where a second write would raise SIGPIPE.
///
/// # Safety
///
/// As for [`strings`].
unsafe fn is_brief_tool(arguments: Strings) -> bool {
    let watching = match program_name() {
        b"corosync-quorumtool" => b'm',
        b"corosync-cmapctl" => b't',
        name => return matches!(name, b"corosync-cfgtool" | b"corosync-cpgtool"),
    };
    // SAFETY: by the contract.
    let words = unsafe { strings(arguments) };
    let mut options = words.filter_map(|word| word.to_bytes().strip_prefix(b"-"));
    !options.any(|letters| letters.contains(&watching))
}
