//! Defines the interface through which the scheduler observes and wakes the programs' threads, and
//! reads the host's clock.

use std::fmt::Debug;
use std::io;
use std::ops::Range;
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use crate::findings::Findings;
use crate::node_hardware::NodeHardware;
use crate::turns::Origin;

/// Lets the scheduler observe and wake the threads of all programs. The default methods suit
/// programs that cannot be observed, such as the clients of real daemons.
pub trait Threads: Findings + Debug {
    /// Reads the host's monotonic clock.
    fn wall_clock(&self) -> Instant {
        Instant::now()
    }

    /// Returns a descriptor that is readable when programs have sent messages about their waits or
    /// timers, which [`Self::accept_waits`] handles.
    fn fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    /// Sets the virtual clock that programs read. Threads whose deadlines have passed stay blocked
    /// until [`Self::wake_next`].
    fn set_time(&mut self, _now: Duration) {}

    /// Returns a handle for changing the nodes' dates and disks; `None` if programs use the host's
    /// clocks.
    fn hardware(&mut self) -> Option<NodeHardware<'_>> {
        None
    }

    /// Returns how far the starts of processes have put the programs' clocks ahead of virtual time.
    fn clock_costs(&self) -> Duration {
        Duration::ZERO
    }

    /// Registers the programs' new waits and timers, and removes finished ones. Returns whether
    /// anything changed.
    fn accept_waits(&mut self) -> io::Result<bool> {
        Ok(false)
    }

    /// Determines whether all threads are blocked in the given processes, in the processes that
    /// have announced waits, and in their descendants.
    fn examine(&mut self, _processes: &dyn Fn() -> Processes) -> Examined {
        Examined::Blocked
    }

    /// Records that all threads are blocked, and that all their messages about their waits have
    /// been handled. This may reset the count of CPU time by which a long computation is detected.
    fn note_blocked(&mut self) {}

    /// Ends the current turn, and schedules the threads woken during it. The argument says that a
    /// thread has not blocked, because it computes for long or retries in a busy loop, so that
    /// others must run beside it.
    fn end_turn(&mut self, _is_one_running: bool) {}

    /// Returns whether a woken thread is waiting for its turn.
    fn has_ready(&self) -> bool {
        false
    }

    /// Returns the span of virtual time for which the scenario's setting `slow_children` last
    /// delayed the start of a child process.
    fn slow_start(&self) -> Range<Duration> {
        Range::default()
    }

    /// Wakes a thread that is to run before virtual time advances at all, such as a thread of a
    /// *check command*, which tests an expectation or a property. Returns whether there was such a
    /// thread.
    fn wake_urgent(&mut self) -> bool {
        false
    }

    /// Determines whether the deadline of each blocked thread is known. Only then may virtual time
    /// skip.
    fn deadlines(&mut self) -> Deadlines {
        Deadlines::Known
    }

    /// Determines whether a program has a real kernel timer that may expire while virtual time
    /// skips from `now` to `until`.
    fn kernel_timers(&mut self, _now: Duration, _until: Duration) -> Deadlines {
        Deadlines::Known
    }

    /// Returns the earliest virtual deadline of any program's wait or timer.
    fn next_deadline(&self) -> Option<Duration> {
        None
    }

    /// Ends the one wait or timer whose deadline comes first. Virtual time must have reached that
    /// deadline.
    fn wake_next(&mut self) {}

    /// Records that the event loop has affected the programs' threads, for example by waking or
    /// starting a process.
    fn note(&mut self, _influence: Influence) {}

    /// Returns whether the running thread will most likely announce its next wait, so that frequent
    /// polling is unnecessary.
    fn expects_announcement(&self) -> bool {
        false
    }

    /// Returns whether waiting threads have handed their descriptors to the simulation. A ready
    /// descriptor does not make `fd` readable, so [`Self::end_turn`] must be called to poll them.
    fn watches_descriptors(&self) -> bool {
        false
    }

    /// Takes the pid of a process in which a thread never blocked, so that its other threads had to
    /// run out of turn.
    fn take_spinner(&mut self) -> Option<u32> {
        None
    }

    /// Takes the node and name of a program that has continued out of turn after a wait.
    fn take_out_of_turn(&mut self) -> Option<String> {
        None
    }

    /// Returns the node id for each long stall that has begun since the last call.
    fn take_stalls(&mut self) -> Vec<u32> {
        Vec::new()
    }

    /// Takes the pid of a process that has polled in a busy loop for a second of virtual time, and
    /// resets that process's count.
    fn take_busy_process(&mut self) -> Option<u32> {
        None
    }
}

/// What the event loop or its caller has done to the programs, such as starting, signalling or
/// answering one. The scheduler needs this to know which threads may no longer be blocked.
#[derive(Clone, Copy, Debug)]
pub enum Influence {
    /// The event loop has woken the process with this pid, or is about to.
    Woke(u32),
    /// The event loop may have woken any thread, for example by sending a signal.
    Disturbed,
    /// The loop's caller has performed an action. If the action was the start that `Starts` has
    /// just reported, only the new process is assumed to run. Any other action counts like
    /// `Disturbed`.
    Acted,
    /// A process is being started. The `Origin` seeds its random delays, and says whether it is a
    /// check command.
    Starts(Origin),
    /// No check command is running any more.
    ChecksEnded,
    /// The event loop continues after it has waited for a debugger. The scheduler restarts its
    /// measurements of real time and CPU time, so that the wait does not make programs look as if
    /// they compute for long or wait in real time.
    Held,
}

/// The processes that must be blocked before virtual time advances, and the exceptions.
#[derive(Debug, Default)]
pub struct Processes {
    /// The processes that are connected to a node's corosync.
    pub connected: Vec<u32>,
    /// The processes that the run or a control client has started.
    pub started: Vec<u32>,
    /// The wrappers, such as `quorate launch`, that the run has started and that do nothing but
    /// wait for their descendants. They need examining only when a process begins or ends.
    pub supervisors: Vec<u32>,
    /// The processes whose calls corosync refuses until time has passed. Such a process counts as
    /// blocked if it retries in a busy loop.
    pub refused: Vec<u32>,
    /// Control clients that are waiting for a reply, tests that are inside a call of libncssdk, and
    /// the ancestors of both. Virtual time does not wait for these processes to block, except for
    /// those in `started` at the idle pace.
    pub ignored: Vec<u32>,
}

/// The result of examining whether the programs' threads are blocked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Examined {
    Blocked,
    /// One thread retries a refused corosync call in a busy loop, and all others are blocked.
    /// Virtual time may advance, but that thread can notice any change of the cluster without being
    /// woken.
    Spinning,
    Running,
    /// The process with this pid has used a second of CPU time since all threads were last blocked.
    Computing(u32),
}

/// A process that forces virtual time to follow the wall clock, and the reason.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum WallClockProgram {
    /// A thread waits with a timeout in real time.
    Waits {
        process: u32,
        /// The name of the system call or kernel timer that the thread waits for; `None` if the
        /// kernel hides the call.
        call: Option<&'static str>,
    },
    /// The process has used a second of CPU time while virtual time stood still, or has polled in a
    /// busy loop for a second of virtual time.
    Computes { process: u32 },
}

/// Whether the scheduler knows when each blocked thread will time out.
#[derive(Clone, Copy, Debug)]
pub enum Deadlines {
    /// Each blocked thread has announced its deadline or has none, so virtual time may skip.
    Known,
    /// The scheduler must ask again shortly, because a thread may be about to announce its
    /// deadline, or to notice that its wait is over.
    Awaited,
    /// A thread has a timeout in real time, so virtual time must follow the wall clock. For a newly
    /// detected wait, the second field is the real time at which it was first seen.
    WallClock(WallClockProgram, Option<Instant>),
}
