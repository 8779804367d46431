//! totem's membership: which rings exist, when they break, and when the next ones form.
//!
//! All nodes of a group detect a change at the same time.

mod recording;

pub use recording::RecordedRing;
pub(crate) use recording::Recording;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate_engine::{NodeId, RingId};

use crate::config::Timing;
use crate::log::LogEvent;
use crate::network::Network;
use crate::node::{Node, PerNode};
use crate::timeline::{Event, Timeline};

/// The time in which the others form a new ring after a clean stop.
const LEAVE_DETECTION: Duration = Duration::from_millis(5);

/// Identifies a ring within the simulation; ring ids are not always unique.
pub(crate) type RingKey = u64;

/// A ring; it exists until its last member has left.
#[derive(Clone, Debug)]
pub(crate) struct Ring {
    pub(crate) key: RingKey,
    pub(crate) id: RingId,
    /// Ascending.
    pub(crate) members: Arc<[Node]>,
    /// Since when a member is unreachable.
    broken_since: Option<Duration>,
    /// The token timeout has expired; a new ring forms even if all members are reachable again.
    token_lost: bool,
    /// Members that have stopped cleanly.
    left_cleanly: BTreeSet<Node>,
}

impl Ring {
    /// Whether it no longer delivers messages.
    pub(crate) fn is_stalled(&self) -> bool {
        self.broken_since.is_some() || self.token_lost
    }

    pub(crate) fn member_ids(&self) -> Vec<NodeId> {
        self.members.iter().map(|member| member.id()).collect()
    }
}

/// A ring that has just formed.
#[derive(Debug)]
pub(crate) struct NewRing {
    pub(crate) ring: Ring,
    /// Each member's state before, in the order of the members.
    pub(crate) before: Vec<Member>,
}

/// What a node knows of its membership.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Member {
    pub(crate) ring: Option<RingKey>,
    /// The ring sequence number on its disk.
    pub(crate) stored_seq: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Membership {
    pub(crate) timing: Timing,
    members: PerNode<Member>,
    rings: BTreeMap<RingKey, Ring>,
    /// When the rings of each group that reach each other notice it.
    pending_merges: BTreeMap<usize, Duration>,
    /// When the nodes of each group form their next ring.
    ring_times: BTreeMap<usize, Duration>,
}

impl Membership {
    pub(crate) fn new(timing: Timing) -> Self {
        Membership {
            timing,
            members: PerNode::default(),
            rings: BTreeMap::new(),
            pending_merges: BTreeMap::new(),
            ring_times: BTreeMap::new(),
        }
    }

    pub(crate) fn add(&mut self, id: NodeId) {
        self.members.add(id, Member::default());
    }

    pub(crate) fn ring(&self, key: RingKey) -> Option<&Ring> {
        self.rings.get(&key)
    }

    pub(crate) fn ring_of(&self, node: Node) -> Option<&Ring> {
        self.ring(self.members[node].ring?)
    }

    /// The rings that deliver messages.
    pub(crate) fn working_rings(&self) -> impl Iterator<Item = &Ring> {
        self.rings.values().filter(|ring| !ring.is_stalled())
    }

    /// Whether no ring is going to form.
    pub(crate) fn is_stable(&self) -> bool {
        self.ring_times.is_empty()
    }

    pub(crate) fn raise_seq(&mut self, node: Node, number: u64) {
        let stored = &mut self.members[node].stored_seq;
        *stored = number.max(*stored);
    }

    /// As in `totemsrp.c`. Gives a node that restarts unnoticed a new ring id.
    pub(crate) fn started(&mut self, node: Node) {
        self.members[node].stored_seq += 1;
    }

    pub(crate) fn stopped(&mut self, node: Node, cleanly: bool) {
        let key = self.members[node].ring.take().filter(|_| cleanly);
        if let Some(ring) = key.and_then(|key| self.rings.get_mut(&key)) {
            ring.left_cleanly.insert(node);
        }
    }

    /// Forgets the rings that were going to form, because the groups have new numbers.
    pub(crate) fn cancel_next_rings(&mut self) {
        self.pending_merges.clear();
        self.ring_times.clear();
    }

    /// Breaks the rings that have lost a member. Returns those that are whole again.
    pub(crate) fn update_rings(&mut self, network: &Network, now: Duration) -> Vec<RingKey> {
        let used: BTreeSet<_> = self.members.values().filter_map(|m| m.ring).collect();
        self.rings.retain(|key, _| used.contains(key));
        let mut whole_again = Vec::new();
        for (&key, ring) in &mut self.rings {
            let group = network.group(ring.members[0]);
            let is_there =
                |&m: &Node| self.members[m].ring == Some(key) && network.reaches(group, m);
            if !ring.members.iter().all(is_there) {
                ring.broken_since.get_or_insert(now);
            } else if let Some(since) = ring.broken_since.take() {
                ring.token_lost |= now - since >= self.timing.token;
                whole_again.push(key);
            }
        }
        whole_again
    }

    /// Schedules the next ring of every group that needs one.
    pub(crate) fn schedule_next_rings(&mut self, network: &Network, timeline: &mut Timeline) {
        let mut groups: BTreeMap<usize, BTreeSet<RingKey>> = BTreeMap::new();
        for node in network.nodes().filter(|&n| network.state(n).is_reachable()) {
            let rings = groups.entry(network.group(node)).or_default();
            rings.extend(self.members[node].ring);
        }
        self.ring_times
            .retain(|group, _| groups.contains_key(group));
        self.pending_merges
            .retain(|group, _| groups.contains_key(group));
        for (group, rings) in groups {
            match self.next_ring_time(group, &rings, network, timeline) {
                Some(at) if self.ring_times.insert(group, at) != Some(at) => {
                    timeline.at(at, Event::Form { group });
                }
                Some(_) => {}
                None => drop(self.ring_times.remove(&group)),
            }
        }
    }

    /// When the nodes of a group, which are in these rings, will form a new one.
    fn next_ring_time(
        &mut self,
        group: usize,
        keys: &BTreeSet<RingKey>,
        network: &Network,
        timeline: &mut Timeline,
    ) -> Option<Duration> {
        let now = timeline.now();
        let mut wait = Duration::ZERO;
        let mut due = Vec::new();
        for ring in keys.iter().map(|key| &self.rings[key]) {
            let members = ring.members.iter();
            let mut absent = members.filter(|&&m| !network.reaches(group, m)).peekable();
            if ring.token_lost && absent.peek().is_none() {
                due.push(now + self.timing.join);
            }
            let Some(since) = ring.broken_since.filter(|_| absent.peek().is_some()) else {
                continue;
            };
            if absent.all(|m| ring.left_cleanly.contains(m)) {
                due.push(since + LEAVE_DETECTION);
            } else {
                wait = self.timing.consensus;
                due.push(since + self.timing.token + self.timing.consensus);
            }
        }
        if keys.len() > 1 {
            let merge = self.pending_merges.entry(group);
            due.push(*merge.or_insert_with(|| now + timeline.rng.below(self.timing.merge)) + wait);
        } else {
            self.pending_merges.remove(&group);
        }
        due.into_iter().min().map(|at| at.max(now))
    }

    /// The members of a group's next ring, if it forms now.
    pub(crate) fn take_due(
        &mut self,
        group: usize,
        network: &Network,
        now: Duration,
    ) -> Option<Vec<Node>> {
        self.ring_times.get(&group).filter(|&&at| at == now)?;
        self.ring_times.remove(&group);
        self.pending_merges.remove(&group);
        Some(
            network
                .nodes()
                .filter(|&node| network.reaches(group, node))
                .collect(),
        )
    }

    /// Forms a ring of one node or more. Unless it has a recorded id, its sequence number is the
    /// highest stored one plus 4 (`totemsrp.c`).
    pub(crate) fn form(
        &mut self,
        members: &[Node],
        id: Option<RingId>,
        timeline: &mut Timeline,
    ) -> NewRing {
        let before: Vec<Member> = members.iter().map(|&m| self.members[m]).collect();
        let id = id.unwrap_or_else(|| RingId {
            node: members[0].id(),
            seq: before.iter().map(|m| m.stored_seq).max().unwrap_or(0) + 4,
        });
        let event = LogEvent::Ring {
            ring: id.to_string(),
            members: members.iter().map(|member| member.id().0).collect(),
        };
        timeline.record(None, event);
        let ring = Ring {
            key: timeline.number(),
            id,
            members: members.into(),
            broken_since: None,
            token_lost: false,
            left_cleanly: BTreeSet::new(),
        };
        for &member in members {
            self.members[member] = Member {
                ring: Some(ring.key),
                stored_seq: id.seq,
            };
        }
        self.rings.insert(ring.key, ring.clone());
        NewRing { ring, before }
    }
}
