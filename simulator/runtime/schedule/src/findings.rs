//! What watching the threads has shown, for reports and messages. None of it changes the schedule.

use std::time::Duration;

use quorate_ipc::server::Shortage;

/// The defaults describe programs that cannot be observed.
pub trait Findings {
    /// What programs have done, which is recorded while this is not `None`.
    fn activities(&mut self) -> Option<&mut Option<Vec<Activity>>> {
        None
    }

    /// A program in which two threads have sent on one handle of corosync's libcpg at once; each process once.
    fn take_concurrent_sender(&mut self) -> Option<String> {
        None
    }

    /// What the kernel does not show, once.
    fn take_warning(&mut self) -> Option<&'static str> {
        None
    }

    /// The thread that keeps time from advancing, with its node, program, state and call.
    fn holder(&self) -> Option<String> {
        None
    }

    /// Whether the last examination has ended at a thread that computes, or waits for a processor or a disk.
    fn has_working_thread(&self) -> bool {
        false
    }

    /// Describes each thread as [`Self::holder`] does.
    fn describe(&self) -> Vec<String> {
        Vec::new()
    }

    /// What the machine lacks, if threads could not be examined because of it.
    fn shortage(&self) -> Option<&Shortage> {
        None
    }
}

/// What a program did, to explain why two runs differ.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Activity {
    /// The virtual time.
    pub at: Duration,
    /// The name of the program.
    pub program: String,
    /// What it did.
    pub deed: Deed,
}

/// The kinds of [activities](Activity).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Deed {
    /// It connected to corosync for the first time.
    Connects,
    /// Without turns: it began a wait with this end.
    WaitsUntil(Duration),
    /// In turns: it was released from this call.
    Continues(String),
}
