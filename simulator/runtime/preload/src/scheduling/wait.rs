//! Blocks a thread until a deadline in virtual time, and in turns until it is released.
//!
//! Every wait is a loop: an attempt that does not block, then a wait that [is announced](quorate_preload_protocol::waits) and takes
//! nothing. So a result is taken only by a thread whose turn it is.

use std::cell::Cell;
use std::ffi::c_void;

use libc::{c_int, c_short, pollfd, sigset_t, timespec};
use quorate_preload_protocol::NEVER;
use quorate_preload_protocol::waits::{FunctionName, WaitKind, WaitRequest, slice_ns};

use crate::descriptors::awaited;
use crate::processes::{environment, signals};
use crate::scheduling::connection::{Connection, ThreadSlot, request};
use crate::scheduling::poller::Descriptors;
use crate::scheduling::turns;
use crate::support::cleanup::{with_cleanup, without_cancellation};
use crate::support::errno::{errno, fail, set_errno};
use crate::time::clock::{Clock, Epoch, kernel_now, timespec_of};
use crate::waits::poll::ppoll;

/// The real time after which a thread that cannot reach the simulation repeats its attempt.
const UNCONNECTED_NS: u64 = 1_000_000;

/// What a signal handler does to a wait.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnSignal {
    Continues,
    /// It ends unless the handler has `SA_RESTART`.
    Restarts,
    Ends,
}

/// A wait of the program.
#[derive(Clone, Copy)]
pub(crate) struct Wait<'a> {
    pub(crate) clock: Clock,
    pub(crate) kind: WaitKind,
    /// The function, for reports.
    pub(crate) call: &'static str,
    pub(crate) deadline: u64,
    /// The time of `CLOCK_REALTIME` that the deadline stands for, if it does.
    pub(crate) date: Option<u64>,
    pub(crate) on_signal: OnSignal,
    /// The signal mask during the wait.
    pub(crate) mask: Option<&'a sigset_t>,
    /// What it polls, if the simulation can watch that.
    pub(crate) descriptors: Option<Descriptors<'a>>,
    pub(crate) is_repeated: bool,
}

thread_local! {
    /// The number of the last wait, and whether the simulation still keeps it.
    static NUMBER: Cell<u64> = const { Cell::new(0) };
    static IS_PENDING: Cell<bool> = const { Cell::new(false) };
    /// The number of the innermost wait on the stack, or 0. A signal handler may wait during another wait.
    static ACTIVE: Cell<u64> = const { Cell::new(0) };
}

/// An announced wait.
struct Announced<'a> {
    wait: Wait<'a>,
    connection: Connection,
    outer: u64,
}

impl<'a> Wait<'a> {
    /// A wait that a signal handler ends.
    pub(crate) fn new(clock: Clock, kind: WaitKind, call: &'static str, deadline: u64) -> Self {
        Self {
            clock,
            kind,
            call,
            deadline,
            date: None,
            on_signal: OnSignal::Ends,
            mask: None,
            descriptors: None,
            is_repeated: false,
        }
    }

    /// As [`Self::new`], for a thread that is parked until a clock shows this time.
    pub(crate) fn absolute(clock: Clock, call: &'static str, epoch: Epoch, time: u64) -> Self {
        Self {
            date: (epoch == Epoch::Unix).then_some(time),
            ..Self::new(clock, WaitKind::Parked, call, clock.time_of(epoch, time))
        }
    }

    /// The deadline after the steps of the date so far.
    fn current_deadline(self) -> u64 {
        let of_date = |date| self.clock.time_of(Epoch::Unix, date);
        self.date.map_or(self.deadline, of_date)
    }

    /// As [`Self::new`] for a call that the kernel restarts if it has no timeout.
    pub(crate) fn restarting(self) -> Self {
        let on_signal = if self.deadline == NEVER {
            OnSignal::Restarts
        } else {
            OnSignal::Ends
        };
        Self { on_signal, ..self }
    }

    /// A wait that signal handlers do not end.
    pub(crate) fn uninterruptible(self) -> Self {
        let on_signal = OnSignal::Continues;
        Self { on_signal, ..self }
    }

    pub(crate) fn watching(mut self, descriptors: Descriptors<'a>) -> Self {
        self.descriptors = Some(descriptors);
        self
    }

    /// Repeats `attempt` until it has a result, or else returns `ETIMEDOUT` or the error of `block`, such as `EINTR`.
    ///
    /// `block` waits until the attempt may succeed, the given descriptor is readable, or the given real time has passed. It
    /// returns more than 0 in the first case, and -1 with `errno` for an error.
    pub(crate) fn until<R>(
        mut self,
        mut attempt: impl FnMut() -> Option<R>,
        mut block: impl FnMut(c_int, Option<timespec>) -> c_int,
    ) -> Result<R, c_int> {
        let reason = errno();
        let mut error = 0;
        let result = loop {
            // A call with a mask of its own reports either a signal or a result.
            if error == 0 || self.mask.is_none() {
                set_errno(reason);
                if let Some(result) = attempt() {
                    break Ok(result);
                }
            }
            self.deadline = self.current_deadline();
            if error != 0 || self.clock.now() >= self.deadline {
                set_errno(reason);
                break Err(if error == 0 { libc::ETIMEDOUT } else { error });
            }
            let before = signals::handler_counts();
            error = match self.descriptors {
                Some(all) if turns::are_enabled() => {
                    awaited::holding_all(all, || self.once(&mut block))
                }
                _ => self.once(&mut block),
            };
            let after = signals::handler_counts();
            if error == libc::EINTR || after != before {
                let ends = match self.on_signal {
                    OnSignal::Continues => false,
                    OnSignal::Restarts => after.interrupting != before.interrupting,
                    OnSignal::Ends => true,
                };
                error = if ends { libc::EINTR } else { 0 };
                if !ends && self.descriptors.is_some() {
                    awaited::restart();
                }
            }
            self.is_repeated = after == before;
        };
        // A retry is no turn.
        turns::resume();
        result
    }

    /// Announces the wait and blocks, once. Returns the error of `block`, or 0.
    pub(crate) fn once(self, mut block: impl FnMut(c_int, Option<timespec>) -> c_int) -> c_int {
        let Some(connection) = Connection::own(self.clock) else {
            let limit = if self.kind == WaitKind::Polling {
                NEVER
            } else {
                UNCONNECTED_NS
            };
            let rest = self.deadline.saturating_sub(self.clock.now()).min(limit);
            return if block(-1, Some(timespec_of(rest))) < 0 {
                errno()
            } else {
                0
            };
        };
        let number = NUMBER.get() + 1;
        let mut announced = Announced {
            wait: self,
            connection,
            outer: ACTIVE.replace(number),
        };
        let error = with_cleanup(finish, (&raw mut announced).cast(), || {
            NUMBER.set(number);
            IS_PENDING.set(true);
            let arm = |all| {
                ThreadSlot::own().is_some_and(|slot| slot.poller.arm(connection, number, all))
            };
            let is_watched = turns::are_enabled() && self.descriptors.is_some_and(arm);
            let kind = if is_watched { WaitKind::Parked } else { self.kind };
            connection.send(WaitRequest {
                is_repeated: self.is_repeated,
                call: FunctionName::new(self.call),
                deadline: self.deadline,
                date_of: self.date.map_or(0, |_| environment::node()),
                ..request(kind, number)
            });
            if self.deadline != self.current_deadline() {
                return 0;
            }
            loop {
                let ready = connection.poll(|socket| {
                    if is_watched {
                        self.park(socket, None)
                    } else {
                        block(socket, None)
                    }
                });
                match ready {
                    ..0 => return errno(),
                    _ if !is_pending(connection, self.clock) || ready > 0 => return 0,
                    _ => {}
                }
            }
        });
        // The reply may have arrived while the process was stopped.
        if self.kind != WaitKind::Retrying {
            turns::resume();
        }
        error
    }

    /// A `block` for which only the reply counts.
    pub(crate) fn park(self, socket: c_int, timeout: Option<timespec>) -> c_int {
        kernel_poll(&mut [readable(socket)], timeout, self.mask).min(0)
    }

    /// A `block` for a descriptor.
    pub(crate) fn poll(self, own: pollfd, socket: c_int, timeout: Option<timespec>) -> c_int {
        let fds = &mut [own, readable(socket)];
        match kernel_poll(fds, timeout, self.mask) {
            1.. => c_int::from(fds[0].revents != 0),
            other => other,
        }
    }

    /// As [`Self::until`], for an attempt that may succeed when a descriptor is ready. If another thread closes that, the
    /// attempt gets another descriptor of the same file.
    pub(crate) fn until_ready<R>(
        self,
        own: pollfd,
        mut attempt: impl FnMut(c_int) -> Option<R>,
    ) -> Result<R, c_int> {
        awaited::holding(own.fd, |fd| {
            let list = |each: &mut dyn FnMut(c_int, c_short)| {
                each(fd(), own.events);
                true
            };
            let block = |socket, timeout| self.poll(pollfd { fd: fd(), ..own }, socket, timeout);
            self.watching(&list).until(|| attempt(fd()), block)
        })
    }

    /// Blocks until the deadline or a signal: returns 0 or `EINTR`.
    pub(crate) fn sleep(self) -> c_int {
        // Nothing else ends it, so that it need not poll if there is no connection.
        let park = |socket, _| {
            let timeout = (socket < 0).then(|| self.clock.until(self.deadline));
            self.park(socket, timeout)
        };
        match self.until(|| None::<()>, park) {
            Ok(()) | Err(libc::ETIMEDOUT) => 0,
            Err(error) => error,
        }
    }
}

/// Reads replies, and returns whether that of the last wait is still to come.
fn is_pending(connection: Connection, clock: Clock) -> bool {
    while IS_PENDING.get() {
        match connection.receive(clock) {
            Ok(None) => break,
            Ok(Some(reply)) if reply.number != NUMBER.get() => {}
            Ok(Some(reply)) => {
                turns::begin(&reply);
                IS_PENDING.set(false);
            }
            Err(()) => IS_PENDING.set(false),
        }
    }
    IS_PENDING.get()
}

/// Ends the last wait if the simulation still keeps it. In turns, this returns when the thread is released.
fn leave(connection: Connection, clock: Clock, mask: Option<&sigset_t>) {
    if !IS_PENDING.get() {
        return;
    }
    if !turns::are_enabled() {
        IS_PENDING.set(false);
        return connection.tell(WaitKind::Left, NUMBER.get());
    }
    connection.tell(WaitKind::Woken, NUMBER.get());
    without_cancellation(|| {
        while IS_PENDING.get() {
            connection.poll(|socket| kernel_poll(&mut [readable(socket)], None, mask));
            is_pending(connection, clock);
        }
    });
}

/// Runs however a wait is left.
extern "C-unwind" fn finish(announced: *mut c_void) {
    // SAFETY: the variable of `once`, whose frame still exists when this is called.
    let announced = unsafe { &*announced.cast::<Announced<'_>>() };
    let reason = errno();
    let Wait { clock, mask, .. } = announced.wait;
    leave(announced.connection, clock, mask);
    ACTIVE.set(announced.outer);
    wake_outer_wait(announced.connection);
    set_errno(reason);
}

/// Has a reply sent to the wait that a signal handler has interrupted. That may be just about to block, and its own reply is
/// gone.
fn wake_outer_wait(connection: Connection) {
    if ACTIVE.get() != 0 {
        connection.tell(WaitKind::Woken, ACTIVE.get());
    }
}

/// Whether the thread is inside a wait.
pub(crate) fn is_active() -> bool {
    ACTIVE.get() != 0
}

/// Ends the wait that a signal has interrupted, before its handler runs.
pub(crate) fn interrupt(clock: Clock) {
    if let Some(connection) = IS_PENDING.get().then(|| Connection::own(clock)).flatten() {
        leave(connection, clock, None);
        wake_outer_wait(connection);
    }
}

/// A `block` for a function that cannot wait for a descriptor as well. `attempt` gets a real timeout in nanoseconds, and
/// returns whether it has a result.
pub(crate) fn slices(
    mut attempt: impl FnMut(u64) -> bool,
) -> impl FnMut(c_int, Option<timespec>) -> c_int {
    let mut start = None;
    move |_, _| {
        let now = kernel_now(libc::CLOCK_MONOTONIC);
        attempt(slice_ns(*start.get_or_insert(now), now)).into()
    }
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
pub(crate) fn kernel_poll(
    fds: &mut [pollfd],
    timeout: Option<timespec>,
    mask: Option<&sigset_t>,
) -> c_int {
    // SAFETY: pointer and length describe `fds`.
    unsafe { kernel_poll_raw(fds.as_mut_ptr(), fds.len(), timeout, mask) }
}

/// The original `ppoll`, for a program's arguments.
///
/// # Safety
///
/// As for `ppoll`: the kernel writes to `count` entries of `fds`.
pub(crate) unsafe fn kernel_poll_raw(
    fds: *mut pollfd,
    count: usize,
    timeout: Option<timespec>,
    mask: Option<&sigset_t>,
) -> c_int {
    let Some(ppoll) = ppoll::original() else {
        return fail(libc::ENOSYS);
    };
    let timeout = pointer(timeout.as_ref());
    // SAFETY: by this function's contract.
    unsafe { ppoll(fds, count as libc::nfds_t, timeout, pointer(mask)) }
}

/// An optional argument for C.
pub(crate) fn pointer<T>(argument: Option<&T>) -> *const T {
    argument.map_or(std::ptr::null(), std::ptr::from_ref)
}

/// The result of a function like `poll`, which returns 0 after its timeout.
pub(crate) fn poll_result(result: Result<c_int, c_int>) -> c_int {
    match result {
        Ok(count) => count,
        Err(libc::ETIMEDOUT) => 0,
        Err(error) => fail(error),
    }
}
