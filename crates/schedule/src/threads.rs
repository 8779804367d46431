//! The scheduler's view of the programs and of the machine's clock.

use std::fmt::Debug;
use std::io;
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use quorate_ipc::server::Shortage;

/// The threads of all programs. The defaults describe programs that cannot be observed, as those of real daemons.
pub trait Threads: Debug {
    /// The machine's monotonic clock.
    fn wall_clock(&self) -> Instant {
        Instant::now()
    }

    /// Readable when [`Self::accept_waits`] has something to do.
    fn fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    /// Shows programs a new virtual time. The waits that it ends continue until [`Self::wake_next`].
    fn set_time(&mut self, _now: Duration) -> io::Result<()> {
        Ok(())
    }

    /// Registers new waits and timers, and removes those that have ended. Returns whether there were any.
    fn accept_waits(&mut self, _record: Option<&mut Vec<Activity>>) -> io::Result<bool> {
        Ok(false)
    }

    /// Finds out whether all threads of these processes, of those with a wait, and of their descendants are blocked.
    fn examine(&mut self, _processes: Processes) -> Examined {
        Examined::Blocked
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

    /// Takes note that the caller has woken a process, or is about to.
    fn woken(&mut self, _process: u32) {}

    /// Begins or ends a batch. A thread that is woken from `poll` and the like during a batch continues only afterwards.
    fn toggle_batch(&mut self) -> io::Result<()> {
        Ok(())
    }

    /// A process that has polled the clock for a second without blocking, once.
    fn take_busy_process(&mut self) -> Option<u32> {
        None
    }

    /// The process that the last examination found running, unless it had only just been woken.
    fn running_process(&self) -> Option<u32> {
        None
    }

    /// What the machine lacks, if threads could not be examined because of it.
    fn shortage(&self) -> Option<&Shortage> {
        None
    }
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
    /// The same, apart from a refused thread that retries without a pause, and so may notice any change.
    Spinning,
    /// A thread is running.
    Running,
    /// A thread of this process has used the CPU for a second since all were blocked.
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

/// What a program did, to explain why two runs differ.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Activity {
    /// The virtual time.
    pub at: Duration,
    /// The name of the program.
    pub program: String,
    /// The end of a wait that it began; `None` if it connected to corosync for the first time.
    pub waits_until: Option<Duration>,
}
