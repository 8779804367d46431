//! Detects busy waiting, as in `while (time(0) < end);`.
//!
//! **Context.** Time advances only while programs are blocked, so such a program would wait forever. Others spin for
//! some microseconds until another process replies, during which time must not advance.
//!
//! **Decision.** Clock readings and polls with timeout 0 are counted. After too many without a change of virtual time,
//! the thread yields its processor. After some such yields, it sleeps for a virtual millisecond, which takes about as long in
//! real time.
//!
//! **Consequence.** A loop that calls neither is detected by the simulation, which then advances with real time.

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

/// Successive calls that do not count as busy waiting.
const CALLS: u32 = 2000;

/// The same for a program that has waited in this way before.
const CALLS_WHILE_WAITING: u32 = 100;

/// Successive empty rounds of an event loop that do not count as busy waiting.
const EMPTY_ROUNDS: u32 = 200;

/// Yields before virtual time advances.
const YIELDS: u32 = 20;

/// The virtual time by which it then advances.
const SLEEP_NS: u64 = 1_000_000;

/// The longest real time for which the thread waits for that: a test may control virtual time, and have stopped it.
/// In turns there is no limit, which would let the number of calls depend on real time.
const LIMIT_NS: u64 = 10_000_000;

/// The virtual time of the last call, and the number of calls and yields since.
static TIME: AtomicU64 = AtomicU64::new(0);
static CALLED: AtomicU32 = AtomicU32::new(0);
static YIELDED: AtomicU32 = AtomicU32::new(0);

/// Counts a call, and lets time pass if there are too many. Keeps `errno`.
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
    if CALLED.fetch_add(1, Ordering::Relaxed) >= calls {
        CALLED.store(0, Ordering::Relaxed);
        let reason = errno();
        if YIELDED.fetch_add(1, Ordering::Relaxed) < YIELDS {
            // A sleep would look like a wait in real time.
            yield_processor();
        } else {
            let_time_pass(clock, now + SLEEP_NS);
        }
        set_errno(reason);
    }
}

/// Counts a round of an event loop that has neither waited nor found an event. Keeps `errno`.
///
/// libqb's loop spins in this way through the last fraction of a millisecond before each timer. In turns no other process can
/// reply meanwhile, so yields would only cost time.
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

/// Whether `sched_yield` should keep the processor, outside of turns.
///
/// The simulation recognizes a loop by its CPU time, and on a busy machine a loop of yields gets hardly any. So while virtual
/// time stands still, yields do nothing in every other real second. In between, even a real-time thread lets others run.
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

/// Waits for the time that [polling](crate::limits::polling) has cost. Keeps `errno`.
pub(crate) fn pay_until(clock: Clock, deadline: u64) {
    let wait = Wait::new(clock, WaitKind::Parked, "a loop that polls corosync", deadline);
    keeping_errno(|| block(wait, clock.is_manual().then_some(LIMIT_NS)));
}

fn let_time_pass(clock: Clock, deadline: u64) {
    if !clock.has_ended() {
        let wait = Wait::new(clock, WaitKind::Busy, "a loop", deadline);
        block(wait, (!turns::are_enabled()).then_some(LIMIT_NS));
        cpu_time::add(SLEEP_NS);
        // A program that waits by the clock continues to do so.
        TIME.store(clock.now(), Ordering::Relaxed);
    }
}

/// Waits until the deadline, a signal, or the end of a limit in real time.
fn block(wait: Wait<'_>, limit: Option<u64>) {
    let poll = |socket, timeout: Option<_>| {
        let timeout = timeout.or(limit.map(timespec_of));
        match kernel_poll(&mut [readable(socket)], timeout, None) {
            0 => 1,
            other => other.min(0),
        }
    };
    without_cancellation(|| wait.once(poll));
}
