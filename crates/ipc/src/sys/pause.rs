//! The waits of a client, which a thread can leave by exit, cancellation or `longjmp`.
//!
//! A C program may cancel a thread that waits for the daemon, or jump out of a signal handler. Rust
//! permits that only in frames that have no destructor to run. So a function that would block
//! instead returns a description of the wait, a [`Pause`] or an [`EventWait`]. The caller waits
//! after that function has released everything, and then calls the function again.
//!
//! The code that waits must therefore own nothing with a destructor, and must avoid functions of
//! the standard library that have cleanup code for unwinding.

use std::os::fd::{AsRawFd, BorrowedFd, RawFd};
use std::ptr;
use std::sync::atomic::AtomicU32;
use std::time::Duration;

// The libc crate declares these functions as never unwinding, but a signal handler or a
// cancellation may unwind out of them.
unsafe extern "C-unwind" {
    fn poll(fds: *mut libc::pollfd, count: libc::nfds_t, timeout_ms: libc::c_int) -> libc::c_int;
    fn syscall(number: libc::c_long, ...) -> libc::c_long;
    fn pthread_testcancel();
    fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> libc::c_int;
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Ready {
    pub(crate) readable: bool,
    pub(crate) writable: bool,
    /// The peer has closed the connection or its sending direction, or this process shut the socket
    /// down.
    pub(crate) hung_up: bool,
}

impl Ready {
    fn of(events: libc::c_short) -> Self {
        const END: libc::c_short = libc::POLLHUP | libc::POLLRDHUP | libc::POLLERR | libc::POLLNVAL;
        Self {
            readable: events & libc::POLLIN != 0,
            writable: events & libc::POLLOUT != 0,
            hung_up: events & END != 0,
        }
    }
}

/// The `poll` events for a wait until a socket has data or its peer hangs up.
pub(crate) const READ: i16 = libc::POLLIN | libc::POLLRDHUP;
/// The `poll` events for a wait until a socket's peer hangs up.
pub(crate) const END: i16 = libc::POLLRDHUP;
/// The `poll` events for a wait until a socket is writable.
pub(crate) const WRITE: i16 = libc::POLLOUT;

/// The timeout of a [brief](Pause::is_brief) wait. It exceeds a kernel tick, because a shorter
/// timeout would make the kernel reprogram the CPU's timer.
const BRIEF_TIMEOUT: Duration = Duration::from_millis(5);

/// Describes what a non-blocking call is waiting for. Pass the time with [`Pause::wait`], and then
/// repeat the call.
///
/// A `Pause` is plain data without references. Every wait has a time limit, so the wait also ends
/// if another thread closes the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pause {
    until: Until,
    limit: Duration,
    is_brief: bool,
}

/// The condition that ends a [`Pause`] before its time limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Until {
    /// The futex word at the address (the first field) differs from the value (the second field).
    /// Only the kernel reads the word, and reports an unmapped address as an error.
    Changed(usize, u32),
    /// The socket is writable, or the peer has closed it.
    Writable(RawFd),
    /// The socket is readable, or the peer has closed it.
    Readable(RawFd),
    /// Nothing but the time limit ends the wait.
    Elapsed,
}

impl Until {
    pub(crate) fn changed(word: &AtomicU32, value: u32) -> Self {
        Self::Changed(ptr::from_ref(word) as usize, value)
    }
}

impl Pause {
    pub(crate) fn new(until: Until, limit: Duration) -> Self {
        Self {
            until,
            limit,
            is_brief: false,
        }
    }

    /// Cuts the time limit to `BRIEF_TIMEOUT`, and marks the wait as [brief](Self::is_brief).
    pub(crate) fn brief(self) -> Self {
        Self {
            limit: self.limit.min(BRIEF_TIMEOUT),
            is_brief: true,
            ..self
        }
    }

    /// Returns whether the wait usually takes microseconds, and at most a few milliseconds of real
    /// time. A caller may keep signals blocked during such a wait.
    pub fn is_brief(self) -> bool {
        self.is_brief
    }

    /// Blocks until the awaited condition holds or the pause's time limit has passed, and can
    /// return earlier. A thread can leave this function by exit, cancellation or `longjmp`.
    pub fn wait(self) {
        let limit = Some(self.limit);
        match self.until {
            Until::Changed(address, value) => {
                let limit = libc::timespec {
                    tv_sec: self.limit.as_secs() as libc::time_t,
                    tv_nsec: self.limit.subsec_nanos().into(),
                };
                let word = address as *const u32;
                // SAFETY: the kernel checks the address, and `limit` outlives the call. The word is
                // shared between processes, hence no private flag. Unlike poll, the futex call is
                // not a cancellation point, hence `pthread_testcancel`.
                unsafe {
                    pthread_testcancel();
                    syscall(libc::SYS_futex, word, libc::FUTEX_WAIT, value, &limit);
                }
            }
            // The result is not needed, because the repeated call finds out what is ready.
            Until::Writable(fd) => _ = wait_descriptors([(fd, WRITE)], limit),
            Until::Readable(fd) => _ = wait_descriptors([(fd, READ)], limit),
            Until::Elapsed => _ = wait_descriptors([], limit),
        }
    }
}

/// The descriptors to poll for a connection's events. The value borrows nothing, so a thread can
/// abandon the wait.
#[derive(Clone, Copy, Debug)]
pub struct EventWait {
    /// The descriptor that is readable while an event is queued.
    event: RawFd,
    /// The connection's stream socket, which hangs up when the daemon ends. May equal `event`.
    setup: RawFd,
}

/// What `poll` has reported in a wait for events.
/// [`Connection::examine`](crate::Connection::examine) finds out from it whether an event is queued
/// or the daemon has ended.
#[derive(Clone, Copy, Debug)]
pub struct PollResult {
    pub(crate) ready: Ready,
    /// The errno of the system call; 0 for success.
    pub(crate) errno: i32,
}

impl PollResult {
    /// Returns whether the wait has ended only because its timeout expired or a signal arrived.
    pub fn is_nothing(&self) -> bool {
        !self.ready.readable && !self.ready.hung_up && self.errno == 0
    }
}

impl EventWait {
    pub(crate) fn new(event: BorrowedFd<'_>, setup: BorrowedFd<'_>) -> Self {
        Self {
            event: event.as_raw_fd(),
            setup: setup.as_raw_fd(),
        }
    }

    /// Packs the two descriptors to poll, for events and for the daemon's exit, into one nonzero
    /// number. A C library stores that number in an atomic, so that a function such as
    /// `cpg_dispatch` can wait for events without a reference to the connection.
    pub fn to_bits(self) -> u64 {
        // Descriptors are never negative, so the inverted value is never 0.
        !((self.event as u64) << 32 | self.setup as u64)
    }

    /// Reverses [`Self::to_bits`]. Returns `None` for 0, which stands for no wait.
    pub fn from_bits(bits: u64) -> Option<Self> {
        (bits != 0).then_some(Self {
            event: (!bits >> 32) as RawFd,
            setup: !bits as RawFd,
        })
    }

    /// Waits for an event or the end of the connection, at most for `limit`. A thread can leave
    /// this function by exit, cancellation or `longjmp`.
    pub fn wait(self, limit: Duration) -> PollResult {
        let limit = Some(limit);
        let result = if self.event == self.setup {
            wait_descriptors([(self.event, READ)], limit).map(|[event]| [event; 2])
        } else {
            wait_descriptors([(self.event, READ), (self.setup, END)], limit)
        };
        // After an error nothing counts as ready, and `errno` reports the error.
        let [mut ready, setup] = result.unwrap_or_default();
        ready.hung_up |= setup.hung_up;
        let errno = result.err().unwrap_or(0);
        PollResult { ready, errno }
    }
}

/// Sleeps for `time` by [`poll_nothing`]. `hint` tells the preload library what the sleep is for.
/// Continues after a signal, but not after another error. A thread can leave this function by exit,
/// cancellation or `longjmp`.
pub(crate) fn sleep(time: Duration, hint: usize) {
    let end = now().saturating_add(time);
    let mut left = time;
    while !left.is_zero() {
        // `poll` takes milliseconds. Round up, so that the last fraction is no busy loop.
        let ms = i32::try_from(left.as_nanos().div_ceil(1_000_000)).unwrap_or(i32::MAX);
        // SAFETY: the address of errno is valid in this thread.
        if poll_nothing(hint, ms) < 0 && unsafe { *libc::__errno_location() } != libc::EINTR {
            return;
        }
        left = end.saturating_sub(now());
    }
}

/// Calls `poll` with `hint` as the address of an empty array, which the kernel ignores and the
/// preload library reads. Sleeps for `timeout_ms`, and returns the result of `poll`.
pub(crate) fn poll_nothing(hint: usize, timeout_ms: i32) -> i32 {
    // SAFETY: the count is 0, so nothing is read at the address.
    unsafe { poll(ptr::without_provenance_mut(hint), 0, timeout_ms) }
}

/// Returns the monotonic time. Avoids `Instant::now`, during which a thread that exits in a signal
/// handler would abort the process.
fn now() -> Duration {
    let mut time = libc::timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    // SAFETY: `time` is writable.
    unsafe { clock_gettime(libc::CLOCK_MONOTONIC, &mut time) };
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

/// Waits until a descriptor is ready or the timeout expires. Fails with an errno; a signal ends the
/// wait early with nothing ready.
#[inline]
pub(super) fn wait_descriptors<const N: usize>(
    fds: [(RawFd, i16); N],
    limit: Option<Duration>,
) -> Result<[Ready; N], i32> {
    // Loops replace `array::map`, which has an exception table: a thread that exited inside `map`
    // would abort the process.
    let mut set = [libc::pollfd {
        fd: -1,
        events: 0,
        revents: 0,
    }; N];
    for index in 0..N {
        (set[index].fd, set[index].events) = fds[index];
    }
    // Rounded up, so that a limit of 0.3 ms does not become a busy loop.
    let ms = limit.map_or(-1, |limit| {
        i32::try_from(limit.as_nanos().div_ceil(1_000_000)).unwrap_or(i32::MAX)
    });
    // SAFETY: `set` is an array of N initialized pollfd that outlives the call.
    if unsafe { poll(set.as_mut_ptr(), N as libc::nfds_t, ms) } < 0 {
        // SAFETY: the address of errno is valid in this thread.
        let errno = unsafe { *libc::__errno_location() };
        if errno != libc::EINTR {
            return Err(errno);
        }
        return Ok([Ready::default(); N]);
    }
    let mut ready = [Ready::default(); N];
    for index in 0..N {
        ready[index] = Ready::of(set[index].revents);
    }
    Ok(ready)
}
