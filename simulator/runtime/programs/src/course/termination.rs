//! Ends the programs of a run: SIGTERM for one process after another, so that their last requests have the same order in
//! every run, and SIGKILL for those that outlast it.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use quorate_run::Driver;

use crate::launch::TERMINATION_TIMEOUT;
use crate::supervisor::{Supervisor, Timestamp};

/// How long a busy program may delay SIGTERM for the next one, unless the order has to repeat.
const BUSY_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Termination {
    began: Timestamp,
    /// When virtual time has last advanced.
    clock: Timestamp,
    last_signal: Option<Instant>,
}

impl Termination {
    /// No program starts from now on.
    pub(super) fn begin(programs: &mut Supervisor<'_>, now: Duration) -> Self {
        programs.begin_end(Signal::SIGTERM);
        Self {
            began: Timestamp::at(now),
            clock: Timestamp::at(now),
            last_signal: None,
        }
    }

    /// Returns false if every process has had its signal.
    pub(super) fn signal_next(
        &mut self,
        programs: &mut Supervisor<'_>,
        driver: &Driver<'_>,
    ) -> bool {
        self.last_signal = Some(Instant::now());
        programs.terminate_next(driver)
    }

    /// Stops waiting for programs that do not settle.
    pub(super) fn hasten(&mut self, programs: &mut Supervisor<'_>, driver: &Driver<'_>) {
        if self
            .last_signal
            .is_none_or(|last| last.elapsed() > BUSY_TIMEOUT)
        {
            self.signal_next(programs, driver);
        }
    }

    /// Kills the programs whose time to stop has passed in real time. They are spared while virtual
    /// time advances and is not over, because on a busy machine it can pass more slowly.
    pub(super) fn kill_late_programs(&mut self, programs: &mut Supervisor<'_>, now: Duration) {
        if now != self.clock.virtual_time {
            self.clock = Timestamp::at(now);
        }
        programs.kill_late_programs(self.began, |since, limit| {
            let has_virtual_time =
                now < since.virtual_time + limit && self.clock.real.elapsed() <= limit;
            since.real.max(self.began.real).elapsed() > limit && !has_virtual_time
        });
    }

    /// For a run that is cut short: kills all programs after the default time, whatever their own.
    pub(super) fn kill_all_if_late(&self, programs: &mut Supervisor<'_>) {
        programs.kill_late_programs(self.began, |_, _| {
            self.began.real.elapsed() > TERMINATION_TIMEOUT
        });
    }

    /// Time in a debugger does not count.
    pub(super) fn restart_timeouts(&mut self) {
        self.began.real = Instant::now();
        self.clock.real = self.began.real;
        self.last_signal = self.last_signal.and(Some(self.began.real));
    }
}
