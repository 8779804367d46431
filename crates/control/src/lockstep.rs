//! Runs programs and the simulation in turns, so that the seed alone decides the order of everything.
//!
//! **Context.** What runs at the same time has an order only in real time: the requests of two programs, or a program
//! and the next event that it is sent.
//!
//! **Decision.** In a seeded scenario the simulation acts only while all programs are blocked. It then reads their
//! requests in a fixed order, and wakes one process: by a handshake, a reply, events, a closed connection or a
//! timeout. The [daemons](quorate_sim::daemon) hold back everything else.
//!
//! **Consequence.** A call costs an examination of all threads. Threads and processes that wake each other still race.

use std::time::Duration;

use quorate_sim::daemon::Release;

use crate::driver::{Driver, DriverError, FIRST_IDLE_POLL};

impl Driver<'_> {
    pub(crate) fn is_in_lockstep(&self) -> bool {
        self.daemons.server().is_in_lockstep()
    }

    /// Serves blocked programs. Returns a timeout if they have to be examined again.
    pub(crate) fn serve_in_lockstep(&mut self) -> Result<Option<Duration>, DriverError> {
        if !self.is_in_lockstep() {
            return Ok(None);
        }
        let step = self.player.position();
        let served = self.serve_requests()?;
        if let Some(process) = self.daemons.take_woken() {
            self.idle.woken(process);
            return Ok(Some(FIRST_IDLE_POLL));
        }
        // The caller carries out its part of a step before a program continues.
        let has_stepped = step != self.player.position() || !self.programs.actions.is_empty();
        if has_stepped || self.daemons.take_activity() || (served && self.idle.has_spinning()) {
            return Ok(Some(Duration::ZERO));
        }
        let reply = self.daemons.choose_reply();
        Ok(self.release(reply)?.then_some(FIRST_IDLE_POLL))
    }

    /// Wakes a process whose events are due; returns whether there was one.
    pub(crate) fn release_events(&mut self) -> Result<bool, DriverError> {
        let events = self.daemons.choose_events();
        self.release(events)
    }

    /// Serves programs and sends them all that is due, although one may be running.
    pub(crate) fn release_all(&mut self) -> Result<(), DriverError> {
        if self.is_in_lockstep() {
            self.serve()?;
        }
        loop {
            let reply = self.daemons.choose_reply();
            if !self.release(reply)? && !self.release_events()? {
                return Ok(());
            }
        }
    }

    fn release(&mut self, release: Option<Release>) -> Result<bool, DriverError> {
        let (Some(release), Some(clock)) = (release, &mut self.clock) else {
            return Ok(false);
        };
        self.idle.woken(release.process());
        match release.is_batch() {
            true => clock.in_batch(|| self.daemons.release(release))?,
            false => self.daemons.release(release),
        }
        self.player.activity();
        // A fault may have reacted to a reply.
        self.apply(|_, _| ())?;
        Ok(true)
    }
}
