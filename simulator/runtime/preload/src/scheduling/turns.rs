//! With a seeded schedule, a thread runs only during its turn.
//!
//! A turn begins with the reply to a [wait](crate::scheduling::wait), and ends when the thread blocks. If it blocks in a call that this
//! library does not announce, the simulation finds that in `/proc`, and begins the next turn. The kernel may then wake the
//! thread while another one runs. So an interposed function [resumes](resume) after such a call. If the call was not
//! interposed, the program runs out of turn until its next interposed function, which [reports that](regain).

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use quorate_preload_protocol::waits::{WaitKind, WaitReply};
use quorate_preload_protocol::{ANY_TURN, NEVER, NO_TURNS};

use crate::scheduling::connection::{self, Connection};
use crate::scheduling::wait::{self, Wait};
use crate::support::cleanup::without_cancellation;
use crate::support::errno::{errno, keeping_errno, set_errno};
use crate::time::clock::Clock;
use crate::time::cpu_time;
use crate::tools::debugger;

/// The number of points after which a thread gives up its turn. It may be polling a variable under a mutex.
const LONGEST_TURN: u32 = 100_000;

/// Constructors of other libraries run before this is set, and so without turns.
static ARE_ENABLED: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// The turn in which the thread was last released.
    static TURN: Cell<u64> = const { Cell::new(NO_TURNS) };
    /// See [`WaitReply::stall_point`].
    static POINTS: Cell<u32> = const { Cell::new(0) };
    /// The points that it has passed in this turn.
    static PASSED: Cell<u32> = const { Cell::new(0) };
    static IS_UNSCHEDULED: Cell<bool> = const { Cell::new(false) };
}

#[used]
#[unsafe(link_section = ".init_array")]
static START: extern "C" fn() = start;

extern "C" fn start() {
    debugger::await_attach();
    if Clock::current().is_some_and(|clock| clock.turn() != NO_TURNS) {
        ARE_ENABLED.store(true, Relaxed);
        ask(WaitKind::Turn, "execve");
    }
}

/// The clock, if the calling thread runs in turns.
pub(crate) fn clock() -> Option<Clock> {
    if !ARE_ENABLED.load(Relaxed) || IS_UNSCHEDULED.get() {
        return None;
    }
    Clock::current().filter(|clock| !clock.has_ended())
}

pub(crate) fn are_enabled() -> bool {
    clock().is_some()
}

/// Calls `act`, in which this library calls its own interposed functions, as if there were no turns.
pub(crate) fn unscheduled<R>(act: impl FnOnce() -> R) -> R {
    let before = IS_UNSCHEDULED.replace(true);
    let result = act();
    IS_UNSCHEDULED.set(before);
    result
}

/// Takes note of a reply.
pub(crate) fn begin(reply: &WaitReply) {
    TURN.set(reply.turn);
    POINTS.set(reply.stall_point);
    PASSED.set(0);
    cpu_time::begin_turn(reply.cpu_time);
}

/// Blocks until the thread's next turn. This is no cancellation point, and keeps `errno`.
pub(crate) fn ask(kind: WaitKind, call: &'static str) {
    let Some(clock) = clock() else {
        return;
    };
    let reason = errno();
    match Connection::own(clock) {
        Some(_) => {
            let wait = Wait::new(clock, kind, call, NEVER);
            without_cancellation(|| wait.once(|socket, timeout| wait.park(socket, timeout)));
        }
        None => TURN.set(clock.turn()),
    }
    set_errno(reason);
}

fn has_lost_turn(clock: Clock) -> bool {
    ![TURN.get(), ANY_TURN].contains(&clock.turn())
}

#[used]
#[unsafe(link_section = ".fini_array")]
static END: extern "C" fn() = end;

extern "C" fn end() {
    regain();
}

fn report_lost_turn() {
    let Some(clock) = clock() else {
        return;
    };
    // A thread without a turn was released on purpose, or is the parent of a `vfork`.
    if TURN.get() != NO_TURNS && has_lost_turn(clock) && !wait::is_active() {
        keeping_errno(|| Connection::own(clock).inspect(|own| own.tell(WaitKind::RanOutOfTurn, 0)));
    }
}

/// As [`resume`], after the program's own code has run.
pub(crate) fn regain() -> Option<Clock> {
    report_lost_turn();
    resume()
}

/// Returns when it is the thread's turn; `None` if there are no turns. Keeps `errno`.
pub(crate) fn resume() -> Option<Clock> {
    let clock = clock()?;
    if has_lost_turn(clock) {
        ask(WaitKind::Turn, "a call that was not announced");
    }
    Some(clock)
}

/// As [`regain`], at a point at which the thread may be held for a while.
pub(crate) fn may_stall(call: &'static str) -> Option<Clock> {
    let clock = regain()?;
    if POINTS.replace(POINTS.get().saturating_sub(1)) == 1 {
        ask(WaitKind::Stall, call);
    } else if PASSED.replace(PASSED.get().wrapping_add(1)) == LONGEST_TURN {
        ask(WaitKind::Yield, call);
    }
    Some(clock)
}

/// Calls a function that executes a program. The parent of a `vfork` continues before that has succeeded, and so loses its
/// turn.
pub(crate) fn during_exec<R>(exec: impl FnOnce() -> R) -> R {
    let turn = TURN.get();
    if are_enabled() && connection::is_vfork_child() {
        TURN.set(NO_TURNS);
    }
    let result = exec();
    TURN.set(turn);
    result
}
