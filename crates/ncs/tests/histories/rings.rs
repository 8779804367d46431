//! Partitions, merges, stops and starts of nodes.

use std::collections::{BTreeMap, BTreeSet};

use quorate_ncs::{Address, Reason, node_bit};

use crate::cluster::{
    Cluster, CpgEvent, Node, Outgoing, QuorumResult, RingStep, configuration, deliver,
};

/// A process that ends while a ring synchronizes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Casualty {
    pub(crate) process: Address,
    /// Whether its node has sent its list of processes before.
    pub(crate) is_listed: bool,
}

impl Cluster {
    /// Divides every part of the network into the nodes of `mask` and the others. `keeper` selects the parts that keep
    /// their tokens.
    pub(crate) fn split(&mut self, mask: u32, keeper: u64) {
        for (id, node) in &mut self.nodes {
            node.component = node.component * 2 + u32::from(node_bit(*id) & mask != 0);
        }
        let mut parts: BTreeMap<u64, BTreeMap<u32, Vec<u32>>> = BTreeMap::new();
        for (id, node) in self.nodes.iter().filter(|(_, node)| node.up) {
            let class = parts.entry(node.class).or_default();
            class.entry(node.component).or_default().push(*id);
        }
        for (class, parts) in parts.into_iter().filter(|(_, parts)| parts.len() > 1) {
            let token = self
                .tokens
                .remove(&class)
                .then_some(keeper as usize % parts.len());
            for (nth, part) in parts.into_values().enumerate() {
                for id in part {
                    self.node(id).class = self.next_class;
                }
                if token == Some(nth) {
                    self.tokens.insert(self.next_class);
                }
                self.next_class += 1;
            }
        }
        // Renumbers the parts, so that the numbers stay small.
        let numbers: BTreeSet<u32> = self.nodes.values().map(|node| node.component).collect();
        let numbers: Vec<u32> = numbers.into_iter().collect();
        for node in self.nodes.values_mut() {
            let place = numbers
                .binary_search(&node.component)
                .expect("collected just now");
            node.component = place as u32;
        }
    }

    pub(crate) fn heal(&mut self) {
        for node in self.nodes.values_mut() {
            node.component = 0;
        }
    }

    /// Forms a ring of all nodes that reach `node`. Nodes of `missed` do not get its quorum result. Returns the events,
    /// and the nodes that get the result.
    pub(crate) fn reform(
        &mut self,
        node: u32,
        missed: u32,
        casualty: Option<Casualty>,
    ) -> (Vec<Outgoing>, Vec<u32>) {
        let component = self.nodes[&node].component;
        let all = self.nodes.iter();
        let here = all.filter(|(_, node)| node.up && node.component == component);
        let ring_nodes: Vec<u32> = here.map(|(id, _)| *id).collect();
        let (ring, class) = (self.next_ring, self.next_class);
        self.next_ring += 4;
        self.next_class += 1;
        self.tokens.insert(class);
        let quorate = ring_nodes.len() * 2 > self.nodes.len();
        let own_processes = |id: &u32| {
            let mut group = self.nodes[id].group.clone();
            group.retain(|process| process.node == *id);
            group
        };
        let mut listed: BTreeSet<Address> = ring_nodes.iter().flat_map(own_processes).collect();
        if let Some(casualty) = casualty.filter(|casualty| !casualty.is_listed) {
            listed.remove(&casualty.process);
        }
        let classes: BTreeMap<u32, u64> = ring_nodes
            .iter()
            .map(|id| (*id, self.nodes[id].class))
            .collect();
        let (mut out, mut notified) = (Vec::new(), Vec::new());
        for id in &ring_nodes {
            let came_along = |other: &u32| classes.get(other) == Some(&classes[id]);
            let node = self.node(*id);
            if let Some(casualty) = casualty {
                let event = node.remove(casualty.process, Reason::ProcDown);
                deliver(node, *id, &event, &mut out);
            }
            let gone: Vec<u32> = node
                .members
                .iter()
                .filter(|other| !came_along(other))
                .copied()
                .collect();
            let left: Vec<_> = node
                .group
                .iter()
                .filter(|process| gone.contains(&process.node))
                .map(|process| (*process, Reason::NodeDown))
                .collect();
            for (process, _) in &left {
                node.group.remove(process);
            }
            if !left.is_empty() {
                let event = configuration(node, left, Vec::new());
                deliver(node, *id, &event, &mut out);
            }
            let joined: Vec<_> = listed
                .difference(&node.group)
                .filter(|process| process.node != *id)
                .map(|process| (*process, Reason::NodeUp))
                .collect();
            node.group
                .extend(joined.iter().map(|(process, _)| *process));
            if !joined.is_empty() {
                let event = configuration(node, Vec::new(), joined);
                deliver(node, *id, &event, &mut out);
            }
            for ghost in &node.group - &listed {
                let event = node.remove(ghost, Reason::ProcDown);
                deliver(node, *id, &event, &mut out);
            }
            let event = CpgEvent::Ring {
                ring,
                nodes: ring_nodes.clone(),
            };
            deliver(node, *id, &event, &mut out);
            let nodes = ring_nodes.iter().fold(0, |mask, id| mask | node_bit(*id));
            let arrived = ring_nodes.iter().filter(|other| !came_along(other));
            let arrived = arrived.fold(0, |mask, id| mask | node_bit(*id));
            node.steps.push(RingStep {
                ring,
                nodes,
                left: gone,
                arrived,
            });
            node.ring = ring;
            node.class = class;
            node.members.clone_from(&ring_nodes);
            if node_bit(*id) & missed == 0 {
                node.quorum_result = QuorumResult {
                    ring,
                    quorate,
                    nodes: ring_nodes.clone(),
                };
                notified.push(*id);
            }
        }
        (out, notified)
    }

    /// The daemon loses its state and all messages that it had not sent.
    pub(crate) fn stop(&mut self, node: u32) {
        let component = self.nodes[&node].component;
        *self.node(node) = Node {
            component,
            ..Node::default()
        };
    }

    pub(crate) fn boot(&mut self, node: u32) {
        let class = self.next_class;
        self.next_class += 1;
        let node = self.node(node);
        (node.up, node.class) = (true, class);
    }
}
