//! Detects threads that wait with a timeout in real time.
//!
//! The preload library makes no system call with a timeout, apart from short ones. So a thread in
//! such a call belongs to a program without the library, or is in a function that the library does
//! not interpose.
//!
//! The source is a blocked thread's file `syscall` in `/proc`. It has the number of the system
//! call, its six arguments, the stack pointer and the program counter. On x86-64, this is a `poll`
//! (7) of one descriptor with a timeout of 1000 ms (0x3e8):
//!
//! ```text
//! 7 0x7ffc5a10 0x1 0x3e8 0x0 0x0 0x0 0x7ffc59f8 0x7f31c4d7
//! ```

use std::fs;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};

use rustix::net::sockopt::{self, socket_timeout};
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};
use rustix::termios::{LocalModes, SpecialCodeIndex, tcgetattr};

use crate::process::has_signal;

#[derive(Clone, Copy)]
enum Timeout {
    /// The timeout is an `int` of milliseconds, and a negative value means no timeout.
    Milliseconds,
    /// The timeout is passed by pointer, and null means no timeout.
    Pointer,
    /// The system call's arguments do not show whether it has a timeout. This applies to io_uring,
    /// where any of the requests that a thread waits for may be a timeout.
    Hidden,
}

use Timeout::{Hidden, Milliseconds, Pointer};

/// The number of the system call `futex_wait`, which the crate `libc` lacks.
const SYS_FUTEX_WAIT: i64 = 455;
#[cfg(not(target_arch = "aarch64"))]
const SYS_SENDFILE: i64 = libc::SYS_sendfile;
#[cfg(target_arch = "aarch64")]
const SYS_SENDFILE: i64 = 71;
const SYS_IO_PGETEVENTS: i64 = if cfg!(target_arch = "x86_64") {
    333
} else if cfg!(target_arch = "powerpc64") {
    388
} else if cfg!(target_arch = "s390x") {
    382
} else {
    292
};

/// The system calls that take a timeout: number, name, index of the timeout argument, and its form.
const CALLS: &[(i64, &str, usize, Timeout)] = &[
    (libc::SYS_nanosleep, "nanosleep", 0, Pointer),
    (libc::SYS_clock_nanosleep, "clock_nanosleep", 2, Pointer),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_poll, "poll", 2, Milliseconds),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_select, "select", 4, Pointer),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_epoll_wait, "epoll_wait", 3, Milliseconds),
    (libc::SYS_ppoll, "ppoll", 2, Pointer),
    (libc::SYS_pselect6, "pselect", 4, Pointer),
    (libc::SYS_epoll_pwait, "epoll_pwait", 3, Milliseconds),
    (libc::SYS_epoll_pwait2, "epoll_pwait2", 3, Pointer),
    (libc::SYS_rt_sigtimedwait, "sigtimedwait", 2, Pointer),
    (libc::SYS_futex, "futex", 3, Pointer),
    (libc::SYS_futex_waitv, "futex_waitv", 3, Pointer),
    // On PowerPC and s390x, `semtimedop` is an operation of `ipc()`, which is not recognised.
    #[cfg(not(any(target_arch = "powerpc64", target_arch = "s390x")))]
    (libc::SYS_semtimedop, "semtimedop", 3, Pointer),
    (libc::SYS_mq_timedreceive, "mq_timedreceive", 4, Pointer),
    (libc::SYS_mq_timedsend, "mq_timedsend", 4, Pointer),
    (libc::SYS_io_getevents, "io_getevents", 4, Pointer),
    (SYS_IO_PGETEVENTS, "io_pgetevents", 4, Pointer),
    (SYS_FUTEX_WAIT, "futex_wait", 4, Pointer),
    (libc::SYS_io_uring_enter, "io_uring_enter", 0, Hidden),
];

/// System calls whose first argument is a descriptor, which may be a socket or a terminal with a
/// timeout.
const SOCKET_CALLS: &[(i64, &str, sockopt::Timeout)] = &[
    (libc::SYS_read, "read", sockopt::Timeout::Recv),
    (libc::SYS_readv, "readv", sockopt::Timeout::Recv),
    (libc::SYS_preadv2, "preadv2", sockopt::Timeout::Recv),
    (libc::SYS_splice, "splice", sockopt::Timeout::Recv),
    (libc::SYS_recvmmsg, "recvmmsg", sockopt::Timeout::Recv),
    (libc::SYS_recvfrom, "recv", sockopt::Timeout::Recv),
    (libc::SYS_recvmsg, "recvmsg", sockopt::Timeout::Recv),
    #[cfg(not(target_arch = "s390x"))]
    (libc::SYS_accept, "accept", sockopt::Timeout::Recv),
    (libc::SYS_accept4, "accept", sockopt::Timeout::Recv),
    (libc::SYS_write, "write", sockopt::Timeout::Send),
    (libc::SYS_writev, "writev", sockopt::Timeout::Send),
    (libc::SYS_pwritev2, "pwritev2", sockopt::Timeout::Send),
    (SYS_SENDFILE, "sendfile", sockopt::Timeout::Send),
    (libc::SYS_sendmmsg, "sendmmsg", sockopt::Timeout::Send),
    (libc::SYS_sendto, "send", sockopt::Timeout::Send),
    (libc::SYS_sendmsg, "sendmsg", sockopt::Timeout::Send),
    (libc::SYS_connect, "connect", sockopt::Timeout::Send),
];

/// Returns the name of the system call in which a thread is blocked, if the call has a timeout.
/// `syscall` is the text of the thread's file `syscall` in `/proc`.
pub(crate) fn timed_call(process: u32, syscall: &str) -> Option<&'static str> {
    let mut words = syscall.split_whitespace();
    let number: i64 = words.next()?.parse().ok()?;
    if let Some((_, name, timeout)) = SOCKET_CALLS.iter().find(|call| call.0 == number) {
        let descriptor = parse_descriptor(words.next()?)?;
        return has_timeout(process, descriptor, *timeout).then_some(name);
    }
    let (_, name, position, timeout) = CALLS.iter().find(|call| call.0 == number)?;
    let argument = words.nth(*position)?.strip_prefix("0x")?;
    let argument = u64::from_str_radix(argument, 16).ok()?;
    let is_timed = match timeout {
        Milliseconds => argument as i32 > 0,
        Pointer => argument != 0,
        Hidden => true,
    };
    is_timed.then_some(name)
}

/// Returns whether a thread is a sanitizer's background thread, which manages memory and does
/// nothing for the program. Such a thread blocks all signals, and sleeps for 100 ms at a time in
/// the system call `nanosleep`, which the C library does not use.
pub(crate) fn is_sanitizer_thread(process: u32, thread: u32, syscall: &str) -> bool {
    let is_blocked = |signal: i32| has_signal(process, thread, "SigBlk", signal as u32);
    // These rarely used signals stand for all signals.
    let signals = [libc::SIGPROF, libc::SIGURG, libc::SIGWINCH];
    number_of(syscall) == Some(libc::SYS_nanosleep)
        && thread != process
        && signals.into_iter().all(is_blocked)
        && read_sleep_time(process, syscall) == Some((0, 100_000_000))
}

/// Reads from a process's memory the seconds and nanoseconds that it has passed to `nanosleep`.
fn read_sleep_time(process: u32, syscall: &str) -> Option<(u64, u64)> {
    let first_argument = syscall.split_whitespace().nth(1)?.strip_prefix("0x")?;
    let memory = fs::File::open(format!("/proc/{process}/mem")).ok()?;
    let address = u64::from_str_radix(first_argument, 16).ok()?;
    let mut timespec = [0; 16];
    memory.read_exact_at(&mut timespec, address).ok()?;
    let seconds = u64::from_ne_bytes(*timespec.first_chunk()?);
    let nanoseconds = u64::from_ne_bytes(*timespec.last_chunk()?);
    Some((seconds, nanoseconds))
}

/// The numbers and names of system calls without a timeout in which threads often block.
const UNTIMED_CALLS: &[(i64, &str)] = &[
    (libc::SYS_wait4, "waitpid"),
    (libc::SYS_waitid, "waitid"),
    (libc::SYS_rt_sigsuspend, "sigsuspend"),
    (libc::SYS_openat, "open"),
    (libc::SYS_flock, "flock"),
    (libc::SYS_fcntl, "fcntl"),
    (libc::SYS_fsync, "fsync"),
    (libc::SYS_fdatasync, "fdatasync"),
    #[cfg(target_arch = "x86_64")]
    (libc::SYS_pause, "pause"),
];

fn number_of(syscall: &str) -> Option<i64> {
    syscall.split_whitespace().next()?.parse().ok()
}

/// Returns the name of the system call in the text of `/proc/PID/syscall`, if the call is a common
/// one.
pub(crate) fn call_name(syscall: &str) -> Option<&'static str> {
    let wanted = number_of(syscall)?;
    let timed = CALLS.iter().map(|&(number, name, ..)| (number, name));
    let on_sockets = SOCKET_CALLS.iter().map(|&(number, name, _)| (number, name));
    let mut all = timed.chain(on_sockets).chain(UNTIMED_CALLS.iter().copied());
    all.find_map(|(number, name)| (number == wanted).then_some(name))
}

/// Returns whether the text of `/proc/PID/syscall` shows `vfork` or `clone`. A thread that blocks
/// there for long is waiting for its child.
pub(crate) fn is_vfork(syscall: &str) -> bool {
    match number_of(syscall) {
        #[cfg(not(target_arch = "aarch64"))]
        Some(libc::SYS_vfork) => true,
        number => matches!(number, Some(libc::SYS_clone | libc::SYS_clone3)),
    }
}

/// Returns whether a thread is writing to the simulator's standard output or error, whose reader,
/// such as a pager, runs in real time.
pub(crate) fn awaits_reader(process: u32, syscall: &str) -> bool {
    let Some(libc::SYS_write | libc::SYS_writev) = number_of(syscall) else {
        return false;
    };
    let first_argument = syscall.split_whitespace().nth(1);
    let Some(descriptor) = first_argument.and_then(parse_descriptor) else {
        return false;
    };
    let file_id = |path: String| fs::metadata(path).ok().map(|it| (it.dev(), it.ino()));
    let written = file_id(format!("/proc/{process}/fd/{descriptor}"));
    let mut outputs = [libc::STDOUT_FILENO, libc::STDERR_FILENO].into_iter();
    written.is_some() && outputs.any(|own| file_id(format!("/proc/self/fd/{own}")) == written)
}

fn parse_descriptor(argument: &str) -> Option<i32> {
    i32::from_str_radix(argument.strip_prefix("0x")?, 16).ok()
}

/// Returns whether a process's descriptor is a socket or a terminal with a timeout.
fn has_timeout(process: u32, descriptor: i32, timeout: sockopt::Timeout) -> bool {
    let link = fs::read_link(format!("/proc/{process}/fd/{descriptor}"));
    let kind = link.unwrap_or_default();
    let kind = kind.to_string_lossy();
    let copy = || copy_of(process, descriptor);
    if kind.starts_with("socket:") {
        return copy().is_some_and(|socket| matches!(socket_timeout(socket, timeout), Ok(Some(_))));
    }
    let is_terminal = ["/dev/pts/", "/dev/tty", "/dev/console"]
        .iter()
        .any(|start| kind.starts_with(start));
    is_terminal && timeout == sockopt::Timeout::Recv && copy().is_some_and(has_read_timeout)
}

/// Returns whether a descriptor is a terminal on which `read` times out without input (`VTIME`).
fn has_read_timeout(terminal: OwnedFd) -> bool {
    tcgetattr(terminal).is_ok_and(|settings| {
        !settings.local_modes.contains(LocalModes::ICANON)
            && settings.special_codes[SpecialCodeIndex::VTIME] > 0
            && settings.special_codes[SpecialCodeIndex::VMIN] == 0
    })
}

/// Duplicates another process's descriptor into the simulator, with `pidfd_getfd`.
fn copy_of(process: u32, descriptor: i32) -> Option<OwnedFd> {
    let process = pidfd_open(Pid::from_raw(process as i32)?, PidfdFlags::empty()).ok()?;
    pidfd_getfd(process, descriptor, PidfdGetfdFlags::empty()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timed_call_requires_a_timeout() {
        let sleep = format!(
            "{} 0x0 0x0 0x7ffe 0x0 0x0 0x0 0x1 0x2",
            libc::SYS_clock_nanosleep
        );
        assert_eq!(timed_call(0, &sleep), Some("clock_nanosleep"));
        let endless = format!(
            "{} 0x5 0x7ffe 0x20 0xffffffff 0x0 0x8 0x1 0x2",
            libc::SYS_epoll_pwait
        );
        assert_eq!(timed_call(0, &endless), None);
        let poll = format!("{} 0x0 0x0 0x0 0x0 0x0 0x0 0x1 0x2", libc::SYS_ppoll);
        assert_eq!(timed_call(0, &poll), None);
        assert_eq!(timed_call(0, "running\n"), None);
        assert_eq!(timed_call(0, "-1 0x7ffe 0x0\n"), None);
    }
}
