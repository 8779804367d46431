//! Formation of rings, and the detection of topology changes.
//!
//! All nodes of a group detect a change at the same time. Detection node by node would form
//! intermediate rings, on which no program can rely, and add another source of randomness.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate_engine::{Input, NodeId, RingId};

use super::delivery::Sync;
use super::node::RingKey;
use super::recorded_rings::Recorded;
use super::send_queue::Payload;
use super::token::Token;
use super::{Cluster, Event};
use crate::log::LogEvent;
use crate::services::ring_id;

/// The time in which the others form a new ring after a clean stop.
const LEAVE_DETECTION: Duration = Duration::from_millis(5);

/// A ring; it exists until its last member has left.
#[derive(Clone, Debug)]
pub(super) struct Ring {
    pub(super) id: RingId,
    pub(super) members: Arc<[usize]>,
    pub(super) sync: Option<Sync>,
    pub(super) token: Token,
    /// The recorded order, if the ring was replayed.
    pub(super) recorded: Option<Recorded>,
    /// A token round is scheduled.
    pub(super) rotating: bool,
    /// Since when a member is unreachable.
    broken_since: Option<Duration>,
    /// The token timeout has expired; a new ring forms even if all members are reachable again.
    token_lost: bool,
    /// Members that have stopped cleanly.
    left_cleanly: BTreeSet<usize>,
}

impl Ring {
    /// Whether it no longer delivers messages.
    pub(super) fn is_stalled(&self) -> bool {
        self.broken_since.is_some() || self.token_lost
    }

    pub(super) fn is_idle(&self) -> bool {
        self.is_stalled() || (!self.rotating && self.sync.is_none())
    }
}

impl Cluster {
    /// Updates the rings after a change of reachability or of a node's state.
    pub(super) fn topology_changed(&mut self) {
        self.invariants.changed();
        self.update_broken_rings();
        if self.replay.is_on() {
            return;
        }
        let mut groups: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for &index in self.indexes.values() {
            let node = &self.nodes[index];
            if node.running.is_reachable() {
                groups.entry(node.group).or_default().push(index);
            }
        }
        self.ring_times
            .retain(|group, _| groups.contains_key(group));
        self.pending_merges
            .retain(|group, _| groups.contains_key(group));
        for (group, members) in groups {
            match self.next_ring_time(group, &members) {
                Some(at) if self.ring_times.get(&group) != Some(&at) => {
                    self.ring_times.insert(group, at);
                    self.queue.push(at, Event::Form { group });
                }
                Some(_) => {}
                None => {
                    self.ring_times.remove(&group);
                }
            }
        }
    }

    fn update_broken_rings(&mut self) {
        let mut used: Vec<_> = self.nodes.iter().filter_map(|node| node.ring).collect();
        used.sort_unstable();
        let mut used = used.into_iter().peekable();
        // Both are in ascending order.
        self.rings.retain(|&key, _| {
            while used.next_if(|&other| other < key).is_some() {}
            used.peek() == Some(&key)
        });
        let mut whole_again = Vec::new();
        for (&key, ring) in &mut self.rings {
            let group = self.nodes[ring.members[0]].group;
            let is_whole = ring.members.iter().all(|&member| {
                let node = &self.nodes[member];
                node.ring == Some(key) && node.group == group && node.running.is_reachable()
            });
            if !is_whole {
                ring.broken_since.get_or_insert(self.now);
            } else if let Some(since) = ring.broken_since.take() {
                ring.token_lost |= self.now - since >= self.timing.token;
                whole_again.push(key);
            }
        }
        for key in whole_again {
            self.wake(key);
        }
    }

    /// When the nodes of a group will form a new ring, or `None` if they will not.
    fn next_ring_time(&mut self, group: usize, members: &[usize]) -> Option<Duration> {
        let mut keys: Vec<_> = members.iter().filter_map(|&m| self.nodes[m].ring).collect();
        keys.sort_unstable();
        keys.dedup();
        let reachable = |m: usize| {
            let node = &self.nodes[m];
            node.group == group && node.running.is_reachable()
        };
        let mut is_node_lost = false;
        let mut due = Vec::new();
        for key in &keys {
            let ring = &self.rings[key];
            let mut absent = ring.members.iter().filter(|&&m| !reachable(m)).peekable();
            if ring.token_lost && absent.peek().is_none() {
                due.push(self.now + self.timing.join);
            }
            let Some(since) = ring.broken_since.filter(|_| absent.peek().is_some()) else {
                continue;
            };
            if absent.all(|m| ring.left_cleanly.contains(m)) {
                due.push(since + LEAVE_DETECTION);
            } else {
                is_node_lost = true;
                due.push(since + self.timing.token + self.timing.consensus);
            }
        }
        if keys.len() > 1 {
            let merge = match self.pending_merges.get(&group) {
                Some(at) => *at,
                None => self.now + self.rng.below(self.timing.merge),
            };
            self.pending_merges.insert(group, merge);
            let wait = if is_node_lost {
                self.timing.consensus
            } else {
                Duration::ZERO
            };
            due.push(merge + wait);
        } else {
            self.pending_merges.remove(&group);
        }
        due.into_iter().min().map(|at| at.max(self.now))
    }

    pub(super) fn form_if_due(&mut self, group: usize) {
        if self.ring_times.get(&group) != Some(&self.now) {
            return;
        }
        self.ring_times.remove(&group);
        self.pending_merges.remove(&group);
        let indexes = self.indexes.values().copied();
        let members: Vec<_> = indexes
            .filter(|&m| self.nodes[m].group == group && self.nodes[m].running.is_reachable())
            .collect();
        self.form(&members);
        self.topology_changed();
    }

    /// Forms a ring. Its sequence number is the highest stored one plus 4 (`totemsrp.c`).
    pub(super) fn form(&mut self, members: &[usize]) {
        let Some(&lowest) = members.first() else {
            return;
        };
        let seqs = members.iter().map(|&m| self.nodes[m].stored_seq);
        let id = RingId {
            node: self.nodes[lowest].id,
            seq: seqs.max().unwrap_or(0) + 4,
        };
        self.form_as(id, members);
    }

    /// Forms a ring with this id.
    pub(super) fn form_as(&mut self, id: RingId, members: &[usize]) {
        if members.is_empty() {
            return;
        }
        let ids: Vec<NodeId> = members.iter().map(|&m| self.nodes[m].id).collect();
        self.record(
            None,
            LogEvent::Ring {
                ring: id.to_string(),
                members: ids.iter().map(|id| id.0).collect(),
            },
        );
        // Members that come from the same ring.
        let mut together: BTreeMap<RingKey, Vec<u32>> = BTreeMap::new();
        for node in members.iter().map(|&member| &self.nodes[member]) {
            if let Some(old) = node.ring {
                together.entry(old).or_default().push(node.id.0);
            }
        }
        let key = self.number();
        self.rings.insert(
            key,
            Ring {
                id,
                members: members.into(),
                sync: Some(Sync::new(members.len())),
                token: Token::new(members.len(), self.now),
                recorded: None,
                rotating: false,
                broken_since: None,
                token_lost: false,
                left_cleanly: BTreeSet::new(),
            },
        );
        for &member in members {
            self.enter_ring(member, key, id, &together, &ids);
        }
        self.wake(key);
    }

    fn enter_ring(
        &mut self,
        member: usize,
        key: RingKey,
        id: RingId,
        together: &BTreeMap<RingKey, Vec<u32>>,
        ids: &[NodeId],
    ) {
        let synchronizing = self.is_synchronizing(member);
        let node = &mut self.nodes[member];
        let before = node.stored_seq;
        let old = node.ring.replace(key);
        node.stored_seq = id.seq;
        node.counters.rings += 1;
        node.counters.rings_as_representative += u64::from(node.id == id.node);
        if old.is_some() {
            node.send_queue.on_ring_broken(synchronizing);
        }
        let syncing = node
            .engine
            .as_ref()
            .is_some_and(|engine| engine.is_syncing());
        if id.seq <= before {
            self.ring_seq_decreased(member, before, id.seq);
        }
        if syncing {
            self.handle(member, Input::SyncAbort);
        }
        let node = &mut self.nodes[member];
        let stayed = old.and_then(|old| together.get(&old));
        node.stayed = stayed.cloned().unwrap_or_default();
        if let Some(cpg) = &mut node.cpg {
            let members: Vec<u32> = ids.iter().map(|node| node.0).collect();
            cpg.ring_changed(ring_id(id), &members, &node.stayed);
        }
        self.handle(
            member,
            Input::SyncInit {
                ring: id,
                members: ids.to_vec(),
            },
        );
        self.nodes[member].send_queue.push(Payload::ServiceList(id));
    }

    pub(super) fn ring_of(&self, index: usize) -> Option<&Ring> {
        self.rings.get(&self.nodes[index].ring?)
    }

    /// Records that a member has stopped cleanly.
    pub(super) fn announce_leave(&mut self, member: usize) {
        let key = self.nodes[member].ring;
        if let Some(ring) = key.and_then(|key| self.rings.get_mut(&key)) {
            ring.left_cleanly.insert(member);
        }
    }

    /// Schedules a token round if a member has something to send.
    pub(super) fn wake(&mut self, key: RingKey) {
        let Some(ring) = self.rings.get(&key) else {
            return;
        };
        let has_something = |&m: &usize| !self.nodes[m].send_queue.is_empty();
        let awaited = self.recorded_sender(key).is_some()
            || ring.sync.as_ref().is_some_and(Sync::awaits_token)
            || ring.members.iter().any(has_something);
        if !ring.rotating && !ring.is_stalled() && awaited {
            self.place_token(key);
            let at = self.now
                + super::delivery::TOKEN_ROTATION
                + self.rng.below(super::delivery::TOKEN_ROTATION);
            self.queue.push(at, Event::Rotate(key));
            if let Some(ring) = self.rings.get_mut(&key) {
                ring.rotating = true;
            }
        }
    }
}
