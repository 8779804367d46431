//! Starts a child that executes its program only after the parent has taken a step.

use std::ffi::{CStr, CString, c_char};
use std::io::{self, Read as _, Write as _};
use std::os::unix::net::UnixStream;

use nix::errno::Errno;
use nix::sys::signal::SigSet;
use nix::unistd::{ForkResult, Pid, fork};

use crate::nsenter::read_number;
use crate::sys;

/// Starts a program with this signal mask and the default action for SIGPIPE. `before_exec` runs in
/// this process, when the child exists and the program has not begun. As with `execvp`, the shell
/// runs a script that names no interpreter.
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
    let shell_words = [&[SHELL.as_ptr(), program.as_ptr()], &words[1..]].concat();
    let variables = pointers(variables);
    let (mut own_end, mut childs_end) = UnixStream::pair()?;
    // SAFETY: the child only makes system calls, and does not return.
    let forked = unsafe { fork() }?;
    let ForkResult::Parent { child } = forked else {
        drop(own_end);
        let is_released = childs_end.read_exact(&mut [0]).is_ok();
        // SAFETY: the strings and the lists are terminated, and outlive the calls.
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
    // If the child was killed, the caller gets its exit status.
    let _ = own_end.write_all(&[0]);
    let Ok(errno) = read_number(&own_end) else {
        return Ok(child);
    };
    sys::wait(child, true)?;
    Err(io::Error::from_raw_os_error(errno))
}

fn pointers(strings: &[CString]) -> Vec<*const c_char> {
    let pointers = strings.iter().map(|string| string.as_ptr());
    pointers.chain([std::ptr::null()]).collect()
}
