//! Which nodes reach each other: partitions, links, and node lists.
//!
//! Two nodes are connected if they are in the same partition, if each knows the other from its
//! node list, and if they have a common link that is up on both. If A reaches B and B reaches C, but A
//! does not reach C, corosync may form one ring after another. Here nodes with the same list and the
//! same links stay together, and those with the lowest ids get the nodes that all of them reach.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_engine::NodeId;
use quorate_scenario::DaemonState;

use crate::node::{Node, PerNode};

/// A node as the others see it.
#[derive(Clone, Debug, Default)]
struct Endpoint {
    state: DaemonState,
    partition: usize,
    group: usize,
    /// A bit for each link that it has, and for each that is cut.
    links: u8,
    cut_links: u8,
    /// The nodes to which it has links.
    known: Arc<BTreeSet<NodeId>>,
}

impl Endpoint {
    fn links_up(&self) -> u8 {
        self.links & !self.cut_links
    }
}

/// Nodes with the same node list and the same links.
#[derive(Debug)]
struct Class {
    known: Arc<BTreeSet<NodeId>>,
    links: u8,
    members: Vec<Node>,
}

impl Class {
    fn reaches(&self, other: &Class) -> bool {
        let knows = |one: &Class, other: &Class| {
            let mut members = other.members.iter();
            members.all(|member| one.known.contains(&member.id()))
        };
        self.links & other.links != 0 && knows(self, other) && knows(other, self)
    }
}

/// The nodes, and the groups in which they reach each other. Changes take effect with
/// [`regroup`](Self::regroup).
#[derive(Clone, Debug, Default)]
pub(crate) struct Network {
    nodes: BTreeMap<u32, Node>,
    endpoints: PerNode<Endpoint>,
    /// The partition of the nodes that [`partition`](Self::partition) did not name.
    last_partition: usize,
}

impl Network {
    pub(crate) fn add(&mut self, id: NodeId) -> Node {
        let endpoint = Endpoint {
            partition: self.last_partition,
            ..Endpoint::default()
        };
        let node = self.endpoints.add(id, endpoint);
        self.nodes.insert(id.0, node);
        node
    }

    pub(crate) fn node(&self, id: NodeId) -> Option<Node> {
        self.nodes.get(&id.0).copied()
    }

    /// All nodes, ascending.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = Node> {
        self.nodes.values().copied()
    }

    pub(crate) fn state(&self, node: Node) -> DaemonState {
        self.endpoints[node].state
    }

    pub(crate) fn set_state(&mut self, node: Node, state: DaemonState) {
        self.endpoints[node].state = state;
    }

    pub(crate) fn group(&self, node: Node) -> usize {
        self.endpoints[node].group
    }

    /// Whether the nodes of a group get replies from this one.
    pub(crate) fn reaches(&self, group: usize, node: Node) -> bool {
        self.group(node) == group && self.state(node).is_reachable()
    }

    /// Splits the network. Nodes that are not named form one more partition.
    pub(crate) fn partition(&mut self, named: &BTreeMap<Node, usize>, partitions: usize) {
        self.last_partition = partitions;
        for node in self.nodes.values() {
            self.endpoints[*node].partition = named.get(node).copied().unwrap_or(partitions);
        }
    }

    pub(crate) fn set_link(&mut self, node: Node, link: u8, up: bool) {
        let cut = &mut self.endpoints[node].cut_links;
        *cut = *cut & !(1 << link) | u8::from(!up) << link;
    }

    /// Whether a link between two running nodes works.
    pub(crate) fn is_link_up(&self, one: Node, other: Node, link: usize) -> bool {
        let (from, to) = (&self.endpoints[one], &self.endpoints[other]);
        from.partition == to.partition
            && from.links_up() & to.links_up() & 1 << link != 0
            && from.known.contains(&other.id())
            && to.known.contains(&one.id())
            && from.state.is_reachable()
            && to.state.is_reachable()
    }

    /// Divides the running nodes into groups, given a bit for each link of a node and the nodes
    /// that it knows. Returns whether a node is in another group than before.
    pub(crate) fn regroup(
        &mut self,
        links_of: impl Fn(Node) -> (u8, Arc<BTreeSet<NodeId>>),
    ) -> bool {
        let mut partitions: BTreeMap<usize, Vec<Class>> = BTreeMap::new();
        for &node in self.nodes.values() {
            let endpoint = &mut self.endpoints[node];
            (endpoint.links, endpoint.known) = links_of(node);
            if endpoint.state == DaemonState::Down {
                endpoint.group = endpoint.partition;
                continue;
            }
            let classes = partitions.entry(endpoint.partition).or_default();
            let (list, links) = (&endpoint.known, endpoint.links_up());
            let is_same = |class: &&mut Class| {
                let same_list = Arc::ptr_eq(&class.known, list) || class.known == *list;
                same_list && class.links == links && links != 0
            };
            match classes.iter_mut().find(is_same) {
                Some(class) => class.members.push(node),
                None => classes.push(Class {
                    known: Arc::clone(list),
                    links,
                    members: vec![node],
                }),
            }
        }
        let mut changed = false;
        let mut last = self.last_partition + 1;
        for (partition, classes) in partitions {
            // The first group has the number of the partition.
            let mut groups: Vec<(usize, Vec<Class>)> = vec![(partition, Vec::new())];
            for class in classes {
                let all_reach = |group: &&mut (usize, Vec<Class>)| {
                    group.1.iter().all(|other| other.reaches(&class))
                };
                match groups.iter_mut().find(all_reach) {
                    Some((_, group)) => group.push(class),
                    None => {
                        groups.push((last, vec![class]));
                        last += 1;
                    }
                }
            }
            for (number, classes) in groups {
                for node in classes.into_iter().flat_map(|class| class.members) {
                    let group = &mut self.endpoints[node].group;
                    changed |= std::mem::replace(group, number) != number;
                }
            }
        }
        changed
    }
}
