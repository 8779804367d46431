//! Avoids examining all threads in `/proc` while a short *check command* runs: a command that tests
//! a scenario's expectation or property.
//!
//! Most such commands are one process that reads some files and exits. The process starts while all
//! programs are blocked, so they are still blocked when it first asks to run. The scheduler then
//! waits briefly for the process to exit. As soon as anything else happens, the threads are
//! examined as usual. They are always examined before the command's result is used or time
//! advances.

use crate::ids::ThreadId;
use crate::process::parent_of;
use crate::threads::{Examined, Processes};
use crate::waits::{Announced, Waits};

/// The progress of a check command, which tests a scenario's expectation or property, as long as no
/// other process has run since its launch. Meanwhile the programs are known to be blocked, and need
/// not be examined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LoneCheck {
    /// The check command was launched, but has not contacted the simulation yet.
    Launched,
    /// The check command, with this pid, is waiting for permission to start running.
    Ready(u32),
    /// The check command, with this pid, is running for the first time or has just exited.
    Released(u32),
}

impl LoneCheck {
    /// Updates how far a command that checks the scenario's expectations has got, from the latest
    /// messages of threads. Returns `None` if anything but that command may have run, or the
    /// command takes too long; then all threads must be examined in `/proc`. `is_patient` says that
    /// the last message or wake-up was so recent that it is worth waiting on.
    pub(crate) fn next(
        self,
        waits: &Waits,
        is_patient: bool,
        processes: &dyn Fn() -> Processes,
    ) -> Option<Self> {
        // These are the processes that may have run since the last call. Only the command itself
        // may be among them.
        let dirty = &waits.dirty.processes;
        if waits.dirty.includes_all || dirty.len() > 1 {
            return None;
        }
        match (self, dirty.first().copied()) {
            (Self::Launched, None) => is_patient.then_some(self),
            (Self::Launched, Some(process)) => {
                // Accept only a direct child of a process that the run started. An intermediate
                // parent without the preload library could still be running.
                let is_first = processes().started.contains(&parent_of(process)?);
                (is_first && waits.awaits_first_turn(process)).then_some(Self::Ready(process))
            }
            (Self::Ready(_), active) => (is_patient && active.is_none()).then_some(self),
            (Self::Released(process), active) => {
                let is_alone = active.is_none_or(|active| active == process);
                let is_silent = waits
                    .threads_of(process)
                    .all(|id| waits.announced(id) == Announced::Nothing);
                (is_patient && is_alone && is_silent).then_some(self)
            }
        }
    }

    /// Updates the state of a command that checks the scenario's expectations, after the given
    /// thread was woken. Returns `Released` if this wake-up starts the command. After any other
    /// wake-up it returns `None`, and all threads must be examined.
    pub(crate) fn released(self, ThreadId { process, .. }: ThreadId) -> Option<Self> {
        (self == Self::Ready(process)).then_some(Self::Released(process))
    }

    /// Returns whether all threads are blocked, without reading `/proc`, while only a command that
    /// checks the scenario's expectations can be running. They count as blocked only while that
    /// command waits for permission to start.
    pub(crate) fn examined(self) -> Examined {
        match self {
            Self::Ready(_) => Examined::Blocked,
            Self::Launched | Self::Released(_) => Examined::Running,
        }
    }
}
