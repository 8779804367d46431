//! Translates each [`Operation`] of a scenario into the calls of [`Cluster`] that carry it out.

use quorate_engine::NodeId;
use quorate_proto::CsError;
use quorate_scenario::{DaemonState, Operation, ProgramAction, Situation};

use crate::cluster::{Cluster, OperationError};

impl Cluster {
    /// Returns a snapshot from which a caller can tell which operations are possible now: the
    /// states of the nodes, the configuration, and the faults.
    #[must_use]
    pub fn situation(&self) -> Situation {
        // A node that is stopping is about to be down, so no operation may rely on it.
        let state = |node| match self.daemon_state(node)? {
            DaemonState::Leaving => Some((node, DaemonState::Down)),
            state => Some((node, state)),
        };
        Situation {
            nodes: self.nodes().filter_map(state).collect(),
            config: self.config().clone(),
            faults: self.faults.list(),
        }
    }

    /// Runs an operation. Returns votequorum's answer if the operation is a request to votequorum,
    /// and otherwise `CS_OK`.
    ///
    /// # Errors
    ///
    /// If the operation is not possible in the cluster's state, or is not simulated.
    pub fn operate(&mut self, operation: &Operation) -> Result<CsError, OperationError> {
        // Check all nodes first, so that an operation on several nodes is not left half done.
        self.permits(operation)?;
        match operation {
            Operation::Up(nodes) => self.on_each(nodes, Self::up)?,
            Operation::Kill(nodes) => self.on_each(nodes, Self::kill)?,
            Operation::Leave(nodes) => self.on_each(nodes, Self::leave)?,
            Operation::Restart(nodes) => self.on_each(nodes, Self::restart)?,
            Operation::PowerOff(nodes) => self.on_each(nodes, Self::power_off)?,
            Operation::PowerOn(nodes) => self.on_each(nodes, Self::power_on)?,
            Operation::Pause(nodes) => self.on_each(nodes, Self::pause)?,
            Operation::Resume(nodes) => self.on_each(nodes, Self::resume)?,
            Operation::Partition(groups) => self.partition(groups)?,
            Operation::Cut(cut) => self.cut(&cut.from, &cut.to, cut.both_ways)?,
            Operation::PacketLoss(_) => {
                return Err(OperationError::NotSimulated("packet loss".to_owned()));
            }
            // A reload has added the quorum device, so its server now starts for the first time.
            Operation::QnetdUp if self.lacks_devices() => self.set_qnetd_reachable(true),
            Operation::QnetdDown | Operation::QnetdUp if !self.has_qnetd() => {
                return Err(OperationError::NoQnetd);
            }
            Operation::QnetdDown => self.set_qnetd_reachable(false),
            Operation::QnetdUp => self.set_qnetd_reachable(true),
            Operation::Heuristics(result) => self.set_heuristics(result.node, result.pass)?,
            Operation::OwnConfig(own) => {
                let config = own.loaded.clone().ok_or_else(|| unread(&own.file))?;
                self.set_own_config(own.node, *config)?;
            }
            Operation::Heal => self.heal(),
            Operation::LinkDown(link) => self.change_link(*link, false)?,
            Operation::LinkUp(link) => self.change_link(*link, true)?,
            // These two are requests to votequorum, so they return its answer.
            Operation::SetVotes(set) => return self.set_votes(set.sender(), set.node, set.votes),
            Operation::SetExpected(set) => return self.set_expected(set.node, set.votes),
            Operation::Qdevice(device) => self.device(device.node, device.action)?,
            Operation::Reload(reload) => {
                let (node, config) = reload.loaded.clone().ok_or_else(|| unread(&reload.file))?;
                // The new file replaces corosync.conf on all nodes. If the node that would request
                // the reload is down, the file only changes on the disks.
                self.remove_own_configs();
                match self.daemon_state(node) {
                    Some(DaemonState::Down) => self.replace_config(*config),
                    _ => drop(self.reload(node, *config)?),
                }
            }
            Operation::SetKey(key) => {
                // The scenario has the value as text, which is converted to the key's cmap type.
                let (node, key, value) = key
                    .typed()
                    .map_err(|error| OperationError::Invalid(error.to_string()))?;
                self.set_key(node, key, value)?;
            }
            Operation::RingSeq(ring) => self.raise_ring_seq(ring.node, ring.seq),
            // The model has no programs, disks or wall clocks. Operations on those are only queued,
            // for the caller to carry out.
            Operation::Signal(sent) => {
                self.act_on_programs(sent.target(), ProgramAction::Signal(sent.signal))
            }
            Operation::StartProgram(target) => {
                self.act_on_programs(target.clone(), ProgramAction::Start)
            }
            Operation::FlowControl(fault) => {
                self.on_each(&fault.node, |cluster, node| {
                    cluster.flow_control(node, fault.time)
                })?;
            }
            Operation::LoseWrites(_) | Operation::DiskError(_) | Operation::ClockStep(_) => {
                self.act_on_machines(operation.clone())
            }
            Operation::FaultOn(name) => self.switch_fault(name, true),
            Operation::FaultOff(name) => self.switch_fault(name, false),
        }
        if let Operation::Partition(_) | Operation::Cut(_) | Operation::Heal = operation {
            self.act_on_machines(operation.clone());
        }
        Ok(CsError::CS_OK)
    }

    /// Fails unless all nodes of an operation are in a state that permits it.
    fn permits(&self, operation: &Operation) -> Result<(), OperationError> {
        let transition = operation.transition();
        for node in transition.nodes {
            self.in_state(node, transition.from)?;
        }
        Ok(())
    }

    fn on_each(
        &mut self,
        nodes: &[NodeId],
        change: impl Fn(&mut Self, NodeId) -> Result<(), OperationError>,
    ) -> Result<(), OperationError> {
        nodes.iter().try_for_each(|&node| change(self, node))
    }
}

/// Returns the error for an operation whose corosync.conf has not been loaded from `file`.
fn unread(file: &str) -> OperationError {
    OperationError::Invalid(format!("{file} has not been read"))
}
