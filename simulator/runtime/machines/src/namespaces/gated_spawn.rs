//! Starts a child process that executes its program only after the parent has run a callback.
//!
//! [`std::process::Command::spawn`] returns only after `exec`, which is too late for a parent that
//! must act between `fork` and `exec`. Here the child waits for a byte on a socket. The same socket
//! carries the errno back if `exec` fails, and closes by itself if `exec` succeeds.

use std::ffi::{CStr, CString, c_char};
use std::io::{self, Read as _, Write as _};
use std::os::unix::net::UnixStream;

use nix::errno::Errno;
use nix::sys::signal::SigSet;
use nix::unistd::{ForkResult, Pid, fork};

use crate::namespaces::nsenter::read_number;
use crate::namespaces::sys;

/// Starts a program with the arguments `words`, the environment `variables`, the signal mask
/// `mask`, and the default action for SIGPIPE. `before_exec` runs in this process, when the child
/// exists and the program has not begun. As with `execvp`, the shell runs a script that names no
/// interpreter.
///
/// # Errors
///
/// If the program cannot be executed.
pub fn spawn_gated(
    program: &CStr,
    words: &[CString],
    variables: &[CString],
    mask: &SigSet,
    before_exec: impl FnOnce(),
) -> io::Result<Pid> {
    const SHELL: &CStr = c"/bin/sh";
    let words = pointers(words);
    // Prepare `/bin/sh PROGRAM ARGUMENTS...` now, because the child must not allocate.
    let shell_words = [&[SHELL.as_ptr(), program.as_ptr()], &words[1..]].concat();
    let variables = pointers(variables);
    let (mut own_end, mut childs_end) = UnixStream::pair()?;
    // SAFETY: the child only makes system calls, with arguments that were allocated above, and
    // never returns from this function.
    let forked = unsafe { fork() }?;
    let ForkResult::Parent { child } = forked else {
        drop(own_end);
        let is_released = childs_end.read_exact(&mut [0]).is_ok();
        // SAFETY: the strings end with NUL and the lists with a null pointer, and all of them
        // outlive the calls.
        unsafe {
            if is_released && mask.thread_set_mask().is_ok() {
                libc::signal(libc::SIGPIPE, libc::SIG_DFL);
                libc::execve(program.as_ptr(), words.as_ptr(), variables.as_ptr());
                if Errno::last() == Errno::ENOEXEC {
                    libc::execve(SHELL.as_ptr(), shell_words.as_ptr(), variables.as_ptr());
                }
                let _ = childs_end.write_all(&Errno::last_raw().to_ne_bytes());
            }
            libc::_exit(127)
        }
    };
    drop(childs_end);
    before_exec();
    // Release the child. If the write fails, the child was killed, and the caller gets its exit
    // status.
    let _ = own_end.write_all(&[0]);
    // A successful `exec` closes the socket without sending an errno.
    let Ok(errno) = read_number(&own_end) else {
        return Ok(child);
    };
    sys::wait(child, true)?;
    Err(io::Error::from_raw_os_error(errno))
}

/// Returns pointers to the strings, followed by a null pointer, as execve(2) expects them.
fn pointers(strings: &[CString]) -> Vec<*const c_char> {
    let pointers = strings.iter().map(|string| string.as_ptr());
    pointers.chain([std::ptr::null()]).collect()
}
