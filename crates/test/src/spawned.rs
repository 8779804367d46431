//! The children of the test whose status it has not collected.

use std::io;

use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};

#[derive(Debug)]
pub(crate) struct Spawned {
    pub(crate) process: Pid,
    pub(crate) node: u32,
}

impl Spawned {
    /// The signal cannot reach another process: the id is not reused until the status is collected.
    pub(crate) fn signal(&self, signal: quorate_scenario::Signal) -> io::Result<()> {
        let signal = match signal {
            quorate_scenario::Signal::Kill => Signal::KILL,
            quorate_scenario::Signal::Term => Signal::TERM,
            quorate_scenario::Signal::Stop => Signal::STOP,
            quorate_scenario::Signal::Cont => Signal::CONT,
        };
        Ok(kill_process(self.process, signal)?)
    }

    /// Removes the zombie that is left once the cluster has judged and ended the program.
    pub(crate) fn reap(self) {
        let _ = waitpid(Some(self.process), WaitOptions::NOHANG);
    }
}
