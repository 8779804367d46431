//! Decides whether the cluster can have continued without this node.
//!
//! # The argument
//!
//! Take two successive rings for which this node was told of quorum; the way from one to the other
//! is a [`Leg`]. The node was dropped on that leg if a ring without it had quorum meanwhile. Such a
//! ring consists of nodes, and a node cannot have been part of it if the node has an *alibi*:
//!
//! * it stayed together with this node in every ring of the leg; or
//! * the new ring's number, which exceeds every number that its nodes have seen, leaves no room for
//!   another ring; or
//! * a process reports that the node comes from the same quorate ring, and has had no quorum since.
//!
//! Any two quorums have a node in common. So if the nodes with an alibi include a quorum (most of
//! the votes, or all nodes of one of the two rings), no other quorum existed. The same is true if
//! the remaining nodes have too few votes. Without such a proof the membership ends.
//!
//! # Who stayed together
//!
//! Corosync reports a ring only after it has synchronized, and compares it only with the ring
//! directly before. If a frozen node rejoins in a ring that breaks while it synchronizes, the next
//! report therefore says that nobody has joined. But totem counts every join in cmap, also in rings
//! that are never reported. A node that has more joins than the reports explain gets no alibi from
//! a report that can hide a ring.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::electorate::{Electorate, Tie};
use crate::state::{RING_STEP, first_epoch};
use crate::types::{node_bit, nodes_of};

/// What corosync adds to its stored ring number when it starts.
const RESTART_STEP: u64 = 1;

/// \[OURS\] How often each node has joined this node's ring.
pub type JoinCounts = BTreeMap<u32, u32>;

/// \[OURS\] The join counts and votes that are read from the local corosync once a ring has quorum.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Survey {
    /// The sequence number of the quorate ring.
    pub ring: u64,
    /// The values of `runtime.members.N.join_count`.
    pub joins: JoinCounts,
    pub electorate: Electorate,
}

/// A ring's sequence number and the bits of its nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Ring {
    pub(crate) number: u64,
    pub(crate) nodes: u32,
}

/// What corosync has reported about a ring.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReportedRing {
    pub(crate) ring: Ring,
    /// Nodes that were reported as having left, but are in the ring again.
    pub(crate) returned: u32,
    /// Whether the quorum service has listed the nodes that left. Before corosync 3.1 it never
    /// does.
    pub(crate) has_node_list: bool,
    /// False if the ring broke before its quorum result, or before a lone node of two knew its
    /// standing.
    pub(crate) is_quorate: bool,
}

/// How the members apply one ring.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct RingStep {
    pub(crate) ring: u64,
    /// Nodes that have left and joined since the ring before.
    pub(crate) returned: u32,
    /// If false, the callback of a later ring includes this ring's changes.
    pub(crate) has_callback: bool,
}

/// A node's path from a quorate ring to the next, through rings without a quorum result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Leg {
    pub(crate) from: Ring,
    pub(crate) to: Ring,
    /// The nodes that stayed together with this node.
    pub(crate) together: u32,
    /// The nodes of the rings between `from` and `to`. These nodes may have received a quorum
    /// result there that this node missed.
    pub(crate) met: u32,
    /// Whether the only change on the way was that the new nodes of `to` joined, all at once.
    pub(crate) is_single_join: bool,
}

impl Leg {
    fn starting_at(ring: Ring) -> Self {
        Self {
            from: ring,
            to: ring,
            together: ring.nodes,
            met: 0,
            is_single_join: true,
        }
    }

    /// Extends the leg to `ring`. `stayed` are the nodes that entered `ring` together with this
    /// node.
    fn extend(&mut self, ring: Ring, stayed: u32) {
        self.is_single_join &= stayed == self.to.nodes;
        if self.to != self.from {
            self.met |= self.to.nodes;
            self.is_single_join &= stayed == ring.nodes;
        }
        self.together &= stayed;
        self.to = ring;
    }

    /// The nodes that have an alibi by corosync's reports alone.
    fn alibis(&self, electorate: &Electorate) -> u32 {
        let rise = self.to.number.saturating_sub(self.from.number);
        if rise == RING_STEP {
            // A node that restarts without raising the number has lost its ring file, and may have
            // been in any ring.
            return self.together | (self.to.nodes & !self.from.nodes);
        }
        let has_room_for_ring = rise >= 2 * RING_STEP;
        let is_ring_of_restarted_node = electorate.tie
            == (Tie::Fencing {
                waits_for_all: true,
            })
            && self.met == 0
            && rise == RESTART_STEP + 2 * RING_STEP;
        if has_room_for_ring && !is_ring_of_restarted_node {
            self.together
        } else {
            self.to.nodes
        }
    }

    /// Whether the nodes `alibis` include a quorum.
    fn includes_quorum(&self, alibis: u32, electorate: &Electorate) -> bool {
        // A quorum device votes anew at each change, so the first ring is a quorum only until the
        // second change.
        electorate.is_majority(alibis) || includes(alibis, self.to.nodes) || self.is_single_join
    }

    /// Whether corosync's reports prove that no other quorum existed.
    fn is_proven(&self, electorate: &Electorate) -> bool {
        self.includes_quorum(self.alibis(electorate), electorate)
    }

    /// Whether the legs of other nodes, or the other half's lack of votes, prove that no other
    /// quorum existed.
    ///
    /// Several sides can have this proof, and only the first verdict continues. So the proof is of
    /// no use after a ring in which this node may have missed a verdict.
    fn is_proven_with(&self, others: impl Iterator<Item = Self>, electorate: &Electorate) -> bool {
        let mut alibis = self.together;
        let mut met = self.met;
        for other in others {
            // Ignore a majority's leg: completing this side's proof could evict that majority.
            if other.from == self.from && !electorate.is_majority(other.together) {
                alibis |= other.together;
                met |= other.met;
            }
        }
        includes(alibis, met)
            && (self.includes_quorum(alibis, electorate) || electorate.is_blocking_half(alibis))
    }
}

fn includes(all: u32, part: u32) -> bool {
    part & !all == 0
}

/// A side's claim to continue, which a member without a majority sends to the other sides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Claim {
    /// The leg that ends in the current ring.
    pub(crate) leg: Leg,
    pub(crate) epoch: u32,
    /// The number of locks that the member's side holds.
    pub(crate) locks: u32,
}

impl Claim {
    /// Of several sides with a proof, the side with the highest rank continues.
    pub(crate) fn rank(&self) -> impl Ord + use<> {
        let leg = self.leg;
        // Every epoch is below the first epoch of the new ring, so this order survives a
        // wrap-around.
        let epoch = self.epoch.wrapping_sub(first_epoch(leg.to.number));
        // A side that has formed a ring meanwhile was not frozen.
        let was_running = leg.met != 0;
        let lowest_node = Reverse(leg.together.trailing_zeros());
        let nodes = leg.together.count_ones();
        (epoch, nodes, was_running, self.locks, lowest_node)
    }
}

/// Whether a member may continue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Continuity {
    /// The member's side has a majority of the votes, so no other side has a better claim.
    Majority,
    /// No other quorum existed, but another side may have a proof too.
    Proven,
    /// The member's node may have been dropped from the cluster.
    Unproven,
}

/// A node's path through the rings, from the last ring that the member has applied to the current
/// ring.
#[derive(Debug)]
pub(crate) struct RingPath {
    pub(crate) steps: Vec<RingStep>,
    /// The nodes that stayed together with this node all the way. Their members have the same
    /// state.
    pub(crate) together: u32,
    pub(crate) last_leg: Leg,
    earlier_legs: Vec<Leg>,
    /// Whether this node has met another side and lost it again, whose verdict it may have missed.
    has_lost_rival: bool,
}

impl RingPath {
    /// Reconstructs the path from `start` through `rings`. `joins` are the joins that totem has
    /// counted since `start`. Returns `None` if none of `rings` has quorum.
    pub(crate) fn trace(
        start: Ring,
        rings: &[ReportedRing],
        joins: &JoinCounts,
        electorate: &Electorate,
    ) -> Option<Self> {
        let mut unreported = unreported_joins(start, rings, joins);
        let suspects = nodes_with_joins(&unreported);
        let mut steps = Vec::new();
        let mut legs = Vec::new();
        let mut leg = Leg::starting_at(start);
        let mut had_node_list = true;
        // Join counts do not say in which ring a node returned. Once that ring is guessed, only the
        // last epoch is sure to describe the same view on all nodes.
        let mut is_guessed = false;
        let mut together = start.nodes;
        let mut has_lost_rival = false;
        for reported in rings {
            let ring = reported.ring;
            let is_complete = had_node_list
                && reported.has_node_list
                && ring.number.saturating_sub(leg.to.number) < 2 * RING_STEP;
            had_node_list = reported.has_node_list;
            let doubtful = if is_complete { 0 } else { suspects };
            let seem_to_stay = leg.to.nodes & ring.nodes & !reported.returned;
            let guessed = seem_to_stay & doubtful & nodes_with_joins(&unreported);
            subtract_joins(&mut unreported, guessed);
            is_guessed |= guessed != 0;
            let has_quorum = reported.is_quorate || electorate.is_majority(ring.nodes);
            steps.push(RingStep {
                ring: ring.number,
                returned: reported.returned | guessed,
                has_callback: has_quorum && !is_guessed,
            });
            let stayed = seem_to_stay & !doubtful;
            has_lost_rival |= !includes(stayed, leg.to.nodes & !together);
            together &= stayed;
            leg.extend(ring, stayed);
            leg.is_single_join &= doubtful == 0;
            if reported.is_quorate {
                legs.push(leg);
                leg = Leg::starting_at(ring);
            }
        }
        steps.last_mut()?.has_callback = true;
        Some(Self {
            steps,
            together: legs.iter().fold(start.nodes, |all, leg| all & leg.together),
            has_lost_rival,
            last_leg: legs.pop()?,
            earlier_legs: legs,
        })
    }

    /// Decides whether this path lets the member continue. `others` are the legs in the claims of
    /// other members.
    pub(crate) fn prove(
        &self,
        others: impl Iterator<Item = Leg>,
        electorate: &Electorate,
    ) -> Continuity {
        // Both of two nodes can have a proof, and the other one may have continued at their meeting.
        let may_have_lost = electorate.is_pair() && self.has_lost_rival;
        if may_have_lost
            || !self
                .earlier_legs
                .iter()
                .all(|leg| leg.is_proven(electorate))
        {
            Continuity::Unproven
        } else if electorate.is_majority(self.last_leg.together) {
            Continuity::Majority
        } else if self.last_leg.is_proven(electorate)
            || self.last_leg.is_proven_with(others, electorate)
        {
            Continuity::Proven
        } else {
            Continuity::Unproven
        }
    }
}

/// The part of `joins` that the reports do not explain.
fn unreported_joins(start: Ring, rings: &[ReportedRing], joins: &JoinCounts) -> JoinCounts {
    let mut unreported = joins.clone();
    let mut before = start.nodes;
    for reported in rings {
        let nodes = reported.ring.nodes;
        subtract_joins(&mut unreported, (nodes & !before) | reported.returned);
        before = nodes;
    }
    unreported
}

/// Subtracts one join for each of `nodes`.
fn subtract_joins(joins: &mut JoinCounts, nodes: u32) {
    for node in nodes_of(nodes) {
        if let Some(count) = joins.get_mut(&node) {
            *count = count.saturating_sub(1);
        }
    }
}

/// The bits of the nodes whose join count is above zero.
fn nodes_with_joins(joins: &JoinCounts) -> u32 {
    let nodes = joins.iter().filter(|(_, count)| **count > 0);
    nodes.fold(0, |mask, (node, _)| mask | node_bit(*node))
}
