//! Carries out steps in the simulation, judges each of them, and writes them as a scenario.

use std::collections::BTreeMap;

use quorate_cluster::{Cluster, OperationError};
use quorate_engine::{KeyValue, NodeId};
use quorate_scenario::log::LogEvent;
use quorate_scenario::message::NodeStatus;
use quorate_scenario::{Nodes, Operation, Reload};
use thiserror::Error;

use super::step::EditStep;

/// In a larger cluster, this number of nodes stands for all.
const VARIED_NODES: usize = 8;

/// Why a stage must not be recommended.
#[derive(Clone, Debug, Error)]
pub(super) enum Setback {
    #[error("quorum would be lost at the step \"{0}\"")]
    LosesQuorum(String),
    #[error("a node would stay outside the cluster after the step \"{0}\"")]
    DoesNotJoin(String),
    #[error(
        "votequorum would disable the quorum device, which conflicts with an option that only a restart ends"
    )]
    DisablesDevice,
    #[error("{0}")]
    Impossible(&'static str),
    #[error(transparent)]
    Operation(#[from] OperationError),
}

/// A simulated cluster, and the steps that it has been through.
#[derive(Clone, Debug)]
pub(super) struct Trial {
    pub(super) cluster: Cluster,
    /// Each step with the state that follows it.
    steps: Vec<(EditStep, State)>,
    /// Whether the nodes have got a file that Proxmox's `/etc/pve` lacks.
    pub(super) has_bypassed_pmxcfs: bool,
}

/// The running nodes.
pub(super) type State = BTreeMap<NodeId, NodeStatus>;

impl Trial {
    pub(super) fn new(cluster: Cluster) -> Self {
        let steps = Vec::new();
        Self {
            cluster,
            steps,
            has_bypassed_pmxcfs: false,
        }
    }

    pub(super) fn state(&self) -> State {
        state(&self.cluster)
    }

    pub(super) fn running(&self) -> Vec<NodeId> {
        self.state().into_keys().collect()
    }

    pub(super) fn has_quorum(&self) -> bool {
        self.state().values().any(|status| status.quorate)
    }

    /// Whether an operation would give all running nodes quorum, and leave no trace after a step.
    pub(super) fn gives_quorum_only_until(&self, operation: Operation, step: &EditStep) -> bool {
        let compare = || {
            let mut with = self.cluster.clone();
            operate(&mut with, &[operation])?;
            let is_quorate = state(&with).values().all(|status| status.quorate);
            judge(&mut with, &step.operations, &step.text)?;
            let mut without = self.clone();
            operate(&mut without.cluster, &step.operations)?;
            Ok::<_, Setback>(is_quorate && without.behaves_like(&with)?)
        };
        compare().unwrap_or(false)
    }

    pub(super) fn steps(&self) -> impl Iterator<Item = &EditStep> {
        self.steps.iter().map(|(step, _)| step)
    }

    /// Adds a [manual step](EditStep::manual).
    pub(super) fn instruct(&mut self, text: impl AsRef<str>) {
        self.steps.push((EditStep::manual(text), State::new()));
    }

    /// Carries out a step that must keep quorum, and must leave all running nodes in one ring.
    pub(super) fn run(&mut self, step: EditStep) -> Result<(), Setback> {
        if let [
            Operation::Reload(Reload {
                file,
                loaded: Some((first, config)),
            }),
        ] = &step.operations[..]
        {
            // The node that requests the reload decides the order in which the new votes arrive.
            for node in self
                .running()
                .into_iter()
                .take(VARIED_NODES)
                .filter(|node| node != first)
            {
                let reload = Reload {
                    file: file.clone(),
                    loaded: Some((node, config.clone())),
                };
                judge(
                    &mut self.cluster.clone(),
                    &[Operation::Reload(reload)],
                    &step.text,
                )?;
            }
        }
        judge(&mut self.cluster, &step.operations, &step.text)?;
        self.steps.push((step, self.state()));
        Ok(())
    }

    /// Carries out a step of a procedure that stops the cluster.
    pub(super) fn run_in_outage(&mut self, step: EditStep) -> Result<(), OperationError> {
        operate(&mut self.cluster, &step.operations)?;
        self.steps.push((step, self.state()));
        Ok(())
    }

    /// Whether the cluster counts votes as another one does, also after the loss of a node.
    pub(super) fn behaves_like(&self, other: &Cluster) -> Result<bool, OperationError> {
        let votes = |cluster: &Cluster, operations: &[Operation]| {
            let mut cluster = cluster.clone();
            operate(&mut cluster, operations)?;
            let nodes = state(&cluster).into_iter();
            let votes = nodes.map(|(node, it)| (node, it.quorate, it.total_votes, it.quorum));
            Ok::<_, OperationError>(Vec::from_iter(votes))
        };
        let nodes = self.running().into_iter().take(VARIED_NODES);
        let losses = nodes.map(|node| vec![Operation::PowerOff(vec![node])]);
        for operations in std::iter::once(Vec::new()).chain(losses) {
            if votes(&self.cluster, &operations)? != votes(other, &operations)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The tables `[[step]]`. Each printed step is a comment, followed by its operations and the state that they lead to.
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

/// One table for each group of nodes that are in the same state.
fn expectations(state: &State) -> Vec<String> {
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

fn state(cluster: &Cluster) -> State {
    let nodes = cluster.nodes();
    nodes
        .filter_map(|node| Some((node, cluster.votequorum(node)?)))
        .collect()
}

fn operate(cluster: &mut Cluster, operations: &[Operation]) -> Result<(), OperationError> {
    for operation in operations {
        cluster.operate(operation)?;
    }
    cluster.run_until_idle();
    cluster.take_outputs();
    Ok(())
}

fn judge(cluster: &mut Cluster, operations: &[Operation], step: &str) -> Result<(), Setback> {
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
        return Err(Setback::LosesQuorum(step.to_owned()));
    }
    let mut engines = after.keys().filter_map(|node| cluster.engine(*node));
    if engines
        .any(|engine| engine.runtime_keys().get("qdevice_can_operate") == Some(&KeyValue::U8(0)))
    {
        return Err(Setback::DisablesDevice);
    }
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
        Err(Setback::DoesNotJoin(step.to_owned()))
    }
}
