//! Simulates CPU time and the load average with a seeded schedule, where real values would make
//! runs differ.
//!
//! The simulator's reply says how much CPU time each turn costs. Each reading of a CPU clock adds a
//! little more, so that a loop that waits for CPU time to pass comes to an end.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use libc::{c_double, c_int, clock_t, clockid_t, rusage};

use crate::scheduling::turns;
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::support::kernel::direct;
use crate::time::busy_wait;
use crate::time::clock::{timespec_of, timeval_of};

/// The simulated CPU time that one reading of a CPU clock costs.
const READING_NS: u64 = 1_000;
/// The CPU time that every child process appears to have used once its parent has waited for it. It
/// is one clock tick, the least that `times` can show.
const CHILD_NS: u64 = 10_000_000;

/// The CPU time of this process. All CPU times are in nanoseconds.
static PROCESS: AtomicU64 = AtomicU64::new(0);
/// The CPU time of the children that this process has waited for.
static CHILDREN: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static THREAD: Cell<u64> = const { Cell::new(0) };
}

/// Whose CPU time a program reads.
#[derive(Clone, Copy)]
pub(crate) enum Owner {
    Thread,
    Process,
    Children,
}

impl Owner {
    /// Returns whose CPU time a clock measures, or `None` if it is no CPU clock. The clocks of
    /// other threads and processes, which have negative ids, show the time of this process.
    pub(crate) fn of(clock: clockid_t) -> Option<Self> {
        // A negative clock id with this value in its lowest three bits is the clock of a device.
        const DEVICE: clockid_t = 3;
        // SAFETY: the result pointer of `clock_getres` is null, which is permitted.
        let exists = || unsafe { direct!(SYS_clock_getres(clock)) } == 0;
        match clock {
            libc::CLOCK_THREAD_CPUTIME_ID => Some(Self::Thread),
            libc::CLOCK_PROCESS_CPUTIME_ID => Some(Self::Process),
            _ => (clock < 0 && clock & 7 != DEVICE && exists()).then_some(Self::Process),
        }
    }

    /// Returns the simulated CPU time in nanoseconds, or `None` without a seeded schedule.
    pub(crate) fn read(self) -> Option<u64> {
        busy_wait::count(turns::regain()?);
        add(READING_NS);
        Some(match self {
            Self::Thread => THREAD.get(),
            Self::Process => PROCESS.load(Relaxed),
            Self::Children => CHILDREN.load(Relaxed),
        })
    }
}

pub(super) fn add(time: u64) {
    THREAD.set(THREAD.get() + time);
    PROCESS.fetch_add(time, Relaxed);
}

/// Adds the CPU time that the simulator charges for a turn.
pub(crate) fn begin_turn(microseconds: u32) {
    add(u64::from(microseconds) * 1000);
}

/// Resets all CPU times to 0, in the child of a `fork`.
pub(crate) fn restart() {
    THREAD.set(0);
    PROCESS.store(0, Relaxed);
    CHILDREN.store(0, Relaxed);
}

/// Adds the simulated CPU time of a child that the program has waited for, and overwrites the
/// child's real `usage` with it.
pub(crate) fn add_child(usage: Option<&mut rusage>) {
    CHILDREN.fetch_add(CHILD_NS, Relaxed);
    if let Some(usage) = usage {
        *usage = usage_of(CHILD_NS);
    }
}

fn usage_of(time: u64) -> rusage {
    // SAFETY: `rusage` consists of integers, so all zeros is a valid value.
    let mut usage: rusage = unsafe { std::mem::zeroed() };
    usage.ru_utime = timeval_of(timespec_of(time));
    usage
}

interpose! {
    missing fail(libc::ENOSYS);

    fn getrusage(who: c_int, usage: *mut rusage) -> c_int {
        let owner = match who {
            libc::RUSAGE_SELF => Owner::Process,
            libc::RUSAGE_THREAD => Owner::Thread,
            libc::RUSAGE_CHILDREN => Owner::Children,
            _ => return None,
        };
        // SAFETY: the program passes null or a writable `rusage`, as getrusage(2) requires.
        *unsafe { usage.as_mut() }? = usage_of(owner.read()?);
        Some(0)
    }

    fn clock() -> clock_t {
        Some((Owner::Process.read()? / 1000) as clock_t)
    }

    fn getloadavg(loads: *mut c_double, count: c_int) -> c_int {
        let (load, count) = (turns::clock()?.load(), count.clamp(0, 3));
        // SAFETY: `at` is less than the number of elements that the program has passed.
        (0..count as usize).for_each(|at| unsafe { loads.add(at).write(load as c_double / 100.0) });
        Some(count)
    }
}
