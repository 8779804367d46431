//! Generates histories from a seed.
//!
//! The cluster is stable before every operation. Otherwise the result would depend on which node detects
//! a failure first.

use std::collections::{BTreeMap, BTreeSet};

use quorate_random::Rng;
use serde::{Deserialize, Serialize};

use super::configurations::Configuration;

const STEPS: usize = 7;

/// One step of a history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Operation {
    StartAll,
    Start(u32),
    Kill(u32),
    /// A clean stop.
    Stop(u32),
    Partition(Vec<Vec<u32>>),
    Heal,
    /// Writes a new node list and reloads it on a node's ring.
    Reload {
        on: u32,
        nodes: Vec<u32>,
    },
    SetExpected {
        on: u32,
        expected: u32,
    },
    SetVotes {
        on: u32,
        /// 0 is the quorum device.
        node: u32,
        votes: u32,
    },
    /// A quorum device starts and registers.
    Register {
        on: u32,
        vote: bool,
    },
    Vote {
        on: u32,
        vote: bool,
    },
    MasterWins {
        on: u32,
        allow: bool,
    },
    Unregister(u32),
    /// Kills a quorum device and, before the daemon times it out, the node `and`.
    LoseDevice {
        on: u32,
        and: Option<u32>,
    },
}

/// Running nodes, partitions, node lists, and the votes of the quorum devices.
#[derive(Clone)]
pub(crate) struct World {
    nodes: u32,
    pub(crate) running: BTreeSet<u32>,
    /// The node list on the disks.
    listed: BTreeSet<u32>,
    groups: Vec<Vec<u32>>,
    devices: BTreeMap<u32, bool>,
}

impl World {
    pub(crate) fn new(configuration: &Configuration) -> Self {
        let nodes = configuration.nodes();
        World {
            nodes,
            running: BTreeSet::new(),
            listed: configuration.first_nodes().into_iter().collect(),
            groups: vec![(1..=nodes).collect()],
            devices: BTreeMap::new(),
        }
    }

    pub(crate) fn apply(&mut self, operation: &Operation) {
        match operation {
            Operation::StartAll => self.running.clone_from(&self.listed),
            Operation::Start(node) => drop(self.running.insert(*node)),
            Operation::Reload { nodes, .. } => self.listed = nodes.iter().copied().collect(),
            Operation::Kill(node) | Operation::Stop(node) => self.gone(*node),
            Operation::Partition(groups) => self.groups.clone_from(groups),
            Operation::Heal => self.groups = vec![(1..=self.nodes).collect()],
            Operation::Register { on, vote } | Operation::Vote { on, vote } => {
                self.devices.insert(*on, *vote);
            }
            Operation::Unregister(on) => drop(self.devices.remove(on)),
            Operation::LoseDevice { on, and } => {
                self.devices.remove(on);
                if let Some(node) = and {
                    self.gone(*node);
                }
            }
            Operation::SetExpected { .. }
            | Operation::SetVotes { .. }
            | Operation::MasterWins { .. } => {}
        }
    }

    fn gone(&mut self, node: u32) {
        self.running.remove(&node);
        self.devices.remove(&node);
    }

    /// The running nodes of this node's partition. A node that was removed while it runs is alone.
    pub(crate) fn members(&self, node: u32) -> Vec<u32> {
        if !self.listed.contains(&node) {
            return vec![node];
        }
        let group = self.groups.iter().find(|group| group.contains(&node));
        let group = group.expect("every node is in a group");
        let is_member = |node: &u32| self.running.contains(node) && self.listed.contains(node);
        group.iter().copied().filter(is_member).collect()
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
}

fn one_of(rng: &mut Rng, nodes: &[u32]) -> Option<u32> {
    nodes.get(rng.below(nodes.len())).copied()
}

impl Configuration {
    /// The history of this seed.
    pub(crate) fn history(&self, seed: u64) -> Vec<Operation> {
        if let Some(fixed) = self.fixed {
            return fixed();
        }
        let mut rng = Rng::new(seed);
        let mut world = World::new(self);
        let mut history = vec![Operation::StartAll];
        world.apply(&history[0]);
        while history.len() <= STEPS {
            let with_device = self.has_device() && rng.below(2) == 0;
            let drawn = if self.first > 0 && rng.below(3) == 0 {
                self.draw_reload(&mut rng, &world)
            } else if with_device {
                self.draw_for_device(&mut rng, &world)
            } else {
                self.draw(&mut rng, &world)
            };
            if let Some(operation) = drawn {
                world.apply(&operation);
                history.push(operation);
            }
        }
        history
    }

    /// A random operation; `None` if it is not possible in this state.
    fn draw(&self, rng: &mut Rng, world: &World) -> Option<Operation> {
        let all: Vec<u32> = (1..=self.nodes()).collect();
        let running: Vec<u32> = world.running.iter().copied().collect();
        let is_down = |node: &u32| !running.contains(node) && world.listed.contains(node);
        let down: Vec<u32> = all.iter().copied().filter(is_down).collect();
        let sum = self.votes.iter().sum::<u32>();
        match rng.below(10) {
            0 if running.len() > 1 => Some(Operation::Kill(one_of(rng, &running)?)),
            1 if running.len() > 1 => Some(Operation::Stop(one_of(rng, &running)?)),
            2 | 3 => Some(Operation::Start(one_of(rng, &down)?)),
            4 | 8 if world.together() && running.len() > 1 => {
                let (left, right): (Vec<u32>, Vec<u32>) =
                    all.iter().partition(|_| rng.below(2) == 0);
                let cuts = |side: &[u32]| side.iter().any(|node| running.contains(node));
                (cuts(&left) && cuts(&right)).then(|| Operation::Partition(vec![left, right]))
            }
            5 | 9 if !world.together() => Some(Operation::Heal),
            6 => Some(Operation::SetExpected {
                on: one_of(rng, &running)?,
                expected: 1 + rng.below(sum + 2),
            }),
            7 => Some(Operation::SetVotes {
                on: one_of(rng, &running)?,
                node: match self.has_device() && rng.below(3) == 0 {
                    true => 0,
                    false => one_of(rng, &running)?,
                },
                votes: 1 + rng.below(4),
            }),
            _ => None,
        }
    }

    /// Adds stopped nodes, and removes stopped or running ones.
    fn draw_reload(&self, rng: &mut Rng, world: &World) -> Option<Operation> {
        let on = one_of(rng, &world.listed_running())?;
        let is_possible = |node: &u32| world.listed.contains(node) || !world.running.contains(node);
        let others: Vec<u32> = (1..=self.nodes())
            .filter(|node| *node != on && is_possible(node))
            .collect();
        let mut nodes = world.listed.clone();
        for _ in 0..=rng.below(2) {
            let node = one_of(rng, &others)?;
            if !nodes.remove(&node) {
                nodes.insert(node);
            }
        }
        let nodes = nodes.into_iter().collect();
        world.together().then_some(Operation::Reload { on, nodes })
    }

    fn draw_for_device(&self, rng: &mut Rng, world: &World) -> Option<Operation> {
        let has_device = |node: &u32| world.devices.contains_key(node);
        let running = world.running.iter().copied();
        let (with, without): (Vec<u32>, Vec<u32>) = running.partition(has_device);
        match rng.below(8) {
            0..3 => Some(Operation::Register {
                on: one_of(rng, &without)?,
                vote: rng.below(4) > 0,
            }),
            3 | 4 => {
                let on = one_of(rng, &with)?;
                let vote = !world.devices[&on];
                Some(Operation::Vote { on, vote })
            }
            5 => Some(Operation::MasterWins {
                on: one_of(rng, &with)?,
                allow: rng.below(3) > 0,
            }),
            6 => Some(Operation::Unregister(one_of(rng, &with)?)),
            _ => {
                let on = one_of(rng, &with)?;
                let others = world.running.iter().copied().filter(|&node| node != on);
                let others: Vec<u32> = others.collect();
                let and = match rng.below(2) {
                    0 => None,
                    _ => one_of(rng, &others),
                };
                Some(Operation::LoseDevice { on, and })
            }
        }
    }
}
