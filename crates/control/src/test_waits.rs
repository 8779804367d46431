//! The waits of tests in Python and Rust: for their programs, and along with real time.

use std::time::{Duration, Instant};

use crate::driver::{Driver, DriverError, IDLE_POLL, Pace};

/// The real time that programs get to block before a reply is sent anyway.
const BLOCKING_LIMIT: Duration = Duration::from_secs(5);

/// The interval at which virtual time catches up with real time.
const TICK: Duration = Duration::from_millis(5);

/// A pending `Attach` or `AdvanceUntil`.
#[derive(Clone, Debug)]
pub(crate) struct ProgramWait {
    until: Duration,
    exit: Option<u32>,
    /// The requesting process and its ancestors, which are ignored.
    clients: Vec<u32>,
    /// Since when it only waits for programs to block.
    reached: Option<Instant>,
}

impl ProgramWait {
    pub(crate) fn new(
        driver: &mut Driver<'_>,
        time: Duration,
        exit: Option<u32>,
        clients: Vec<u32>,
    ) -> Self {
        if driver.pace() == Pace::Manual {
            // Real time between requests does not count.
            driver.set_anchor();
        }
        Self {
            until: driver.cluster().now() + time,
            exit,
            clients,
            reached: None,
        }
    }

    pub(crate) fn has_exited(&self, driver: &Driver<'_>) -> bool {
        let is_gone = |exit| driver.attached.processes().all(|process| process != exit);
        self.exit.is_some_and(is_gone)
    }

    /// Advances time, and returns when to call this again; `None` at the end of the wait.
    pub(crate) fn poll(
        &mut self,
        driver: &mut Driver<'_>,
    ) -> Result<Option<Duration>, DriverError> {
        driver.attached.remove_exited();
        let is_over = self.has_exited(driver) || driver.cluster().now() >= self.until;
        if let Pace::Real(_) = driver.pace() {
            return Ok((!is_over).then_some(IDLE_POLL));
        }
        if !is_over {
            return driver.advance_to(self.until, &self.clients).map(Some);
        }
        let is_done = driver.is_quiet(&[], &self.clients)
            || driver.idle.computes().is_some()
            || self.reached.get_or_insert_with(Instant::now).elapsed() >= BLOCKING_LIMIT;
        Ok((!is_done).then_some(IDLE_POLL))
    }
}

/// A pending `FollowRealTime`.
#[derive(Clone, Debug)]
pub(crate) struct RealTimeWait {
    until: Duration,
    since: Instant,
    clients: Vec<u32>,
}

impl RealTimeWait {
    pub(crate) fn new(clients: Vec<u32>) -> Self {
        Self {
            until: Duration::ZERO,
            since: Instant::now(),
            clients,
        }
    }

    /// Advances time, and returns when to call this again.
    pub(crate) fn poll(&mut self, driver: &mut Driver<'_>) -> Result<Duration, DriverError> {
        let now = driver.cluster().now();
        if driver.pace() != Pace::Manual {
            return Ok(Duration::from_secs(1));
        }
        if now >= self.until {
            let passed = self.since.elapsed();
            if passed < TICK {
                return Ok(TICK - passed);
            }
            (self.until, self.since) = (now + passed, Instant::now());
        }
        driver.advance_to(self.until, &self.clients)
    }
}
