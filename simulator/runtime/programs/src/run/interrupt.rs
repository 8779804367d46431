//! Decides how long a run continues after SIGINT, SIGTERM or SIGHUP.
//!
//! The programs get the signal too. The run lasts while the main program reacts to it, so that the
//! program's own exit status counts, but only for the default time to stop. The exception is Ctrl-C
//! in a run that lasts as long as its main program: that program may be a shell or a debugger.

use std::time::Instant;

use nix::sys::signal::Signal;

use crate::launch::TERMINATION_TIMEOUT;
use crate::supervisor::{Program, Supervisor};

/// The signal that has interrupted a run, and how long the run still waits for its programs to
/// exit.
#[derive(Debug)]
pub(super) struct Interrupt {
    pub(super) signal: Signal,
    /// What the run had yet to examine when the first signal came, as text for the user.
    pub(super) unexamined: Option<String>,
    /// When the run stops waiting for the programs, or `None` if the main program may take as long
    /// as it likes.
    deadline: Option<Instant>,
}

impl Interrupt {
    pub(super) fn new(signal: Signal, unexamined: Option<String>) -> Self {
        Self {
            signal,
            unexamined,
            deadline: None,
        }
    }

    /// Gives the programs `TERMINATION_TIMEOUT` from now to exit. A deadline from an earlier signal
    /// is kept.
    pub(super) fn set_deadline(&mut self) {
        self.deadline
            .get_or_insert_with(|| Instant::now() + TERMINATION_TIMEOUT);
    }

    pub(super) fn has_deadline(&self) -> bool {
        self.deadline.is_some()
    }

    /// Returns whether the interrupted run is to end now, because the programs have exited or their
    /// time is over. Processes in the background are not awaited, because a terminal's signal does
    /// not reach a daemon, and a script's helper may never end.
    pub(super) fn ends_run(&self, programs: &Supervisor<'_>) -> bool {
        let is_reacting = match programs.main() {
            Some(main) => main.is_in_foreground(),
            None => programs.iter().any(Program::is_in_foreground),
        };
        !is_reacting || self.deadline.is_some_and(|end| Instant::now() >= end)
    }
}
