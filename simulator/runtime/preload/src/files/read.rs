//! `read` and `readv`, for the descriptors whose data or timeout this library changes, and in turns.

use libc::{c_int, c_void, iovec, size_t, ssize_t};
use quorate_preload_protocol::NEVER;
use quorate_preload_protocol::waits::WaitKind;

use crate::randomness::random;
use crate::scheduling::turns;
use crate::scheduling::wait::{Wait, kernel_poll, readable};
use crate::support::fd::status;
use crate::sockets::socket_timeouts::{Direction, option, transfer_parts};
use crate::support::cleanup::without_cancellation;
use crate::support::errno::{errno, fail, set_errno};
use crate::support::interpose::interpose;
use crate::time::busy_wait;
use crate::time::clock::timespec_of;
use crate::timers::{overruns, timerfd};
use crate::waits::unannounced;

/// `/dev/fuse`. If the threads of a daemon waited for it in the kernel, they would take requests out of turn.
const FUSE: libc::dev_t = libc::makedev(10, 229);

/// In turns, waits until a descriptor is readable, and then makes the call by `original`. `None` if there is no need to wait.
///
/// `attempt` makes the call without blocking. A descriptor that does not poll as readable may have a result nevertheless, as a
/// FIFO without a writer does.
pub(crate) fn await_input(
    call: &'static str,
    fd: c_int,
    attempt: impl FnOnce() -> Option<ssize_t>,
    original: impl Fn(c_int) -> ssize_t,
) -> Option<ssize_t> {
    let (clock, reason) = (turns::regain()?, errno());
    let file = status(fd);
    let is_device = file.st_mode & libc::S_IFMT == libc::S_IFCHR;
    if is_device && file.st_rdev == FUSE {
        // The last reply has woken a client, whose next request may or may not have arrived until this turn is over.
        turns::ask(WaitKind::Turn, call);
    }
    let is_readable = |fd| kernel_poll(&mut [readable(fd)], Some(timespec_of(0)), None) != 0;
    if is_readable(fd) {
        return None;
    }
    // SAFETY: no pointers.
    if unsafe { libc::fcntl(fd, libc::F_GETFL) } & libc::O_NONBLOCK != 0 {
        busy_wait::count(clock);
        return None;
    }
    // Terminals and inherited sockets may have a timeout of their own.
    let timeout = option(fd, libc::SO_RCVTIMEO, [0_i64; 2]);
    if (is_device && file.st_rdev != FUSE) || timeout != [0; 2] {
        return None;
    }
    attempt().or_else(|| {
        set_errno(reason);
        let wait = Wait::new(clock, WaitKind::Polling, call, NEVER).restarting();
        let finish = |fd| is_readable(fd).then(|| unannounced::call(|| original(fd)));
        let result = wait.until_ready(readable(fd), finish);
        Some(result.unwrap_or_else(|error| fail(error) as ssize_t))
    })
}

/// Reads by `original`, in turns only when there is something to read.
fn read_by(fd: c_int, original: impl Fn(c_int) -> ssize_t) -> ssize_t {
    // SAFETY: no pointers. No other thread runs, which could notice the flag.
    let attempt = || unsafe {
        let flags = libc::fcntl(fd, libc::F_GETFL);
        libc::fcntl(fd, libc::F_SETFL, flags | libc::O_NONBLOCK);
        let (size, reason) = (without_cancellation(|| original(fd)), errno());
        libc::fcntl(fd, libc::F_SETFL, flags);
        set_errno(reason);
        (size >= 0 || reason != libc::EAGAIN).then_some(size)
    };
    await_input("read", fd, attempt, &original)
        .unwrap_or_else(|| unannounced::call(|| original(fd)))
}

/// Changes the bytes that a call has read into a buffer, and returns its result.
///
/// # Safety
///
/// The buffer is valid.
unsafe fn after_read(fd: c_int, buffer: iovec, result: ssize_t) -> ssize_t {
    let Ok(size @ 1..) = usize::try_from(result).map(|size| size.min(buffer.iov_len)) else {
        return result;
    };
    // SAFETY: the buffer has at least this size.
    unsafe {
        if size == size_of::<u64>() && !timerfd::after_read(fd, buffer.iov_base) {
            return fail(libc::ECANCELED) as ssize_t;
        }
        // A device of random numbers fills the buffer.
        if size == buffer.iov_len {
            random::after_read(fd, buffer.iov_base, size);
        }
        overruns::after_read(fd, buffer.iov_base, size);
    }
    result
}

interpose! {
    missing fail(libc::ENOSYS);

    fn read(fd: c_int, buffer: *mut c_void, size: size_t) -> ssize_t {
        let (original, part) = (read::original()?, iovec { iov_base: buffer, iov_len: size });
        // SAFETY: the caller's own arguments.
        unsafe {
            let timed = (size > 0).then(|| transfer_parts(Direction::Receive, fd, &part, 1)).flatten();
            Some(timed.unwrap_or_else(|| after_read(fd, part, read_by(fd, |fd| original(fd, buffer, size)))))
        }
    }

    /// `read` in programs compiled with `_FORTIFY_SOURCE`.
    ///
    fn __read_chk(fd: c_int, buffer: *mut c_void, size: size_t, capacity: size_t) -> ssize_t {
        // SAFETY: the caller's own arguments.
        (size <= capacity).then(|| unsafe { read(fd, buffer, size) })
    }

    fn readv(fd: c_int, parts: *const iovec, count: c_int) -> ssize_t {
        let original = readv::original()?;
        // SAFETY: the caller's own arguments; there is a first part if bytes were read.
        unsafe {
            transfer_parts(Direction::Receive, fd, parts, count).or_else(|| match read_by(fd, |fd| original(fd, parts, count)) {
                result @ 1.. => Some(after_read(fd, *parts, result)),
                result => Some(result),
            })
        }
    }
}
