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
//! While a search explores, the processes of an invariant *share* the turn in which it has started,
//! until they have to wait for time or for a program. Most invariants thus end without a word to the
//! simulator, which would cost more than their own work.
//!
//! A *stall point* is a call at which the simulator may pause a thread, so that other threads run
//! between two of its statements: see [`may_stall`].

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use quorate_preload_protocol::waits::{WaitKind, WaitReply};
use quorate_preload_protocol::{ANY_TURN, NEVER, NO_TURNS};
use quorate_random::Rng;

use crate::processes::environment::variable;
use crate::scheduling::connection::{self, Connection};
use crate::scheduling::wait::{self, Wait};
use crate::support::cleanup::without_cancellation;
use crate::support::errno::{errno, keeping_errno, set_errno};
use crate::time::clock::Clock;
use crate::time::cpu_time;
use crate::tools::debugger;

/// The most stall points, such as lock operations, that a thread may pass in one turn. A thread
/// that polls a variable under a mutex would otherwise keep out the thread that changes it.
const LONGEST_TURN: u32 = 100_000;

/// A thread's later long turns go on for a varying number of further stall points below this one,
/// among which polls do not count. Otherwise a loop could always yield at the same call, such as
/// one at which it holds Python's interpreter lock.
const LONGEST_OVERTIME: u32 = 1024;

/// The number of stall points that a poll counts for. Python's process pool polls a readable pipe
/// until another thread has run.
const POLL_POINTS: u32 = 500;

/// Whether the threads of this process take turns. This library's constructor sets the flag, so the
/// constructors of other libraries that run earlier need no turn.
static ARE_ENABLED: AtomicBool = AtomicBool::new(false);

/// Whether this process shares its turn, and has never had one of its own.
static IS_SHARING: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// The number of this thread's latest turn. The turn is over once the simulator publishes
    /// another number in shared memory.
    static TURN: Cell<u64> = const { Cell::new(NO_TURNS) };
    /// The number of stall points until this thread stalls, or 0 if no stall is due. The simulator
    /// chooses it in [`WaitReply::stall_point`].
    static POINTS: Cell<u32> = const { Cell::new(0) };
    /// The number of stall points that the thread has passed in this turn.
    static PASSED: Cell<u32> = const { Cell::new(0) };
    /// The number of this thread's turns that have lasted too long.
    static LONG_TURNS: Cell<u64> = const { Cell::new(0) };
    /// The number of stall points that the thread may still pass beyond [`LONGEST_TURN`].
    static OVERTIME: Cell<u32> = const { Cell::new(0) };
    static IS_UNSCHEDULED: Cell<bool> = const { Cell::new(false) };
}

#[used]
#[unsafe(link_section = ".init_array")]
static START: extern "C" fn() = start;

/// Holds a new program back until a debugger has attached, if one is wanted, and until its first
/// turn.
extern "C" fn start() {
    debugger::await_attach();
    if let Some(clock) = Clock::current().filter(|clock| clock.turn() != NO_TURNS) {
        ARE_ENABLED.store(true, Relaxed);
        if variable(c"QUORATE_SHARES_TURN").is_some() {
            IS_SHARING.store(true, Relaxed);
            TURN.set(clock.turn());
        }
        ask_after_start("execve");
    }
}

pub(crate) fn is_sharing() -> bool {
    IS_SHARING.load(Relaxed)
}

/// Keeps a new process and its parent from running beside each other. `call` has started the process.
pub(crate) fn ask_after_start(call: &'static str) {
    if !is_sharing() {
        ask(WaitKind::Turn, call);
    }
}

/// Returns the virtual clock if the calling thread takes turns, and `None` if it runs freely.
pub(crate) fn clock() -> Option<Clock> {
    if !ARE_ENABLED.load(Relaxed) || IS_UNSCHEDULED.get() {
        return None;
    }
    Clock::current().filter(|clock| !clock.has_ended())
}

/// Returns whether the calling thread takes turns, as it does with a seeded schedule.
pub(crate) fn are_enabled() -> bool {
    clock().is_some()
}

/// Calls `act`, during which this thread does not wait for turns. The library can thus call its own
/// interposed functions.
pub(crate) fn unscheduled<R>(act: impl FnOnce() -> R) -> R {
    let before = IS_UNSCHEDULED.replace(true);
    let result = act();
    IS_UNSCHEDULED.set(before);
    result
}

/// Begins the turn that `reply` gives to this thread, and adds the reply's simulated CPU time to
/// the thread's total.
pub(crate) fn begin(reply: &WaitReply) {
    IS_SHARING.store(false, Relaxed);
    TURN.set(reply.turn);
    POINTS.set(reply.stall_point);
    PASSED.set(0);
    cpu_time::begin_turn(reply.cpu_time);
}

/// Lets other threads run, and blocks until this thread's next turn. Does nothing without a seeded
/// schedule.
///
/// `kind` is `Turn`, `Yield` or `Stall`, and `call` names the interposed function for reports. This
/// is no cancellation point, and leaves `errno` unchanged.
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

/// Tells the simulator that this thread may block without an announcement. The simulator would
/// otherwise wait some milliseconds for one.
pub(crate) fn warn_of_silence() {
    if is_sharing() {
        return;
    }
    keeping_errno(|| {
        clock()
            .and_then(Connection::own)
            .inspect(|own| own.tell(WaitKind::Silent, 0))
    });
}

fn has_lost_turn(clock: Clock) -> bool {
    ![TURN.get(), ANY_TURN].contains(&clock.turn())
}

#[used]
#[unsafe(link_section = ".fini_array")]
static END: extern "C" fn() = end;

/// Keeps a process from exiting during another thread's turn.
extern "C" fn end() {
    regain();
}

/// Tells the simulator if this thread has run the program's code out of turn. The seed may then not
/// repeat the run.
fn report_lost_turn() {
    let Some(clock) = clock() else {
        return;
    };
    // A thread with `NO_TURNS` was released on purpose, or is the parent of a `vfork`.
    if TURN.get() != NO_TURNS && has_lost_turn(clock) && !wait::is_active() {
        keeping_errno(|| Connection::own(clock).inspect(|own| own.tell(WaitKind::RanOutOfTurn, 0)));
    }
}

/// Reports if the thread has run out of turn, and then acts like [`resume`]. Interposed functions
/// call this on entry, after the program's own code has run.
pub(crate) fn regain() -> Option<Clock> {
    report_lost_turn();
    resume()
}

/// Waits for a turn unless the thread still has its turn. Returns `None` without a seeded schedule.
/// Leaves `errno` unchanged.
pub(crate) fn resume() -> Option<Clock> {
    let clock = clock()?;
    if has_lost_turn(clock) {
        ask(WaitKind::Turn, "a call that was not announced");
    }
    Some(clock)
}

/// Marks a stall point in the function `call`. The thread stalls if the simulator has chosen this
/// point, and yields if its turn has lasted too long.
///
/// First waits for a turn, like [`regain`]. Returns `None` without a seeded schedule.
pub(crate) fn may_stall(call: &'static str) -> Option<Clock> {
    let clock = regain()?;
    // Each condition counts this call, and compares the count from before it.
    if POINTS.replace(POINTS.get().saturating_sub(1)) == 1 {
        ask(WaitKind::Stall, call);
    } else if PASSED.replace(PASSED.get().saturating_add(1)) >= LONGEST_TURN
        && OVERTIME.replace(OVERTIME.get().saturating_sub(1)) == 0
    {
        PASSED.set(0);
        LONG_TURNS.update(|count| count + 1);
        OVERTIME.set(Rng::new(LONG_TURNS.get()).below(LONGEST_OVERTIME));
        ask(WaitKind::Yield, call);
    }
    Some(clock)
}

/// Brings the end of the turn nearer, because the thread polls descriptors.
pub(crate) fn count_poll() {
    PASSED.set(PASSED.get().saturating_add(POLL_POINTS));
}

/// Calls `exec`, which executes a program, so that the parent of a `vfork` afterwards has to ask
/// for a turn. The parent could otherwise run while the new program is starting.
///
/// `TURN` is in memory that parent and child share. The child clears it, and restores it if `exec`
/// fails.
pub(crate) fn during_exec<R>(exec: impl FnOnce() -> R) -> R {
    let turn = TURN.get();
    if are_enabled() && !is_sharing() && connection::is_vfork_child() {
        TURN.set(NO_TURNS);
    }
    let result = exec();
    TURN.set(turn);
    result
}
