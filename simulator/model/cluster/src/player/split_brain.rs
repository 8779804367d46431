//! Judges a split brain, in which both nodes of a cluster with `two_node` are quorate alone.
//!
//! Both nodes of such a cluster are quorate in a split, by design, and rely on fencing. So the
//! violation that the cluster reports counts only if the programs do not end the split by fencing.

use std::ops::Range;

use quorate_scenario::{Allowed, DaemonState, NodeId, Nodes, Scenario};

/// Whether the programs have fenced a node while both nodes of a `two_node` cluster were quorate
/// alone. If several variants are noted for one split, the one that is declared last counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reaction {
    /// The programs have not had their time to fence, or a step of the scenario has kept them from
    /// it.
    Pending,
    /// The programs have finished reacting to the split, and have not fenced.
    Ignored,
    /// A node was powered off, and not by a step of the scenario.
    Fenced,
}

/// One period in which each of two nodes was quorate alone.
#[derive(Clone, Debug)]
struct Split {
    /// The indices of the violations that the cluster has reported during the split.
    violations: Range<usize>,
    reaction: Reaction,
}

/// Tracks the periods in which both nodes of a `two_node` cluster were quorate alone, and whether
/// the programs fenced. That decides whether such a split fails the run.
#[derive(Clone, Debug, Default)]
pub struct Splits {
    ended: Vec<Split>,
    /// The split that lasts at present, if any.
    open: Option<Split>,
    /// The number of violations that the cluster had reported at the last call of [`Self::follow`].
    violations_seen: usize,
}

impl Splits {
    /// Notices when both nodes become quorate alone and when that ends, and notes which of the
    /// cluster's violations belong to that split. Call it after each event or operation of the
    /// cluster.
    pub fn follow(&mut self, cluster: &dyn Nodes) {
        let is_quorate_alone = |node: &NodeId| {
            let status = cluster.votequorum(*node);
            cluster
                .daemon_state(*node)
                .is_some_and(DaemonState::is_reachable)
                && status.is_some_and(|it| it.quorate && it.members.len() == 1)
        };
        let reported = cluster.violations().len();
        if let Some(split) = &mut self.open {
            split.violations.end = reported;
        }
        if cluster.ids().into_iter().filter(is_quorate_alone).count() > 1 {
            self.open.get_or_insert(Split {
                violations: self.violations_seen..reported,
                reaction: Reaction::Pending,
            });
        } else {
            self.ended.extend(self.open.take());
        }
        self.violations_seen = reported;
    }

    /// Returns whether the cluster is split, and the programs may still be about to fence.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        self.open
            .as_ref()
            .is_some_and(|it| it.reaction == Reaction::Pending)
    }

    /// Records the programs' reaction to the present split, if the cluster is split.
    pub fn note(&mut self, reaction: Reaction) {
        if let Some(split) = &mut self.open {
            split.reaction = split.reaction.max(reaction);
        }
    }

    /// Returns whether the cluster's violation with this index does not fail the run. That is so if
    /// it belongs to a split of two nodes that the programs ended by fencing, or that ended before
    /// they could fence and the scenario allows that.
    pub(crate) fn excuses(&self, violation: usize, scenario: &Scenario) -> bool {
        let split = self.all().find(|it| it.violations.contains(&violation));
        match split.map(|it| it.reaction) {
            Some(Reaction::Fenced) => true,
            Some(Reaction::Pending) => scenario.allow.contains(&Allowed::BriefSplit),
            Some(Reaction::Ignored) | None => false,
        }
    }

    pub(crate) fn are_all_fenced(&self) -> bool {
        self.all().all(|it| it.reaction == Reaction::Fenced)
    }

    fn all(&self) -> impl Iterator<Item = &Split> {
        self.ended.iter().chain(&self.open)
    }
}
