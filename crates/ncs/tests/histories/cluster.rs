//! A simulated corosync: rings, virtual synchrony and one CPG group.
//!
//! Nodes of one *class* have had the same history since their ring was formed: they deliver the same messages in
//! the same order. A network partition divides classes. Only one part of a divided class keeps the token and can
//! order messages before a new ring is formed. A new ring reports the processes of other classes as `left` and
//! `joined`, as corosync does.
//!
//! A process that ends while a ring synchronizes can stay in the group as a *ghost*; the test `model`
//! explains how.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_ncs::{Address, Reason};

/// An item that the node's daemon has not ordered yet.
#[derive(Debug, Clone)]
pub(crate) enum Item {
    Message {
        from: Address,
        bytes: Vec<u8>,
        request: Option<u64>,
    },
    Join {
        process: Address,
        connection: u64,
    },
    Leave {
        process: Address,
        reason: Reason,
    },
}

/// An event of CPG for one process.
#[derive(Debug, Clone)]
pub(crate) enum CpgEvent {
    Deliver {
        from: Address,
        bytes: Vec<u8>,
    },
    Configuration {
        members: Vec<Address>,
        left: Vec<(Address, Reason)>,
        joined: Vec<(Address, Reason)>,
    },
    Ring {
        ring: u64,
        nodes: Vec<u32>,
    },
}

/// An event and its receivers: all processes of the group on this node, or one connection.
#[derive(Debug)]
pub(crate) struct Outgoing {
    pub(crate) process: Address,
    pub(crate) connection: Option<u64>,
    pub(crate) event: CpgEvent,
}

/// A ring from the view of one node.
#[derive(Debug, Clone)]
pub(crate) struct RingStep {
    pub(crate) ring: u64,
    pub(crate) nodes: u32,
    /// Nodes of the last ring that have not come along.
    pub(crate) left: Vec<u32>,
    /// Nodes that come from other rings.
    pub(crate) arrived: u32,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct QuorumResult {
    pub(crate) ring: u64,
    pub(crate) quorate: bool,
    pub(crate) nodes: Vec<u32>,
}

#[derive(Debug, Default)]
pub(crate) struct Node {
    pub(crate) up: bool,
    pub(crate) component: u32,
    pub(crate) class: u64,
    pub(crate) ring: u64,
    pub(crate) members: Vec<u32>,
    pub(crate) quorum_result: QuorumResult,
    pub(crate) group: BTreeSet<Address>,
    pub(crate) outbox: VecDeque<Item>,
    pub(crate) steps: Vec<RingStep>,
}

impl Node {
    /// Whether this node lists a process of its own once it has sent all its items.
    pub(crate) fn will_list(&self, address: Address) -> bool {
        let last_change = self.outbox.iter().rev().find_map(|item| match item {
            Item::Join { process, .. } if *process == address => Some(true),
            Item::Leave { process, .. } if *process == address => Some(false),
            _ => None,
        });
        last_change.unwrap_or(self.group.contains(&address))
    }

    /// Removes a process. Corosync also reports the leave of a process that it does not list.
    pub(crate) fn remove(&mut self, process: Address, reason: Reason) -> CpgEvent {
        self.group.remove(&process);
        configuration(self, vec![(process, reason)], Vec::new())
    }
}

pub(crate) struct Cluster {
    pub(crate) nodes: BTreeMap<u32, Node>,
    pub(crate) tokens: BTreeSet<u64>,
    pub(crate) next_ring: u64,
    pub(crate) next_class: u64,
    /// The ring and the position at which each request was delivered.
    pub(crate) ordered: BTreeMap<u64, (u64, u64)>,
    pub(crate) places: u64,
}

impl Cluster {
    pub(crate) fn new(count: u32) -> Self {
        let mut cluster = Self {
            nodes: (1..=count)
                .map(|node| {
                    (
                        node,
                        Node {
                            up: true,
                            ..Node::default()
                        },
                    )
                })
                .collect(),
            tokens: BTreeSet::new(),
            next_ring: 4,
            next_class: 1,
            ordered: BTreeMap::new(),
            places: 0,
        };
        for node in cluster.nodes.values_mut() {
            node.class = cluster.next_class;
            cluster.next_class += 1;
        }
        cluster
    }

    pub(crate) fn node(&mut self, node: u32) -> &mut Node {
        self.nodes.get_mut(&node).expect("a node of the cluster")
    }

    fn class_of(&self, class: u64) -> Vec<u32> {
        let same = self
            .nodes
            .iter()
            .filter(|(_, node)| node.up && node.class == class);
        same.map(|(id, _)| *id).collect()
    }

    /// Whether all nodes of the node's ring are still in one class with a token.
    pub(crate) fn is_whole(&self, node: u32) -> bool {
        let node = &self.nodes[&node];
        let mates = node.members.iter().map(|mate| &self.nodes[mate]);
        self.tokens.contains(&node.class) && mates.into_iter().all(|mate| mate.class == node.class)
    }

    pub(crate) fn can_order(&self, node: u32) -> bool {
        let node = &self.nodes[&node];
        node.up && !node.outbox.is_empty() && self.tokens.contains(&node.class)
    }

    /// Orders the next item of this node's daemon.
    pub(crate) fn order(&mut self, node: u32) -> Vec<Outgoing> {
        let mut out = Vec::new();
        let Some(item) = self.node(node).outbox.pop_front() else {
            return out;
        };
        self.places += 1;
        let receivers = self.class_of(self.nodes[&node].class);
        if let Item::Message {
            request: Some(request),
            ..
        } = &item
        {
            let ring = self.nodes[&node].ring;
            self.ordered.insert(*request, (ring, self.places));
        }
        for receiver in receivers {
            let node = self.node(receiver);
            match &item {
                Item::Message { from, bytes, .. } => {
                    let event = CpgEvent::Deliver {
                        from: *from,
                        bytes: bytes.clone(),
                    };
                    if node.group.iter().any(|process| process.node == from.node) {
                        deliver(node, receiver, &event, &mut out);
                    }
                }
                Item::Join { process, .. } if node.group.contains(process) => {}
                Item::Join {
                    process,
                    connection,
                } => {
                    node.group.insert(*process);
                    let joined = vec![(*process, Reason::Join)];
                    let event = configuration(node, Vec::new(), joined);
                    deliver(node, receiver, &event, &mut out);
                    if process.node == receiver {
                        let connection = Some(*connection);
                        let ring = CpgEvent::Ring {
                            ring: node.ring,
                            nodes: node.members.clone(),
                        };
                        out.retain(|other| other.process != *process);
                        for event in [event, ring] {
                            out.push(Outgoing {
                                process: *process,
                                connection,
                                event,
                            });
                        }
                    }
                }
                Item::Leave { process, reason } => {
                    let event = node.remove(*process, *reason);
                    deliver(node, receiver, &event, &mut out);
                }
            }
        }
        out
    }
}

pub(crate) fn configuration(
    node: &Node,
    left: Vec<(Address, Reason)>,
    joined: Vec<(Address, Reason)>,
) -> CpgEvent {
    CpgEvent::Configuration {
        members: node.group.iter().copied().collect(),
        left,
        joined,
    }
}

pub(crate) fn deliver(node: &Node, id: u32, event: &CpgEvent, out: &mut Vec<Outgoing>) {
    for process in node.group.iter().filter(|process| process.node == id) {
        out.push(Outgoing {
            process: *process,
            connection: None,
            event: event.clone(),
        });
    }
}
