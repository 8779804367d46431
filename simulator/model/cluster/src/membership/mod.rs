//! Models totem's membership protocol: which rings exist, when they break, and when the next rings
//! form.
//!
//! After each change of the network, the cluster calls [`Membership::update_rings`], which marks
//! the rings that have lost a member, and then [`Membership::schedule_next_rings`], which schedules
//! an [`Event::Form`] for each group of connected nodes that needs a new ring. When that event is
//! due, [`Membership::take_due`] returns the members, and [`Membership::form`] creates the ring.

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

use crate::event_queue::{Event, EventQueue};
use crate::network::Network;
use crate::node::{Node, PerNode};
use detection::{PlannedRing, RingMerge, RingPart};
use ring::{Outlook, Presence};

/// A ring that has just formed, with each member's previous ring and stored ring sequence number.
#[derive(Debug)]
pub(crate) struct NewRing {
    pub(crate) ring: Ring,
    /// The state of each member just before the ring formed, in the order of the ring's members.
    pub(crate) before: Vec<Member>,
}

/// The state of the membership protocol on one node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Member {
    /// The node's ring, or `None` if the node is down or has not entered a ring yet.
    pub(crate) ring: Option<RingKey>,
    /// The ring sequence number that the node has stored on its disk, which survives a restart.
    pub(crate) stored_seq: u64,
    /// How often the node has lost the token since its corosync started.
    pub(crate) tokens_lost: u64,
    /// How often the node's consensus timeout has expired since its corosync started.
    pub(crate) consensus_timeouts: u64,
}

/// The rings of a cluster, and the rings that are going to form.
#[derive(Clone, Debug, Default)]
pub(crate) struct Membership {
    members: PerNode<Member>,
    rings: BTreeMap<RingKey, Ring>,
    /// The merge of each group that is still divided into several rings, by the number from
    /// `Network::group`.
    merges: BTreeMap<usize, RingMerge>,
    /// When and from which present rings each group that needs a new ring will form it, by the
    /// group's number.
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

    /// Returns the rings whose token circulates, and which therefore deliver messages.
    pub(crate) fn working_rings(&self) -> impl Iterator<Item = &Ring> {
        self.rings.values().filter(|ring| !ring.is_stalled())
    }

    /// Returns whether no new ring is planned.
    pub(crate) fn is_stable(&self) -> bool {
        self.plans.is_empty()
    }

    pub(crate) fn raise_seq(&mut self, node: Node, number: u64) {
        let stored = &mut self.members[node].stored_seq;
        *stored = number.max(*stored);
    }

    /// Adds 1 to a starting node's stored ring sequence number, as corosync's `totemsrp.c` does.
    /// The node thereby gets a new ring id even if no other node has noticed its restart.
    pub(crate) fn started(&mut self, node: Node) {
        self.members[node].stored_seq += 1;
    }

    /// Takes a stopped node out of its ring, and forgets all its state except the stored sequence
    /// number. `cleanly` says that the node has announced its stop to the others.
    pub(crate) fn stopped(&mut self, node: Node, cleanly: bool) {
        let presence = if cleanly {
            Presence::LeftCleanly
        } else {
            Presence::Killed
        };
        self.remove(node, presence);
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

    /// Makes the members of a node's ring form a new ring although none has failed, as if the token
    /// timeout had expired. This implements the cmap key `runtime.force_gather`.
    pub(crate) fn force_gather(&mut self, node: Node) {
        if let Some(ring) = self.ring_of_mut(node) {
            ring.lose_token();
        }
    }

    pub(crate) fn member(&self, node: Node) -> Member {
        self.members[node]
    }

    /// Cancels all planned rings and merges. Must be called whenever the network has renumbered its
    /// groups, because the plans and merges are stored by those numbers.
    pub(crate) fn cancel_next_rings(&mut self) {
        self.merges.clear();
        self.plans.clear();
    }

    /// Marks the rings that have lost a member as broken, and the rings whose members all reach
    /// each other again as whole. Removes the rings that no member is left in.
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

    pub(crate) fn schedule_next_rings(
        &mut self,
        network: &Network,
        timing: Timings<'_>,
        events: &mut EventQueue,
    ) {
        // Collect the rings that the reachable nodes of each group are in.
        let mut groups: BTreeMap<usize, BTreeSet<RingKey>> = BTreeMap::new();
        for node in network.nodes().filter(|&n| network.state(n).is_reachable()) {
            let rings = groups.entry(network.group(node)).or_default();
            rings.extend(self.members[node].ring);
        }
        self.merges
            .retain(|group, _| groups.get(group).is_some_and(|rings| rings.len() > 1));
        let before = std::mem::take(&mut self.plans);
        let now = events.now();
        for (group, keys) in groups {
            let rings = keys.iter().map(|key| &self.rings[key]);
            let parts: Vec<RingPart<'_>> = rings
                .map(|ring| (ring, ring.outlook(group, network, timing, now)))
                .collect();
            // The random choices of a merge are drawn once, and kept while the merge lasts.
            if parts.len() > 1 {
                self.merges.entry(group).or_insert_with(|| {
                    RingMerge::new(&parts, timing(parts[0].0.members[0]).merge, events)
                });
            }
            if let Some(mut plan) = detection::plan(&parts, self.merges.get(&group)) {
                plan.at = plan.at.max(now);
                // A plan whose time is unchanged already has its event.
                if before.get(&group).is_none_or(|old| old.at != plan.at) {
                    events.schedule_at(plan.at, Event::Form { group });
                }
                self.plans.insert(group, plan);
            }
        }
    }

    /// Removes the plan of `group` that is due `now`, and returns the members of its ring. Returns
    /// `None` if the plan was cancelled or moved to another time.
    ///
    /// Also counts the members' lost tokens and consensus timeouts.
    pub(crate) fn take_due(
        &mut self,
        group: usize,
        network: &Network,
        timing: Timings<'_>,
        now: Duration,
    ) -> Option<Vec<Node>> {
        // Events are never cancelled, so return here if this one belongs to an outdated plan.
        self.plans.get(&group).filter(|plan| plan.at == now)?;
        self.merges.remove(&group);
        let mut members = Vec::new();
        for key in self.plans.remove(&group)?.from {
            let ring = &self.rings[&key];
            let outlook = ring.outlook(group, network, timing, now);
            let drops = matches!(outlook, Outlook::Drops { .. });
            for &node in ring.members.iter() {
                let member = &mut self.members[node];
                if network.reaches(group, node) && member.ring == Some(key) {
                    member.tokens_lost += u64::from(ring.has_lost_token(now));
                    member.consensus_timeouts += u64::from(drops);
                    members.push(node);
                }
            }
        }
        members.sort_unstable();
        Some(members)
    }

    /// Returns the members of the ring that a starting `node` joins if it skips the usual first
    /// ring of its own. These are all nodes that it reaches, including itself.
    ///
    /// If one of their rings is still waiting for a lost member to time out, the node cannot join
    /// directly, and the result is the node alone.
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

    /// Creates and logs a ring of `members`, which must be ascending and not empty.
    ///
    /// `id` is the ring's id in a recording. Without it, the id consists of the lowest member and
    /// the highest stored sequence number plus 4, as in `totemsrp.c`.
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
