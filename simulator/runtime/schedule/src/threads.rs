//! The scheduler's view of the programs and of the machine's clock.

use std::fmt::Debug;
use std::io;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use crate::findings::Findings;
use crate::node_hardware::NodeHardware;
use crate::turns::Origin;

/// The threads of all programs. The defaults describe programs that cannot be observed, as those of real daemons.
pub trait Threads: Findings + Debug {
    /// The machine's monotonic clock.
    fn wall_clock(&self) -> Instant {
        Instant::now()
    }

    /// Readable when [`Self::accept_waits`] has something to do.
    fn fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    /// Shows programs a new virtual time. The waits that it ends continue until [`Self::wake_next`].
    fn set_time(&mut self, _now: Duration) {}

    /// The dates and disks of the nodes; `None` if programs use the machine's clocks.
    fn hardware(&mut self) -> Option<NodeHardware<'_>> {
        None
    }

    /// Registers new waits and timers, and removes those that have ended. Returns whether there were any.
    fn accept_waits(&mut self) -> io::Result<bool> {
        Ok(false)
    }

    /// Finds out whether all threads of these processes, of those with a wait, and of their descendants are blocked.
    fn examine(&mut self, _processes: &dyn Fn() -> Processes) -> Examined {
        Examined::Blocked
    }

    /// Takes note that all threads are blocked, and that their waits have been accepted.
    fn note_blocked(&mut self) {}

    /// Ends the present turn: the threads that were woken in it get their times. One that cannot be waited for may still run.
    fn end_turn(&mut self, _is_one_running: bool) {}

    /// Whether a thread waits for its turn.
    fn has_ready(&self) -> bool {
        false
    }

    /// The time for which the last slow child is held.
    fn slow_start(&self) -> Range<Duration> {
        Range::default()
    }

    /// Releases a thread that continues without a delay, for a check. Returns whether there was one.
    fn wake_urgent(&mut self) -> bool {
        false
    }

    /// Finds out whether the deadline of each blocked thread is known.
    fn deadlines(&mut self) -> Deadlines {
        Deadlines::Known
    }

    /// Finds out whether a timer of the kernel may expire while virtual time skips from `now` to `until`.
    fn kernel_timers(&mut self, _now: Duration, _until: Duration) -> Deadlines {
        Deadlines::Known
    }

    /// The earliest deadline of a wait or a timer.
    fn next_deadline(&self) -> Option<Duration> {
        None
    }

    /// Ends one wait or timer whose deadline has been reached.
    fn wake_next(&mut self) {}

    /// Takes note of what the caller does to the threads.
    fn note(&mut self, _influence: Influence) {}

    /// Whether a thread has its turn, and will most likely say when it blocks.
    fn expects_announcement(&self) -> bool {
        false
    }

    /// Whether a thread waits for descriptors that only [`Self::end_turn`] polls.
    fn watches_descriptors(&self) -> bool {
        false
    }

    /// A process whose threads the last examination has released out of turn, because one of them kept running.
    fn take_spinner(&mut self) -> Option<u32> {
        None
    }

    /// The node and name of a program that has continued without a turn after a wait.
    fn take_out_of_turn(&mut self) -> Option<String> {
        None
    }

    /// The node of each long stall that has begun since the last call.
    fn take_stalls(&mut self) -> Vec<u32> {
        Vec::new()
    }

    /// A process that has polled the clock for a second without blocking, once.
    fn take_busy_process(&mut self) -> Option<u32> {
        None
    }
}

/// What the loop or its caller does to threads, apart from the scheduler's own decisions.
#[derive(Clone, Copy, Debug)]
pub enum Influence {
    /// It has woken this process, or is about to.
    Woke(u32),
    /// It may have woken any thread, as by a signal.
    Disturbed,
    /// The same, unless it has started a process since the last turn, which wakes no other.
    Acted,
    /// It starts a process.
    Starts(Origin),
    /// No check runs any longer.
    ChecksEnded,
    /// It has waited for a debugger. Neither that real time nor the CPU time counts.
    Held,
}

/// The processes that virtual time waits for.
#[derive(Debug, Default)]
pub struct Processes {
    /// Those that are connected to a node.
    pub connected: Vec<u32>,
    /// Those that the caller or a control client has started.
    pub started: Vec<u32>,
    /// Of these, the ones that only wait for their descendants.
    pub supervisors: Vec<u32>,
    /// Those that corosync refuses until time has passed. They count as blocked if they only use the CPU.
    pub refused: Vec<u32>,
    /// Control clients that wait for a reply, and their ancestors. Time does not wait for them.
    pub ignored: Vec<u32>,
}

/// The result of an examination.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Examined {
    /// All threads are blocked.
    Blocked,
    /// The same, apart from a refused thread that retries without waiting, and so may notice any change.
    Spinning,
    /// A thread is running.
    Running,
    /// This process has used the CPU for a second since all were blocked.
    Computing(u32),
}

/// A program that virtual time has to wait for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WallClockProgram {
    /// A thread waits with a timeout in real time.
    Waits {
        /// Its process.
        process: u32,
        /// The system call; `None` if this process may not examine it.
        call: Option<&'static str>,
    },
    /// A thread has used the processor for a second while time stood still.
    Computes {
        /// Its process.
        process: u32,
    },
}

/// What is known of the deadlines of blocked threads.
#[derive(Clone, Copy, Debug)]
pub enum Deadlines {
    /// Each thread has registered its deadline, or has none.
    Known,
    /// A thread is about to register its deadline, or to notice that it has been reached.
    Awaited,
    /// A thread waits in real time; if that is new, since this moment.
    WallClock(WallClockProgram, Option<Instant>),
}
