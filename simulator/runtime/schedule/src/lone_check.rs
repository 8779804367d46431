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

/// The progress of a check command, as long as no other process has run since its launch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LoneCheck {
    /// The command has not contacted the simulation yet.
    Launched,
    /// The command has this pid, and waits for its first turn.
    Ready(u32),
    /// The command has been released and has announced no wait since, so it is still running or has
    /// just exited.
    Released(u32),
}

impl LoneCheck {
    /// Returns the command's new state, or `None` if another process may have run, or the command
    /// takes too long; the caller must then examine all threads. `is_patient` is false once the
    /// command has been silent for too long.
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

    /// Returns the state after a thread was woken, or `None` unless this wake-up starts the
    /// command.
    pub(crate) fn released(self, ThreadId { process, .. }: ThreadId) -> Option<Self> {
        (self == Self::Ready(process)).then_some(Self::Released(process))
    }

    /// Returns whether the programs count as blocked or running, judging only by the command's
    /// state, since nothing else can be running.
    pub(crate) fn examined(self) -> Examined {
        match self {
            Self::Ready(_) => Examined::Blocked,
            Self::Launched | Self::Released(_) => Examined::Running,
        }
    }
}
