//! Signals and reaps the test's child processes by their ids.
//!
//! A test may drop a `Program` while the process still runs. The cluster must still be able to
//! signal that process, and to reap it in the end, so it keeps a [`Spawned`] for each child.

use std::io;

use rustix::process::{
    Pid, Signal, WaitId, WaitIdOptions, WaitOptions, kill_process, waitid, waitpid,
};

/// A child process that the test has started on a node, and whose exit status it has not yet
/// collected.
#[derive(Debug)]
pub(crate) struct Spawned {
    pub(crate) process: Pid,
    pub(crate) node: u32,
}

impl Spawned {
    pub(crate) fn is_alive(&self) -> bool {
        let peek = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        !matches!(waitid(WaitId::Pid(self.process), peek), Ok(Some(_)))
    }

    /// Sends a signal to the child process. The signal cannot reach another process, because the
    /// kernel does not reuse the id until the child's exit status is collected.
    pub(crate) fn signal(&self, signal: quorate_scenario::Signal) -> io::Result<()> {
        let signal = match signal {
            quorate_scenario::Signal::Kill => Signal::KILL,
            quorate_scenario::Signal::Term => Signal::TERM,
            quorate_scenario::Signal::Stop => Signal::STOP,
            quorate_scenario::Signal::Cont => Signal::CONT,
        };
        Ok(kill_process(self.process, signal)?)
    }

    /// Removes the child's zombie process, without blocking. Call this after the cluster has
    /// stopped, because the cluster ends the child and reads the zombie's exit status to detect a
    /// crash.
    pub(crate) fn reap(self) {
        let _ = waitpid(Some(self.process), WaitOptions::NOHANG);
    }
}
