//! The programs that the test has not seen fail. One that crashes or has a sanitizer's report fails the test.

use std::io;
use std::path::PathBuf;

use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};

/// The signals that come from a fault of the process.
const CRASHES: [(Signal, &str); 7] = [
    (Signal::ABORT, "SIGABRT"),
    (Signal::BUS, "SIGBUS"),
    (Signal::FPE, "SIGFPE"),
    (Signal::ILL, "SIGILL"),
    (Signal::SEGV, "SIGSEGV"),
    (Signal::SYS, "SIGSYS"),
    (Signal::TRAP, "SIGTRAP"),
];

#[derive(Debug)]
pub(crate) struct Spawned {
    /// Its first process, until the test has collected the status.
    pub(crate) process: Option<Pid>,
    pub(crate) node: u32,
    /// Its node and name.
    pub(crate) title: String,
    /// Exists once a sanitizer has made a report.
    pub(crate) sanitizer_log: PathBuf,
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
        self.process
            .map_or(Ok(()), |process| Ok(kill_process(process, signal)?))
    }

    /// What is wrong with the program, if anything is. A report can also come from its daemon.
    pub(crate) fn failure(&self) -> Option<String> {
        if let Ok(reports) = std::fs::read_to_string(&self.sanitizer_log) {
            let summary = reports.lines().find(|line| line.starts_with("SUMMARY: "));
            let first = summary.or(reports.lines().next()).unwrap_or_default();
            return Some(format!("{} has a sanitizer's report: {first}", self.title));
        }
        let (_, status) = waitpid(Some(self.process?), WaitOptions::NOHANG).ok()??;
        // A shell exits with 128 + N if signal N has ended its command.
        let signal = status
            .terminating_signal()
            .or(status.exit_status().map(|code| code - 128))?;
        let (_, name) = CRASHES.iter().find(|(crash, _)| crash.as_raw() == signal)?;
        Some(format!("{} was killed by {name}", self.title))
    }
}
