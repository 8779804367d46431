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
/// programs that cannot be observed, such as the clients of real corosync daemons.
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

    /// Registers the programs' new waits and timers, and removes finished ones. Returns whether
    /// anything changed.
    fn accept_waits(&mut self) -> io::Result<bool> {
        Ok(false)
    }

    /// Determines whether all threads are blocked in the given processes, in the processes that
    /// have told the simulation that they wait, and in their descendants.
    fn examine(&mut self, _processes: &dyn Fn() -> Processes) -> Examined {
        Examined::Blocked
    }

    /// Records that all threads are blocked, and that all their messages about their waits have
    /// been handled. This may reset the count of CPU time by which a process is found to compute
    /// for so long that virtual time stops waiting for it.
    fn note_blocked(&mut self) {}

    /// Ends the current turn (one thread's time to run), and schedules the threads woken during it.
    /// The argument says that a thread has not blocked, because it computes for long or retries in
    /// a busy loop, so that others must run beside it.
    fn end_turn(&mut self, _is_one_running: bool) {}

    /// Returns whether a woken thread is waiting for the scheduler to let it run.
    fn has_ready(&self) -> bool {
        false
    }

    /// Returns from when until when, in virtual time, the scheduler last held back a newly started
    /// child process. The scenario's setting `slow_children` injects such delays.
    fn slow_start(&self) -> Range<Duration> {
        Range::default()
    }

    /// Wakes a thread that is to run before virtual time advances at all, such as a thread of a
    /// command that checks the scenario's expectations. Returns whether there was such a thread.
    fn wake_urgent(&mut self) -> bool {
        false
    }

    /// Determines whether the simulation knows when the wait of each blocked thread times out. Only
    /// then may virtual time skip.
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

    /// Ends the one wait or timer of a program whose deadline comes first, which wakes its thread.
    /// Virtual time must have reached that deadline.
    fn wake_next(&mut self) {}

    /// Records that the event loop has affected the programs' threads, for example by waking or
    /// starting a process.
    fn note(&mut self, _influence: Influence) {}

    /// Returns whether the running thread will most likely send a message when it blocks, so that
    /// frequent polling is unnecessary.
    fn expects_announcement(&self) -> bool {
        false
    }

    /// Returns whether waiting threads have handed their file descriptors to the simulation, which
    /// must wake them when one becomes ready. Only [`Self::end_turn`] polls these descriptors.
    fn watches_descriptors(&self) -> bool {
        false
    }

    /// Returns, once, the pid of a process in which a thread never blocked, so that its other
    /// threads had to run beside it although threads should run one at a time. The caller warns the
    /// user.
    fn take_spinner(&mut self) -> Option<u32> {
        None
    }

    /// Takes the node and name of a program that resumed after a wait without the scheduler's
    /// permission.
    fn take_out_of_turn(&mut self) -> Option<String> {
        None
    }

    /// Returns the node id for each long stall (an injected pause of a thread) that has begun since
    /// the last call.
    fn take_stalls(&mut self) -> Vec<u32> {
        Vec::new()
    }

    /// Takes the pid of a process that has busy-polled the clock for a second of virtual time, and
    /// resets that process's count.
    fn take_busy_process(&mut self) -> Option<u32> {
        None
    }
}

/// A notice to the scheduler that the event loop or its caller has done something to the programs,
/// such as starting, signalling or answering one. The scheduler needs it to know which threads may
/// no longer be blocked.
#[derive(Clone, Copy, Debug)]
pub enum Influence {
    /// The event loop has woken the process with this pid, or is about to.
    Woke(u32),
    /// The event loop may have woken any thread, for example by sending a signal.
    Disturbed,
    /// The event loop has started or signalled a program, or acted on one in another way. All
    /// threads must be examined again, because any may have been woken. Directly after `Starts`, it
    /// stands for that start, and only the new process is assumed to run.
    Acted,
    /// The event loop is starting a process. The `Origin` seeds the random scheduling delays of the
    /// new process, and says whether it is a command that checks the scenario's expectations.
    Starts(Origin),
    /// All running commands that check the scenario's expectations or properties have finished.
    ChecksEnded,
    /// The event loop continues after it has waited for a debugger. The scheduler restarts its
    /// measurements of real time and CPU time, so that the wait does not make programs look as if
    /// they compute for long or wait in real time.
    Held,
}

/// The pids of the processes that must be blocked before virtual time advances, and of those that
/// need not be or that count as blocked in a busy retry loop.
#[derive(Debug, Default)]
pub struct Processes {
    /// The processes that are connected to a node's corosync.
    pub connected: Vec<u32>,
    /// The processes that the run or a control client has started.
    pub started: Vec<u32>,
    /// The pids of wrapper processes, such as `quorate launch`, that the run has started and that
    /// do nothing but wait for their descendants. They need examining only when a process begins or
    /// ends.
    pub supervisors: Vec<u32>,
    /// The processes whose calls corosync refuses until time has passed. Such a process counts as
    /// blocked if it retries in a busy loop.
    pub refused: Vec<u32>,
    /// Control clients that are waiting for a reply, and their ancestors. Virtual time does not
    /// wait for these processes to block.
    pub ignored: Vec<u32>,
}

/// The result of examining whether the programs' threads are blocked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Examined {
    /// All threads are blocked.
    Blocked,
    /// One thread retries a refused corosync call in a busy loop, and all others are blocked.
    /// Virtual time may advance, but that thread can notice any change of the cluster without being
    /// woken.
    Spinning,
    /// A thread is running.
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
    /// A thread has used a second of CPU time while virtual time stood still.
    Computes {
        /// The pid of the process whose thread uses the CPU without blocking, so that virtual time
        /// has stopped waiting for it.
        process: u32,
    },
}

/// Whether the scheduler knows when each blocked thread will time out.
#[derive(Clone, Copy, Debug)]
pub enum Deadlines {
    /// Each blocked thread has told the simulation when its wait times out, or has no timeout. So
    /// virtual time may skip.
    Known,
    /// Some thread's timeout is not known yet, so the scheduler must ask again shortly. The thread
    /// may be about to report its timeout to the simulation, or to notice that its wait is over.
    Awaited,
    /// A thread has a timeout that runs in real time, so virtual time must follow the wall clock
    /// instead of skipping. The fields are the responsible process and, for a newly detected wait,
    /// the real time at which it was first seen.
    WallClock(WallClockProgram, Option<Instant>),
}
