//! Ends the programs of a run: SIGTERM for one process after another, so that their last requests have the same order in
//! every run, and SIGKILL for those that outlast it.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;

use crate::launch::{self, TERMINATION_TIMEOUT};
use crate::supervisor::Supervisor;

/// How long a busy program may delay SIGTERM for the next one, unless the order has to repeat.
const BUSY_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Termination {
    began: Instant,
    /// The virtual time at which it began.
    began_at: Duration,
    /// The virtual time, and when it last advanced.
    clock: (Duration, Instant),
    last_signal: Option<Instant>,
}

impl Termination {
    /// No program starts from now on.
    pub(super) fn begin(programs: &mut Supervisor<'_>, now: Duration) -> Self {
        programs.begin_end(Signal::SIGTERM);
        Self {
            began: Instant::now(),
            began_at: now,
            clock: (now, Instant::now()),
            last_signal: None,
        }
    }

    /// Returns false if every process has had its signal.
    pub(super) fn signal_next(&mut self, programs: &mut Supervisor<'_>) -> bool {
        self.last_signal = Some(Instant::now());
        programs.terminate_next()
    }

    /// Stops waiting for programs that do not settle.
    pub(super) fn hasten(&mut self, programs: &mut Supervisor<'_>) {
        if self
            .last_signal
            .is_none_or(|last| last.elapsed() > BUSY_TIMEOUT)
        {
            self.signal_next(programs);
        }
    }

    /// Whether the programs are still within [`TERMINATION_TIMEOUT`] in virtual time, and that time advances. On a busy machine it
    /// can pass more slowly than real time, which is not the programs' fault.
    pub(super) fn has_virtual_time_left(&mut self, now: Duration) -> bool {
        if now != self.clock.0 {
            self.clock = (now, Instant::now());
        }
        now < self.began_at + TERMINATION_TIMEOUT && self.clock.1.elapsed() <= TERMINATION_TIMEOUT
    }

    /// Kills the programs once [`TERMINATION_TIMEOUT`] has passed in real time.
    pub(super) fn kill_if_late(&mut self, programs: &Supervisor<'_>) {
        if self.began.elapsed() > TERMINATION_TIMEOUT {
            // This is repeated only if they still run after the same time.
            self.began = Instant::now();
            programs.signal(launch::KILL);
        }
    }

    /// Time in a debugger does not count.
    pub(super) fn restart_timeouts(&mut self) {
        self.began = Instant::now();
        self.clock.1 = self.began;
        self.last_signal = self.last_signal.and(Some(self.began));
    }
}
