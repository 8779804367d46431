//! Requests of control clients.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_engine::NodeId;
use quorate_proto::CsError;
use quorate_sim::scenario::{Nodes, Operation, ScenarioError, ScenarioErrorKind};

use crate::control_socket::ConnectionId;
use crate::driver::{DriverError, Pace};
use crate::message::{ErrorKind, NodeStatus, Reply, Request, Status};
use crate::process::ancestors;
use crate::server::{ClusterServer, IdleWait, PendingWait, micros};
use crate::test_waits::{ProgramWait, RealTimeWait};

/// The maximum for [`Request::Advance`].
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

impl ClusterServer<'_> {
    /// Carries out a request. Returns `None` if the reply is sent at the end of a wait.
    pub(crate) fn handle(
        &mut self,
        client: ConnectionId,
        process: u32,
        request: Request,
    ) -> Result<Option<Reply>, DriverError> {
        let idle = |connections, limit_ms| {
            PendingWait::Idle(IdleWait {
                connections,
                clients: ancestors(process),
                since: Instant::now(),
                limit: Duration::from_millis(limit_ms),
            })
        };
        let wait = match request {
            Request::Change { step, files } => return Ok(Some(self.change(&step, &files)?)),
            Request::Status { events_after } => return Ok(Some(self.status(events_after))),
            Request::Step if self.driver.is_real() => {
                return Ok(Some(Reply::refused(
                    ErrorKind::State,
                    "real daemons do not run step by step",
                )));
            }
            Request::Step => {
                let happened = self.driver.step()?;
                return Ok(Some(self.done(happened)));
            }
            Request::Stop if self.name.is_none() => {
                let text = "the cluster of a run ends with its program";
                return Ok(Some(Reply::refused(ErrorKind::State, text)));
            }
            Request::Stop => {
                self.stopping = true;
                return Ok(Some(self.done(true)));
            }
            Request::Advance { us } | Request::AdvanceUntil { us, .. }
                if Duration::from_micros(us) > DAY =>
            {
                let text = "time can be advanced by a day at most";
                return Ok(Some(Reply::refused(ErrorKind::Invalid, text)));
            }
            Request::Advance { us } => {
                let now = match self.driver.pace() {
                    Pace::Real(_) => self.driver.now(),
                    Pace::Idle | Pace::Manual => self.driver.cluster().now(),
                };
                let until = now + Duration::from_micros(us);
                let clients = ancestors(process);
                PendingWait::Time { until, clients }
            }
            Request::Attach {
                node,
                process: child,
            } => match self.attach(NodeId(node), child, process) {
                Ok(()) => self.program_wait(Duration::ZERO, None, process),
                Err(text) => return Ok(Some(Reply::refused(ErrorKind::Invalid, text))),
            },
            Request::AdvanceUntil { us, exit } => {
                self.program_wait(Duration::from_micros(us), exit, process)
            }
            Request::FollowRealTime => PendingWait::RealTime(RealTimeWait::new(ancestors(process))),
            Request::Wait { limit_ms } => idle(None, limit_ms),
            Request::WaitConnected {
                node,
                connections,
                limit_ms,
            } => {
                if self.driver.nodes().daemon_state(NodeId(node)).is_none() {
                    let text = format!("node {node} is not in the cluster");
                    return Ok(Some(Reply::refused(ErrorKind::Invalid, text)));
                }
                idle(Some((NodeId(node), connections as usize)), limit_ms)
            }
        };
        self.waits.insert(client, wait);
        Ok(None)
    }

    fn attach(&mut self, node: NodeId, child: u32, client: u32) -> Result<(), String> {
        if self.driver.cluster().daemon_state(node).is_none() {
            return Err(format!("node {node} is not in the cluster"));
        }
        let run_dir = self.driver.daemons().run_dir(node);
        let added = self.driver.attached.add(node, run_dir, child, client);
        added.map_err(|error| format!("process {child}: {error}"))
    }

    fn program_wait(&mut self, time: Duration, exit: Option<u32>, client: u32) -> PendingWait {
        let clients = ancestors(client);
        PendingWait::Programs(ProgramWait::new(&mut self.driver, time, exit, clients))
    }

    fn change(
        &mut self,
        step: &str,
        files: &BTreeMap<String, Vec<u8>>,
    ) -> Result<Reply, DriverError> {
        let read = |name: &str| {
            let text = files.get(name).cloned();
            text.ok_or("its content is missing".to_owned())
        };
        let operation = match self
            .driver
            .nodes()
            .situation()
            .parse("control", step, &read)
        {
            Ok(operation) => operation,
            Err(error) => return Ok(Reply::refused(kind_of(&error), error.reason())),
        };
        if let Some(Err(reason)) = operation
            .target()
            .map(|target| self.driver.programs.find(&target))
        {
            return Ok(Reply::refused(ErrorKind::Invalid, reason));
        }
        // They are killed after the operation, so that corosync does not see them end.
        let _frozen = match &operation {
            Operation::PowerOff(nodes) => Some(self.driver.attached.freeze(nodes)),
            _ => None,
        };
        self.driver.expect_interference();
        Ok(match self.driver.operate(&operation)? {
            Ok(CsError::CS_OK) => self.done(true),
            // Unlike in a scenario, this is an error.
            Ok(refused) => Reply::refused(
                ErrorKind::State,
                format!("votequorum refuses this: {refused}"),
            ),
            Err(refusal) => Reply::Refused(refusal),
        })
    }

    fn status(&self, events_after: u64) -> Reply {
        let cluster = self.driver.nodes();
        let player = self.driver.player();
        let ids = |group: Vec<NodeId>| group.iter().map(|node| node.0).collect();
        let names = cluster.config().nodes().iter();
        let names: BTreeMap<_, _> = names.map(|node| (node.id, node.name.as_str())).collect();
        let nodes = cluster.ids().into_iter().map(|node| {
            let name = names
                .get(&node)
                .map_or(node.to_string(), ToString::to_string);
            let is_down = cluster.daemon_state(node) == Some(quorate_sim::DaemonState::Down);
            NodeStatus {
                powered_off: is_down && self.driver.programs.powered_off.contains(&node),
                ..node_status(cluster, node, name)
            }
        });
        Reply::Status(Box::new(Status {
            name: self
                .name
                .as_ref()
                .map_or("run".to_owned(), ToString::to_string),
            process: std::process::id(),
            time_us: micros(cluster.now()),
            speed: match self.driver.pace() {
                Pace::Real(speed) => speed,
                Pace::Idle | Pace::Manual => 0.0,
            },
            seed: self.driver.cluster().seed(),
            idle: cluster.is_idle(),
            groups: cluster.groups().into_iter().map(ids).collect(),
            nodes: nodes.collect(),
            connections: self.driver.connections(),
            violations: cluster.violations().len(),
            steps_left: player.steps_left(),
            failures: player.failures(),
            log_error: self.driver.log_error().map(str::to_owned),
            events: self.recent.borrow().after(events_after),
        }))
    }
}

fn kind_of(error: &ScenarioError) -> ErrorKind {
    match error {
        ScenarioError::Scenario {
            kind: ScenarioErrorKind::State { .. },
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
