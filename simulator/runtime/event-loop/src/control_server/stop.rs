//! Stops a served cluster in stages, from the request to stop to the verdict.
//!
//! First, the cluster checks how the programs use corosync, because that cannot be seen once they
//! have disconnected. Then the attached programs, which tests have started, get SIGTERM, and time
//! to exit. After that the event loop returns. The loop's caller computes the verdict, which is the
//! reply to the request.

use quorate_control_protocol::{ConnectionId, Summary};
use quorate_scenario::DaemonState;
use quorate_schedule::process::{self, with_descendants};

use super::waits::{ClientWait, Until};
use super::{ControlServer, done};
use crate::attached;
use crate::judge::{self, EndedBy, Grace, Record, Suspects, TIME_TO_STOP};
use crate::testbed::Testbed;

/// The key in `ControlServer::waits` under which a stopping cluster waits for its programs to block
/// or to exit. The other keys are the ids of control connections. No connection has this id, so the
/// stop continues even if the client that has asked for it disconnects.
pub(super) const STOP: ConnectionId = 0;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum StopStage {
    #[default]
    Serving,
    /// The cluster has been asked to stop, but has not sent SIGTERM yet. A program that seems to
    /// misuse corosync gets time to catch up.
    Grace(Grace),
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
        self.stage = StopStage::Grace(Grace::begin(testbed));
        self.requester = requester;
        testbed.observed.note_requester(requester);
    }

    /// Enters the next stage, if the present stage is over. Returns true exactly once, on entering
    /// `StopStage::Over`.
    pub(crate) fn continue_stop(&mut self, testbed: &mut Testbed<'_>) -> bool {
        if self.waits.contains_key(&STOP) {
            return false;
        }
        match self.stage {
            StopStage::Serving | StopStage::Over => false,
            StopStage::Grace(grace) => {
                // The programs keep running, so one may have become a suspect only just now.
                let suspects = if may_advance(testbed) {
                    judge::suspects(testbed)
                } else {
                    Suspects::default()
                };
                if grace.awaits(&suspects, testbed.now()) {
                    let wait = ClientWait::new(Until::Recovered(grace), self.requester);
                    self.waits.insert(STOP, wait);
                    return false;
                }
                for check in suspects.checks {
                    testbed.add_check(check);
                }
                self.terminate(testbed);
                // `terminate` has entered the next stage, which may be over at once.
                self.continue_stop(testbed)
            }
            StopStage::Terminating { has_time } => {
                if has_time {
                    judge_survivors(testbed);
                }
                self.stage = StopStage::Over;
                true
            }
        }
    }

    /// Sends SIGTERM to the attached programs.
    fn terminate(&mut self, testbed: &mut Testbed<'_>) {
        // Read the reports of the exits that the cleanup has not caused. The verdict has its own
        // check for an error.
        let _ = testbed.read_reports();
        testbed.attached.stop();
        // A shell handles a signal only after its command has ended, so the command needs its own.
        for (_, wrapper) in Vec::from_iter(testbed.attached.survivors()) {
            let shell = std::fs::read_link(format!("/proc/{wrapper}/exe")).unwrap_or_default();
            if ["sh", "bash", "dash"]
                .iter()
                .any(|name| shell.ends_with(name))
            {
                first_client(testbed, wrapper)
                    .into_iter()
                    .for_each(attached::terminate);
            }
        }
        // The programs' departures would bring events that the scenario does not expect.
        let has_time = may_advance(testbed) && testbed.state.scenario.received.is_empty();
        self.stage = StopStage::Terminating { has_time };
        if testbed.attached.processes().next().is_some() {
            // Without `has_time`, the wait ends at the present virtual time.
            let seen = testbed.now();
            let end = seen + TIME_TO_STOP * u32::from(has_time);
            self.waits.insert(
                STOP,
                ClientWait::new(Until::Stopped { end, seen }, self.requester),
            );
        }
    }

    pub(crate) fn reply_to_stop(&mut self, testbed: &Testbed<'_>, summary: &Summary) {
        for client in self.stop_clients.drain(..) {
            self.socket
                .reply_with(client, &done(testbed, true), Some(summary));
        }
    }
}

/// No time may pass if it would run a step that the test has not reached.
fn may_advance(testbed: &Testbed<'_>) -> bool {
    testbed.player().steps_left() == 0
}

/// Returns the topmost client of corosync among a process and its descendants.
fn first_client(testbed: &Testbed<'_>, process: u32) -> Option<u32> {
    let mut processes = with_descendants([process]).into_iter();
    processes.find(|id| judge::is_client(testbed, *id))
}

/// Fails each client of corosync that is still running although its time to stop is over.
fn judge_survivors(testbed: &mut Testbed<'_>) {
    for (node, survivor) in Vec::from_iter(testbed.attached.survivors()) {
        // A client cannot finalize while its corosync is frozen.
        let is_paused = testbed.nodes().daemon_state(node) == Some(DaemonState::Paused);
        let (Some(client), false) = (first_client(testbed, survivor), is_paused) else {
            continue;
        };
        let (name, at, ended_by) = (
            process::name(client),
            testbed.now(),
            EndedBy::Timeout(TIME_TO_STOP),
        );
        let record = Record {
            node,
            name,
            at,
            ended_by,
            ..Record::default()
        };
        if let Some(check) = record.check(&testbed.state.scenario.allow) {
            testbed.add_check(check);
        }
    }
}
