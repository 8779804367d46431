//! In turns, CPU time and the load average come from the seed.
//!
//! The simulation says what each turn costs. Each reading adds to that, so that a loop which waits for CPU time ends.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use libc::{c_double, c_int, clock_t, clockid_t, rusage};

use crate::scheduling::turns;
use crate::support::errno::fail;
use crate::support::interpose::interpose;
use crate::support::kernel::direct;
use crate::time::busy_wait;
use crate::time::clock::{timespec_of, timeval_of};

/// What a reading and a child process cost. `times` shows nothing less than the latter.
const READING_NS: u64 = 1_000;
const CHILD_NS: u64 = 10_000_000;

static PROCESS: AtomicU64 = AtomicU64::new(0);
static CHILDREN: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static THREAD: Cell<u64> = const { Cell::new(0) };
}

/// Whose time is read.
#[derive(Clone, Copy)]
pub(crate) enum Owner {
    Thread,
    Process,
    Children,
}

impl Owner {
    /// `None` for other clocks. Those of other threads and processes, whose ids are negative, show this process's time.
    pub(crate) fn of(clock: clockid_t) -> Option<Self> {
        const DEVICE: clockid_t = 3;
        // SAFETY: the pointer is null.
        let exists = || unsafe { direct!(SYS_clock_getres(clock)) } == 0;
        match clock {
            libc::CLOCK_THREAD_CPUTIME_ID => Some(Self::Thread),
            libc::CLOCK_PROCESS_CPUTIME_ID => Some(Self::Process),
            _ => (clock < 0 && clock & 7 != DEVICE && exists()).then_some(Self::Process),
        }
    }

    /// The time in nanoseconds; `None` if it is the kernel's.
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

/// Counts a turn.
pub(crate) fn begin_turn(microseconds: u32) {
    add(u64::from(microseconds) * 1000);
}

/// For the child of a `fork`.
pub(crate) fn restart() {
    THREAD.set(0);
    PROCESS.store(0, Relaxed);
    CHILDREN.store(0, Relaxed);
}

/// Counts a child that was waited for, and replaces its usage.
pub(crate) fn add_child(usage: Option<&mut rusage>) {
    CHILDREN.fetch_add(CHILD_NS, Relaxed);
    if let Some(usage) = usage {
        *usage = usage_of(CHILD_NS);
    }
}

fn usage_of(time: u64) -> rusage {
    // SAFETY: rusage is plain data.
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
        // SAFETY: the caller's own argument.
        *unsafe { usage.as_mut() }? = usage_of(owner.read()?);
        Some(0)
    }

    fn clock() -> clock_t {
        Some((Owner::Process.read()? / 1000) as clock_t)
    }

    fn getloadavg(loads: *mut c_double, count: c_int) -> c_int {
        let (load, count) = (turns::clock()?.load(), count.clamp(0, 3));
        // SAFETY: inside of the caller's array.
        (0..count as usize).for_each(|at| unsafe { loads.add(at).write(load as c_double / 100.0) });
        Some(count)
    }
}
