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
    /// The command that checks a scenario's expectation has started with this pid, and is blocked
    /// until the scheduler lets it run.
    Ready(u32),
    /// The scheduler has let the command that checks a scenario's expectation, with this pid, begin
    /// to run. The command has reported no wait since, so it is still running or has just exited.
    Released(u32),
}

impl LoneCheck {
    /// Returns the new state of a command that checks the scenario's expectations, and that was the
    /// only process able to run. Returns `None` if another process may have run, or the command
    /// takes too long; the caller must then examine all threads in `/proc`. `is_patient` is false
    /// once the command has been silent for too long.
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

    /// Returns whether the programs count as blocked or running, judging only by the state of the
    /// command that checks a scenario's expectation. Nothing else can be running, so `/proc` need
    /// not be read. The result is `Blocked` only while that command waits for permission to start.
    pub(crate) fn examined(self) -> Examined {
        match self {
            Self::Ready(_) => Examined::Blocked,
            Self::Launched | Self::Released(_) => Examined::Running,
        }
    }
}
