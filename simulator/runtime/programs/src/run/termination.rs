//! Ends the programs of a run.
//!
//! One process after another gets SIGTERM, so that the last requests of the programs have the same
//! order in every run. A program that has not exited after its time to stop gets SIGKILL.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use quorate_event_loop::Testbed;
use quorate_event_loop::judge::TIME_TO_STOP;

use crate::launch::TERMINATION_TIMEOUT;
use crate::supervisor::Supervisor;

/// The longest real time for which the run waits for the programs to settle between two SIGTERMs,
/// unless it has to be deterministic.
const BUSY_TIMEOUT: Duration = Duration::from_secs(1);

/// The state of a run that is ending its programs. It decides when the next process gets SIGTERM,
/// and when a program that has not exited gets SIGKILL.
#[derive(Debug)]
pub(crate) struct Termination {
    began: Instant,
    /// The virtual time of the last SIGTERM.
    signalled_at: Duration,
    /// The latest virtual time, with the real time at which it was first seen. It shows whether
    /// virtual time still advances, which tells a slow machine from a run that is stuck.
    clock: Timestamp,
    last_signal: Option<Instant>,
}

impl Termination {
    /// Begins to end the run. From now on, no program is started or restarted.
    pub(crate) fn begin(programs: &mut Supervisor<'_>, now: Duration) -> Self {
        programs.begin_shutdown(Signal::SIGTERM);
        Self {
            began: Instant::now(),
            signalled_at: now,
            clock: Timestamp::at(now),
            last_signal: None,
        }
    }

    /// Sends SIGTERM to the next process. Returns false if every process has had its signal.
    pub(crate) fn signal_next(
        &mut self,
        programs: &mut Supervisor<'_>,
        testbed: &Testbed<'_>,
    ) -> bool {
        self.last_signal = Some(Instant::now());
        let has_signalled = programs.terminate_next(testbed);
        if has_signalled {
            (self.signalled_at, self.clock) = (testbed.now(), Timestamp::at(testbed.now()));
        }
        has_signalled
    }

    /// Sends SIGTERM to the next process without waiting for the programs to settle, so that a busy
    /// program cannot hold up the end of the run. Does nothing if the previous signal was sent less
    /// than [`BUSY_TIMEOUT`] ago.
    pub(crate) fn hasten(&mut self, programs: &mut Supervisor<'_>, testbed: &Testbed<'_>) {
        if self
            .last_signal
            .is_none_or(|last| last.elapsed() > BUSY_TIMEOUT)
        {
            self.signal_next(programs, testbed);
        }
    }

    /// Kills the programs if their virtual deadlines cannot come: virtual time stands still, or
    /// the programs never settle for the next SIGTERM.
    pub(crate) fn kill_late_programs(&mut self, programs: &mut Supervisor<'_>, now: Duration) {
        if now != self.clock.virtual_time
            && now <= self.signalled_at + programs.longest_standstill().max(TIME_TO_STOP)
        {
            self.clock = Timestamp::at(now);
        }
        if self.clock.real.elapsed() > programs.longest_standstill() {
            programs.kill_late_programs();
        }
    }

    /// Kills all programs once `TERMINATION_TIMEOUT` of real time has passed since the run began to
    /// end them, whatever their own `stop_timeout`. This is for runs that have timed out or were
    /// interrupted.
    pub(crate) fn kill_all_if_late(&self, programs: &mut Supervisor<'_>) {
        if self.began.elapsed() > TERMINATION_TIMEOUT {
            programs.kill_late_programs();
        }
    }

    /// Restarts the real-time timeouts between SIGTERM and SIGKILL. Call this after a debugger has
    /// held up the run, because that time must not count against the programs.
    pub(crate) fn restart_timeouts(&mut self) {
        self.began = Instant::now();
        self.clock.real = self.began;
        self.last_signal = self.last_signal.and(Some(self.began));
    }
}

#[derive(Clone, Copy, Debug)]
struct Timestamp {
    virtual_time: Duration,
    real: Instant,
}

impl Timestamp {
    fn at(virtual_time: Duration) -> Self {
        Self {
            virtual_time,
            real: Instant::now(),
        }
    }
}
