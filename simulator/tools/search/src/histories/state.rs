//! Tracks the state of nodes, programs and faults while steps are generated, and decides which
//! operations are possible in that state.

use std::collections::{BTreeMap, BTreeSet};

use quorate_conf::ClusterConfig;
use quorate_engine::NodeId;
use quorate_scenario::{
    DaemonState, DeviceAction, Operation, OutstandingFaults, Program, Scenario, Signal, Signalling,
    Target, Transition,
};

use super::faults::as_late_reader;
use super::kind::StepKind;
use super::votes::SafeVotes;

/// The state in which a series of steps should leave the nodes, programs and faults, computed from
/// their operations alone, without running anything.
#[derive(Clone, Debug, Default)]
pub(super) struct PredictedState {
    pub(super) nodes: BTreeMap<NodeId, DaemonState>,
    /// The nodes of the scenario's corosync.conf before any reload.
    first_nodes: BTreeSet<NodeId>,
    pub(super) powered_off: BTreeSet<NodeId>,
    /// The nodes on which a program may be stopped by SIGSTOP.
    pub(super) frozen: BTreeSet<NodeId>,
    /// The nodes on which a signal or a power cut has ended a program, which a later step may have
    /// to start again.
    pub(super) ended: BTreeSet<NodeId>,
    /// The nodes on which a step has sent SIGTERM to a program. Such a program never restarts
    /// automatically, so a later step must start it.
    pub(super) terminated: BTreeSet<NodeId>,
    /// The network failures and faults that no step has repaired yet.
    pub(super) damage: OutstandingFaults,
    /// The nodes whose quorum device was killed. A device restarts with its node's corosync.
    killed_devices: BTreeSet<NodeId>,
    /// The node that a reload of corosync.conf can still add to the cluster.
    pub(super) node_to_add: Option<NodeId>,
    /// The node that a reload has added.
    added: Option<NodeId>,
    /// Whether one of the user's steps has reloaded a corosync.conf without one of the nodes. No
    /// cuts are generated then.
    has_removed_node: bool,
    /// Whether the scenario has a quorum device that votes as corosync-qnetd decides.
    has_qnetd: bool,
    /// Whether a quorum device may fail although that risks split brain, because the failed device
    /// keeps its vote for a while.
    pub(super) permits_overlaps: bool,
    has_programs: bool,
    /// The votes after the steps so far, by which unsafe changes of votes are rejected. `None`
    /// allows every change.
    pub(super) votes: Option<SafeVotes>,
}

impl PredictedState {
    /// Returns the state of the cluster after all steps written in `scenario`.
    pub(super) fn new(scenario: &Scenario) -> Self {
        let initially = if scenario.start {
            DaemonState::Up
        } else {
            DaemonState::Down
        };
        let first_nodes = BTreeSet::from_iter(scenario.config.nodes().iter().map(|node| node.id));
        let mut state = Self {
            nodes: first_nodes.iter().map(|node| (*node, initially)).collect(),
            first_nodes,
            has_qnetd: StepKind::Qdevice.obstacle(scenario).is_none(),
            has_programs: !scenario.programs.is_empty(),
            ..Self::default()
        };
        let mut reloaded = None;
        for operation in scenario.operations() {
            state.carry_out(operation);
            if let Operation::Reload(reload) = operation {
                reloaded = reload.loaded.as_ref();
            }
        }
        if let Some((_, config)) = reloaded {
            state.follow_config(config);
        }
        // Forget the faults, cut links and packet loss that the user's scenario sets up, so that
        // generated steps do not repair them.
        state.damage.faults.clear();
        state.damage.links_down.clear();
        state.damage.loses_packets = false;
        if !state.has_programs {
            // Without programs, a powered-off node counts as merely down, and `up` restarts it.
            state.powered_off.clear();
        }
        state
    }

    /// Removes the nodes and the quorum device that `config` lacks. `config` is the last
    /// corosync.conf that the user's own steps reload. Generated steps then leave a removed node
    /// alone, because its corosync could not start again.
    fn follow_config(&mut self, config: &ClusterConfig) {
        self.has_removed_node = self.nodes.keys().any(|node| config.node(*node).is_none());
        self.nodes.retain(|node, _| config.node(*node).is_some());
        if config.device().is_none() {
            self.has_qnetd = false;
            self.damage.is_qnetd_down = false;
        }
    }

    pub(super) fn is_partitioned(&self) -> bool {
        !self.damage.groups.is_empty()
    }

    /// Returns the largest set of running nodes that can reach each other.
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

    /// Returns whether the cluster has lost at least one node, and would still have a connected
    /// majority after losing another.
    pub(super) fn is_below_tolerance(&self) -> bool {
        // The range goes from one node more than a bare majority to all nodes but one.
        (self.nodes.len() / 2 + 2..self.nodes.len()).contains(&self.largest_group().len())
    }

    pub(super) fn has_majority(&self) -> bool {
        2 * self.largest_group().len() > self.nodes.len()
    }

    /// Returns a network partition between `nodes` and the rest of the cluster, or `None` if either
    /// side would be empty.
    pub(super) fn separation(&self, nodes: Vec<NodeId>) -> Option<Operation> {
        let mut others = self.all();
        others.retain(|node| !nodes.contains(node));
        let mut groups = vec![nodes, others];
        groups.sort();
        // An empty side sorts first.
        (!groups[0].is_empty()).then_some(Operation::Partition(groups))
    }

    /// Returns the operations that undo what earlier steps have broken: they end faults, repair
    /// quorum devices and resume paused nodes. If `are_all` is true, they also heal the network and
    /// bring back all nodes and programs.
    pub(super) fn repairs(&self, programs: &[Program], are_all: bool) -> Vec<Operation> {
        let mut repairs = Vec::from_iter(self.damage.call_repairs());
        repairs.push(Operation::Resume(self.all()));
        repairs.extend(self.damage.server_repair());
        repairs.extend(self.damage.device_repairs());
        if are_all {
            let has_program = |node: &NodeId| programs_on(programs, *node).next().is_some();
            repairs.extend(self.damage.network_repairs());
            repairs.extend([Operation::Up(self.all()), Operation::PowerOn(self.all())]);
            repairs.extend(self.frozen.iter().copied().map(resume_programs));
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

    /// Forgets that a node's programs have ended, or that its disk fails, if `operation` repairs
    /// that.
    ///
    /// This is separate from `carry_out`, which keeps assuming the damage. A repair may not have
    /// worked, so the steps that end a history must repeat it.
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

    /// Returns whether the network, the quorum devices and the votes allow `operation` as the next
    /// step. For example, a reload is refused during a partition.
    fn permits(&self, operation: &Operation) -> bool {
        match operation {
            // Every node must load the new corosync.conf, or it would ignore the added node.
            Operation::Reload(_) => {
                self.node_to_add.is_some()
                    && !self.is_partitioned()
                    && !self.nodes_in(DaemonState::Up).is_empty()
                    && self.nodes_in(DaemonState::Paused).is_empty()
            }
            // The removed node would still reach both sides, which the simulation does not model.
            Operation::Cut(_) if self.has_removed_node => false,
            // A network split must include the node that a reload has added, or that node would
            // still connect both sides.
            Operation::Partition(_) | Operation::Cut(_) => self
                .added
                .is_none_or(|node| operation.transition().nodes.contains(&node)),
            Operation::QnetdDown => self.has_qnetd && !self.damage.is_qnetd_down,
            Operation::QnetdUp => self.damage.is_qnetd_down,
            Operation::Qdevice(device) => {
                let is_resume = device.action == DeviceAction::Hang(false);
                // A failed quorum device keeps its vote for a while. During a partition,
                // corosync-qnetd may meanwhile give the vote to the other side.
                self.has_qnetd
                    && (is_resume || self.permits_overlaps || !self.is_partitioned())
                    && !self.killed_devices.contains(&device.node)
                    && self.damage.hung_devices.contains(&device.node) == is_resume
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

    /// Returns the nodes that have power and whose corosync is in the given state.
    pub(super) fn nodes_in(&self, state: DaemonState) -> Vec<NodeId> {
        let powered = self.powered().into_iter();
        powered.filter(|node| self.nodes[node] == state).collect()
    }

    /// Returns `operation` restricted to the nodes whose state allows it, or `None` if the
    /// operation is not permitted or would have no effect.
    pub(super) fn possible(&self, operation: &Operation) -> Option<Operation> {
        // A fault can only be switched to the state that it does not have.
        if let Some((name, on)) = switch(operation) {
            // A `[[fault]]` table cannot name a node that is added to the cluster later.
            let node = as_late_reader(name).and_then(|(_, node)| node.parse().ok());
            let is_on_new = node.is_some_and(|id| !self.first_nodes.contains(&NodeId(id)));
            return (self.damage.faults.contains(name) != on && !is_on_new)
                .then(|| operation.clone());
        }
        if !self.permits(operation) {
            return None;
        }
        // Without programs, switching a node on only has to start its corosync.
        if let (Operation::PowerOn(nodes), false) = (operation, self.has_programs) {
            return self.possible(&Operation::Up(nodes.clone()));
        }
        // The transition names the operation's nodes, and the states of corosync in which it is
        // allowed. A node is ready if it is in such a state, and the operation would have an effect
        // there.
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
        // An operation with a list of nodes keeps the nodes that are ready. Any other operation
        // needs all of its nodes.
        let mut operation = operation.clone();
        let possible = match operation.nodes_mut() {
            Some(nodes) => {
                let mut seen = BTreeSet::new();
                nodes.retain(|node| is_ready(node) && seen.insert(*node));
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
                // The user's steps may start only corosync after a power cut, which leaves the
                // node's programs still to be started.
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
        // A node stays in `ended` after `start_program`, because a signalled program may exit only
        // after the attempt to start it again.
        self.nodes
            .extend(nodes.into_iter().filter_map(|node| Some((node, to?))));
    }
}

/// Returns the nodes that an operation affects. For a partition, these are the smallest group.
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

/// Returns the operation that sends SIGCONT to all programs of a node.
pub(super) fn resume_programs(node: NodeId) -> Operation {
    Operation::Signal(Signalling {
        node,
        signal: Signal::Cont,
        program: None,
    })
}

/// Returns the operation that starts every program of a node that is not running.
pub(super) fn start_programs(node: NodeId) -> Operation {
    Operation::StartProgram(Target::all(node))
}

pub(super) fn programs_on(programs: &[Program], node: NodeId) -> impl Iterator<Item = &Program> {
    programs.iter().filter(move |it| it.nodes.contains(&node))
}

/// Returns the name of the fault that an operation switches, with `true` for on.
pub(super) fn switch(operation: &Operation) -> Option<(&String, bool)> {
    let (Operation::FaultOn(name) | Operation::FaultOff(name)) = operation else {
        return None;
    };
    Some((name, matches!(operation, Operation::FaultOn(_))))
}
