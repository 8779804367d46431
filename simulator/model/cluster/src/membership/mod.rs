//! totem's membership: which rings exist, when they break, and when the next ones form.

mod detection;
mod recording;
mod ring;

pub use recording::RecordedRing;
pub(crate) use recording::Recording;
pub(crate) use ring::{Ring, RingKey, Timings};

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_engine::{NodeId, RingId};
use quorate_scenario::log::LogEvent;

use crate::network::Network;
use crate::node::{Node, PerNode};
use crate::event_queue::{Event, EventQueue};
use detection::{RingMerge, RingPart, PlannedRing};
use ring::{Outlook, Presence};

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
    /// Both since its start.
    pub(crate) tokens_lost: u64,
    pub(crate) consensus_timeouts: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Membership {
    members: PerNode<Member>,
    rings: BTreeMap<RingKey, Ring>,
    /// Both by the group of the network.
    merges: BTreeMap<usize, RingMerge>,
    plans: BTreeMap<usize, PlannedRing>,
}

impl Membership {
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
        self.plans.is_empty()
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
        self.remove(
            node,
            if cleanly {
                Presence::LeftCleanly
            } else {
                Presence::Killed
            },
        );
        self.members[node] = Member {
            stored_seq: self.members[node].stored_seq,
            ..Member::default()
        };
    }

    fn ring_of_mut(&mut self, node: Node) -> Option<&mut Ring> {
        self.rings.get_mut(&self.members[node].ring?)
    }

    fn remove(&mut self, node: Node, presence: Presence) {
        if let Some(ring) = self.ring_of_mut(node) {
            ring.remove(node, presence);
        }
    }

    /// A node behaves as if its token timeout had expired.
    pub(crate) fn force_gather(&mut self, node: Node) {
        if let Some(ring) = self.ring_of_mut(node) {
            ring.lose_token();
        }
    }

    pub(crate) fn member(&self, node: Node) -> Member {
        self.members[node]
    }

    /// Forgets the rings that were going to form, because the groups have new numbers.
    pub(crate) fn cancel_next_rings(&mut self) {
        self.merges.clear();
        self.plans.clear();
    }

    /// Breaks the rings that have lost a member, and mends those that are whole again.
    pub(crate) fn update_rings(
        &mut self,
        network: &Network,
        timing: Timings<'_>,
        events: &mut EventQueue,
    ) {
        self.rings.retain(|_, ring| !ring.is_empty());
        for ring in self.rings.values_mut() {
            ring.update(network, timing, events);
        }
    }

    /// Schedules the next ring of every group that needs one.
    pub(crate) fn schedule_next_rings(
        &mut self,
        network: &Network,
        timing: Timings<'_>,
        events: &mut EventQueue,
    ) {
        let mut groups: BTreeMap<usize, BTreeSet<RingKey>> = BTreeMap::new();
        for node in network.nodes().filter(|&n| network.state(n).is_reachable()) {
            let rings = groups.entry(network.group(node)).or_default();
            rings.extend(self.members[node].ring);
        }
        self.merges
            .retain(|group, _| groups.get(group).is_some_and(|rings| rings.len() > 1));
        let (before, now) = (std::mem::take(&mut self.plans), events.now());
        for (group, keys) in groups {
            let rings = keys.iter().map(|key| &self.rings[key]);
            let parts: Vec<RingPart<'_>> = rings
                .map(|ring| (ring, ring.outlook(group, network, timing, now)))
                .collect();
            if parts.len() > 1 {
                self.merges.entry(group).or_insert_with(|| {
                    RingMerge::new(&parts, timing(parts[0].0.members[0]).merge, events)
                });
            }
            if let Some(mut plan) = detection::plan(&parts, self.merges.get(&group)) {
                plan.at = plan.at.max(now);
                if before.get(&group).is_none_or(|old| old.at != plan.at) {
                    events.schedule_at(plan.at, Event::Form { group });
                }
                self.plans.insert(group, plan);
            }
        }
    }

    /// The members of a group's next ring, if it forms now.
    pub(crate) fn take_due(
        &mut self,
        group: usize,
        network: &Network,
        timing: Timings<'_>,
        now: Duration,
    ) -> Option<Vec<Node>> {
        self.plans.get(&group).filter(|plan| plan.at == now)?;
        self.merges.remove(&group);
        let mut members = Vec::new();
        for key in self.plans.remove(&group)?.from {
            let ring = &self.rings[&key];
            let drops = matches!(
                ring.outlook(group, network, timing, now),
                Outlook::Drops { .. }
            );
            for &node in ring
                .members
                .iter()
                .filter(|&&node| network.reaches(group, node))
            {
                let member = &mut self.members[node];
                if member.ring == Some(key) {
                    member.tokens_lost += u64::from(ring.has_lost_token(now));
                    member.consensus_timeouts += u64::from(drops);
                    members.push(node);
                }
            }
        }
        members.sort_unstable();
        Some(members)
    }

    /// Gathers a starting node and all nodes that it reaches, for a ring that forms now. The node
    /// stays alone if any of the others must first wait for a lost member.
    pub(crate) fn gather_at_once(
        &mut self,
        node: Node,
        network: &Network,
        now: Duration,
    ) -> Vec<Node> {
        let is_reached = |other: &Node| network.reaches(network.group(node), *other);
        let mut members: Vec<Node> = network.nodes().filter(is_reached).collect();
        let mut rings = members.iter().filter_map(|&member| self.ring_of(member));
        if !rings.all(|ring| ring.members.iter().all(is_reached)) {
            return vec![node];
        }
        for &member in &members {
            let ring = self.ring_of(member);
            let has_lost_token = ring.is_some_and(|ring| ring.has_lost_token(now));
            self.members[member].tokens_lost += u64::from(has_lost_token);
        }
        members.sort_unstable();
        members
    }

    /// Forms a ring of one node or more. Unless it has a recorded id, its sequence number is the
    /// highest stored one plus 4 (`totemsrp.c`).
    pub(crate) fn form(
        &mut self,
        members: &[Node],
        id: Option<RingId>,
        events: &mut EventQueue,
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
        events.record(None, event);
        let ring = Ring::new(events.new_number(), id, members);
        for &member in members {
            self.remove(member, Presence::InLaterRing);
            let member = &mut self.members[member];
            (member.ring, member.stored_seq) = (Some(ring.key), id.seq);
        }
        self.rings.insert(ring.key, ring.clone());
        NewRing { ring, before }
    }
}
