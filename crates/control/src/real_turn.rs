//! The driver's turn with real daemons.
//!
//! The simulated cluster then has no running node. It provides the clock, which follows real time, the directory and the wait.

use std::time::Duration;

use quorate_engine::NodeId;
use quorate_proto::CsError;
use quorate_scenario::message::Refusal;
use quorate_scenario::{DaemonState, KNET_BACKOFF, Nodes, Operation, RealNodes, Scenario};
use quorate_sim::scenario::Due;

use crate::driver::{Driver, DriverError};

/// The interval at which the daemons are examined.
pub(crate) const REAL_POLL: Duration = Duration::from_millis(20);

impl Driver<'_> {
    /// The nodes, simulated or real.
    #[must_use]
    pub fn nodes(&self) -> &dyn Nodes {
        match &self.real {
            Some(real) => real.nodes(),
            None => self.cluster(),
        }
    }

    /// Whether the daemons are real. Their calls and events are not seen then.
    #[must_use]
    pub fn is_real(&self) -> bool {
        self.real.is_some()
    }

    /// Whether a node's real corosync is down, or has started so recently that programs may not have noticed its absence.
    #[must_use]
    pub fn has_lately_lacked_corosync(&self, node: NodeId) -> bool {
        let since = self.real.as_ref().and_then(|real| real.serves_since(node));
        since.is_none_or(|since| self.cluster().now() < since + self.settling.time())
    }

    /// Starts the daemons and runs the setup. Returns when the cluster is idle.
    pub(crate) fn set_up_real(
        &mut self,
        real: Box<dyn RealNodes>,
        scenario: &Scenario,
    ) -> Result<(), DriverError> {
        self.real = Some(real);
        let all = Vec::from_iter(scenario.config.nodes().iter().map(|node| node.id));
        let start = scenario.start.then(|| Operation::Up(all.clone()));
        for operation in start.iter().chain(&scenario.setup) {
            self.operate(operation)?.map_err(std::io::Error::other)?;
            while !self.nodes().is_idle() {
                std::thread::sleep(REAL_POLL);
                self.poll_real()?;
            }
            let is_down =
                |node: &&NodeId| self.nodes().daemon_state(**node) == Some(DaemonState::Down);
            if let Some(node) = all
                .iter()
                .find(is_down)
                .filter(|_| Some(operation) == start.as_ref())
            {
                let reason = self.real.as_ref().map(|real| real.last_words(*node));
                let text = format!(
                    "corosync does not start on node {node}: {}",
                    reason.unwrap_or_default()
                );
                return Err(std::io::Error::other(text).into());
            }
        }
        // The simulation is a cluster that has run for a while.
        let is_link_down = |operation: &Operation| matches!(operation, Operation::LinkDown(_));
        if scenario.operations().any(is_link_down) {
            let end = self.cluster().now() + KNET_BACKOFF;
            while self.cluster().now() < end {
                std::thread::sleep(REAL_POLL);
                self.poll_real()?;
            }
        }
        self.player.count_from(self.cluster().now());
        // Programs start now.
        self.settling.changed(self.cluster().now());
        Ok(())
    }

    pub(crate) fn operate_real(
        &mut self,
        operation: &Operation,
    ) -> Result<Result<CsError, Refusal>, DriverError> {
        self.poll_real()?;
        let result = self
            .real
            .as_mut()
            .map_or(Ok(CsError::CS_OK), |real| real.apply(operation));
        self.follow_real();
        Ok(result)
    }

    /// Advances the clock, and logs what the daemons have done.
    pub(crate) fn poll_real(&mut self) -> Result<(), DriverError> {
        let now = self.now();
        self.daemons
            .with_cluster(|cluster| cluster.run_until(now))?;
        let now = self.cluster().now();
        self.real.as_mut().map_or(Ok(()), |real| real.poll(now))?;
        self.follow_real();
        Ok(())
    }

    /// Takes the events and the actions on programs that the real cluster has.
    pub(crate) fn follow_real(&mut self) {
        let Some(real) = &mut self.real else { return };
        self.programs.take(real.take_program_actions());
        self.player.verify_if_idle(real.nodes());
        if self.player.expects_connection() {
            let nodes = real
                .connections()
                .into_iter()
                .map(|connection| NodeId(connection.node));
            self.player.connected(real.now(), &nodes.collect());
        }
        let records = real.take_log();
        self.write_log(&records);
        self.log_new_checks();
    }

    /// Runs the next step if it is due. Returns the time until the next turn.
    pub(crate) fn turn_real(&mut self) -> Result<Duration, DriverError> {
        self.poll_real()?;
        self.player.activity();
        let now = self.cluster().now();
        let is_due = match self.player.due() {
            Due::At(at) => at <= now,
            Due::Idle => self.has_settled_real(),
            Due::Command => return Ok(Duration::ZERO),
            Due::Call | Due::Finished => false,
        };
        if let Some(real) = self
            .real
            .as_mut()
            .filter(|_| is_due && self.pause.is_none_or(|at| at > now))
        {
            self.player.start_unobserved_step(real.nodes_mut());
            self.follow_real();
            return Ok(Duration::ZERO);
        }
        let next = self
            .next_step_at()
            .into_iter()
            .chain(self.pause)
            .filter(|at| *at > now);
        Ok(next.map(|at| at - now).fold(REAL_POLL, Duration::min))
    }

    /// Whether the cluster is idle, and programs have had the time `settle`: when they are blocked cannot be known.
    pub(crate) fn has_settled_real(&self) -> bool {
        let has_programs = self.programs.processes().next().is_some();
        let has_settled = |real: &dyn RealNodes| {
            let changed_at = real.changed_at().max(self.settling.changed_at());
            !has_programs || real.now() >= changed_at + self.settling.time()
        };
        self.real
            .as_ref()
            .is_some_and(|real| real.is_idle() && has_settled(real.as_ref()))
    }
}
