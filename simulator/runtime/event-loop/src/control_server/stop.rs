//! Takes a served cluster from the request to stop to its verdict.
//!
//! How the programs use corosync is examined first, because they disconnect when they end. Then
//! the attached programs get SIGTERM, and time to end. After that the event loop returns, and its
//! caller gives the verdict, for which the request has waited.

use quorate_control_protocol::{ConnectionId, Summary};
use quorate_scenario::{Check, DaemonState};
use quorate_schedule::process::{self, with_descendants};

use super::waits::{TIME_TO_STOP, Until, Wait};
use super::{Control, done};
use crate::judge;
use crate::testbed::Testbed;

/// The key of the stop's own wait. No connection has this id, so the stop continues if its client
/// disconnects.
pub(super) const STOP: ConnectionId = 0;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Stage {
    #[default]
    Serving,
    /// The programs finish what they are doing.
    Examining,
    /// The attached programs have had SIGTERM. Without time, they can only end at once.
    Terminating { has_time: bool },
    /// The event loop has returned, and the verdict is due.
    Over,
}

impl Control {
    /// Begins to stop the cluster, at the wish of the process `asker`.
    pub(crate) fn begin_stop(&mut self, testbed: &mut Testbed<'_>, asker: u32) {
        if self.stage != Stage::Serving {
            return;
        }
        (self.stage, self.asker) = (Stage::Examining, asker);
        testbed.observed.note_asker(asker);
        // A program that seems to ignore its events may be about to read them.
        if !judge::misuses(testbed).is_empty() {
            let wait = Wait::new(Until::Blocked { process: None }, asker);
            self.waits.insert(STOP, wait);
        }
    }

    /// Enters the next stage of a stop if the present one is over. Returns true once, when the
    /// attached programs have ended or have had their time.
    pub(crate) fn continue_stop(&mut self, testbed: &mut Testbed<'_>) -> bool {
        if self.waits.contains_key(&STOP) {
            return false;
        }
        match self.stage {
            Stage::Serving | Stage::Over => false,
            Stage::Examining => {
                self.terminate(testbed);
                self.continue_stop(testbed)
            }
            Stage::Terminating { has_time } => {
                if has_time {
                    warn_of_survivors(testbed);
                }
                self.stage = Stage::Over;
                true
            }
        }
    }

    fn terminate(&mut self, testbed: &mut Testbed<'_>) {
        let misuses = judge::misuses(testbed);
        testbed.observed.tolerated.extend(misuses);
        judge::warn_of_evicted_if_settled(testbed);
        // Read the reports of the exits that the cleanup has not caused. The verdict has its own
        // check for an error.
        let _ = testbed.read_reports();
        testbed.attached.stop();
        // No time may pass if it would run a step that the test has not reached, or bring an event
        // that the scenario does not expect.
        let has_time =
            testbed.player().steps_left() == 0 && testbed.state.scenario.received.is_empty();
        self.stage = Stage::Terminating { has_time };
        if testbed.attached.processes().next().is_some() {
            let end = testbed.now() + TIME_TO_STOP * u32::from(has_time);
            self.waits
                .insert(STOP, Wait::new(Until::Stopped(end), self.asker));
        }
    }

    /// Sends the verdict to the clients that have asked the cluster to stop.
    pub(crate) fn reply_to_stop(&mut self, testbed: &Testbed<'_>, summary: &Summary) {
        for client in self.stoppers.drain(..) {
            self.socket
                .reply_with(client, &done(testbed, true), Some(summary));
        }
    }
}

/// Warns of each client of corosync that has outlasted its time to stop.
fn warn_of_survivors(testbed: &mut Testbed<'_>) {
    for (node, survivor) in Vec::from_iter(testbed.attached.survivors()) {
        // A client cannot finalize while its corosync is frozen.
        if testbed.nodes().daemon_state(node) == Some(DaemonState::Paused) {
            continue;
        }
        let mut processes = with_descendants([survivor]).into_iter();
        if let Some(client) = processes.find(|id| judge::is_client(testbed, *id)) {
            let title = format!("node {node}: {}", process::name(client));
            let mut advice = format!("it had not stopped {TIME_TO_STOP:?} after SIGTERM");
            if client != survivor {
                let wrapper = process::name(survivor);
                advice += &format!(", which its ancestor {wrapper} has got and must pass on");
            }
            advice += "; if that is intended, end it yourself before the cluster stops, for \
                       example by `power_off`";
            let check = Check::new(title, testbed.now(), Some(advice));
            testbed.observed.tolerated.push(check);
        }
    }
}
