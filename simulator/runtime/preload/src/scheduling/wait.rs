//! Blocks a thread until a deadline in virtual time, or until the object of its wait is ready.
//!
//! The kernel's timeouts count real time, so a thread must block without a timeout and let the
//! simulator wake it. With a seeded schedule, the thread must also not consume a result, such as a
//! message or a lock, outside its turn. So every wait is a loop of two steps. The *attempt* tries
//! the program's call without blocking. If that has no result, the thread [announces the
//! wait](quorate_preload_protocol::waits) and *blocks* in a way that consumes nothing.
//!
//! ```text
//! poll(fd, 100 ms) at virtual time 0:
//!   attempt   ppoll(fd) with timeout 0: nothing is ready
//!   announce  the deadline 100 ms, on the thread's connection
//!   block     ppoll(fd, connection) without a timeout, until the reply comes at 100 ms
//!   attempt   still nothing is ready, and the deadline is reached: return 0
//! ```

use std::cell::Cell;
use std::ffi::c_void;

use libc::{c_int, c_short, pollfd, sigset_t, timespec};
use quorate_preload_protocol::NEVER;
use quorate_preload_protocol::waits::{
    FunctionName, WaitKind, WaitRequest, descriptor_bit, slice_ns,
};

use crate::descriptors::awaited;
use crate::processes::{environment, signals};
use crate::scheduling::connection::{Connection, ThreadSlot, request};
use crate::scheduling::poller::Descriptors;
use crate::scheduling::turns;
use crate::support::cleanup::{with_cleanup, without_cancellation};
use crate::support::errno::{errno, fail, set_errno};
use crate::time::clock::{Clock, Epoch, kernel_now, timespec_of};
use crate::waits::poll::ppoll;

/// The real interval at which a blocked thread repeats its attempt if it has no connection to the
/// simulator, which would normally wake it.
const UNCONNECTED_NS: u64 = 1_000_000;

/// What happens to a wait after a signal handler has run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnSignal {
    /// The wait goes on after any signal handler, as that of `pthread_mutex_lock` does.
    Continues,
    /// The wait continues if the handler has `SA_RESTART`, and otherwise fails with `EINTR`.
    Restarts,
    /// The wait fails with `EINTR` after any signal handler, as that of `poll` does.
    Ends,
}

/// A blocking call of the program: its deadline, and what else may end it.
#[derive(Clone, Copy)]
pub(crate) struct Wait<'a> {
    pub(crate) clock: Clock,
    pub(crate) kind: WaitKind,
    /// The name of the function that waits, for reports.
    pub(crate) call: &'static str,
    /// The virtual time in nanoseconds at which the wait times out, or `NEVER`.
    pub(crate) deadline: u64,
    /// The deadline as nanoseconds of `CLOCK_REALTIME`, if the program gave it on that clock.
    /// `deadline` is recalculated from it if the node's clock is set during the call.
    pub(crate) date: Option<u64>,
    /// The node's skew when `deadline` was calculated from `date`.
    pub(crate) skew: i64,
    pub(crate) on_signal: OnSignal,
    /// The signal mask during the wait.
    pub(crate) mask: Option<&'a sigset_t>,
    /// The program's descriptors whose readiness ends the wait. With a seeded schedule, the
    /// simulator watches them in the thread's place where it can.
    pub(crate) descriptors: Option<Descriptors<'a>>,
    /// Whether any other descriptor may end the wait too, through an epoll instance.
    pub(crate) is_indirect: bool,
    /// Whether the thread is blocking again for the same call, after a wake-up that brought neither
    /// a result nor a signal. The simulator is told so, and does not take it for progress of the
    /// program.
    pub(crate) is_repeated: bool,
}

thread_local! {
    /// The number of the last wait that this thread has announced. A reply with another number is
    /// ignored.
    static NUMBER: Cell<u64> = const { Cell::new(0) };
    /// Whether the simulator has yet to reply to this thread's last wait.
    static IS_PENDING: Cell<bool> = const { Cell::new(false) };
    /// The number of the innermost wait on this thread's stack, or 0. Waits nest if a signal
    /// handler waits during another wait.
    static ACTIVE: Cell<u64> = const { Cell::new(0) };
}

/// What the cleanup handler [`finish`] needs in order to end an announced wait.
struct Announced<'a> {
    wait: Wait<'a>,
    connection: Connection,
    /// The number of the wait that a signal handler has interrupted to make this wait, or 0.
    outer: u64,
}

impl<'a> Wait<'a> {
    /// Creates a wait until a virtual deadline. Any signal handler ends the wait with `EINTR`.
    pub(crate) fn new(clock: Clock, kind: WaitKind, call: &'static str, deadline: u64) -> Self {
        Self {
            clock,
            kind,
            call,
            deadline,
            date: None,
            skew: 0,
            on_signal: OnSignal::Ends,
            mask: None,
            descriptors: None,
            is_indirect: false,
            is_repeated: false,
        }
    }

    /// Creates a wait that lasts until the program's clock shows `time`, in nanoseconds. `epoch`
    /// says whether that is a monotonic clock or the date.
    pub(crate) fn absolute(clock: Clock, call: &'static str, epoch: Epoch, time: u64) -> Self {
        Self {
            date: (epoch == Epoch::Unix).then_some(time),
            ..Self::new(clock, WaitKind::Parked, call, clock.time_of(epoch, time))
        }
    }

    /// Returns the virtual deadline, adjusted for any jumps of the node's date so far.
    fn current_deadline(self) -> u64 {
        let of_date = |date| self.clock.time_of(Epoch::Unix, date);
        self.date.map_or(self.deadline, of_date)
    }

    /// Lets the wait continue after a signal handler with `SA_RESTART`, unless it has a timeout.
    /// That is the kernel's rule for calls such as `read`.
    pub(crate) fn restarting(self) -> Self {
        let on_signal = if self.deadline == NEVER {
            OnSignal::Restarts
        } else {
            OnSignal::Ends
        };
        Self { on_signal, ..self }
    }

    pub(crate) fn uninterruptible(self) -> Self {
        let on_signal = OnSignal::Continues;
        Self { on_signal, ..self }
    }

    /// Returns this wait with the descriptors that can end it.
    pub(crate) fn watching(mut self, descriptors: Descriptors<'a>) -> Self {
        self.descriptors = Some(descriptors);
        self
    }

    /// Alternates between `attempt` and `block` until `attempt` returns a result. Fails with
    /// `ETIMEDOUT` at the deadline, or with the error of `block`, such as `EINTR`.
    ///
    /// `attempt` must not block. `block` gets the socket to the simulator, or -1, and an optional
    /// real timeout. It must wait until the attempt may succeed, the socket is readable, or the
    /// timeout has passed. It returns more than 0 in the first case, and -1 with `errno` for an
    /// error.
    pub(crate) fn until<R>(
        mut self,
        mut attempt: impl FnMut() -> Option<R>,
        mut block: impl FnMut(c_int, Option<timespec>) -> c_int,
    ) -> Result<R, c_int> {
        let reason = errno();
        let mut error = 0;
        if self.descriptors.is_some() {
            turns::count_poll();
        }
        let result = loop {
            // After a signal, try once more, unless the call has its own signal mask: such a call
            // reports either a signal or a result.
            if error == 0 || self.mask.is_none() {
                set_errno(reason);
                if let Some(result) = attempt() {
                    break Ok(result);
                }
            }
            self.skew = self.clock.skew();
            self.deadline = self.current_deadline();
            // There is no result, so give up after an error of `block`, or at the deadline.
            if error != 0 || self.clock.now() >= self.deadline {
                set_errno(reason);
                break Err(if error == 0 { libc::ETIMEDOUT } else { error });
            }
            // Block, and keep watched files open meanwhile, in case another thread closes them.
            let before = signals::handler_counts();
            error = match self.descriptors {
                Some(all) if turns::are_enabled() => {
                    awaited::holding_all(all, || self.once(&mut block))
                }
                _ => self.once(&mut block),
            };
            // A signal handler may have run without making `block` fail, so compare the counts.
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
        // The wake-up for a retry is no turn, so the thread may still need a turn.
        turns::resume();
        result
    }

    /// Announces the wait, and calls `block` as [`Self::until`] does, but makes no attempt. Returns
    /// the error number of `block`, or 0.
    pub(crate) fn once(self, mut block: impl FnMut(c_int, Option<timespec>) -> c_int) -> c_int {
        // Without a connection no reply will come, so block with a real timeout.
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
            // If the simulator can watch the program's descriptors, the thread needs to wait only
            // for the reply. `arm` sets that up, and returns whether it has worked.
            let arm = |all| {
                ThreadSlot::own().is_some_and(|slot| slot.poller.arm(connection, number, all))
            };
            let is_watched = turns::are_enabled() && self.descriptors.is_some_and(arm);
            let kind = if is_watched {
                WaitKind::Parked
            } else {
                self.kind
            };
            let mut descriptors = if self.is_indirect { u64::MAX } else { 0 };
            if let Some(all) = self.descriptors {
                all(&mut |fd, _| descriptors |= descriptor_bit(fd));
            }
            connection.send(WaitRequest {
                descriptors,
                is_repeated: self.is_repeated,
                call: FunctionName::new(self.call),
                deadline: self.deadline,
                date_of: self.date.map_or(0, |_| environment::node()),
                ..request(kind, number)
            });
            // The date may have jumped before the simulator got the request. The deadline cannot
            // show that, because the next turn may have begun, and its ticks move the deadline too.
            if self.date.is_some() && self.skew != self.clock.skew() {
                return 0;
            }
            loop {
                // Block until the reply has come or the call may succeed. A reply to an earlier
                // wait also wakes the thread, which then blocks again.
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
        // The reply may have arrived while the process was stopped, and its turn may be over.
        if self.kind != WaitKind::Retrying {
            turns::resume();
        }
        error
    }

    /// A `block` for [`Self::until`] that waits only for the simulator's reply or the real
    /// `timeout`. Returns 0, or -1 with `errno`.
    pub(crate) fn park(self, socket: c_int, timeout: Option<timespec>) -> c_int {
        kernel_poll(&mut [readable(socket)], timeout, self.mask).min(0)
    }

    /// A `block` for [`Self::until`] that waits for the program's descriptor `own` as well as for
    /// the simulator's reply or the real `timeout`. Returns 1 if `own` is ready.
    pub(crate) fn poll(self, own: pollfd, socket: c_int, timeout: Option<timespec>) -> c_int {
        let fds = &mut [own, readable(socket)];
        match kernel_poll(fds, timeout, self.mask) {
            1.. => c_int::from(fds[0].revents != 0),
            other => other,
        }
    }

    /// Calls `attempt` until it has a result, and waits for the descriptor `own` in between. Fails
    /// like [`Self::until`]. `attempt` gets the descriptor to use, which is a duplicate if another
    /// thread has closed the program's descriptor meanwhile.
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

    /// Sleeps until the deadline and returns 0, or returns `EINTR` if a signal handler ends the
    /// wait.
    pub(crate) fn sleep(self) -> c_int {
        // Only time ends a sleep, so without a connection one long real timeout is enough.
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

/// Returns whether this thread still awaits the reply to its latest wait. First reads the replies
/// that have arrived, without blocking, and discards those for earlier waits.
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

/// Tells the simulator that this thread is no longer blocked, unless the simulator has ended the
/// wait itself. With a seeded schedule, this then waits for a turn, with the signal mask `mask`.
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

/// Leaves a wait, and returns to the wait that a signal handler has interrupted, if any. This is a
/// cleanup handler, so it also runs after cancellation or `longjmp`.
extern "C-unwind" fn finish(announced: *mut c_void) {
    // SAFETY: the argument points to the `Announced` in the frame of `once`, which still exists
    // while its cleanup handler runs.
    let announced = unsafe { &*announced.cast::<Announced<'_>>() };
    let reason = errno();
    let Wait { clock, mask, .. } = announced.wait;
    leave(announced.connection, clock, mask);
    ACTIVE.set(announced.outer);
    wake_outer_wait(announced.connection);
    set_errno(reason);
}

/// Asks the simulator to repeat its reply to the wait that a signal handler has interrupted, if
/// any. The handler's own calls have read the first reply from the thread's socket, so that wait
/// could otherwise block for ever.
fn wake_outer_wait(connection: Connection) {
    if ACTIVE.get() != 0 {
        connection.tell(WaitKind::Woken, ACTIVE.get());
    }
}

/// Returns whether the calling thread is inside an announced wait, or in a signal handler that has
/// interrupted such a wait.
pub(crate) fn is_active() -> bool {
    ACTIVE.get() != 0
}

/// If the thread is in a wait, leaves that wait, and with a seeded schedule waits for a turn. Call
/// this before the program's signal handler runs.
pub(crate) fn interrupt(clock: Clock) {
    if let Some(connection) = IS_PENDING.get().then(|| Connection::own(clock)).flatten() {
        leave(connection, clock, None);
        wake_outer_wait(connection);
    }
}

/// Returns a `block` for [`Wait::until`] that waits in a function that cannot also watch the
/// simulator's socket. Each time, it calls `attempt` with a short timeout in real nanoseconds, so
/// that the socket gets checked in between. `attempt` returns whether it has a result.
pub(crate) fn slices(
    mut attempt: impl FnMut(u64) -> bool,
) -> impl FnMut(c_int, Option<timespec>) -> c_int {
    let mut start = None;
    move |_, _| {
        let now = kernel_now(libc::CLOCK_MONOTONIC);
        attempt(slice_ns(*start.get_or_insert(now), now)).into()
    }
}

pub(crate) fn readable(fd: c_int) -> pollfd {
    pollfd {
        fd,
        events: libc::POLLIN,
        revents: 0,
    }
}

/// Calls the original `ppoll`, whose timeout is in real time.
pub(crate) fn kernel_poll(
    fds: &mut [pollfd],
    timeout: Option<timespec>,
    mask: Option<&sigset_t>,
) -> c_int {
    // SAFETY: the pointer and the length describe the mutable slice `fds`.
    unsafe { kernel_poll_raw(fds.as_mut_ptr(), fds.len(), timeout, mask) }
}

/// Calls the original `ppoll` on an array that the program has passed.
///
/// # Safety
///
/// `fds` must be valid for `ppoll`, which reads and writes `count` entries.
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
    // SAFETY: the caller passes `count` entries, and the other two pointers are null or come from
    // references.
    unsafe { ppoll(fds, count as libc::nfds_t, timeout, pointer(mask)) }
}

/// Converts an optional reference to a pointer that may be null.
pub(crate) fn pointer<T>(argument: Option<&T>) -> *const T {
    argument.map_or(std::ptr::null(), std::ptr::from_ref)
}

/// Converts the result of a wait to the result of a function like `poll`: the number of ready
/// descriptors, 0 after a timeout, or -1 with `errno`.
pub(crate) fn poll_result(result: Result<c_int, c_int>) -> c_int {
    match result {
        Ok(count) => count,
        Err(libc::ETIMEDOUT) => 0,
        Err(error) => fail(error),
    }
}
