//! Decides which stopped or ended programs stay absent while `progress` is tried on the other
//! nodes.
//!
//! A program that returns joins its group again, and that change of the membership cures most
//! hangs. The scenario's keys `progress_while_stopped` and `progress_while_ended` postpone the
//! return, so that the other programs have to cope by themselves.

use quorate_scenario::{NodeId, Nodes};

use super::{Program, Supervisor};

impl Supervisor<'_> {
    /// Returns whether the programs on `node` stay absent. `progress` is not tried on such a node.
    pub(crate) fn stays_absent(&self, node: NodeId, cluster: &dyn Nodes) -> bool {
        self.stays_stopped(node) || (self.may_stay_ended(node) && self.can_spare(node, cluster))
    }

    /// Cancels the automatic restart (`restart_after`) of each program that a step has ended, so
    /// that the program stays down while `progress` is tried. The run itself starts the program
    /// again when it repairs the cluster.
    pub(crate) fn cancel_restarts_after_steps(&mut self) {
        for program in &mut self.all {
            if program.awaits_restart_after_step() {
                program.restart_at = None;
            }
        }
    }

    fn stays_stopped(&self, node: NodeId) -> bool {
        let is_stopped = |it: &Program| it.child.is_some() && it.is_stopped();
        self.scenario.progress_while_stopped && self.programs_on(node).any(is_stopped)
    }

    fn may_stay_ended(&self, node: NodeId) -> bool {
        let has_ended = |it: &Program| !it.spec.is_client && it.was_ended_by_step();
        self.scenario.progress_while_ended && self.programs_on(node).any(has_ended)
    }

    /// Returns whether the cluster should be able to work without the programs on `node`. That is
    /// so if the nodes that keep their programs have enough votes for a quorum, and one of them has
    /// a program under test. It is also so if `node` has no quorum, because its partition is not
    /// tested anyway.
    fn can_spare(&self, node: NodeId, cluster: &dyn Nodes) -> bool {
        let Some(status) = cluster.votequorum(node).filter(|status| status.quorate) else {
            return true;
        };
        let mut votes = status.total_votes;
        let mut has_successor = false;
        for member in status.members.into_iter().map(NodeId) {
            if self.may_stay_ended(member) || self.stays_stopped(member) {
                votes = votes.saturating_sub(cluster.votequorum(member).map_or(0, |it| it.votes));
            } else {
                has_successor |= self.programs_on(member).any(|it| !it.spec.is_client);
            }
        }
        has_successor && votes >= status.quorum
    }

    pub(super) fn programs_on(&self, node: NodeId) -> impl Iterator<Item = &Program> {
        self.all.iter().filter(move |it| it.spec.node == node)
    }
}
