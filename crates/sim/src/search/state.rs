//! The state of nodes, programs and faults during a history, and the operations that it permits.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::NodeId;
use quorate_scenario::{DaemonState, Operation, Program, Signal, Signalling, Target, Transition};

use super::votes::SafeVotes;

#[derive(Clone, Debug, Default)]
pub(super) struct State {
    pub(super) nodes: BTreeMap<NodeId, DaemonState>,
    pub(super) powered_off: BTreeSet<NodeId>,
    /// Nodes on which a program may be frozen.
    pub(super) frozen: BTreeSet<NodeId>,
    /// Nodes on which a signal may have ended a program.
    pub(super) ended: BTreeSet<NodeId>,
    pub(super) partitioned: bool,
    /// The search's faults that are on.
    pub(super) faults: Vec<String>,
    /// Nodes whose disks may still fail.
    pub(super) failing: BTreeSet<NodeId>,
    /// Present if only safe changes of votes are possible.
    pub(super) votes: Option<SafeVotes>,
}

impl State {
    pub(super) fn all(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().collect()
    }

    pub(super) fn powered(&self) -> Vec<NodeId> {
        let nodes = self.nodes.keys().copied();
        nodes
            .filter(|node| !self.powered_off.contains(node))
            .collect()
    }

    /// The nodes that have power and whose corosync is in this state.
    pub(super) fn nodes_in(&self, state: DaemonState) -> Vec<NodeId> {
        let powered = self.powered().into_iter();
        powered.filter(|node| self.nodes[node] == state).collect()
    }

    /// The operation restricted to nodes in a suitable state, or `None` if it has no effect.
    pub(super) fn possible(&self, operation: &Operation) -> Option<Operation> {
        if let Some((name, on)) = switch(operation) {
            return (self.faults.contains(name) != on).then(|| operation.clone());
        }
        if self
            .votes
            .as_ref()
            .is_some_and(|votes| votes.after(operation).is_none())
        {
            return None;
        }
        let transition = operation.transition();
        let has_effect = |node: &NodeId| match operation {
            Operation::Partition(_) | Operation::Cut(_) => true,
            Operation::DiskError(error) if error.time.is_zero() => true,
            Operation::PowerOn(_) => self.powered_off.contains(node),
            Operation::StartProgram(_) => self.ended.contains(node),
            Operation::Signal(sent) if sent.signal == Signal::Cont => self.frozen.contains(node),
            _ => !self.powered_off.contains(node),
        };
        let is_ready = |node: &NodeId| {
            let state = self.nodes.get(node);
            state.is_some_and(|state| transition.from.contains(state)) && has_effect(node)
        };
        let mut operation = operation.clone();
        let possible = match operation.nodes_mut() {
            Some(nodes) => {
                nodes.retain(is_ready);
                !nodes.is_empty()
            }
            None => transition.nodes.iter().all(is_ready),
        };
        possible.then_some(operation)
    }

    pub(super) fn carry_out(&mut self, operation: &Operation) {
        if let Some((name, on)) = switch(operation) {
            self.faults.retain(|other| other != name);
            self.faults.extend(on.then(|| name.clone()));
        }
        let Transition { nodes, to, .. } = operation.transition();
        match operation {
            Operation::Partition(_) | Operation::Cut(_) => self.partitioned = true,
            Operation::Heal => self.partitioned = false,
            Operation::DiskError(_) => self.failing.extend(&nodes),
            Operation::SetVotes(_) | Operation::SetExpected(_) => {
                self.votes = self.votes.as_ref().and_then(|votes| votes.after(operation));
            }
            Operation::PowerOff(_) => {
                self.powered_off.extend(&nodes);
                self.frozen.retain(|node| !nodes.contains(node));
                self.ended.retain(|node| !nodes.contains(node));
            }
            Operation::PowerOn(_) => self.powered_off.retain(|node| !nodes.contains(node)),
            Operation::Up(_) => {
                // A scenario's own steps may start corosync alone after a power cut.
                let cut = nodes.iter().filter(|node| self.powered_off.remove(node));
                self.ended.extend(cut);
            }
            Operation::Signal(sent) => match sent.signal {
                Signal::Kill | Signal::Term => self.ended.extend(&nodes),
                Signal::Stop => self.frozen.extend(&nodes),
                Signal::Cont => self.frozen.retain(|node| *node != sent.node),
            },
            _ => {}
        }
        // `ended` stays after `start_program`: a program may take longer than that to end.
        self.nodes
            .extend(nodes.into_iter().filter_map(|node| Some((node, to?))));
    }
}

/// The nodes that an operation hits: of a partition, the smallest group.
pub(super) fn victims(operation: &Operation) -> Vec<NodeId> {
    match operation {
        Operation::Partition(groups) => groups
            .iter()
            .min_by_key(|group| group.len())
            .cloned()
            .unwrap_or_default(),
        _ => operation.transition().nodes,
    }
}

/// Lets all programs of a node continue.
pub(super) fn thaw(node: NodeId) -> Operation {
    let (signal, program) = (Signal::Cont, None);
    Operation::Signal(Signalling {
        node,
        signal,
        program,
    })
}

/// Starts the programs of a node that do not run.
pub(super) fn start_programs(node: NodeId) -> Operation {
    Operation::StartProgram(Target::all(node))
}

pub(super) fn programs_on(programs: &[Program], node: NodeId) -> impl Iterator<Item = &Program> {
    programs.iter().filter(move |it| it.nodes.contains(&node))
}

/// The fault that an operation switches, and whether on.
pub(super) fn switch(operation: &Operation) -> Option<(&String, bool)> {
    let (Operation::FaultOn(name) | Operation::FaultOff(name)) = operation else {
        return None;
    };
    Some((name, matches!(operation, Operation::FaultOn(_))))
}
