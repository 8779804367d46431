//! Blocks until a deadline in virtual time.

use std::ffi::c_void;
use std::sync::atomic::{AtomicU32, Ordering};

use libc::{c_int, pollfd, sigset_t};
use quorate_clock::{NEVER, Request, RequestKind, SLICE_NS, SOCKET, slice_ns};

use crate::cleanup::{with_cleanup, without_cancellation};
use crate::clock::{Clock, Epoch, nanoseconds, nanoseconds_at, real_now, timespec_of};
use crate::errno::{errno, fail};
use crate::poll::ppoll;
use crate::{broker, node_socket};

/// The number of successive waits that ended within [`SLICE_NS`].
static SHORT_WAITS: AtomicU32 = AtomicU32::new(0);

/// After this number of short waits, the next one is expected to be short as well.
const USUAL: u32 = 20;

/// The first slice of a wait that is expected to be short. Must be too short to count as a wait in real time.
const FIRST_SLICE_NS: u64 = 8_000_000;

/// The interval in real nanoseconds at which a thread polls for the end of a batch, and how often: the simulation may
/// have been killed in it.
const BATCH_POLL_NS: u64 = 10_000;
const BATCH_POLLS: u32 = 100_000;

/// A connection to the simulation, on which a byte arrives at the deadline.
#[derive(Clone, Copy)]
pub(crate) struct Registration(c_int);

impl Registration {
    /// The descriptor, readable from the deadline on.
    pub(crate) fn fd(self) -> c_int {
        self.0
    }

    /// Whether the wait is over: the deadline has been reached or the simulation has ended, which
    /// `clock` then knows.
    pub(crate) fn is_over(self, clock: Clock) -> bool {
        let mut byte = 0_u8;
        let flags = libc::MSG_DONTWAIT;
        // SAFETY: the buffer is a local variable of this size.
        let received = without_cancellation(|| unsafe {
            libc::recv(self.0, std::ptr::from_mut(&mut byte).cast(), 1, flags)
        });
        let over = received >= 0 || errno() != libc::EAGAIN;
        if over && received != 1 {
            clock.end_simulation();
        }
        over
    }
}

/// Registers a deadline with the simulation and calls `wait`. `None` if that fails: the caller then waits in
/// real time.
pub(crate) fn register<R>(
    clock: Clock,
    kind: RequestKind,
    deadline: u64,
    wait: impl FnOnce(Registration) -> R,
) -> Option<R> {
    let socket = new_socket(clock)?;
    with_cleanup(close, socket as usize as *mut c_void, || {
        let request = request(kind, deadline);
        (connect(clock, socket) && send(socket, request)).then(|| wait(Registration(socket)))
    })
}

/// A request of the calling thread.
fn request(kind: RequestKind, deadline: u64) -> Request {
    Request {
        kind,
        // SAFETY: no arguments.
        thread: unsafe { libc::gettid() } as u32,
        deadline,
    }
}

/// Creates a socket for [`connect`] unless the simulation has ended.
pub(crate) fn new_socket(clock: Clock) -> Option<c_int> {
    if clock.has_ended() {
        return None;
    }
    let kind = libc::SOCK_SEQPACKET | libc::SOCK_CLOEXEC;
    // SAFETY: no pointers.
    let socket = unsafe { libc::socket(libc::AF_UNIX, kind, 0) };
    (socket >= 0).then_some(socket)
}

/// Connects to the simulation.
pub(crate) fn connect(clock: Clock, socket: c_int) -> bool {
    let Some(dir) = crate::environment::run_dir() else {
        return false;
    };
    let connect = || node_socket::connect(socket, dir, true, SOCKET.as_bytes()) >= 0;
    let connected = without_cancellation(|| connect() || broker::connect(socket));
    if !connected && errno() == libc::ECONNREFUSED {
        clock.end_simulation();
    }
    connected
}

/// Sends a request.
fn send(socket: c_int, request: Request) -> bool {
    let bytes = request.to_bytes();
    let flags = libc::MSG_NOSIGNAL;
    // SAFETY: the buffer is a local variable of this size.
    let sent = without_cancellation(|| unsafe {
        libc::send(socket, bytes.as_ptr().cast(), bytes.len(), flags)
    });
    sent == bytes.len() as isize
}

/// Ends a registration. Copies of the descriptor in forked children must not prolong it.
extern "C-unwind" fn close(socket: *mut c_void) {
    let socket = socket as usize as c_int;
    let reason = errno();
    // SAFETY: the descriptor belongs to the registration.
    unsafe { libc::shutdown(socket, libc::SHUT_RDWR) };
    crate::errno::set_errno(reason);
    node_socket::close(socket);
}

/// Blocks until a deadline, or a signal: returns 0 or `EINTR`.
pub(crate) fn sleep_until(clock: Clock, deadline: u64) -> c_int {
    while clock.now() < deadline {
        let wait = |registration: Registration| {
            let fds = &mut [readable(registration.fd())];
            let woken = poll_real(fds, None, None);
            if woken >= 0 {
                registration.is_over(clock);
            }
            woken
        };
        let woken = register(clock, RequestKind::Wait, deadline, wait);
        let woken = woken.unwrap_or_else(|| {
            let result = poll_real(&mut [], Some(clock.until(deadline)), None);
            // Time may pass more slowly than in reality.
            if result == 0 { 1 } else { result }
        });
        if woken < 0 {
            return errno();
        }
    }
    0
}

/// Blocks until a descriptor is readable, the deadline, or a signal. Returns as `ppoll` does.
pub(crate) fn wait_readable(
    clock: Clock,
    fd: c_int,
    deadline: u64,
    mask: Option<&sigset_t>,
) -> c_int {
    if deadline == NEVER {
        return whole_batch(clock, || poll_real(&mut [readable(fd)], None, mask));
    }
    let wait = |registration: Registration| {
        let fds = &mut [readable(fd), readable(registration.fd())];
        let ready = whole_batch(clock, || poll_real(fds, None, mask));
        if ready > 0 && fds[1].revents != 0 {
            registration.is_over(clock);
        }
        ready
    };
    register(clock, RequestKind::Wait, deadline, wait)
        .unwrap_or_else(|| poll_real(&mut [readable(fd)], Some(clock.until(deadline)), mask))
}

/// Calls `wait`, which returns as `ppoll` does. If the first of several events that are to arrive together has ended it,
/// calls it again once the simulation has sent all of them.
pub(crate) fn whole_batch(clock: Clock, mut wait: impl FnMut() -> c_int) -> c_int {
    let before = clock.batches();
    let ready = wait();
    if ready <= 0 || clock.batches() == before {
        return ready;
    }
    for _ in (0..BATCH_POLLS).take_while(|_| clock.batches() % 2 == 1) {
        let pause = Some(timespec_of(BATCH_POLL_NS));
        poll_real(&mut [], pause, None);
    }
    wait()
}

/// A descriptor to poll for input.
pub(crate) fn readable(fd: c_int) -> pollfd {
    pollfd {
        fd,
        events: libc::POLLIN,
        revents: 0,
    }
}

/// The original `ppoll`.
pub(crate) fn poll_real(
    fds: &mut [pollfd],
    timeout: Option<libc::timespec>,
    mask: Option<&sigset_t>,
) -> c_int {
    let mask = mask.map_or(std::ptr::null(), std::ptr::from_ref);
    // SAFETY: pointer and length describe `fds`, and the mask is null or a reference.
    unsafe { poll_real_raw(fds.as_mut_ptr(), fds.len(), timeout, mask) }
}

/// The original `ppoll`, for a program's arguments.
///
/// # Safety
///
/// As for `ppoll`: the kernel writes to `count` entries of `fds`, and reads `mask` unless it is null.
pub(crate) unsafe fn poll_real_raw(
    fds: *mut pollfd,
    count: usize,
    timeout: Option<libc::timespec>,
    mask: *const sigset_t,
) -> c_int {
    let Some(ppoll) = ppoll::original() else {
        return fail(libc::ENOSYS);
    };
    let timeout = timeout
        .as_ref()
        .map_or(std::ptr::null(), std::ptr::from_ref);
    // SAFETY: by this function's contract.
    unsafe { ppoll(fds, count as libc::nfds_t, timeout, mask) }
}

/// The real time until an absolute one, for functions that [`wait_in_slices`] and take a relative time.
pub(crate) fn time_until(epoch: Epoch, until: &libc::timespec) -> libc::timespec {
    let until = nanoseconds(until).unwrap_or(0);
    timespec_of(until.saturating_sub(real_now(epoch.real_clock())))
}

/// Waits by a function that takes an absolute time of a system clock, and that cannot wait for a descriptor as
/// well. `attempt` returns an error code, `ETIMEDOUT` at that time.
///
/// It is called repeatedly with a short real timeout, a slice. Most of these waits, such as those for a reply of
/// corosync, end within the first slice, and are not registered with the simulation. If that is usual in this process,
/// the first slice is longer: the kernel programs the processor's timer if a timeout is the next to expire, which would
/// take longer than the reply.
pub(crate) fn wait_in_slices(
    clock: Clock,
    epoch: Epoch,
    deadline: u64,
    attempt: impl Fn(&libc::timespec) -> c_int,
) -> c_int {
    let slice = |length| {
        attempt(&timespec_of(
            real_now(epoch.real_clock()).saturating_add(length),
        ))
    };
    if clock.now() >= deadline {
        return slice(0);
    }
    let is_usual = SHORT_WAITS.load(Ordering::Relaxed) >= USUAL;
    let result = slice(if is_usual { FIRST_SLICE_NS } else { SLICE_NS });
    if result != libc::ETIMEDOUT {
        if !is_usual {
            SHORT_WAITS.fetch_add(1, Ordering::Relaxed);
        }
        return result;
    }
    SHORT_WAITS.store(0, Ordering::Relaxed);
    let start = real_now(libc::CLOCK_MONOTONIC);
    let wait = |registration: Registration| {
        loop {
            let length = slice_ns(start, real_now(libc::CLOCK_MONOTONIC));
            // At the deadline itself, the simulation decides which wait ends first.
            let over = clock.now() > deadline || registration.is_over(clock);
            let result = slice(if over { 0 } else { length });
            if over || result != libc::ETIMEDOUT {
                return result;
            }
        }
    };
    let result = register(clock, RequestKind::SlicedWait, deadline, wait);
    match result {
        Some(result) if result != libc::ETIMEDOUT || clock.now() >= deadline => result,
        _ => slice(deadline.saturating_sub(clock.now())),
    }
}

/// As [`wait_in_slices`], until a program's argument. `None` in real time, and for arguments that the original refuses.
///
/// # Safety
///
/// `until` is null or valid.
pub(crate) unsafe fn wait_until(
    epoch: Option<Epoch>,
    until: *const libc::timespec,
    attempt: impl Fn(&libc::timespec) -> c_int,
) -> Option<c_int> {
    let (clock, epoch) = (Clock::current()?, epoch?);
    // SAFETY: see above.
    let deadline = clock.time_of(epoch, unsafe { nanoseconds_at(until) }?);
    Some(wait_in_slices(clock, epoch, deadline, attempt))
}
