//! Interposes `read`, `readv` and `eventfd_read`.
//!
//! With a seeded schedule, a read must not take data outside its thread's turn, so the thread first
//! waits until its descriptor is readable. These functions also apply a socket's timeout in virtual
//! time, and adjust the data from timerfds, signalfds and `/dev/urandom`.
//!
//! `original` is a closure that makes the program's call on a given descriptor. That may be a
//! duplicate, if another thread has closed the program's descriptor during the wait.

use libc::{c_int, c_void, iovec, size_t, ssize_t};
use quorate_preload_protocol::NEVER;
use quorate_preload_protocol::waits::WaitKind;

use crate::randomness::random;
use crate::scheduling::turns;
use crate::scheduling::wait::{Wait, kernel_poll, readable};
use crate::sockets::own_network::explain;
use crate::sockets::socket_timeouts::{Direction::Receive, option, transfer_parts};
use crate::support::cleanup::without_cancellation;
use crate::support::errno::{errno, fail, set_errno};
use crate::support::fd::status;
use crate::support::interpose::interpose;
use crate::time::busy_wait;
use crate::time::clock::timespec_of;
use crate::timers::{overruns, timerfd};
use crate::waits::unannounced;

/// The device number of `/dev/fuse`. Unlike for other devices, this library waits for input itself
/// before a read. If a FUSE daemon's threads blocked in the kernel, they would take requests out of
/// turn.
const FUSE: libc::dev_t = libc::makedev(10, 229);

/// With a seeded schedule, waits until `fd` is readable, and then calls `original`. Returns `None`
/// if there is no need to wait here, so that the caller makes the call itself.
///
/// `attempt` makes the call without blocking, and is tried before the wait. A descriptor that does
/// not poll as readable may still have a result, as a FIFO without a writer does.
pub(crate) fn await_input(
    call: &'static str,
    fd: c_int,
    attempt: impl FnOnce() -> Option<ssize_t>,
    original: impl Fn(c_int) -> ssize_t,
) -> Option<ssize_t> {
    let (clock, reason) = (turns::regain()?, errno());
    let file = status(fd);
    if turns::is_sharing() && file.st_mode & libc::S_IFMT == libc::S_IFIFO {
        return None;
    }
    let is_device = file.st_mode & libc::S_IFMT == libc::S_IFCHR;
    if is_device && file.st_rdev == FUSE {
        // The daemon's last reply has woken a client. Until this turn is over, it is a matter of
        // chance whether the client's next request has arrived.
        turns::ask(WaitKind::Turn, call);
    }
    let is_readable = |fd| kernel_poll(&mut [readable(fd)], Some(timespec_of(0)), None) != 0;
    if is_readable(fd) {
        return None;
    }
    // A non-blocking read fails at once, but may be part of a loop that spins.
    // SAFETY: `F_GETFL` takes no pointers.
    if unsafe { libc::fcntl(fd, libc::F_GETFL) } & libc::O_NONBLOCK != 0 {
        busy_wait::count(clock);
        return None;
    }
    // Terminals and inherited sockets may have a timeout of their own.
    let timeout = option(fd, libc::SO_RCVTIMEO, [0_i64; 2]);
    if (is_device && file.st_rdev != FUSE) || timeout != [0; 2] {
        return None;
    }
    // Wait until the descriptor is readable, and only then read.
    attempt().or_else(|| {
        set_errno(reason);
        let wait = Wait::new(clock, WaitKind::Polling, call, NEVER).restarting();
        let finish = |fd| is_readable(fd).then(|| unannounced::call(|| original(fd)));
        let result = wait.until_ready(readable(fd), finish);
        Some(result.unwrap_or_else(|error| fail(error) as ssize_t))
    })
}

/// Reads by calling `original`. With a seeded schedule, first waits until there is something to
/// read.
fn read_in_turn(fd: c_int, original: impl Fn(c_int) -> ssize_t) -> ssize_t {
    // Try the read once without blocking, by setting `O_NONBLOCK` for its duration.
    // SAFETY: `F_GETFL` and `F_SETFL` take no pointers. No other thread runs during this turn, so
    // none can notice the temporary flag.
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

/// Puts simulated values into the bytes that a read has left in `buffer`: missed expirations for a
/// timerfd or signalfd, and repeatable random bytes for `/dev/random` or `/dev/urandom`. Returns
/// `result`, the result of the read, or fails with `ECANCELED` for a cancelled timerfd.
///
/// # Safety
///
/// `buffer` must describe writable memory.
unsafe fn after_read(fd: c_int, buffer: iovec, result: ssize_t) -> ssize_t {
    // An error or an empty read needs no adjustment. `readv` may have read beyond its first buffer.
    let Ok(size @ 1..) = usize::try_from(result).map(|size| size.min(buffer.iov_len)) else {
        return result;
    };
    // SAFETY: `size` is at most `buffer.iov_len`, and the caller guarantees that many bytes.
    unsafe {
        // A timerfd returns one `u64`. `timerfd::after_read` corrects it, and returns false for a
        // cancelled timer.
        if size == size_of::<u64>() && !timerfd::after_read(fd, buffer.iov_base) {
            return fail(libc::ECANCELED) as ssize_t;
        }
        // A device of random numbers always fills the buffer, so other reads need no check.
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
        let original = read::original()?;
        let part = iovec { iov_base: buffer, iov_len: size };
        // SAFETY: the program passes a writable buffer of `size` bytes, as read(2) requires.
        unsafe {
            // `timed` is the result if `fd` is a socket with a timeout.
            let timed = if size > 0 { transfer_parts(Receive, fd, &part, 1) } else { None };
            timed.or_else(|| {
                let result = read_in_turn(fd, |fd| original(fd, buffer, size));
                Some(after_read(fd, part, result))
            })
        }
    } => |result| explain(fd, result);

    /// Replaces `read` in programs that are compiled with `_FORTIFY_SOURCE`.
    ///
    fn __read_chk(fd: c_int, buffer: *mut c_void, size: size_t, capacity: size_t) -> ssize_t {
        // SAFETY: the program's arguments are valid for `read`, and are passed on unchanged.
        (size <= capacity).then(|| unsafe { read(fd, buffer, size) })
    }

    fn eventfd_read(fd: c_int, value: *mut u64) -> c_int {
        turns::clock()?;
        // SAFETY: the program passes a writable `eventfd_t`.
        let size = unsafe { read(fd, value.cast(), size_of::<u64>()) };
        Some(if size == size_of::<u64>() as ssize_t { 0 } else { -1 })
    }

    fn readv(fd: c_int, parts: *const iovec, count: c_int) -> ssize_t {
        let original = readv::original()?;
        // SAFETY: the program passes `count` valid parts, as readv(2) requires. There is a first
        // part if any bytes were read.
        unsafe {
            // `transfer_parts` handles a socket with a timeout.
            transfer_parts(Receive, fd, parts, count).or_else(|| {
                let result = read_in_turn(fd, |fd| original(fd, parts, count));
                Some(if result > 0 { after_read(fd, *parts, result) } else { result })
            })
        }
    } => |result| explain(fd, result);
}
