//! The state of nodes, programs and faults during a history, and the operations that it permits.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::NodeId;
use quorate_scenario::{
    DaemonState, Damage, DeviceAction, Operation, Program, Scenario, Signal, Signalling, Target,
    Transition,
};

use super::faults::as_late_reader;
use super::kind::StepKind;
use super::votes::SafeVotes;

#[derive(Clone, Debug, Default)]
pub(super) struct State {
    pub(super) nodes: BTreeMap<NodeId, DaemonState>,
    pub(super) powered_off: BTreeSet<NodeId>,
    /// Nodes on which a program may be frozen.
    pub(super) frozen: BTreeSet<NodeId>,
    /// Nodes on which a signal may have ended a program.
    pub(super) ended: BTreeSet<NodeId>,
    /// Those of them on which it was SIGTERM, after which a program does not restart by itself.
    pub(super) terminated: BTreeSet<NodeId>,
    pub(super) damage: Damage,
    /// Killed quorum devices start again with their node's corosync.
    killed_devices: BTreeSet<NodeId>,
    /// The node that a reload would add, unless one has.
    pub(super) node_to_add: Option<NodeId>,
    /// The node that it has added.
    added: Option<NodeId>,
    /// Whether the scenario has a quorum device that votes as corosync-qnetd decides.
    has_qnetd: bool,
    /// Whether a device may fail at a moment at which its old vote makes a second partition quorate.
    pub(super) permits_overlaps: bool,
    has_programs: bool,
    /// Present if only safe changes of votes are possible.
    pub(super) votes: Option<SafeVotes>,
}

impl State {
    /// The state after a scenario's own steps.
    pub(super) fn new(scenario: &Scenario) -> Self {
        let initially = if scenario.start {
            DaemonState::Up
        } else {
            DaemonState::Down
        };
        let mut state = Self {
            nodes: scenario
                .config
                .nodes()
                .iter()
                .map(|node| (node.id, initially))
                .collect(),
            has_qnetd: StepKind::Qdevice.obstacle(scenario).is_none(),
            has_programs: !scenario.programs.is_empty(),
            ..Self::default()
        };
        scenario
            .operations()
            .for_each(|operation| state.carry_out(operation));
        // The scenario's own faults, cut links and packet losses stay as they are.
        state.damage.faults.clear();
        state.damage.links_down.clear();
        state.damage.loses_packets = false;
        if !state.has_programs {
            // Only `up` follows a power cut then.
            state.powered_off.clear();
        }
        state
    }

    pub(super) fn is_partitioned(&self) -> bool {
        !self.damage.groups.is_empty()
    }

    /// The most nodes that run and reach each other.
    pub(super) fn largest_group(&self) -> Vec<NodeId> {
        let up = self.nodes_in(DaemonState::Up);
        let members = |group: &Vec<NodeId>| {
            Vec::from_iter(up.iter().copied().filter(|node| group.contains(node)))
        };
        self.damage
            .groups
            .iter()
            .map(members)
            .max_by_key(Vec::len)
            .unwrap_or(up)
    }

    /// Whether a node has failed, and the majority would survive a further failure.
    pub(super) fn is_below_tolerance(&self) -> bool {
        (self.nodes.len() / 2 + 2..self.nodes.len()).contains(&self.largest_group().len())
    }

    pub(super) fn has_majority(&self) -> bool {
        2 * self.largest_group().len() > self.nodes.len()
    }

    /// The partition of these nodes from the others, if there are others.
    pub(super) fn separation(&self, nodes: Vec<NodeId>) -> Option<Operation> {
        let mut others = self.all();
        others.retain(|node| !nodes.contains(node));
        let mut groups = vec![nodes, others];
        groups.sort();
        (!groups[0].is_empty()).then_some(Operation::Partition(groups))
    }

    /// The operations that end faults and pauses. With `are_all`, also those that heal, and start nodes and programs.
    pub(super) fn repairs(&self, programs: &[Program], are_all: bool) -> Vec<Operation> {
        let mut repairs = Vec::from_iter(self.damage.call_repairs());
        repairs.push(Operation::Resume(self.all()));
        repairs.extend(self.damage.server_repair());
        repairs.extend(self.damage.device_repairs());
        if are_all {
            let has_program = |node: &NodeId| programs_on(programs, *node).next().is_some();
            repairs.extend(self.damage.network_repairs());
            repairs.extend([Operation::Up(self.all()), Operation::PowerOn(self.all())]);
            repairs.extend(self.frozen.iter().copied().map(thaw));
            repairs.extend(
                self.ended
                    .iter()
                    .copied()
                    .filter(has_program)
                    .map(start_programs),
            );
        }
        repairs
            .iter()
            .filter_map(|repair| self.possible(repair))
            .collect()
    }

    /// Takes the programs or the disk of an operation for repaired. They may not be, so the end of a history repairs them
    /// again.
    pub(super) fn forget_repaired(&mut self, operation: &Operation) {
        match operation {
            Operation::StartProgram(target) => {
                self.ended.remove(&target.node);
                self.terminated.remove(&target.node);
            }
            Operation::DiskError(error) if error.time.is_zero() => {
                _ = self.damage.failing_disks.remove(&error.node)
            }
            _ => {}
        }
    }

    /// Whether an operation fits what concerns the whole cluster.
    fn permits(&self, operation: &Operation) -> bool {
        match operation {
            // All nodes have to take the file. One that has not would ignore the new node.
            Operation::Reload(_) => {
                self.node_to_add.is_some()
                    && !self.is_partitioned()
                    && !self.nodes_in(DaemonState::Up).is_empty()
                    && self.nodes_in(DaemonState::Paused).is_empty()
            }
            // The new node would be a bridge.
            Operation::Partition(_) | Operation::Cut(_) => self
                .added
                .is_none_or(|node| operation.transition().nodes.contains(&node)),
            Operation::QnetdDown => self.has_qnetd && !self.damage.is_qnetd_down,
            Operation::QnetdUp => self.damage.is_qnetd_down,
            Operation::Qdevice(device) => {
                let is_thaw = device.action == DeviceAction::Hang(false);
                // A failed device keeps its vote for a while, which corosync-qnetd may give to another partition.
                self.has_qnetd
                    && (is_thaw || self.permits_overlaps || !self.is_partitioned())
                    && !self.killed_devices.contains(&device.node)
                    && self.damage.hung_devices.contains(&device.node) == is_thaw
            }
            _ => self
                .votes
                .as_ref()
                .is_none_or(|votes| votes.after(operation).is_some()),
        }
    }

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
            // A table [[fault]] can name only the nodes that the cluster has at first.
            let new = self.added.or(self.node_to_add).map(|node| node.to_string());
            let is_on_new =
                as_late_reader(name).is_some_and(|(_, node)| Some(node) == new.as_deref());
            return (self.damage.faults.contains(name) != on && !is_on_new)
                .then(|| operation.clone());
        }
        if !self.permits(operation) {
            return None;
        }
        if let (Operation::PowerOn(nodes), false) = (operation, self.has_programs) {
            return self.possible(&Operation::Up(nodes.clone()));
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
        self.damage.follow(operation);
        let Transition { nodes, to, .. } = operation.transition();
        match operation {
            Operation::Qdevice(device) => match device.action {
                DeviceAction::Stop | DeviceAction::Enabled(false) => {
                    _ = self.killed_devices.insert(device.node)
                }
                DeviceAction::Enabled(true) => _ = self.killed_devices.remove(&device.node),
                _ => {}
            },
            Operation::Reload(_) => {
                if let Some(node) = self.node_to_add.take() {
                    self.added = Some(node);
                    self.nodes.insert(node, DaemonState::Down);
                    self.powered_off.extend(self.has_programs.then_some(node));
                    self.votes.iter_mut().for_each(|votes| votes.add(node));
                }
            }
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
                Signal::Kill => self.ended.extend(&nodes),
                Signal::Term => {
                    self.ended.extend(&nodes);
                    self.terminated.extend(&nodes);
                }
                Signal::Stop => self.frozen.extend(&nodes),
                Signal::Cont => self.frozen.retain(|node| *node != sent.node),
            },
            _ => {}
        }
        if to == Some(DaemonState::Down) || matches!(operation, Operation::Restart(_)) {
            self.killed_devices.retain(|node| !nodes.contains(node));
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
