//! Stops a served cluster in stages, from the request to stop to the verdict.
//!
//! First, the cluster checks how the programs use corosync, because that cannot be seen once they
//! have disconnected. Then the attached programs, which tests have started, get SIGTERM, and time
//! to exit. After that the event loop returns. The loop's caller computes the verdict, which is the
//! reply to the request.

use quorate_control_protocol::{ConnectionId, Summary};
use quorate_scenario::{Check, DaemonState};
use quorate_schedule::process::{self, with_descendants};

use super::waits::{ClientWait, TIME_TO_STOP, Until};
use super::{ControlServer, done};
use crate::judge;
use crate::testbed::Testbed;

/// The key in `ControlServer::waits` under which a stopping cluster waits for its programs to block
/// or to exit. The other keys are the ids of control connections. No connection has this id, so the
/// stop continues even if the client that has asked for it disconnects.
pub(super) const STOP: ConnectionId = 0;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum StopStage {
    #[default]
    Serving,
    /// The cluster has been asked to stop, but has not sent SIGTERM yet. If a program has not
    /// reconnected to corosync or has unread events, the cluster stays here until all programs are
    /// blocked. That lets the program catch up before it is warned about.
    AwaitingBlocked,
    /// The cluster has sent SIGTERM to the attached programs, and waits for them to exit.
    /// `has_time` is false if virtual time must stand still meanwhile, for example because it would
    /// otherwise run a step of the scenario that the test has not reached.
    Terminating { has_time: bool },
    /// The attached programs have exited, or their time to exit is over. The event loop returns,
    /// and its caller computes the verdict.
    Over,
}

impl ControlServer {
    /// Begins to stop the cluster, unless it is already stopping. `requester` is the id of the
    /// process that has asked for the stop.
    pub(crate) fn begin_stop(&mut self, testbed: &mut Testbed<'_>, requester: u32) {
        if self.stage != StopStage::Serving {
            return;
        }
        self.stage = StopStage::AwaitingBlocked;
        self.requester = requester;
        testbed.observed.note_requester(requester);
        // A program that seems to ignore its events may be about to read them.
        if !judge::misuses(testbed).is_empty() {
            let wait = ClientWait::new(Until::Blocked { process: None }, requester);
            self.waits.insert(STOP, wait);
        }
    }

    /// Enters the next stage, if the present stage is over. Returns true exactly once, on entering
    /// `StopStage::Over`.
    pub(crate) fn continue_stop(&mut self, testbed: &mut Testbed<'_>) -> bool {
        if self.waits.contains_key(&STOP) {
            return false;
        }
        match self.stage {
            StopStage::Serving | StopStage::Over => false,
            StopStage::AwaitingBlocked => {
                self.terminate(testbed);
                // `terminate` has entered the next stage, which may be over at once.
                self.continue_stop(testbed)
            }
            StopStage::Terminating { has_time } => {
                if has_time {
                    warn_of_survivors(testbed);
                }
                self.stage = StopStage::Over;
                true
            }
        }
    }

    /// Records a warning for each program that has not reconnected to corosync or does not read its
    /// events, and then sends SIGTERM to the attached programs.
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
        self.stage = StopStage::Terminating { has_time };
        if testbed.attached.processes().next().is_some() {
            // Without `has_time`, the wait ends at the present virtual time.
            let end = testbed.now() + TIME_TO_STOP * u32::from(has_time);
            self.waits
                .insert(STOP, ClientWait::new(Until::Stopped(end), self.requester));
        }
    }

    pub(crate) fn reply_to_stop(&mut self, testbed: &Testbed<'_>, summary: &Summary) {
        for client in self.stop_clients.drain(..) {
            self.socket
                .reply_with(client, &done(testbed, true), Some(summary));
        }
    }
}

/// Warns of each client of corosync that is still running although its time to exit after SIGTERM
/// is over.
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
