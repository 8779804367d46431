//! Detects busy waiting, as in `while (time(0) < end);`, and lets virtual time pass for it.
//!
//! Virtual time advances only while programs are blocked, so such a loop would never end. But other
//! programs spin for some microseconds until another process replies, and time must not advance
//! during that.
//!
//! So the library counts clock readings and polls with timeout 0. After too many of them without a
//! change of virtual time, the thread yields its processor. After several such yields, it sleeps
//! for a virtual millisecond, which takes about as long in real time.
//!
//! A loop that neither reads a clock nor polls is detected by the simulator, which then lets
//! virtual time follow real time.

use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use quorate_preload_protocol::waits::WaitKind;

use crate::scheduling::turns;
use crate::scheduling::wait::{Wait, kernel_poll, readable};
use crate::support::cleanup::without_cancellation;
use crate::support::errno::{errno, keeping_errno, set_errno};
use crate::support::kernel::yield_processor;
use crate::time::clock::{Clock, kernel_now, timespec_of};
use crate::time::cpu_time;

/// The number of clock readings and polls at one virtual time after which a thread yields its
/// processor.
const CALLS: u32 = 2000;

/// The number of clock readings and polls that a spinning process may make between two forced
/// sleeps. This lower limit replaces [`CALLS`] once yielding has failed to end the spinning.
const CALLS_WHILE_WAITING: u32 = 100;

/// How often an event loop may call `epoll_wait` with timeout 0 and get no event, at one virtual
/// time, before it counts as busy waiting.
const EMPTY_ROUNDS: u32 = 200;

/// How often a process that spins on the clock or on `poll` is made to yield, before it is made to
/// sleep.
const YIELDS: u32 = 20;

/// The virtual time for which a busy-waiting thread is put to sleep.
const SLEEP_NS: u64 = 1_000_000;

/// The real-time limit of a forced sleep, which might otherwise never end, because a test may have
/// stopped virtual time. `let_time_pass` sets no limit with a seeded schedule, because the loop's
/// number of calls would then depend on real time.
const LIMIT_NS: u64 = 10_000_000;

/// The virtual time at which the program last read a clock or polled. [`count`] resets the two
/// counts below when time has advanced.
static TIME: AtomicU64 = AtomicU64::new(0);
/// The number of clock readings and polls since virtual time last changed, or since the last yield
/// or sleep.
static CALLED: AtomicU32 = AtomicU32::new(0);
/// How often the process has been made to yield or sleep during its current busy loop.
static YIELDED: AtomicU32 = AtomicU32::new(0);

/// Counts a call that may be part of a busy loop, such as a clock reading, and yields or sleeps if
/// there have been too many such calls. Leaves `errno` unchanged.
pub(crate) fn count(clock: Clock) {
    let now = clock.now();
    if TIME.swap(now, Ordering::Relaxed) != now {
        CALLED.store(0, Ordering::Relaxed);
        YIELDED.store(0, Ordering::Relaxed);
        return;
    }
    let calls = match YIELDED.load(Ordering::Relaxed) {
        0..YIELDS => CALLS,
        _ => CALLS_WHILE_WAITING,
    };
    // After each batch of calls, yield, or sleep once yielding has not helped.
    if CALLED.fetch_add(1, Ordering::Relaxed) >= calls {
        CALLED.store(0, Ordering::Relaxed);
        let reason = errno();
        if YIELDED.fetch_add(1, Ordering::Relaxed) < YIELDS {
            // A real sleep would look to the simulator like a wait in real time.
            yield_processor();
        } else {
            let_time_pass(clock, now + SLEEP_NS);
        }
        set_errno(reason);
    }
}

/// Breaks up an event loop that spins on `epoll_wait` with timeout 0. Call this after each such
/// call that has found no event. After too many at one virtual time, the thread sleeps so that time
/// can advance. Leaves `errno` unchanged.
///
/// libqb's loop spins in this way through the last fraction of a millisecond before each timer. The
/// sleep applies only with a seeded schedule. No other process can reply while this thread runs, so
/// yielding first would only cost time.
pub(crate) fn count_empty_round(clock: Clock) {
    static LAST: AtomicU64 = AtomicU64::new(0);
    static ROUNDS: AtomicU32 = AtomicU32::new(0);
    let now = clock.now();
    if LAST.swap(now, Ordering::Relaxed) != now {
        ROUNDS.store(0, Ordering::Relaxed);
    } else if ROUNDS.fetch_add(1, Ordering::Relaxed) >= EMPTY_ROUNDS && turns::are_enabled() {
        keeping_errno(|| let_time_pass(clock, now + SLEEP_NS));
    }
}

/// Returns whether the program's call of `sched_yield` should return without yielding. That is so
/// in every other real second while virtual time stands still. It is used only without a seeded
/// schedule.
///
/// The simulator recognizes a busy loop by its CPU time, and on a loaded machine a loop of yields
/// gets hardly any. Skipping the yields gives it CPU time. In the seconds between, the yields work,
/// so that even a thread with real-time priority lets other threads run.
pub(crate) fn skips_yield(clock: Clock) -> bool {
    static LAST: AtomicU64 = AtomicU64::new(u64::MAX);
    static FIRST_YIELD: AtomicU64 = AtomicU64::new(0);
    let now = clock.now();
    let real_now = kernel_now(libc::CLOCK_MONOTONIC);
    if LAST.swap(now, Ordering::Relaxed) != now {
        FIRST_YIELD.store(real_now, Ordering::Relaxed);
    }
    let standstill = real_now.saturating_sub(FIRST_YIELD.load(Ordering::Relaxed));
    Duration::from_nanos(standstill).as_secs() % 2 == 1
}

/// Sleeps until a virtual deadline, to slow down a loop that [polls](crate::limits::polling)
/// corosync without a pause. Under the manual pace, a short real timeout also ends the sleep.
/// Leaves `errno` unchanged.
pub(crate) fn pay_until(clock: Clock, deadline: u64) {
    let call = "a loop that polls corosync";
    let wait = Wait::new(clock, WaitKind::Parked, call, deadline);
    keeping_errno(|| block(wait, clock.is_manual().then_some(LIMIT_NS)));
}

/// Puts a busy-waiting thread to sleep until a virtual deadline, and counts the sleep as CPU time.
fn let_time_pass(clock: Clock, deadline: u64) {
    if !clock.has_ended() {
        let wait = Wait::new(clock, WaitKind::Busy, "a loop", deadline);
        block(wait, (!turns::are_enabled()).then_some(LIMIT_NS));
        cpu_time::add(SLEEP_NS);
        // Keep the counts across this change of time, because the program is probably still
        // spinning.
        TIME.store(clock.now(), Ordering::Relaxed);
    }
}

/// Sleeps until the deadline of `wait`. The sleep ends early after a signal, or after `limit` real
/// nanoseconds.
fn block(wait: Wait<'_>, limit: Option<u64>) {
    let poll = |socket, timeout: Option<_>| {
        let timeout = timeout.or(limit.map(timespec_of));
        // Report the real timeout as readiness, because `once` would otherwise block again.
        match kernel_poll(&mut [readable(socket)], timeout, None) {
            0 => 1,
            other => other.min(0),
        }
    };
    without_cancellation(|| wait.once(poll));
}
