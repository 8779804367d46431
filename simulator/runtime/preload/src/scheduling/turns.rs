//! With a seeded schedule, lets a thread run only during its *turn*, so that a seed repeats the
//! order of all threads.
//!
//! A turn begins with the simulator's reply to a [wait](crate::scheduling::wait), and ends when the
//! thread blocks. The difficulty is a thread that blocks in the kernel without announcing its wait.
//! The simulator sees that in `/proc`, and begins the next turn. The kernel may then wake the first
//! thread while another thread runs.
//!
//! So after such a call, an interposed function calls [`resume`], which waits for a new turn. If
//! the blocking call was not interposed, the program runs out of turn until its next interposed
//! function. That function calls [`regain`], which also reports the violation.
//!
//! A *stall point* is a call at which the simulator may pause a thread, so that other threads run
//! between two of its statements: see [`may_stall`].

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

/// The most calls, such as lock operations, that a thread may make in a row before it has to let
/// other threads run. Only the calls of `may_stall` count. Threads run one at a time here, so a
/// thread that polls a variable under a mutex would otherwise keep out the thread that changes it.
const LONGEST_TURN: u32 = 100_000;

/// Whether the threads of this process run one at a time, each only with the simulator's
/// permission. This library's constructor sets the flag, so the constructors of other libraries
/// that run earlier need no permission.
static ARE_ENABLED: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// The serial number of this thread's latest permission to run alone (a turn). The simulator
    /// publishes the current number in shared memory. Once the two differ, the thread has to ask
    /// for permission again.
    static TURN: Cell<u64> = const { Cell::new(NO_TURNS) };
    /// The number of calls, such as lock operations, until this thread must pause and let other
    /// threads run. The simulator chooses it in [`WaitReply::stall_point`], and each call of
    /// `may_stall` subtracts 1. 0 means that no pause is due.
    static POINTS: Cell<u32> = const { Cell::new(0) };
    /// How many calls at which it could be paused the thread has made since the simulator last let
    /// it run. At `LONGEST_TURN`, the thread lets the others run.
    static PASSED: Cell<u32> = const { Cell::new(0) };
    /// Whether the thread is inside [`unscheduled`], where interposed functions do not wait for the
    /// simulator's permission to run.
    static IS_UNSCHEDULED: Cell<bool> = const { Cell::new(false) };
}

#[used]
#[unsafe(link_section = ".init_array")]
static START: extern "C" fn() = start;

/// Holds a new program back at load time: until a debugger has attached, if one is wanted, and, if
/// the simulator runs threads one at a time, until it lets this program run.
extern "C" fn start() {
    debugger::await_attach();
    if Clock::current().is_some_and(|clock| clock.turn() != NO_TURNS) {
        ARE_ENABLED.store(true, Relaxed);
        ask(WaitKind::Turn, "execve");
    }
}

/// Returns the virtual clock if the calling thread may run only with the simulator's permission,
/// one thread at a time. Returns `None` if the thread runs freely.
pub(crate) fn clock() -> Option<Clock> {
    if !ARE_ENABLED.load(Relaxed) || IS_UNSCHEDULED.get() {
        return None;
    }
    Clock::current().filter(|clock| !clock.has_ended())
}

/// Returns whether the calling thread may run only with the simulator's permission. The simulator
/// then runs one thread at a time, in an order that a random seed decides (a seeded schedule).
pub(crate) fn are_enabled() -> bool {
    clock().is_some()
}

/// Calls `act`, during which this thread does not wait for the simulator's permission to run. The
/// library can thus call its own replacements of C functions, which would otherwise wait for it.
pub(crate) fn unscheduled<R>(act: impl FnOnce() -> R) -> R {
    let before = IS_UNSCHEDULED.replace(true);
    let result = act();
    IS_UNSCHEDULED.set(before);
    result
}

/// Stores what the simulator has sent with its permission for this thread to run: the serial number
/// of this period of running (the turn), and the call at which the thread must pause. Also adds the
/// reply's simulated CPU time to the thread's total.
pub(crate) fn begin(reply: &WaitReply) {
    TURN.set(reply.turn);
    POINTS.set(reply.stall_point);
    PASSED.set(0);
    cpu_time::begin_turn(reply.cpu_time);
}

/// Lets other threads run, and blocks until the simulator permits this thread to continue. Does
/// nothing unless the simulator runs threads one at a time.
///
/// `kind` gives the reason (`Turn`, `Yield` or `Stall`), and `call` names the intercepted C
/// function for reports. This is no cancellation point, and leaves `errno` unchanged.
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

/// Returns whether this thread's permission to run has expired. The simulator runs one thread at a
/// time, and each permission that it gives (a turn) ends the previous one.
fn has_lost_turn(clock: Clock) -> bool {
    ![TURN.get(), ANY_TURN].contains(&clock.turn())
}

#[used]
#[unsafe(link_section = ".fini_array")]
static END: extern "C" fn() = end;

/// Blocks an exiting process until the simulator lets it run, so that the exit does not happen
/// while another thread is supposed to be running alone.
extern "C" fn end() {
    regain();
}

/// Tells the simulator if this thread has run the program's code without permission, while another
/// thread was supposed to be running alone. The same random seed may then not repeat the run.
fn report_lost_turn() {
    let Some(clock) = clock() else {
        return;
    };
    // A thread with `NO_TURNS` was released on purpose, or is the parent of a `vfork`.
    if TURN.get() != NO_TURNS && has_lost_turn(clock) && !wait::is_active() {
        keeping_errno(|| Connection::own(clock).inspect(|own| own.tell(WaitKind::RanOutOfTurn, 0)));
    }
}

/// Blocks until the simulator lets this thread run, and returns the virtual clock. Returns `None`
/// at once unless the simulator runs threads one at a time.
///
/// Unlike [`resume`], this first tells the simulator if the thread has been running without
/// permission. So the replacements of C functions call it on entry, after the program's own code
/// has run.
pub(crate) fn regain() -> Option<Clock> {
    report_lost_turn();
    resume()
}

/// Blocks until the simulator lets this thread run, and returns the virtual clock. Returns `None`
/// at once unless the simulator runs threads one at a time. Leaves `errno` unchanged.
pub(crate) fn resume() -> Option<Clock> {
    let clock = clock()?;
    if has_lost_turn(clock) {
        ask(WaitKind::Turn, "a call that was not announced");
    }
    Some(clock)
}

/// Gives the simulator a chance to switch threads inside the intercepted C function `call` (a stall
/// point). The thread pauses and lets others run if the simulator has chosen this call in advance,
/// or if the thread has made too many such calls in a row.
///
/// First waits for permission to run, like [`regain`]. Returns the virtual clock, or `None` unless
/// the simulator runs threads one at a time.
pub(crate) fn may_stall(call: &'static str) -> Option<Clock> {
    let clock = regain()?;
    // Both conditions count this call, and compare the count from before it. The thread pauses at
    // the point that the simulator has chosen, and yields if its turn has lasted too long.
    if POINTS.replace(POINTS.get().saturating_sub(1)) == 1 {
        ask(WaitKind::Stall, call);
    } else if PASSED.replace(PASSED.get().wrapping_add(1)) == LONGEST_TURN {
        ask(WaitKind::Yield, call);
    }
    Some(clock)
}

/// Calls `exec`, a closure that executes a program, so that the parent of a `vfork` afterwards has
/// to ask the simulator for permission to run. The parent could otherwise run while the new program
/// is starting, although only one thread may run at a time.
///
/// The permission is in memory that parent and child share. The child clears it, and restores it if
/// `exec` fails.
pub(crate) fn during_exec<R>(exec: impl FnOnce() -> R) -> R {
    let turn = TURN.get();
    if are_enabled() && connection::is_vfork_child() {
        TURN.set(NO_TURNS);
    }
    let result = exec();
    TURN.set(turn);
    result
}
