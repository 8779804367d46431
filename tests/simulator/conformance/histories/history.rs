//! Generates histories from a seed: the steps of `quorate search`, and reloads and quorum devices, which it lacks.
//!
//! The cluster is stable before every step, and a step hits one node. Otherwise the result would depend on which node
//! detects a failure first.

use std::collections::{BTreeMap, BTreeSet};

use indoc::formatdoc;
use quorate_random::Rng;
use quorate_scenario::{Device, DeviceAction, NodeId, Operation, Reload, Scenario, Votes};
use quorate_search::histories::{BaseScenario, Generator, StepKind};

use super::configurations::Configuration;

const STEPS: usize = 7;

const KINDS: [StepKind; 6] = [
    StepKind::Up,
    StepKind::Kill,
    StepKind::Leave,
    StepKind::Partition,
    StepKind::SetVotes,
    StepKind::SetExpected,
];

/// The node that reloads and the new node list, from a file name such as `[1, 2, 3] on 2`.
pub(crate) fn reloaded(reload: &Reload) -> (u32, Vec<u32>) {
    let (nodes, on) = reload.file.split_once(" on ").expect("NODES on NODE");
    let nodes = serde_json::from_str(nodes).expect("a list of nodes");
    (on.parse().expect("a node"), nodes)
}

pub(crate) fn numbers(nodes: &[NodeId]) -> Vec<u32> {
    nodes.iter().map(|node| node.0).collect()
}

/// Running nodes, partitions, node lists, and the votes of the quorum devices.
#[derive(Clone)]
pub(crate) struct World {
    nodes: u32,
    pub(crate) running: BTreeSet<u32>,
    /// The node list on the disks.
    listed: BTreeSet<u32>,
    /// Empty without a partition.
    groups: Vec<Vec<u32>>,
    devices: BTreeMap<u32, bool>,
}

impl World {
    pub(crate) fn new(configuration: &Configuration) -> Self {
        World {
            nodes: configuration.nodes(),
            running: BTreeSet::new(),
            listed: configuration.first_nodes().into_iter().collect(),
            groups: Vec::new(),
            devices: BTreeMap::new(),
        }
    }

    pub(crate) fn apply(&mut self, operation: &Operation) {
        match operation {
            Operation::Up(nodes) => self.running.extend(numbers(nodes)),
            Operation::Kill(nodes) | Operation::Leave(nodes) => {
                for node in nodes {
                    self.running.remove(&node.0);
                    self.devices.remove(&node.0);
                }
            }
            Operation::Reload(reload) => self.listed = reloaded(reload).1.into_iter().collect(),
            Operation::Partition(groups) => {
                self.groups = groups.iter().map(|group| numbers(group)).collect();
            }
            Operation::Heal => self.groups.clear(),
            Operation::Qdevice(Device { node, action }) => match *action {
                DeviceAction::Start { vote } | DeviceAction::Vote(vote) => {
                    self.devices.insert(node.0, vote);
                }
                DeviceAction::Stop | DeviceAction::Unregister => drop(self.devices.remove(&node.0)),
                DeviceAction::MasterWins(_) | DeviceAction::Hang(_) | DeviceAction::Enabled(_) => {}
            },
            _ => {}
        }
    }

    /// The running nodes of this node's partition. A node that was removed while it runs is alone.
    pub(crate) fn members(&self, node: u32) -> Vec<u32> {
        if !self.listed.contains(&node) {
            return vec![node];
        }
        let group = |node| self.groups.iter().position(|group| group.contains(&node));
        let mut members = self.listed_running();
        members.retain(|member| group(*member) == group(node));
        members
    }

    /// The running nodes that are in the node list.
    fn listed_running(&self) -> Vec<u32> {
        self.running.intersection(&self.listed).copied().collect()
    }

    /// Whether no partition separates running nodes of the node list.
    fn together(&self) -> bool {
        let running = self.listed_running();
        let first = running.first().map(|&node| self.members(node));
        first.is_some_and(|members| members == running)
    }

    /// A step of the search; `None` if it is unsuitable in this state.
    fn draw(&self, rng: &mut Rng) -> Option<Operation> {
        // A scenario that leads to this state.
        let mut text = formatdoc! {"
            [cluster]
            nodes = {}
        ", self.nodes};
        for node in (1..=self.nodes).filter(|node| !self.running.contains(node)) {
            text += &formatdoc! {"
                [[step]]
                kill = {node}
            "};
        }
        if !self.groups.is_empty() {
            text += &formatdoc! {"
                [[step]]
                partition = {:?}
            ", self.groups};
        }
        let no_files = |name: &str| Err(format!("no file {name}"));
        let base = BaseScenario::parse("base", &text, &no_files).expect("the base is valid");
        let history = Generator::new(base, &KINDS, 1).history(rng.below(u64::MAX));
        let scenario = Scenario::parse("history", &history.to_toml(), &no_files);
        let steps = scenario.expect("the history is valid").steps;
        let mut operation = steps.get(history.first_step())?.operation.clone()?;
        if let Some(nodes) = operation.nodes_mut() {
            *nodes = vec![rng.pick(nodes)];
        }
        if let Operation::SetVotes(set) = &mut operation {
            // Every node keeps a vote.
            set.votes += 1;
        }
        let mut after = self.clone();
        after.apply(&operation);
        let is_suitable = match &operation {
            Operation::Up(nodes) => self.listed.contains(&nodes[0].0),
            Operation::Partition(_) => self.together() && !after.together(),
            Operation::Heal => !self.together(),
            _ => !after.running.is_empty(),
        };
        is_suitable.then_some(operation)
    }

    /// Adds stopped nodes, and removes stopped or running ones.
    fn draw_reload(&self, rng: &mut Rng) -> Option<Operation> {
        let on = one_of(rng, &self.listed_running())?;
        let is_possible = |node: &u32| self.listed.contains(node) || !self.running.contains(node);
        let others = Vec::from_iter((1..=self.nodes).filter(|n| *n != on && is_possible(n)));
        let mut nodes = self.listed.clone();
        for _ in 0..=rng.below(2) {
            let node = one_of(rng, &others)?;
            if !nodes.remove(&node) {
                nodes.insert(node);
            }
        }
        // Two running nodes that both miss their removal stay together.
        if self
            .listed_running()
            .iter()
            .filter(|node| !nodes.contains(node))
            .count()
            > 1
        {
            return None;
        }
        let reload = Reload::of(format!("{:?} on {on}", Vec::from_iter(nodes)));
        self.together().then_some(Operation::Reload(reload))
    }

    fn draw_for_device(&self, rng: &mut Rng) -> Option<Vec<Operation>> {
        let mut running = Vec::from_iter(self.running.iter().copied());
        let node = NodeId(one_of(rng, &running)?);
        let action = match (self.devices.get(&node.0), rng.below(6)) {
            (_, 0) => {
                let (on, node, votes) = (Some(node), NodeId::QDEVICE, 1 + rng.below(4));
                return Some(vec![Operation::SetVotes(Votes { on, node, votes })]);
            }
            (None, 1..4) => DeviceAction::Start {
                vote: rng.below(4) > 0,
            },
            (None, _) => return None,
            (Some(vote), 1 | 2) => DeviceAction::Vote(!vote),
            (Some(_), 3) => DeviceAction::MasterWins(rng.below(3) > 0),
            (Some(_), 4) => DeviceAction::Unregister,
            (Some(_), _) => DeviceAction::Stop,
        };
        let mut operations = vec![Operation::Qdevice(Device { node, action })];
        if action == DeviceAction::Stop && rng.one_in(2) {
            // Another node fails before the daemon times the device out.
            running.retain(|other| *other != node.0);
            let other = one_of(rng, &running);
            operations.extend(other.map(|other| Operation::Kill(vec![NodeId(other)])));
        }
        Some(operations)
    }
}

fn one_of(rng: &mut Rng, nodes: &[u32]) -> Option<u32> {
    nodes.get(rng.below(nodes.len())).copied()
}

/// The operations of each step of a random history.
pub(crate) fn generate(configuration: &Configuration, seed: u64) -> Vec<Vec<Operation>> {
    let mut rng = Rng::new(seed);
    let mut world = World::new(configuration);
    let start = Operation::Up(world.listed.iter().copied().map(NodeId).collect());
    world.apply(&start);
    let mut history = vec![vec![start]];
    while history.len() <= STEPS {
        let drawn = if configuration.first > 0 && rng.one_in(3) {
            world.draw_reload(&mut rng).map(|reload| vec![reload])
        } else if configuration.has_device() && rng.one_in(2) {
            world.draw_for_device(&mut rng)
        } else {
            world.draw(&mut rng).map(|operation| vec![operation])
        };
        for operation in drawn.iter().flatten() {
            world.apply(operation);
        }
        history.extend(drawn);
    }
    history
}
