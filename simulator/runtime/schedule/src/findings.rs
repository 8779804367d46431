//! Provides diagnostics about the programs' threads, for reports and messages. Reading the
//! diagnostics never changes the schedule.

use std::time::Duration;

use quorate_ipc::server::Shortage;

/// Diagnostics collected while observing the programs' threads. The default methods report nothing,
/// which suits programs that cannot be observed.
pub trait Findings {
    /// Returns the log of when programs have connected, waited and continued. The outer `None`
    /// means that the programs cannot be observed. The inner option is `None` while logging is off;
    /// set it to `Some` to start recording.
    fn activities(&mut self) -> Option<&mut Option<Vec<Activity>>> {
        None
    }

    /// Takes the node and name of a program in which two threads have multicast on one libcpg
    /// handle at once, which can corrupt their messages. Each process is reported once.
    fn take_concurrent_sender(&mut self) -> Option<String> {
        None
    }

    /// Takes the one-time warning that the kernel hides the programs' system calls.
    fn take_warning(&mut self) -> Option<&'static str> {
        None
    }

    /// Describes the thread that keeps virtual time from advancing: its node, program, state and
    /// system call.
    fn holder(&self) -> Option<String> {
        None
    }

    /// Returns whether the thread that last kept time from advancing was computing, or waiting for
    /// a CPU or a disk.
    fn has_working_thread(&self) -> bool {
        false
    }

    /// Returns whether a thread of the process may be in an announced wait for this descriptor.
    fn awaits_descriptor(&self, _process: u32, _fd: i32) -> bool {
        false
    }

    /// Returns the process and the virtual deadline of each timed wait and each running timer.
    fn deadlines_of_processes(&self) -> Vec<(u32, Duration)> {
        Vec::new()
    }

    /// Describes every thread of the programs: its node, program, state and system call.
    fn describe(&self) -> Vec<String> {
        Vec::new()
    }

    /// Returns the exhausted resource, such as file descriptors, that kept the simulator from
    /// reading `/proc`.
    fn shortage(&self) -> Option<&Shortage> {
        None
    }
}

/// A log entry of what a program did at the virtual time `at`, used to explain why two runs differ.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Activity {
    pub at: Duration,
    pub program: String,
    pub kind: ActivityKind,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ActivityKind {
    /// The program connected to corosync for the first time.
    Connects,
    /// The program began a wait that ends at this virtual time. Only unseeded runs log this.
    WaitsUntil(Duration),
    /// A thread was released from the named call. Only seeded runs log this.
    Continues(String),
}
