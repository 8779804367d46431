//! The state of nodes and faults during a history, and the operations that it permits.

use std::collections::BTreeMap;

use quorate_engine::NodeId;

use crate::cluster::DaemonState;
use crate::scenario::{Operation, Transition};

#[derive(Clone, Debug)]
pub(super) struct State {
    pub(super) nodes: BTreeMap<NodeId, DaemonState>,
    /// The search's faults that are on.
    pub(super) faults: Vec<String>,
}

impl State {
    pub(super) fn all(&self) -> Vec<NodeId> {
        self.nodes.keys().copied().collect()
    }

    pub(super) fn nodes_in(&self, state: DaemonState) -> Vec<NodeId> {
        let found = self.nodes.iter().filter(|(_, now)| **now == state);
        found.map(|(node, _)| *node).collect()
    }

    /// The operation restricted to nodes in a suitable state, or `None` if it has no effect.
    pub(super) fn possible(&self, operation: &Operation) -> Option<Operation> {
        if let Some((name, on)) = switch(operation) {
            return (self.faults.contains(name) != on).then(|| operation.clone());
        }
        let transition = operation.transition();
        let is_ready = |node: &NodeId| {
            self.nodes
                .get(node)
                .is_some_and(|state| transition.from.contains(state))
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
        self.nodes
            .extend(nodes.into_iter().filter_map(|node| Some((node, to?))));
    }
}

/// The fault that an operation switches, and whether on.
pub(super) fn switch(operation: &Operation) -> Option<(&String, bool)> {
    let (Operation::FaultOn(name) | Operation::FaultOff(name)) = operation else {
        return None;
    };
    Some((name, matches!(operation, Operation::FaultOn(_))))
}
