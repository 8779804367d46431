//! Judges a split brain, in which both nodes of a cluster with `two_node` are quorate alone.
//!
//! Both nodes of such a cluster are quorate in a split, by design, and rely on fencing. So the
//! violation that the cluster reports counts only if the programs do not end the split by fencing.

use std::ops::Range;

use quorate_scenario::{Allowed, DaemonState, NodeId, Nodes, Scenario};

/// What the programs have done about a split. If several variants are noted for one split, the one
/// that is declared last counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reaction {
    /// No node has been fenced, and that is not the fault of the programs. They have not had enough
    /// time, or a step has kept them from fencing.
    Pending,
    /// The programs had time to react, and have fenced neither node.
    Ignored,
    /// Something other than a step, such as the programs' fence agent, has powered a node off.
    Fenced,
}

/// One period in which each node of a `two_node` cluster was quorate alone.
#[derive(Clone, Debug)]
struct Split {
    /// The violations that were reported during this split, as indices into `Cluster::violations`.
    violations: Range<usize>,
    reaction: Reaction,
}

/// Tracks the splits of a run, and whether the programs have fenced in each.
#[derive(Clone, Debug, Default)]
pub struct Splits {
    ended: Vec<Split>,
    /// The split that is going on now, if any.
    open: Option<Split>,
    /// The number of the cluster's violations at the last call of [`Self::follow`]. If the next
    /// call finds a new split, the violations from this index on belong to it.
    violations_seen: usize,
}

impl Splits {
    /// Notes when a split begins or ends, and attributes the violations in between to it. Call this
    /// after each event or operation of the cluster.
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

    /// Returns whether a split is going on in which the programs may yet fence a node.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        self.open
            .as_ref()
            .is_some_and(|it| it.reaction == Reaction::Pending)
    }

    /// Records a reaction to the ongoing split, if there is one. The stored reaction only moves
    /// forward, from `Pending` to `Ignored` to `Fenced`.
    pub fn note(&mut self, reaction: Reaction) {
        if let Some(split) = &mut self.open {
            split.reaction = split.reaction.max(reaction);
        }
    }

    /// Returns whether the violation with this index in `Cluster::violations` belongs to a
    /// tolerated split, and so does not fail the run.
    ///
    /// A split is tolerated if the programs have fenced a node. If they had no time to fence, it is
    /// tolerated only if the scenario allows brief splits.
    pub(crate) fn excuses(&self, violation: usize, scenario: &Scenario) -> bool {
        let split = self
            .ended
            .iter()
            .chain(&self.open)
            .find(|it| it.violations.contains(&violation));
        match split.map(|it| it.reaction) {
            Some(Reaction::Fenced) => true,
            Some(Reaction::Pending) => scenario.allow.contains(&Allowed::BriefSplit),
            Some(Reaction::Ignored) | None => false,
        }
    }
}
