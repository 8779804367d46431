//! Runs a command without the program's notice.
//!
//! `wait` and `SIGCHLD` ignore a child that `clone` has created without an exit signal, but only
//! until that child executes a program. An orphan would be adopted by the program, if that is a
//! subreaper or a container's first process. So such a child, the *keeper*, starts the command and
//! waits for it. The keeper borrows the memory of the calling thread, which is suspended meanwhile.

use std::ffi::{CStr, c_char, c_int, c_uint, c_void};
use std::io::Read as _;
use std::os::fd::{AsRawFd as _, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::ptr;
use std::time::Duration;

const STACK_SIZE: usize = 256 << 10;

/// The keeper's descriptor for `interrupt`, which follows the three standard ones.
const INTERRUPT: c_int = 3;

type Main = extern "C" fn(*mut c_void) -> c_int;

unsafe extern "C" {
    /// ThreadSanitizer takes each call of the usual name for a fork, and aborts.
    #[cfg_attr(target_env = "gnu", link_name = "__clone")]
    fn clone(main: Main, stack: *mut c_void, flags: c_int, argument: *mut c_void, ...) -> c_int;
}

struct Job {
    /// The program's path and its arguments, followed by null.
    words: Vec<*mut c_char>,
    output: c_int,
    interrupt: c_int,
    milliseconds: c_int,
}

/// Runs the program at the path `words[0]`, and returns its output, which must fit into a socket's
/// buffer. It gets none of this process's variables and descriptors, and UTC as its time zone. It is
/// killed after `limit`, or as soon as `interrupt` is readable.
///
/// Its exit status would be lost if this process ignores `SIGCHLD`. The calling thread must block
/// the signals that have handlers, which would otherwise run in the keeper.
pub fn output_unseen(words: &[&CStr], interrupt: BorrowedFd<'_>, limit: Duration) -> Vec<u8> {
    let Ok((mut printed, output)) = UnixStream::pair() else {
        return Vec::new();
    };
    let words = words.iter().map(|word| word.as_ptr().cast_mut());
    let mut job = Job {
        words: words.chain([ptr::null_mut()]).collect(),
        output: output.as_raw_fd(),
        interrupt: interrupt.as_raw_fd(),
        milliseconds: limit.as_millis().try_into().unwrap_or(c_int::MAX),
    };
    let mut stack = vec![0_u128; STACK_SIZE / size_of::<u128>()];
    let top = stack.as_mut_ptr_range().end.cast();
    // SAFETY: all pointers are to local variables. With `CLONE_VFORK`, the keeper has ended when
    // `clone` returns.
    unsafe {
        let flags = libc::CLONE_VM | libc::CLONE_VFORK;
        let keeper = clone(keep, top, flags, ptr::from_mut(&mut job).cast());
        if keeper > 0 {
            libc::waitpid(keeper, ptr::null_mut(), libc::__WCLONE);
        }
    }
    let mut bytes = Vec::new();
    // The socket has no end while a child of another thread keeps a copy, so the read must not wait.
    if printed.set_nonblocking(true).is_ok() {
        let _ = printed.read_to_end(&mut bytes);
    }
    bytes
}

/// Is the keeper's `main`. It may be killed at any moment, so it must not allocate or take a lock.
extern "C" fn keep(job: *mut c_void) -> c_int {
    let (mut command, mut pipe) = (0, [-1; 2]);
    // SAFETY: `job` belongs to the suspended thread, and the other pointers are to local variables.
    // The keeper has its own descriptors.
    unsafe {
        let job = &*job.cast::<Job>();
        // The command inherits the pipe, which therefore ends with it.
        let has_started = replace_descriptors(job)
            && libc::pipe(pipe.as_mut_ptr()) == 0
            && libc::posix_spawn(
                &mut command,
                job.words[0],
                ptr::null(),
                ptr::null(),
                job.words.as_ptr(),
                [c"TZ=UTC0".as_ptr().cast_mut(), ptr::null_mut()].as_ptr(),
            ) == 0;
        if has_started {
            libc::close(pipe[1]);
            let mut waits = [pipe[0], INTERRUPT].map(|fd| libc::pollfd {
                fd,
                events: libc::POLLIN,
                revents: 0,
            });
            libc::poll(waits.as_mut_ptr(), 2, job.milliseconds);
            if waits[0].revents == 0 {
                libc::kill(command, libc::SIGKILL);
            }
            libc::waitpid(command, ptr::null_mut(), 0);
        }
    }
    0
}

/// Leaves only the job's output, its [`INTERRUPT`], and /dev/null as input and for errors.
///
/// # Safety
///
/// Nothing in this process may use any other descriptor afterwards.
unsafe fn replace_descriptors(job: &Job) -> bool {
    // SAFETY: the only pointer is to a constant string.
    unsafe {
        // The originals may have any of the numbers that are about to be replaced.
        let [output, interrupt] =
            [job.output, job.interrupt].map(|fd| libc::fcntl(fd, libc::F_DUPFD, INTERRUPT + 1));
        if libc::dup2(output, 1) < 0 || libc::dup3(interrupt, INTERRUPT, libc::O_CLOEXEC) < 0 {
            return false;
        }
        // Linux has this call since 5.9.
        if libc::syscall(libc::SYS_close_range, INTERRUPT + 1, c_uint::MAX, 0) != 0 {
            (INTERRUPT + 1..libc::getdtablesize()).for_each(|fd| _ = libc::close(fd));
        }
        [0, 2].into_iter().all(|fd| {
            libc::close(fd);
            libc::open(c"/dev/null".as_ptr(), libc::O_RDWR) == fd
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::os::fd::AsFd as _;

    use super::*;

    const LONG: Duration = Duration::from_mins(10);

    fn shell(script: &CStr, limit: Duration, is_interrupted: bool) -> Vec<u8> {
        let (interrupt, mut other_end) = UnixStream::pair().unwrap();
        // SAFETY: the call takes no pointers, and lets a child inherit the descriptor.
        unsafe { libc::fcntl(other_end.as_raw_fd(), libc::F_SETFD, 0) };
        if is_interrupted {
            other_end.write_all(b"x").unwrap();
        }
        output_unseen(&[c"/bin/sh", c"-c", script], interrupt.as_fd(), limit)
    }

    #[test]
    #[cfg_attr(miri, ignore)]
    fn only_standard_output_is_returned() {
        assert_eq!(shell(c"echo missing >&2; date +%Z", LONG, false), b"UTC\n");
    }

    #[test]
    #[cfg_attr(miri, ignore)]
    fn command_inherits_nothing() {
        let script =
            c"test -z \"$HOME\" && test $(ls -l /proc/$$/fd | grep -c socket:) = 1 && echo";
        assert_eq!(shell(script, LONG, false), b"\n");
    }

    #[test]
    #[cfg_attr(miri, ignore)]
    fn limit_and_interrupt_kill_the_command() {
        assert_eq!(
            shell(c"exec sleep 600", Duration::from_millis(10), false),
            b""
        );
        assert_eq!(shell(c"exec sleep 600", LONG, true), b"");
    }
}
