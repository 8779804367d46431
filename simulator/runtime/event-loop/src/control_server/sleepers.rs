//! Keeps a test from overtaking a client that sleeps in real time.
//!
//! Skipping virtual time does not wake a client without the preload library, such as a static
//! program, or a child that a C test has forked. If it sleeps before it reconnects or reads its
//! events, the test would go on without its reaction. The reply to a wait is therefore held back for
//! such a *sleeper*, until the time to settle has passed in real time.

use std::time::Instant;

use quorate_scenario::Check;
use quorate_schedule::Pace;

use crate::judge::{self, Sleeper};
use crate::testbed::Testbed;

#[derive(Debug, Default)]
pub(super) struct Sleepers {
    /// The sleeper that was last awaited after the last change, and the real time since when.
    awaited: Option<(Sleeper, Instant)>,
    /// The processes that have once been awaited in vain. They most likely wait for the test.
    given_up: Vec<u32>,
    /// Whether the limit of a wait has expired before a sleeper had the time to reconnect.
    is_cut_short: bool,
}

impl Sleepers {
    /// Returns whether there is a sleeper that still has time. `test` lists the processes that wait
    /// for the reply.
    pub(super) fn are_awaited(&mut self, testbed: &mut Testbed<'_>, test: &[u32]) -> bool {
        if testbed.scheduler().pace() != Pace::Manual {
            return false;
        }
        let since = self.awaited.as_ref().map_or_else(Instant::now, |it| it.1);
        while let Some(sleeper) = judge::sleeper(testbed, &[test, &self.given_up].concat()) {
            if since.elapsed() < testbed.state.settling.time {
                self.awaited = Some((sleeper, since));
                return true;
            }
            self.given_up.push(sleeper.process);
        }
        false
    }

    /// Records that a wait has reached its limit while a sleeper was awaited.
    pub(super) fn cut_short(&mut self) {
        match &self.awaited {
            Some((sleeper, _)) if sleeper.misses_changes => self.is_cut_short = true,
            Some((sleeper, _)) => self.given_up.push(sleeper.process),
            None => {}
        }
    }

    /// Call this before the test changes the cluster. If it has not been possible to wait until a
    /// sleeper has reconnected, the test has no verdict.
    pub(super) fn before_change(&mut self, testbed: &mut Testbed<'_>, test: impl Fn() -> Vec<u32>) {
        let is_behind =
            std::mem::take(&mut self.is_cut_short) && self.are_awaited(testbed, &test());
        if let Some((sleeper, _)) = self.awaited.take()
            && is_behind
            && sleeper.misses_changes
        {
            let reason = "it sleeps in real time, and has missed a change because the test's wait \
                has ended first; raise the limit of that wait";
            let name = format!("node {}: {} sees each change", sleeper.node, sleeper.name);
            testbed.add_check(Check::untested(name, testbed.now(), reason));
        }
    }
}
