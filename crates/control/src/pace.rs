//! One turn of the driver, and the requests to advance time, at each [`Pace`].

use std::time::{Duration, Instant};

use quorate_sim::scenario::Due;

use crate::driver::{BATCH, Driver, DriverError, FIRST_IDLE_POLL, IDLE_POLL, Pace};
use crate::virtual_clock::VirtualClock;

impl Driver<'_> {
    /// Serves programs, and advances virtual time and the scenario as far as the pace allows, without
    /// blocking. `programs` are processes that must be idle although they may not have connected.
    ///
    /// Returns the timeout for [`wait`](Self::wait).
    ///
    /// # Errors
    ///
    /// If the simulation cannot continue.
    pub fn turn(&mut self, programs: &[u32]) -> Result<Option<Duration>, DriverError> {
        let timeout = match self.is_real() {
            true => Some(self.turn_real()?),
            false => self.serve_and_advance(programs)?,
        };
        let stall = (!programs.is_empty()).then(|| self.report_stall());
        Ok(timeout.into_iter().chain(stall.flatten()).min())
    }

    fn serve_and_advance(&mut self, programs: &[u32]) -> Result<Option<Duration>, DriverError> {
        self.is_stopped = false;
        // A request is served at the virtual time of its arrival.
        if let Pace::Real(_) = self.pace {
            self.run_until(self.now())?;
        }
        let served = !self.is_in_lockstep() && self.serve_requests()?;
        // Until time is to advance again.
        self.daemons.delay_retries(self.pace == Pace::Idle);
        if served || self.serve_clock()? {
            self.idle_poll = FIRST_IDLE_POLL;
        }
        if self.player.due() == Due::Command && !self.is_in_lockstep() {
            // The caller runs it first.
            return Ok(Some(Duration::ZERO));
        }
        if self.pace == Pace::Idle {
            if served {
                // The program's next request may arrive before its threads have been examined.
                return Ok(Some(FIRST_IDLE_POLL));
            }
            return self.advance_if_blocked(programs, &[], self.limit);
        }
        if self.pace != Pace::Manual {
            self.run_until(self.now())?;
        }
        if self.player.due() == Due::Idle {
            if !self.is_idle(programs, &[]) {
                return Ok(Some(IDLE_POLL));
            }
            self.run_step()?;
            self.set_anchor();
            return Ok(Some(Duration::ZERO));
        }
        let next = self.cluster().next_event_at().into_iter();
        let pause = self.pause.filter(|&at| at > self.cluster().now());
        let next = next.chain(self.next_step_at()).chain(pause).min();
        let until = |at: Duration| at.saturating_sub(self.now()).div_f64(self.speed());
        Ok(next.filter(|_| self.pace != Pace::Manual).map(until))
    }

    /// Advances to the next event of the cluster, step of the scenario or timeout of a program; returns whether
    /// there was one.
    ///
    /// # Errors
    ///
    /// If the simulation cannot continue.
    pub fn step(&mut self) -> Result<bool, DriverError> {
        let next = self.cluster().next_event_at();
        let deadline = self.next_deadline();
        let first = next.into_iter().chain(self.next_step_at()).min();
        if let Some(deadline) = deadline.filter(|&at| first.is_none_or(|first| at < first)) {
            self.run_to_deadline(deadline)?;
            return Ok(true);
        }
        let happened = match self.next_step_at() {
            Some(at) if next.is_none_or(|next| next > at) => {
                self.run_step()?;
                true
            }
            _ => self.apply(|cluster, _| cluster.step())?,
        };
        self.set_anchor();
        Ok(happened)
    }

    /// Runs the next step of the scenario now, and lets the virtual time pass that it waits for. A
    /// step that waits for a call is skipped and reported.
    ///
    /// # Errors
    ///
    /// If the simulation cannot continue.
    pub fn force_step(&mut self) -> Result<(), DriverError> {
        match self.player.due() {
            Due::Call => self.player.skip_call(self.daemons.cluster()),
            Due::Command if self.is_in_lockstep() && !self.is_stopped => self.is_stopped = true,
            Due::Command => self.player.skip_command(self.daemons.cluster()),
            // A turn runs it when it is due.
            _ if self.is_real() => {}
            _ => self.run_step()?,
        }
        self.log_new_checks();
        Ok(())
    }

    /// Advances towards a virtual time. With [`Pace::Manual`] programs handle each event and each of their timeouts on
    /// the way; the processes `except` are ignored. Returns when to call this again.
    ///
    /// # Errors
    ///
    /// If the simulation cannot continue.
    pub fn advance_to(&mut self, until: Duration, except: &[u32]) -> Result<Duration, DriverError> {
        if self.pace == Pace::Manual {
            let next = self.advance_if_blocked(&[], except, Some(until))?;
            return Ok(next.unwrap_or(IDLE_POLL));
        }
        if self.pace == Pace::Idle || self.is_real() {
            // Each turn advances.
            return Ok(IDLE_POLL);
        }
        self.run_until(until)?;
        self.set_anchor();
        Ok(Duration::ZERO)
    }

    /// With [`Pace::Manual`]: advances towards the time at which the cluster is idle and programs have settled.
    ///
    /// # Errors
    ///
    /// If the simulation cannot continue.
    pub fn advance_until_idle(&mut self, except: &[u32]) -> Result<(), DriverError> {
        if self.pace == Pace::Manual && !self.is_settled() {
            self.advance_if_blocked(&[], except, None)?;
        }
        Ok(())
    }

    /// Runs what is due until a virtual time, at most [`BATCH`] events.
    pub(crate) fn run_until(&mut self, until: Duration) -> Result<(), DriverError> {
        for _ in 0..BATCH {
            let next = self.cluster().next_event_at();
            match self.next_step_at().filter(|at| *at <= until) {
                Some(at) if next.is_none_or(|next| next > at) => {
                    self.player.activity();
                    self.run_step()?;
                }
                _ if next.is_some_and(|next| next <= until) => {
                    self.apply(|cluster, _| cluster.step())?;
                }
                // Requests between two events happen at the time of the first, so that a run can be
                // repeated.
                _ if self.pace == Pace::Idle => return Ok(()),
                _ if self.cluster().now() >= until => return Ok(()),
                _ => return self.apply(|cluster, _| cluster.run_until(until)),
            }
        }
        Ok(())
    }

    pub(crate) fn run_step(&mut self) -> Result<(), DriverError> {
        self.with_cluster(|cluster, player| player.run_step(cluster))
    }

    /// As [`Self::run_step`], but skips no time that programs have to live through.
    pub(crate) fn start_step(&mut self) -> Result<(), DriverError> {
        self.with_cluster(|cluster, player| player.start_step(cluster))
    }

    /// The earliest deadline of a program.
    pub(crate) fn next_deadline(&self) -> Option<Duration> {
        self.clock.as_ref().and_then(VirtualClock::next_deadline)
    }

    pub(crate) fn next_step_at(&self) -> Option<Duration> {
        match self.player.due() {
            Due::At(at) => Some(at),
            Due::Idle | Due::Call | Due::Command | Due::Finished => None,
        }
    }

    /// The virtual time that corresponds to this moment.
    pub(crate) fn now(&self) -> Duration {
        match self.pace {
            Pace::Manual => self.cluster().now(),
            Pace::Idle | Pace::Real(_) => {
                self.anchor.1 + self.anchor.0.elapsed().mul_f64(self.speed())
            }
        }
    }

    fn speed(&self) -> f64 {
        match self.pace {
            Pace::Real(speed) => speed,
            Pace::Idle | Pace::Manual => 1.0,
        }
    }

    pub(crate) fn set_anchor(&mut self) {
        self.anchor = (Instant::now(), self.cluster().now());
    }
}
