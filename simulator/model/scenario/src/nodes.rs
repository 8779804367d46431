//! What a scenario needs of the cluster that it is played on, which is simulated or real.

use std::time::Duration;

use quorate_conf::ClusterConfig;
use quorate_engine::NodeId;
use quorate_proto::CsError;

use crate::log::Record;
use crate::message::{NodeStatus, Refusal};
use crate::operation::Operation;
use crate::scenario::{Scenario, When};
use crate::daemon_state::DaemonState;
use crate::validate::Situation;
use crate::{ProgramAction, Target};

/// The nodes of a cluster.
pub trait Nodes {
    /// The time since the cluster was created.
    fn now(&self) -> Duration;
    /// The last corosync.conf.
    fn config(&self) -> &ClusterConfig;
    /// The corosync.conf on a node's disk.
    fn file_of(&self, _node: NodeId) -> &ClusterConfig {
        self.config()
    }
    /// All nodes, ascending.
    fn ids(&self) -> Vec<NodeId>;
    /// The state of a node's corosync; `None` if there is no such node.
    fn daemon_state(&self, node: NodeId) -> Option<DaemonState>;
    /// What a node's votequorum says, without its id, name and state; `None` if it does not run.
    fn votequorum(&self, node: NodeId) -> Option<NodeStatus>;
    /// A number that changes whenever a node installs a membership.
    fn rings(&self) -> u64;
    /// The nodes that reach each other.
    fn groups(&self) -> Vec<Vec<NodeId>>;
    /// Whether a simulated fault of the network separates two nodes. Real faults need no attention.
    fn are_cut_apart(&self, _one: NodeId, _other: NodeId) -> bool {
        false
    }
    /// Whether nothing changes without a further step or call.
    fn is_idle(&self) -> bool;
    /// The violations of quorum's invariants so far.
    fn violations(&self) -> Vec<String>;
    /// The times at which two partitions were quorate for a while only. The simulation counts them among the violations.
    fn overlaps(&self) -> Vec<String> {
        Vec::new()
    }
    /// When the nodes have broken extended virtual synchrony, and how. Only the simulation can tell.
    fn synchrony_errors(&self) -> Vec<(Duration, String)> {
        Vec::new()
    }
    /// Removes and returns the events since the last call.
    fn take_log(&mut self) -> Vec<Record>;
    /// Removes and returns what operations have done to programs, which the caller has to carry out.
    fn take_program_actions(&mut self) -> Vec<(Target, ProgramAction)>;
    /// Removes and returns the operations on disks and dates, and the power cuts, which the caller has to carry out.
    fn take_machine_operations(&mut self) -> Vec<Operation> {
        Vec::new()
    }
    /// What decides which operations are possible now.
    fn situation(&self) -> Situation;
    /// Runs an operation. Returns the answer of votequorum, if the operation is a request to it.
    fn apply(&mut self, operation: &Operation) -> Result<CsError, Refusal>;
    /// As [`Self::apply`], for an operation that another one of links follows at the same instant.
    fn apply_passing(&mut self, operation: &Operation) -> Result<CsError, Refusal> {
        self.apply(operation)
    }
    /// Writes a warning to the log.
    fn warn(&mut self, node: NodeId, text: String);
    /// Skips to the time of a step. Returns false if it has passed, although time can be stopped.
    fn reach(&mut self, time: Duration) -> bool;

    /// Runs an operation without the nodes whose state does not permit it, and logs which those are.
    fn apply_where_possible(&mut self, operation: &Operation) -> Result<CsError, Refusal> {
        let (transition, mut operation) = (operation.transition(), operation.clone());
        for node in transition.nodes {
            let Some(state) = self
                .daemon_state(node)
                .filter(|state| !transition.from.contains(state))
            else {
                continue;
            };
            self.warn(
                node,
                format!("left out of '{operation}', since it is {state}"),
            );
            match operation.nodes_mut() {
                Some(nodes) => nodes.retain(|other| *other != node),
                None => return Ok(CsError::CS_OK),
            }
        }
        self.apply(&operation)
    }
}

/// The time for which knet is slow to leave a link that has come up: it multiplies the link's timeout by
/// `KNET_LINK_PONG_TIMEOUT_BACKOFF`, 10, and lowers that factor by one each second.
pub const KNET_BACKOFF: Duration = Duration::from_secs(10);

impl Operation {
    /// Whether only the simulation can do it.
    #[must_use]
    pub fn is_simulated_only(&self) -> bool {
        match self {
            Self::Qdevice(device) => device.action.replaces_qnetd(),
            Self::RingSeq(_) | Self::FlowControl(_) | Self::FaultOn(_) | Self::FaultOff(_) => true,
            other => other.requires_virtual_time(),
        }
    }
}

/// A part of a scenario that only the simulation can do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SimulatedOnly {
    /// The file, with the line if it has one.
    pub place: String,
    /// Its key: `on_call`.
    pub key: String,
}

impl Scenario {
    /// The first part that only the simulation can do.
    #[must_use]
    pub fn simulated_only(&self) -> Option<SimulatedOnly> {
        let key = |text: String| text.split(' ').next().unwrap_or_default().to_owned();
        let of_operation = |it: &Operation| it.is_simulated_only().then(|| it.key());
        let of_step = self.steps.iter().find_map(|step| {
            let trigger = matches!(step.when, When::Call(_) | When::Event(_))
                .then(|| key(step.when.to_string()));
            let received = step
                .received
                .first()
                .map(|events| events.key.name().to_owned());
            let found = trigger
                .or(step.operation.as_ref().and_then(of_operation))
                .or(received)?;
            Some(SimulatedOnly {
                place: self.place(step.line).to_string(),
                key: found,
            })
        });
        let fault = (!self.faults.is_empty()).then(|| "[[fault]]".to_owned());
        let received = self
            .received
            .first()
            .map(|events| events.key.name().to_owned());
        let other = fault
            .or(received)
            .or(self.setup.iter().find_map(of_operation));
        of_step.or(other.map(|key| SimulatedOnly {
            place: self.file.clone(),
            key,
        }))
    }
}
