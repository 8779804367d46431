//! The rules by which version 0.1.0 of this library (up to commit 539228f5) applies a new ring.
//! Rolling upgrades depend on these rules, so they must not change.
//!
//! All members must compute the same state, so all follow these rules while any process of the
//! group runs 0.1.0. A process with a later version is recognized by its number in the group
//! ([`process_number`](crate::process_number)), which every process learns from CPG at the same position: the group
//! switches rules at the ordered message with which a process joins or leaves.
//!
//! * A ring without a quorum result ends the membership, unless that ring contains all nodes of the
//!   next quorate ring.
//! * Members stop before a ring with processes of other rings, until all processes have announced
//!   their states. The *branch* with the highest epoch wins that merge.
//! * If a ring's number skips a ring, the epoch jumps, unless the nodes that stayed are the whole
//!   last ring or have most of the votes.
//!
//! [`crate::v0_1_0`] defines what the processes exchange for these rules.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::delivery_queue::RingChange;
use super::readiness::{Decision, Readiness};
use super::state_transfer::multicast;
use super::{Delivery, Effect, Machine, Phase, mask};
use crate::state::{RING_STEP, State, first_epoch};
use crate::types::{Address, View};
use crate::v0_1_0::{Branch, is_marked};
use crate::wire::Message;

impl Machine {
    /// Makes the queued rings follow the 0.1.0 rules, if a process of the group runs that version.
    pub(super) fn select_compat_rules(&mut self) {
        if self.view_change.known_ring().is_some() && self.view_change.has_v0_1_0_process() {
            self.decide(Decision::CompatRules);
        }
    }

    /// By the 0.1.0 rules, a ring is applied once it counts as quorate. If branches merge in the
    /// ring, this process's branch must also have won.
    pub(super) fn compat_readiness(
        &self,
        state: &State,
        change: &RingChange,
        winner: Option<Branch>,
    ) -> Readiness {
        let Some(next_quorate) = self.reports.next_quorate(change.ring) else {
            return Readiness::Blocked;
        };
        let contains_next_quorate = next_quorate.iter().all(|node| change.nodes.contains(node));
        if !self.reports.is_quorate(change.ring) && !contains_next_quorate {
            return Readiness::Lost;
        }
        if !change.merge {
            return Readiness::Ready;
        }
        match winner {
            None => Readiness::Merging,
            Some(winner) if state.branch == winner => Readiness::Ready,
            Some(winner) if self.branch(state, winner.ring) == Some(winner) => {
                Readiness::MergeWon(winner)
            }
            Some(_) => Readiness::Lost,
        }
    }

    /// Returns the branch of this process when others merge with it in the ring `ring`: the
    /// processes that moved together until then. An earlier ring is not sufficient, because
    /// processes may have changed sides since.
    fn branch(&self, state: &State, ring: u64) -> Option<Branch> {
        let mut processes = BTreeSet::from_iter(state.processes());
        for entry in self.queue.iter() {
            match entry {
                Delivery::Configuration { left, .. } => {
                    processes.retain(|process| left.iter().all(|(gone, _)| gone != process));
                }
                Delivery::Ring { ring: formed, .. } if *formed == ring => break,
                Delivery::Message { .. } | Delivery::Ring { .. } => {}
            }
        }
        // Branches have no process in common, so the lowest process identifies a branch.
        let head = *processes.first()?;
        Some(Branch { ring, head })
    }

    pub(super) fn set_branch(&mut self, branch: Branch) {
        if let Phase::Synced(synced) = &mut self.phase {
            synced.state.branch = branch;
        }
    }

    /// Returns the message by which a member announces its state, if a merge waits for that.
    pub(super) fn member_state(&self, state: &State, ring: u64) -> Option<Message> {
        if !matches!(self.readiness(), Readiness::Merging) {
            return None;
        }
        let head = self.branch(state, ring)?.head;
        let epoch = state.epoch;
        Some(Message::MemberState { ring, epoch, head })
    }

    /// Applies a ring that [`Self::compat_readiness`] has admitted, and calls the program back.
    pub(super) fn apply_compat_ring(&mut self, ring: u64, nodes: &[u32], out: &mut Vec<Effect>) {
        let Phase::Synced(synced) = &mut self.phase else {
            return;
        };
        let arrived = self.reports.node_lists.get(&ring).map(|list| list.joined);
        let view = enter_ring(&mut synced.state, ring, mask(nodes), arrived);
        synced.joins = None;
        synced.sent_snapshots.clear();
        self.reports.forget_before(ring);
        self.report_view(view, out);
    }

    /// Sends the votes if the group lacks them, or does not know that this process is marked.
    pub(super) fn announce_votes(&mut self, out: &mut Vec<Effect>) {
        let Some(state) = self.member() else { return };
        let known = &state.compat;
        let is_due = known.unmarked.contains(&self.config.process)
            || (known.votes.expected == 0 && self.votes.expected != 0);
        if is_due && is_marked(self.config.instance) && !self.is_sending_votes {
            self.is_sending_votes = true;
            out.push(multicast(&Message::Votes(self.votes.clone())));
        }
    }
}

/// Applies a new ring. Returns the new view if a node joined or left, or may have done so
/// meanwhile. `arrived` are the nodes that come from other rings, if corosync has named them.
fn enter_ring(state: &mut State, ring: u64, nodes: u32, arrived: Option<u32>) -> Option<View> {
    if ring.saturating_sub(state.ring) < 2 * RING_STEP {
        return state.enter_ring(ring, nodes, 0);
    }
    if let Some(arrived) = arrived {
        let stayed = state.nodes & nodes & !(arrived | state.lost);
        if state.compat.is_continuous(state.nodes, stayed, nodes) {
            return state.enter_ring(ring, nodes, arrived);
        }
    }
    let changed = state.enter_ring(ring, nodes, 0);
    // Another group may have been in the ring that this group has missed.
    state.epoch = first_epoch(ring);
    Some(View {
        failed: changed.map_or(0, |view| view.failed),
        ..state.view()
    })
}

/// Returns the branch that wins a merge in the ring `ring`, or `None` if there is no member. Each
/// item of `members` is a member, its epoch, and the head of its branch.
pub(super) fn winning_branch(
    members: impl Iterator<Item = (Address, u32, Address)>,
    ring: u64,
) -> Option<Branch> {
    let mut branches: BTreeMap<Address, (u32, BTreeSet<u32>)> = BTreeMap::new();
    for (member, epoch, head) in members {
        let (highest, nodes) = branches.entry(head).or_default();
        *highest = (*highest).max(epoch);
        nodes.insert(member.node);
    }
    // The highest epoch wins, as that branch had quorum longest; then the most nodes; then the
    // lowest process. Every epoch here is below the first epoch of this ring, so the order survives
    // a wrap-around.
    let (head, _) = branches.into_iter().max_by_key(|(head, (epoch, nodes))| {
        let epoch = epoch.wrapping_sub(first_epoch(ring));
        (epoch, nodes.len(), Reverse(*head))
    })?;
    Some(Branch { ring, head })
}
