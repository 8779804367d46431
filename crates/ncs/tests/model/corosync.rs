//! Corosync as libncssdk sees it: rings, their synchronization, join counts and one CPG group.
//!
//! Any nodes can form a ring at any time. The other nodes stay in their old ring and hear nothing, as if they were frozen,
//! cut off or dead. A ring can break after any step, and its last steps may reach only some nodes. Nodes that go on
//! together first catch up with each other. As in corosync, a report compares the last reported members with the nodes that
//! come from the ring directly before, so it hides what has happened in an unreported ring.
//!
//! # Ghosts
//!
//! A *ghost* is a dead process that corosync still lists in the group. The leave of a process that
//! ends during a synchronization overtakes everything that its node has queued. If the process's
//! join was among that, all nodes list the process until its corosync restarts. If the node had
//! already sent its list of processes, the other nodes add the process again, until the next ring.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use quorate_ncs::{Address, Electorate, JoinCounts, Reason, Survey, Tie, node_bit};

pub(crate) fn ids(nodes: u32) -> impl Iterator<Item = u32> {
    (1..=u32::BITS - nodes.leading_zeros()).filter(move |node| nodes & node_bit(*node) != 0)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Voting {
    Majority,
    /// A device with one vote, which it gives to the half with node 1.
    Device,
    /// Each of two nodes has quorum, once it has met the other.
    TwoNode,
    /// Every ring has quorum, as options such as `last_man_standing` can bring about.
    Lax {
        tie_breaker: Option<u32>,
    },
}

/// What a ring delivers to its nodes.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Item {
    CpgSynchronized(BTreeSet<Address>),
    NodeList,
    QuorumResult(bool),
    Join(Address),
    Leave(Address),
    Message(Address, Arc<[u8]>),
}

/// What a daemon tells its programs. Rings are indexes into [`Corosync::rings`].
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Notice {
    Message(Address, Arc<[u8]>),
    Group {
        members: Vec<Address>,
        changed: Vec<Address>,
        reason: Reason,
    },
    Ring(usize),
    /// cmap reports that the other of two nodes has left.
    RingBroke,
    NodeList {
        ring: usize,
        left: u32,
    },
    Quorum {
        ring: usize,
        quorate: bool,
    },
}

/// How far a ring has synchronized.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Stage {
    Unreported,
    ReportedByCpg,
    Listed,
    Complete,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Ring {
    pub(crate) number: u64,
    pub(crate) nodes: u32,
    /// Whether any node was told that the ring has quorum.
    pub(crate) had_quorum: bool,
    /// Whether that quorum counts. For one of two nodes, it does once a program has continued there.
    pub(crate) has_ruled: bool,
    /// Processes that have ended after their node had listed them for this ring.
    pub(crate) listed_dead: BTreeSet<Address>,
    /// The nodes that still get deliveries.
    receivers: u32,
    /// What the other nodes have missed.
    missed: Vec<Item>,
}

/// A node's stay in a ring.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Stay {
    pub(crate) ring: usize,
    /// The nodes that came from the same ring as this node.
    pub(crate) together: u32,
    pub(crate) stage: Stage,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Daemon {
    stored_number: u64,
    /// Its rings since its start.
    pub(crate) stays: Vec<Stay>,
    cpg_nodes: u32,
    listed_nodes: u32,
    joins: JoinCounts,
    pub(crate) group: BTreeSet<Address>,
    pub(crate) outbox: VecDeque<Item>,
    /// The leaves that are sent during the synchronization, while `outbox` waits for its end.
    early_leaves: VecDeque<Address>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Corosync {
    voting: Voting,
    daemons: Vec<Daemon>,
    /// In the order of their forming.
    pub(crate) rings: Vec<Ring>,
    /// Notices that were not passed to the programs yet, with their nodes.
    pub(crate) notices: Vec<(u32, Notice)>,
}

impl Corosync {
    pub(crate) fn new(nodes: u32, voting: Voting) -> Self {
        Self {
            voting,
            daemons: vec![Daemon::default(); nodes as usize],
            rings: Vec::new(),
            notices: Vec::new(),
        }
    }

    pub(crate) fn all_nodes(&self) -> u32 {
        (1 << self.daemons.len()) - 1
    }

    pub(crate) fn daemon(&self, node: u32) -> &Daemon {
        &self.daemons[node as usize - 1]
    }

    pub(crate) fn daemon_mut(&mut self, node: u32) -> &mut Daemon {
        &mut self.daemons[node as usize - 1]
    }

    fn ring_of(&self, node: u32) -> Option<usize> {
        self.daemon(node).stays.last().map(|stay| stay.ring)
    }

    /// The node's ring, if the node has finished synchronizing it and so answers requests.
    pub(crate) fn complete_ring(&self, node: u32) -> Option<usize> {
        let stay = self.daemon(node).stays.last()?;
        (stay.stage == Stage::Complete).then_some(stay.ring)
    }

    /// The node's ring, if that is whole and has nothing to deliver.
    pub(crate) fn idle_ring(&self, node: u32) -> Option<usize> {
        let index = self.complete_ring(node)?;
        let is_idle =
            |node| self.complete_ring(node) == Some(index) && self.daemon(node).outbox.is_empty();
        let ring = &self.rings[index];
        (ring.missed.is_empty() && ids(ring.nodes).all(is_idle)).then_some(index)
    }

    pub(crate) fn has_most_votes(&self, nodes: u32) -> bool {
        let has_tie_breaker = matches!(self.voting, Voting::Lax { tie_breaker: Some(node) } if nodes & node_bit(node) != 0);
        2 * nodes.count_ones() + u32::from(has_tie_breaker) > self.daemons.len() as u32
    }

    /// Whether locks may be held in a ring, at least once Pacemaker has decided.
    pub(crate) fn may_count(&self, ring: usize) -> bool {
        let ring = &self.rings[ring];
        let is_lax = matches!(self.voting, Voting::Lax { .. });
        ring.had_quorum && (!is_lax || self.has_most_votes(ring.nodes))
    }

    fn has_quorum(&self, nodes: u32) -> bool {
        let is_half = nodes.count_ones() * 2 == self.daemons.len() as u32;
        let had_quorum = |stay: &Stay| self.rings[stay.ring].had_quorum;
        let wins_tie = match self.voting {
            Voting::Majority => false,
            Voting::Lax { .. } => return true,
            Voting::Device => nodes & node_bit(1) != 0,
            Voting::TwoNode => {
                ids(nodes).all(|node| self.daemon(node).stays.iter().any(had_quorum))
            }
        };
        self.has_most_votes(nodes) || (is_half && wins_tie)
    }

    pub(crate) fn survey(&self, node: u32, ring: u64) -> Survey {
        let tie = match self.voting {
            Voting::Majority => Tie::Nobody,
            Voting::Device => Tie::Device { needs_vote: true },
            Voting::TwoNode => Tie::Fencing {
                waits_for_all: true,
            },
            Voting::Lax { tie_breaker } => tie_breaker.map_or(Tie::Nobody, Tie::Node),
        };
        Survey {
            ring,
            joins: self.daemon(node).joins.clone(),
            electorate: Electorate::of(ids(self.all_nodes()), tie),
        }
    }

    pub(crate) fn restart(&mut self, node: u32) {
        *self.daemon_mut(node) = Daemon {
            stored_number: self.daemon(node).stored_number + 1,
            ..Daemon::default()
        };
        // The library relies on this ring only with `two_node`.
        if self.voting == Voting::TwoNode {
            self.form_ring(node_bit(node));
        }
    }

    /// Whether a node of two has queued a message, and lacks earlier messages of the other node.
    pub(crate) fn has_gap(&self, node: u32) -> bool {
        let is_cut_off = |ring: usize| self.rings[ring].receivers & node_bit(node) == 0;
        self.voting == Voting::TwoNode
            && self.complete_ring(node).is_some_and(is_cut_off)
            && matches!(self.daemon(node).outbox.front(), Some(Item::Message(..)))
    }

    /// Forms a ring of a node that [has a gap](Self::has_gap). The node has still got the token, and
    /// now receives what it has sent then.
    pub(crate) fn form_ring_after_gap(&mut self, node: u32) {
        self.notices.push((node, Notice::RingBroke));
        let is_message = |item: &mut Item| matches!(item, Item::Message(..));
        while let Some(item) = self.daemon_mut(node).outbox.pop_front_if(is_message) {
            self.deliver(node, &item);
        }
        self.install_ring(node_bit(node));
    }

    pub(crate) fn form_ring(&mut self, nodes: u32) {
        for node in ids(nodes) {
            if self.voting == Voting::TwoNode && self.loses_other(node, nodes) {
                self.notices.push((node, Notice::RingBroke));
            }
        }
        self.install_ring(nodes);
    }

    /// Whether the other of two nodes leaves this node's ring, or leaves and returns, if `nodes` form
    /// the next.
    fn loses_other(&self, node: u32, nodes: u32) -> bool {
        let old = self.ring_of(node);
        let had_both = old.is_some_and(|ring| self.rings[ring].nodes == 0b11);
        had_both && (nodes != 0b11 || self.ring_of(3 - node) != old)
    }

    fn install_ring(&mut self, nodes: u32) {
        let highest = ids(nodes).map(|node| self.daemon(node).stored_number).max();
        let number = highest.expect("a ring has a node") + 4;
        let origins: Vec<_> = ids(nodes).map(|node| (node, self.ring_of(node))).collect();
        for &(node, origin) in &origins {
            let companions = origins
                .iter()
                .filter(|(_, other)| origin.is_some() && *other == origin);
            let together: u32 = companions.map(|(other, _)| node_bit(*other)).sum();
            if let Some(old) = origin.map(|old| &self.rings[old])
                && old.receivers & node_bit(node) == 0
                && old.receivers & together != 0
            {
                for item in old.missed.clone() {
                    self.deliver(node, &item);
                }
            }
            let ring = self.rings.len();
            let daemon = self.daemon_mut(node);
            daemon.stored_number = number;
            daemon.stays.push(Stay {
                ring,
                together,
                stage: Stage::Unreported,
            });
            for joined in ids(nodes & !together) {
                *daemon.joins.entry(joined).or_default() += 1;
            }
        }
        self.rings.push(Ring {
            number,
            nodes,
            had_quorum: false,
            has_ruled: false,
            listed_dead: BTreeSet::new(),
            receivers: nodes,
            missed: Vec::new(),
        });
    }

    /// Closes a process's connection. With `may_overtake`, the leave is sent as corosync sends it.
    pub(crate) fn disconnect(&mut self, process: Address, may_overtake: bool) {
        let daemon = self.daemon_mut(process.node);
        let stay = daemon.stays.last();
        if may_overtake && stay.is_some_and(|stay| stay.stage != Stage::Complete) {
            daemon.early_leaves.push_back(process);
        } else {
            daemon.outbox.push_back(Item::Leave(process));
        }
    }

    /// The ring for which a process's node can have listed the process, if CPG has not applied
    /// those lists yet.
    pub(crate) fn ring_that_may_list(&self, process: Address) -> Option<usize> {
        let daemon = self.daemon(process.node);
        let stay = daemon.stays.last()?;
        let is_open = stay.stage == Stage::Unreported && self.rings[stay.ring].missed.is_empty();
        (is_open && daemon.group.contains(&process)).then_some(stay.ring)
    }

    /// The sets of nodes that the next step of `node` can reach, the largest first. None if it cannot take a step.
    pub(crate) fn audiences(&self, node: u32) -> Vec<u32> {
        let Some(stay) = self.daemon(node).stays.last() else {
            return Vec::new();
        };
        let ring = &self.rings[stay.ring];
        let is_whole = ring.missed.is_empty();
        let has_early_leave = |node| !self.daemon(node).early_leaves.is_empty();
        let sends_own_item = stay.stage == Stage::Complete || has_early_leave(node);
        let has_step = match stay.stage {
            Stage::Complete => !self.daemon(node).outbox.is_empty(),
            _ if has_early_leave(node) => true,
            // Each step of the synchronization ends with a barrier of all nodes.
            _ => is_whole && !ids(ring.nodes).any(has_early_leave),
        };
        if !has_step || ids(ring.nodes).any(|other| self.ring_of(other) != Some(stay.ring)) {
            return Vec::new();
        }
        let is_possible = |nodes: &u32| {
            let is_reached = *nodes == ring.receivers || (is_whole && nodes & !ring.nodes == 0);
            let is_sender = if sends_own_item {
                nodes & node_bit(node) != 0
            } else {
                ids(*nodes).next() == Some(node)
            };
            is_reached && is_sender
        };
        (1..=ring.nodes).rev().filter(is_possible).collect()
    }

    /// Whether a step of `node` that reaches only `audience` cuts further nodes off.
    pub(crate) fn is_cut(&self, node: u32, audience: u32) -> bool {
        self.ring_of(node)
            .is_some_and(|ring| self.rings[ring].receivers != audience)
    }

    /// Delivers the next step of the synchronization, or the next item that `node` sends.
    pub(crate) fn step(&mut self, node: u32, audience: u32) {
        let stay = *self
            .daemon(node)
            .stays
            .last()
            .expect("the node is in a ring");
        let nodes = self.rings[stay.ring].nodes;
        let early_leave = self.daemon_mut(node).early_leaves.pop_front();
        let item = match (early_leave, stay.stage) {
            (Some(process), _) => Item::Leave(process),
            (None, Stage::Unreported) => {
                let local = |node| {
                    self.daemon(node)
                        .group
                        .iter()
                        .filter(move |it| it.node == node)
                };
                let listed = ids(nodes).flat_map(local);
                let dead = &self.rings[stay.ring].listed_dead;
                Item::CpgSynchronized(listed.chain(dead).copied().collect())
            }
            (None, Stage::ReportedByCpg) => Item::NodeList,
            (None, Stage::Listed) => Item::QuorumResult(self.has_quorum(nodes)),
            (None, Stage::Complete) => self
                .daemon_mut(node)
                .outbox
                .pop_front()
                .expect("the node has an item"),
        };
        for receiver in ids(audience) {
            self.deliver(receiver, &item);
        }
        self.rings[stay.ring].had_quorum |= item == Item::QuorumResult(true);
        let may_count = self.may_count(stay.ring);
        let ring = &mut self.rings[stay.ring];
        ring.has_ruled |= may_count && (self.voting != Voting::TwoNode || nodes == 0b11);
        ring.receivers = audience;
        if audience != nodes {
            ring.missed.push(item);
        }
    }

    fn deliver(&mut self, node: u32, item: &Item) {
        let daemon = &mut self.daemons[node as usize - 1];
        let stay = daemon.stays.last_mut().expect("the node is in a ring");
        let Stay { ring, together, .. } = *stay;
        let nodes = self.rings[ring].nodes;
        let mut notices = Vec::new();
        match item {
            Item::CpgSynchronized(processes) => {
                stay.stage = Stage::ReportedByCpg;
                let left = std::mem::replace(&mut daemon.cpg_nodes, nodes) & !together;
                let down = daemon
                    .group
                    .iter()
                    .filter(|it| node_bit(it.node) & left != 0);
                notices.extend(daemon.change_group(down.copied().collect(), Reason::NodeDown));
                // A node ignores its own list.
                let mut arrived = processes - &daemon.group;
                arrived.retain(|process| process.node != node);
                notices.extend(daemon.change_group(arrived, Reason::NodeUp));
                for ended in &daemon.group - processes {
                    notices.extend(daemon.change_group([ended].into(), Reason::ProcDown));
                }
                notices.push(Notice::Ring(ring));
            }
            Item::NodeList => {
                stay.stage = Stage::Listed;
                let before = std::mem::replace(&mut daemon.listed_nodes, nodes);
                notices.push(Notice::NodeList {
                    ring,
                    left: before & !together,
                });
            }
            Item::QuorumResult(quorate) => {
                stay.stage = Stage::Complete;
                notices.push(Notice::Quorum {
                    ring,
                    quorate: *quorate,
                });
            }
            Item::Join(process) if daemon.group.contains(process) => {}
            Item::Join(process) => {
                notices.extend(daemon.change_group([*process].into(), Reason::Join))
            }
            Item::Leave(process) => {
                notices.extend(daemon.change_group([*process].into(), Reason::Leave))
            }
            Item::Message(from, bytes) => {
                if daemon.group.iter().any(|process| process.node == from.node) {
                    notices.push(Notice::Message(*from, Arc::clone(bytes)));
                }
            }
        }
        self.notices
            .extend(notices.into_iter().map(|notice| (node, notice)));
    }
}

impl Daemon {
    /// Adds or removes processes. Corosync also reports the leave of a process that it does not list.
    fn change_group(&mut self, changed: BTreeSet<Address>, reason: Reason) -> Option<Notice> {
        if changed.is_empty() {
            return None;
        }
        self.group = match reason {
            Reason::Join | Reason::NodeUp => &self.group | &changed,
            Reason::Leave | Reason::NodeDown | Reason::ProcDown => &self.group - &changed,
        };
        Some(Notice::Group {
            members: self.group.iter().copied().collect(),
            changed: changed.into_iter().collect(),
            reason,
        })
    }
}
