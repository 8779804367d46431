//! Ends the programs of a run.
//!
//! One process after another gets SIGTERM, so that the last requests of the programs have the same
//! order in every run. A program that has not exited after its time to stop gets SIGKILL.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use quorate_event_loop::Testbed;

use crate::launch::TERMINATION_TIMEOUT;
use crate::supervisor::{Supervisor, Timestamp};

/// The longest real time for which the run waits for the programs to settle between two SIGTERMs,
/// unless it has to be deterministic.
const BUSY_TIMEOUT: Duration = Duration::from_secs(1);

/// The state of a run that is ending its programs. It decides when the next process gets SIGTERM,
/// and when a program that has not exited gets SIGKILL.
#[derive(Debug)]
pub(super) struct Termination {
    began: Timestamp,
    /// The latest virtual time, with the real time at which it was first seen. It shows whether
    /// virtual time still advances, which tells a slow machine from a run that is stuck.
    clock: Timestamp,
    last_signal: Option<Instant>,
}

impl Termination {
    /// Begins to end the run. From now on, no program is started or restarted.
    pub(super) fn begin(programs: &mut Supervisor<'_>, now: Duration) -> Self {
        programs.begin_shutdown(Signal::SIGTERM);
        Self {
            began: Timestamp::at(now),
            clock: Timestamp::at(now),
            last_signal: None,
        }
    }

    /// Sends SIGTERM to the next process. Returns false if every process has had its signal.
    pub(super) fn signal_next(
        &mut self,
        programs: &mut Supervisor<'_>,
        testbed: &Testbed<'_>,
    ) -> bool {
        self.last_signal = Some(Instant::now());
        programs.terminate_next(testbed)
    }

    /// Sends SIGTERM to the next process without waiting for the programs to settle, so that a busy
    /// program cannot hold up the end of the run. Does nothing if the previous signal was sent less
    /// than [`BUSY_TIMEOUT`] ago.
    pub(super) fn hasten(&mut self, programs: &mut Supervisor<'_>, testbed: &Testbed<'_>) {
        if self
            .last_signal
            .is_none_or(|last| last.elapsed() > BUSY_TIMEOUT)
        {
            self.signal_next(programs, testbed);
        }
    }

    /// Kills the programs that have not exited within their time to stop after SIGTERM, measured in
    /// real time. A program is spared while virtual time is still advancing and has not reached
    /// that limit, because on a busy machine virtual time can pass more slowly than real time.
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

    /// Kills all programs once `TERMINATION_TIMEOUT` of real time has passed since the run began to
    /// end them, whatever their own `stop_timeout`. This is for runs that have timed out or were
    /// interrupted.
    pub(super) fn kill_all_if_late(&self, programs: &mut Supervisor<'_>) {
        programs.kill_late_programs(self.began, |_, _| {
            self.began.real.elapsed() > TERMINATION_TIMEOUT
        });
    }

    /// Restarts the real-time timeouts between SIGTERM and SIGKILL. Call this after a debugger has
    /// held up the run, because that time must not count against the programs.
    pub(super) fn restart_timeouts(&mut self) {
        self.began.real = Instant::now();
        self.clock.real = self.began.real;
        self.last_signal = self.last_signal.and(Some(self.began.real));
    }
}
