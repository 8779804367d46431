//! Carries out the requests of control clients.
//!
//! Some requests, such as killing a node or reading the status, are answered at once. Others wait
//! for virtual time or for programs. Such a request is stored as a `ClientWait`, and answered when
//! its condition holds.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_control_protocol::ConnectionId;
use quorate_proto::CsError;
use quorate_scenario::message::{ErrorKind, NodeStatus, Reply, Request, Status};
use quorate_scenario::{DaemonState, NodeId, Nodes, Operation, ScenarioError, ScenarioErrorKind};
use quorate_schedule::process::ancestors;
use quorate_schedule::{Agenda, Pace, ProgramsState, StepDue};

use super::waits::{ClientWait, Until};
use super::{ControlServer, done};
use crate::error::Result;
use crate::log::micros;
use crate::testbed::Testbed;
use crate::{advance, findings, hardware_faults};

/// The most virtual time that a control client can skip with one request.
const DAY: Duration = Duration::from_hours(24);

impl ControlServer {
    /// Carries out a request that has come on the connection `client` from the process with the id
    /// `process`. Returns the reply, or `None` if the request has to wait and gets its reply later.
    pub(super) fn handle(
        &mut self,
        testbed: &mut Testbed<'_>,
        client: ConnectionId,
        process: u32,
        request: Request,
    ) -> Result<Option<Reply>> {
        let refuse = |kind, text: &str| Ok(Some(Reply::refused(kind, text)));
        let now = testbed.now();
        if matches!(request, Request::Change { .. } | Request::Reboot { .. }) {
            self.sleepers.before_change(testbed, || ancestors(process));
        }
        // A request that needs no wait returns from within the match. The others yield the
        // condition for which they wait.
        let until = match request {
            Request::Change { step, files } => return change(testbed, &step, &files).map(Some),
            Request::Reboot { node } => {
                // A reboot is a power cut, followed by `power_on` unless the cut was refused.
                let mut change =
                    |key| change(testbed, &format!("{key} = {node}"), &BTreeMap::new());
                return Ok(Some(match change("power_off")? {
                    Reply::Done { .. } => change("power_on")?,
                    refusal => refusal,
                }));
            }
            Request::Status { events_after } => {
                // Update the file from which the client reads the warnings after this reply.
                findings::publish_warnings(testbed)?;
                return Ok(Some(self.status(testbed, events_after)));
            }
            Request::Step if !testbed.scheduler().can_skip() => {
                return refuse(ErrorKind::State, "real daemons do not run step by step");
            }
            Request::Step => return run_next(testbed).map(Some),
            Request::Stop if self.name.is_none() => {
                return refuse(
                    ErrorKind::State,
                    "the cluster of a run ends with its program",
                );
            }
            Request::Stop => {
                // The reply is sent once the cluster has stopped and its verdict is known.
                self.stop_clients.push(client);
                self.begin_stop(testbed, process);
                return Ok(None);
            }
            Request::Advance { us } | Request::AdvanceUntil { us, .. }
                if Duration::from_micros(us) > DAY =>
            {
                return refuse(ErrorKind::Invalid, "time can be advanced by a day at most");
            }
            Request::Attach { node, .. } | Request::WaitConnected { node, .. }
                if testbed.nodes().daemon_state(NodeId(node)).is_none() =>
            {
                return refuse(
                    ErrorKind::Invalid,
                    &format!("node {node} is not in the cluster"),
                );
            }
            Request::Advance { us } => Until::Time {
                start: now,
                end: now + Duration::from_micros(us),
            },
            Request::Attach {
                node,
                process: child,
            } => {
                let run_dir = testbed.run_dir(NodeId(node));
                if let Err(error) = testbed.attached.add(NodeId(node), run_dir, child, process) {
                    return refuse(ErrorKind::Invalid, &format!("process {child}: {error}"));
                }
                // Reply only when the new program has run until it blocks.
                Until::Blocked { process: None }
            }
            Request::AdvanceUntil { us, exit } => Until::Exit {
                time: now + Duration::from_micros(us),
                process: exit,
            },
            Request::FollowRealTime => Until::Never(Duration::ZERO),
            Request::Wait { limit_ms } => Until::Settled {
                limit: Duration::from_millis(limit_ms),
            },
            Request::WaitConnected {
                node,
                connections,
                limit_ms,
            } => Until::Connected {
                node: NodeId(node),
                count: connections as usize,
                limit: Duration::from_millis(limit_ms),
            },
        };
        // Store the wait. The event loop replies once its condition holds or it times out.
        self.waits.insert(client, ClientWait::new(until, process));
        Ok(None)
    }

    /// Describes the cluster for a control client, with the logged events whose number is above
    /// `events_after`.
    fn status(&self, testbed: &Testbed<'_>, events_after: u64) -> Reply {
        let cluster = testbed.nodes();
        let player = testbed.player();
        let run = &testbed.state;
        let ids = |group: Vec<NodeId>| group.iter().map(|node| node.0).collect();
        // A node that corosync.conf does not list is named by its id.
        let names = cluster.config().nodes().iter();
        let names: BTreeMap<_, _> = names.map(|node| (node.id, node.name.as_str())).collect();
        let nodes = cluster.ids().into_iter().map(|node| {
            let name = names
                .get(&node)
                .map_or(node.to_string(), ToString::to_string);
            let is_down = cluster.daemon_state(node) == Some(DaemonState::Down);
            NodeStatus {
                powered_off: is_down && run.programs.powered_off.contains(&node),
                ..node_status(cluster, node, name)
            }
        });
        let failed = player
            .checks()
            .iter()
            .filter(|check| check.failure.is_some());
        Reply::Status(Box::new(Status {
            name: self
                .name
                .as_ref()
                .map_or("run".to_owned(), ToString::to_string),
            process: std::process::id(),
            time_us: micros(cluster.now()),
            speed: match testbed.scheduler().pace() {
                Pace::Real(speed) => speed,
                Pace::Idle | Pace::Manual => 0.0,
            },
            seed: run.scenario.seed,
            idle: cluster.is_idle(),
            groups: cluster.groups().into_iter().map(ids).collect(),
            nodes: nodes.collect(),
            connections: testbed.backend.connections(),
            violations: cluster.violations().len(),
            steps_left: player.steps_left(),
            failures: failed.map(ToString::to_string).collect(),
            log_error: run.log.error().map(ToString::to_string),
            events: run.log.events_after(events_after),
        }))
    }
}

/// Carries out `Request::Step`: advances virtual time to the next event of the cluster, step of the
/// scenario or timeout of a program, even if programs are still running. The reply says whether
/// there was any.
fn run_next(testbed: &mut Testbed<'_>) -> Result<Reply> {
    let agenda = Agenda {
        is_event_awaited: true,
        ..advance::agenda(testbed, Agenda::default())
    };
    let step = match agenda.step {
        StepDue::At(at) => Some(at),
        StepDue::Never | StepDue::Settled(_) => None,
    };
    let first = testbed.scheduler().first(&agenda, step);
    if let Some((_, next)) = first {
        advance::perform(testbed, next, ProgramsState::Busy)?;
    }
    Ok(done(testbed, first.is_some()))
}

/// Carries out `Request::Change`: parses `step`, an operation in a scenario's syntax such as `kill
/// = 3`, and runs it. `files` has the contents of the files that the operation names. The reply is
/// a refusal if the operation is invalid or impossible now.
fn change(
    testbed: &mut Testbed<'_>,
    step: &str,
    files: &BTreeMap<String, Vec<u8>>,
) -> Result<Reply> {
    let read = |name: &str| {
        let text = files.get(name).cloned();
        text.ok_or("its content is missing".to_owned())
    };
    let operation = match testbed.nodes().situation().parse("control", step, &read) {
        Ok(operation) => operation,
        Err(error) => return Ok(Reply::refused(kind_of(&error), error.reason())),
    };
    let programs = &testbed.state.programs;
    if let Some(Err(reason)) = operation.target().map(|target| programs.find(&target)) {
        return Ok(Reply::refused(ErrorKind::Invalid, reason.to_string()));
    }
    if let Some(reason) = hardware_faults::refusal(&operation, &mut testbed.state.scheduler) {
        return Ok(Reply::refused(ErrorKind::State, reason));
    }
    if let Some(node) = testbed.state.scenario.unprepared_private_node(&operation) {
        let reason = format!(
            "node {node} would not be private, because private nodes are created at the start; \
             name the new file in a reload step of the scenario"
        );
        return Ok(Reply::refused(ErrorKind::Invalid, reason));
    }
    // Freeze the attached programs of a node that loses power, and kill them after the operation,
    // so that corosync does not see them end.
    let _frozen = match &operation {
        Operation::PowerOff(nodes) => Some(testbed.attached.freeze(nodes)),
        _ => None,
    };
    testbed.state.player.expect_interference();
    let result = testbed.operate(&operation)?;
    if let Err(error) = testbed.validate_hardware(false) {
        return Ok(Reply::refused(ErrorKind::State, error.to_string()));
    }
    Ok(match result {
        Ok(CsError::CS_OK) => done(testbed, true),
        // A control client is told that votequorum has refused, whereas a step of a scenario would
        // continue.
        Ok(refused) => Reply::refused(
            ErrorKind::State,
            format!("votequorum refuses this: {refused}"),
        ),
        Err(refusal) => Reply::Refused(refusal),
    })
}

/// Chooses the kind of refusal for an operation that was not accepted: `State` if the operation is
/// only impossible in the cluster's present state, and otherwise `Invalid`.
fn kind_of(error: &ScenarioError) -> ErrorKind {
    match error {
        ScenarioError::Scenario {
            kind: ScenarioErrorKind::State { .. } | ScenarioErrorKind::HasPower(_),
            ..
        } => ErrorKind::State,
        _ => ErrorKind::Invalid,
    }
}

fn node_status(nodes: &dyn Nodes, node: NodeId, name: String) -> NodeStatus {
    NodeStatus {
        id: node.0,
        name,
        running: nodes.daemon_state(node).unwrap_or_default().to_string(),
        ..nodes.votequorum(node).unwrap_or_default()
    }
}
