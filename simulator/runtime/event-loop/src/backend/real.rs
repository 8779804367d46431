//! Implements the backend of `--real`, whose nodes run the real corosync. Real daemons act by
//! themselves in real time, so the event loop polls them.

use std::io;
use std::time::{Duration, Instant};

use quorate_cluster::player::Due;
use quorate_control_protocol::{ClusterName, base};
use quorate_daemon::{ClientLibraries, DaemonError};
use quorate_ipc::server::{Limits, Server};
use quorate_machines::{Machine, RealCluster};
use quorate_proto::CsError;
use quorate_scenario::message::{Connection, Refusal};
use quorate_scenario::{
    CorosyncLibraryUsers, DaemonState, KNET_BACKOFF, NodeId, Nodes, Operation, Scenario,
};
use quorate_schedule::{Pace, Scheduler};

use super::{Backend, Change, PendingWork};
use crate::error::Result;
use crate::run_state::RunState;

/// The interval at which the state of the real daemons is polled.
const INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub struct Real {
    /// The real corosync daemons and their nodes. This field comes first, so that the daemons end
    /// before the server removes their directory.
    cluster: RealCluster,
    /// An IPC server without listeners. It only provides the cluster's directory and waits for
    /// descriptors.
    server: Server,
    created: Instant,
    libraries: ClientLibraries,
}

impl Real {
    /// Creates the directory of a cluster, and returns the IPC server that owns the directory.
    /// Without `name`, a new name is chosen.
    pub fn directory(name: Option<&ClusterName>) -> Result<Server> {
        let server = match name {
            Some(name) => Server::named(&base(), &name.server_name(), Limits::default()),
            None => Server::new(&base(), Limits::default()),
        };
        Ok(server.map_err(DaemonError::from)?)
    }

    /// Creates the backend for real daemons that use the server's directory. The cluster's time
    /// starts now.
    #[must_use]
    pub fn new(server: Server, cluster: RealCluster) -> Self {
        let created = Instant::now();
        Self {
            libraries: ClientLibraries::new(server.runtime_dir()),
            cluster,
            server,
            created,
        }
    }

    /// Advances the cluster's time to the wall clock, and reads what the daemons have done
    /// meanwhile.
    fn poll(&mut self, run: &mut RunState<'_>) -> Result<()> {
        self.cluster.poll(self.created.elapsed())?;
        // Note which client libraries each connected process uses, for the warning about programs
        // that have not loaded Quorate's.
        if CorosyncLibraryUsers::of(self.server.runtime_dir()).are_recorded() {
            for connection in self.connections() {
                if let Some(process) = self.cluster.process_directory(&connection) {
                    self.libraries.identify(&process, &connection.service);
                }
            }
        }
        self.update_state(run);
        Ok(())
    }

    /// Passes what the real daemons have done on to the log and to the scenario's expectations. If
    /// the cluster has changed, the programs' time to settle starts anew.
    fn update_state(&mut self, run: &mut RunState<'_>) {
        let now = self.cluster.now();
        let changed_at = self.cluster.changed_at().max(run.settling.changed_at());
        run.settling.changed(changed_at);
        run.after_change(&mut self.cluster);
        let nodes = || {
            self.connections()
                .iter()
                .map(|it| NodeId(it.node))
                .collect()
        };
        run.player.check_connections(now, nodes);
        run.log_new_checks(now);
    }

    fn poll_until(
        &mut self,
        run: &mut RunState<'_>,
        is_done: impl Fn(&RealCluster) -> bool,
    ) -> Result<()> {
        while !is_done(&self.cluster) {
            std::thread::sleep(INTERVAL);
            self.poll(run)?;
        }
        Ok(())
    }

    /// Runs an operation of the scenario's setup, and waits until the cluster is idle.
    fn set_up(&mut self, run: &mut RunState<'_>, operation: &Operation) -> Result<()> {
        self.operate(run, operation)?.map_err(io::Error::other)?;
        self.poll_until(run, RealCluster::is_idle)
    }

    /// Starts corosync on all nodes, and fails if any node stays down.
    fn start_all(&mut self, run: &mut RunState<'_>) -> Result<()> {
        let all = Vec::from_iter(run.scenario.config.nodes().iter().map(|node| node.id));
        let up = Operation::Up(all.clone());
        if self.cluster.has_devices() {
            // Start the quorum devices after the nodes have met. If a device registers just before
            // that, the other nodes get its votes before they know its node, and corosync 3.1.7
            // aborts.
            self.cluster.set_devices_enabled(false)?;
            self.set_up(run, &up)?;
            self.cluster.set_devices_enabled(true)?;
            self.poll_until(run, RealCluster::is_idle)?;
        } else {
            self.set_up(run, &up)?;
        }
        let is_down = |node: &NodeId| self.cluster.daemon_state(*node) == Some(DaemonState::Down);
        if let Some(node) = all.into_iter().find(is_down) {
            let reason = self.cluster.last_words(node);
            let text = format!("corosync does not start on node {node}: {reason}");
            return Err(io::Error::other(text).into());
        }
        Ok(())
    }
}

impl Backend for Real {
    fn nodes(&self) -> &dyn Nodes {
        &self.cluster
    }

    fn server(&self) -> &Server {
        &self.server
    }

    fn wait(&mut self, timeout: Option<Duration>) -> Result<bool> {
        Ok(self.server.wait(timeout).map_err(DaemonError::from)?)
    }

    fn scheduler(&self, _: &Scenario, _: Pace) -> io::Result<Scheduler> {
        Ok(Scheduler::by_wall_clock())
    }

    fn start(&mut self, run: &mut RunState<'_>) -> Result<()> {
        let scenario = run.scenario;
        if scenario.start {
            self.start_all(run)?;
        }
        for operation in &scenario.setup {
            self.set_up(run, operation)?;
        }
        // knet is slow to give up a link that has just come up. Wait that period out, because the
        // simulation models a cluster that has run for a while.
        let is_link_down = |operation: &Operation| matches!(operation, Operation::LinkDown(_));
        if scenario.operations().any(is_link_down) {
            let end = self.cluster.now() + KNET_BACKOFF;
            self.poll_until(run, |cluster| cluster.now() >= end)?;
        }
        // The programs start only now, so the daemons' start must not count against their time to
        // settle.
        run.player.count_from(self.cluster.now());
        run.settling.changed(self.cluster.now());
        Ok(())
    }

    fn pending_work(&self) -> PendingWork {
        PendingWork {
            // Schedule the next poll from now. Counting from the last poll would keep the event
            // loop from its other work if polls are slow.
            event: Some(self.created.elapsed() + INTERVAL),
            is_event_awaited: true,
            is_stable: self.cluster.is_idle(),
            ..PendingWork::default()
        }
    }

    fn change(&mut self, run: &mut RunState<'_>, change: Change) -> Result<()> {
        let before = (run.player.position(), run.player.due());
        self.poll(run)?;
        // Make sure that the step is still due: the poll may have fulfilled a condition, or shown
        // that the cluster is no longer idle.
        let is_due = before == (run.player.position(), run.player.due())
            && (before.1 != Due::Idle || self.cluster.is_idle());
        if is_due && matches!(change, Change::Step | Change::WholeStep) {
            run.player.start_unobserved_step(&mut self.cluster);
            self.update_state(run);
        }
        Ok(())
    }

    fn operate(
        &mut self,
        run: &mut RunState<'_>,
        operation: &Operation,
    ) -> Result<std::result::Result<CsError, Refusal>> {
        self.poll(run)?;
        let result = self.cluster.apply(operation).map_err(Refusal::from);
        self.update_state(run);
        Ok(result)
    }

    fn connections(&self) -> Vec<Connection> {
        self.cluster.connections()
    }

    fn shares_network(&self) -> bool {
        false
    }

    /// Does nothing, because the node's namespaces have already ended together with its daemons.
    /// Ending them again could hit a node that has rebooted since.
    fn follow_power_off(&self, _: &mut Machine) -> io::Result<()> {
        Ok(())
    }

    fn daemon_logs(&self) -> Vec<(String, Vec<u8>)> {
        self.cluster.logs()
    }

    fn is_starting(&self, node: NodeId) -> bool {
        let state = self.cluster.daemon_state(node);
        state.is_some_and(|it| it != DaemonState::Down) && self.cluster.votequorum(node).is_none()
    }

    fn serves_since(&self, node: NodeId) -> Option<Duration> {
        self.cluster.serves_since(node)
    }
}
