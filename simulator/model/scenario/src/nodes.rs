//! Defines the interface through which a scenario is played on a cluster.
//!
//! The same scenario runs on simulated nodes and, with `--real`, on real corosync daemons. Both
//! kinds of cluster implement the trait [`Nodes`]. Real nodes cannot do everything, and
//! [`Scenario::simulated_only`] finds the parts of a scenario that require the simulation.

use std::time::Duration;

use quorate_conf::ClusterConfig;
use quorate_engine::NodeId;
use quorate_proto::CsError;
use thiserror::Error;

use crate::daemon_state::DaemonState;
use crate::log::Record;
use crate::message::{NodeStatus, Refusal};
use crate::operation::Operation;
use crate::scenario::{Scenario, When};
use crate::validate::Situation;
use crate::{EventExpectation, ProgramAction, Target};

/// The reason why a cluster has not applied an operation.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum NotApplied {
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// Real nodes could carry the operation out, so the refusal says nothing about the programs.
    #[error(transparent)]
    Unmodelled(Refusal),
}

impl From<NotApplied> for Refusal {
    fn from(reason: NotApplied) -> Self {
        let (NotApplied::Refused(refusal) | NotApplied::Unmodelled(refusal)) = reason;
        refusal
    }
}

/// A simulated or real cluster, as the code that plays a scenario sees it: something to query and
/// to apply operations to.
pub trait Nodes {
    /// Returns the time since the cluster was created.
    fn now(&self) -> Duration;
    /// Returns the cluster's most recently loaded corosync.conf.
    fn config(&self) -> &ClusterConfig;
    /// Returns the corosync.conf on one node's disk, which differs from [`Self::config`] after the
    /// operation `own_config` has given that node a different file.
    fn file_of(&self, _node: NodeId) -> &ClusterConfig {
        self.config()
    }
    /// Returns the ids of all nodes, in ascending order.
    fn ids(&self) -> Vec<NodeId>;
    /// Returns the state of a node's corosync, or `None` if there is no such node.
    fn daemon_state(&self, node: NodeId) -> Option<DaemonState>;
    /// Returns what a node's votequorum reports, or `None` if corosync does not run there. The
    /// node's id, name and state are not filled in.
    fn votequorum(&self, node: NodeId) -> Option<NodeStatus>;
    /// Returns a counter that changes whenever any node enters a new ring.
    fn rings(&self) -> u64;
    /// Returns the partitions of the network, each as the list of nodes that can reach each other.
    fn groups(&self) -> Vec<Vec<NodeId>>;
    /// Returns whether a simulated network fault, such as a partition, separates two nodes. Such a
    /// fault blocks only corosync's traffic, so the caller warns if programs on these nodes still
    /// talk over their own sockets. A real cluster always returns false, because its faults block
    /// the programs' packets too.
    fn are_cut_apart(&self, _one: NodeId, _other: NodeId) -> bool {
        false
    }
    fn is_idle(&self) -> bool;
    /// Returns a message for each time that the cluster has broken an invariant, as by having two
    /// quorate partitions.
    fn violations(&self) -> Vec<String>;
    /// Returns a message for each brief time in which two partitions were quorate at once. In the
    /// simulation, an overlap is a violation that only a quorum device's outdated vote has caused.
    /// On real daemons it is a passing split of any cause, unless it is very short, and is not
    /// among the `violations`.
    fn overlaps(&self) -> Vec<String> {
        Vec::new()
    }
    /// Returns the time and a description of each violation of extended virtual synchrony,
    /// corosync's guarantee about the delivery of messages. Only the simulation can detect these.
    fn synchrony_errors(&self) -> Vec<(Duration, String)> {
        Vec::new()
    }
    /// Removes and returns the log records that have accumulated since the last call.
    fn take_log(&mut self) -> Vec<Record>;
    /// Takes the requests to start, signal or kill programs, which operations such as `signal` and
    /// `power_off` queue. The cluster does not control processes, so the caller must carry them
    /// out.
    fn take_program_actions(&mut self) -> Vec<(Target, ProgramAction)>;
    /// Takes the applied operations that affect the nodes' disks, dates and own networks, such as
    /// `disk_error`, partitions and power cuts. The cluster models none of these three, so the caller
    /// has to carry them out.
    fn take_machine_operations(&mut self) -> Vec<Operation> {
        Vec::new()
    }
    /// Returns a copy of the cluster's configuration, faults and node states, with which the caller
    /// can check whether an operation such as `kill = 3` is possible now.
    fn situation(&self) -> Situation;
    /// Applies an operation to the cluster. If the operation is a request to votequorum, the result
    /// is votequorum's answer.
    fn apply(&mut self, operation: &Operation) -> Result<CsError, NotApplied>;
    /// Applies a `link_down` or `link_up` that another link change follows at the same instant.
    /// Unlike `apply`, this does not refuse a resulting network that the simulation cannot model,
    /// because the next change replaces that state at once.
    fn apply_transient(&mut self, operation: &Operation) -> Result<CsError, NotApplied> {
        self.apply(operation)
    }
    /// Writes a warning about a node to the event log.
    fn warn(&mut self, node: NodeId, text: String);
    /// Runs a simulated cluster until the virtual time `time`, at which the next step is due.
    /// Returns false if the step is late, because the clock was already past `time`, unless the
    /// step had to wait for links to change. A real cluster cannot control time, and always returns
    /// true.
    fn reach(&mut self, time: Duration) -> bool;

    /// Applies an operation only to those of its nodes whose state permits it, and logs a warning
    /// for each node that is left out: `kill = [2, 3]` kills only node 2 if node 3 is down already.
    /// An operation that has no list of nodes is skipped altogether if its node is in the wrong
    /// state.
    fn apply_where_possible(&mut self, operation: &Operation) -> Result<CsError, NotApplied> {
        let transition = operation.transition();
        let mut operation = operation.clone();
        for node in transition.nodes {
            let state = match self.daemon_state(node) {
                Some(state) if !transition.from.contains(&state) => state,
                _ => continue,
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

/// How long after a link has gone down knet is slow to declare it down again. knet multiplies the
/// link's timeout by `KNET_LINK_PONG_TIMEOUT_BACKOFF`, which is 10, and lowers that factor by one
/// each second.
pub const KNET_BACKOFF: Duration = Duration::from_secs(10);

impl Operation {
    #[must_use]
    pub fn is_simulated_only(&self) -> bool {
        match self {
            Self::Qdevice(device) => device.action.replaces_qnetd(),
            Self::RingSeq(_) | Self::FlowControl(_) | Self::FaultOn(_) | Self::FaultOff(_) => true,
            other => other.requires_virtual_time(),
        }
    }
}

/// A key of a scenario that requires the simulation, and so is refused with `--real`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SimulatedOnly {
    /// Where the key is: `FILE:LINE` for a key of a step, and otherwise only the scenario's file.
    pub place: String,
    /// The key's name, such as `on_call`.
    pub key: String,
}

impl Scenario {
    /// Returns the first key of the scenario that real nodes cannot carry out, or `None` if the
    /// scenario can run with `--real`.
    #[must_use]
    pub fn simulated_only(&self) -> Option<SimulatedOnly> {
        let operation_key = |it: &Operation| it.is_simulated_only().then(|| it.key());
        let events_key = |events: &[EventExpectation]| Some(events.first()?.key.name().to_owned());
        for step in &self.steps {
            let key = match step.when {
                When::Call(_) => Some("on_call".to_owned()),
                When::Event(_) => Some("on_event".to_owned()),
                _ => step.operation.as_ref().and_then(operation_key),
            };
            if let Some(key) = key.or(events_key(&step.received)) {
                let place = self.place(step.line).to_string();
                return Some(SimulatedOnly { place, key });
            }
        }
        // No line is reported for the parts outside the steps.
        let fault_key = (!self.faults.is_empty()).then(|| "[[fault]]".to_owned());
        let setup_key = self.setup.iter().find_map(operation_key);
        let key = fault_key.or(events_key(&self.received)).or(setup_key)?;
        let place = self.file.clone();
        Some(SimulatedOnly { place, key })
    }
}
