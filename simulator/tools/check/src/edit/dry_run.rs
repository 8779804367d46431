//! Carries out the steps of an edit in a simulated cluster, and rejects a step that is not safe.
//!
//! A step is safe if no node that stays running loses quorum, even for a moment, and if all running
//! nodes end up in one ring. A [`DryRun`] records each step that has passed, with the state of the
//! nodes after the step. The printed instructions and the scenario for real daemons both come from
//! that record. The planner clones a dry run to try different continuations.

use std::collections::BTreeMap;

use quorate_cluster::{Cluster, OperationError};
use quorate_engine::{KeyValue, NodeId};
use quorate_scenario::log::LogEvent;
use quorate_scenario::message::NodeStatus;
use quorate_scenario::{Nodes, Operation, Reload};
use thiserror::Error;

use super::step::EditStep;

/// The most nodes that each get a simulation of their own, as the node that requests a reload or
/// that is lost after the edit. In a larger cluster, the first nodes stand for all.
const MAX_VARIED_NODES: usize = 8;

/// The reason why a proposed step is unsafe or impossible.
#[derive(Clone, Debug, Error)]
pub(super) enum Rejection {
    #[error("quorum would be lost at the step \"{0}\"")]
    LosesQuorum(String),
    #[error("a node would stay outside the cluster after the step \"{0}\"")]
    DoesNotJoin(String),
    #[error(
        "votequorum would disable the quorum device, which conflicts with an option that only a restart ends"
    )]
    DisablesDevice,
    /// The step is known to be unsafe without simulating it. The text says why.
    #[error("{0}")]
    Impossible(&'static str),
    #[error(transparent)]
    Operation(#[from] OperationError),
}

/// A simulated cluster, and the steps that have been carried out in it so far.
#[derive(Clone, Debug)]
pub(super) struct DryRun {
    pub(super) cluster: Cluster,
    /// Each step with the state of the nodes after the step. The state is empty for a manual step.
    steps: Vec<(EditStep, NodeStatuses)>,
    /// Whether a step has copied a file directly to the nodes, so that Proxmox's `/etc/pve` lacks
    /// that file.
    pub(super) has_bypassed_pmxcfs: bool,
}

/// The members, votes and quorum that each running node reports.
pub(super) type NodeStatuses = BTreeMap<NodeId, NodeStatus>;

impl DryRun {
    pub(super) fn new(cluster: Cluster) -> Self {
        Self {
            cluster,
            steps: Vec::new(),
            has_bypassed_pmxcfs: false,
        }
    }

    pub(super) fn state(&self) -> NodeStatuses {
        state(&self.cluster)
    }

    pub(super) fn running(&self) -> Vec<NodeId> {
        self.state().into_keys().collect()
    }

    pub(super) fn has_quorum(&self) -> bool {
        self.state().values().any(|status| status.quorate)
    }

    /// Returns whether `operation`, such as lowering the expected votes, gives all running nodes
    /// quorum without leaving a lasting effect: `step` must then be safe, and afterwards the
    /// cluster must behave as if only `step` had run. This is tried on copies.
    pub(super) fn gives_quorum_only_until(&self, operation: Operation, step: &EditStep) -> bool {
        let compare = || {
            let mut with = self.cluster.clone();
            operate(&mut with, &[operation])?;
            let is_quorate = state(&with).values().all(|status| status.quorate);
            operate_safely(&mut with, &step.operations, &step.text)?;
            let mut without = self.clone();
            operate(&mut without.cluster, &step.operations)?;
            Ok::<_, Rejection>(is_quorate && without.behaves_like(&with)?)
        };
        compare().unwrap_or(false)
    }

    pub(super) fn steps(&self) -> impl Iterator<Item = &EditStep> {
        self.steps.iter().map(|(step, _)| step)
    }

    /// Adds an instruction that the user carries out by hand, and that changes nothing in the
    /// simulated cluster.
    pub(super) fn add_manual_step(&mut self, text: impl AsRef<str>) {
        self.steps
            .push((EditStep::manual(text), NodeStatuses::new()));
    }

    /// Carries out and records a step that must be safe. After an error, the dry run must not be
    /// continued.
    pub(super) fn run(&mut self, step: EditStep) -> Result<(), Rejection> {
        if let [
            Operation::Reload(Reload {
                file,
                loaded: Some((first, config)),
            }),
        ] = &step.operations[..]
        {
            // The node that requests the reload decides the order in which the new votes arrive.
            // The user may choose any node, so the other nodes are tried on copies of the cluster.
            let requesters = self.running().into_iter().take(MAX_VARIED_NODES);
            for node in requesters.filter(|node| node != first) {
                let reload = Reload {
                    file: file.clone(),
                    loaded: Some((node, config.clone())),
                };
                operate_safely(
                    &mut self.cluster.clone(),
                    &[Operation::Reload(reload)],
                    &step.text,
                )?;
            }
        }
        operate_safely(&mut self.cluster, &step.operations, &step.text)?;
        self.steps.push((step, self.state()));
        Ok(())
    }

    /// Carries out and records a step that need not be safe, for a procedure that stops the whole
    /// cluster.
    pub(super) fn run_in_outage(&mut self, step: EditStep) -> Result<(), OperationError> {
        operate(&mut self.cluster, &step.operations)?;
        self.steps.push((step, self.state()));
        Ok(())
    }

    /// Returns whether each node has the same votes and quorum as in the cluster `other`, both as
    /// the clusters are and after the loss of a node.
    pub(super) fn behaves_like(&self, other: &Cluster) -> Result<bool, OperationError> {
        let votes = |cluster: &Cluster, operations: &[Operation]| {
            let mut cluster = cluster.clone();
            operate(&mut cluster, operations)?;
            let nodes = state(&cluster).into_iter();
            let votes = nodes
                .map(|(node, status)| (node, status.quorate, status.total_votes, status.quorum));
            Ok::<_, OperationError>(Vec::from_iter(votes))
        };
        let nodes = self.running().into_iter().take(MAX_VARIED_NODES);
        let losses = nodes.map(|node| vec![Operation::PowerOff(vec![node])]);
        for operations in std::iter::once(Vec::new()).chain(losses) {
            if votes(&self.cluster, &operations)? != votes(other, &operations)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the recorded steps as the tables `[[step]]` of a scenario. Each instruction becomes
    /// a comment, followed by its operations and by the state that they must lead to.
    pub(super) fn scenario(&self) -> String {
        let mut text = String::new();
        for (number, (step, state)) in (1..).zip(&self.steps) {
            text += &format!("\n# {number}. {}\n", step.text.replace('\n', " "));
            for (index, operation) in step.operations.iter().enumerate() {
                let time = if index > 0 { "after = \"0s\"\n" } else { "" };
                text += &format!("[[step]]\n{time}{operation}\n");
            }
            if !state.is_empty() {
                text += &format!("[[step]]\nexpect = [{}]\n", expectations(state).join(", "));
            }
        }
        text
    }
}

/// Formats the nodes' `state` as assertions for the key `expect` of a scenario's step. Nodes with
/// the same status share one inline table.
fn expectations(state: &NodeStatuses) -> Vec<String> {
    let mut groups: BTreeMap<_, Vec<u32>> = BTreeMap::new();
    for (node, status) in state {
        let group = (
            &status.members,
            status.quorate,
            status.total_votes,
            status.quorum,
        );
        groups.entry(group).or_default().push(node.0);
    }
    let tables = groups.into_iter().map(|((members, quorate, votes, quorum), nodes)| {
        format!("{{ node = {nodes:?}, quorate = {quorate}, members = {members:?}, votes = {votes}, quorum = {quorum} }}")
    });
    tables.collect()
}

fn state(cluster: &Cluster) -> NodeStatuses {
    let nodes = cluster.nodes();
    nodes
        .filter_map(|node| Some((node, cluster.votequorum(node)?)))
        .collect()
}

/// Applies operations at the same instant, and runs the cluster until it is idle.
fn operate(cluster: &mut Cluster, operations: &[Operation]) -> Result<(), OperationError> {
    for operation in operations {
        cluster.operate(operation)?;
    }
    cluster.run_until_idle();
    // Discard the outputs, but leave the log, which `operate_safely` reads.
    cluster.take_outputs();
    Ok(())
}

/// Applies operations, and fails if they are not safe or if votequorum disables the quorum device.
/// `step` is the instruction that an error quotes.
fn operate_safely(
    cluster: &mut Cluster,
    operations: &[Operation],
    step: &str,
) -> Result<(), Rejection> {
    let before = state(cluster);
    operate(cluster, operations)?;
    let after = state(cluster);
    let must_stay_quorate =
        |node| after.contains_key(&node) && before.get(&node).is_some_and(|status| status.quorate);
    // Even a moment counts, because a cluster manager may begin to stop its resources.
    let has_lost_quorum = cluster.take_log().iter().any(|record| {
        matches!(record.event, LogEvent::Quorum { quorate: false, .. })
            && record.node.is_some_and(must_stay_quorate)
    });
    if has_lost_quorum || after.is_empty() {
        return Err(Rejection::LosesQuorum(step.to_owned()));
    }
    let mut engines = after.keys().filter_map(|node| cluster.engine(*node));
    if engines
        .any(|engine| engine.runtime_keys().get("qdevice_can_operate") == Some(&KeyValue::U8(0)))
    {
        return Err(Rejection::DisablesDevice);
    }
    // Each started node must run, and all running nodes must share one ring and agree on quorum.
    let has_started = operations.iter().all(|operation| match operation {
        Operation::Up(nodes) => nodes.iter().all(|node| after.contains_key(node)),
        _ => true,
    });
    let has_quorum = after.values().any(|status| status.quorate);
    let has_joined =
        |status: &NodeStatus| status.members.len() == after.len() && status.quorate == has_quorum;
    if has_started && after.values().all(has_joined) {
        Ok(())
    } else {
        Err(Rejection::DoesNotJoin(step.to_owned()))
    }
}
