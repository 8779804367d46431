//! Judges a split brain, in which both nodes of a cluster with `two_node` are quorate alone.
//!
//! Both nodes of such a cluster are quorate in a split, by design, and rely on fencing. So the
//! violation that the cluster reports counts only if the programs do not end the split by fencing.

use std::ops::Range;

use quorate_scenario::{Allowed, DaemonState, NodeId, Nodes, Scenario};

/// What the programs under test have done about a split brain, in which both nodes of a `two_node`
/// cluster are quorate alone: nothing yet, nothing at all, or fenced a node. If several variants
/// are noted for one split, the one that is declared last counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reaction {
    /// No node has been fenced during this split brain, and that is not the fault of the programs
    /// under test. They have not had enough time, or a step of the scenario has kept them from
    /// fencing.
    Pending,
    /// The programs had time to react while both nodes were quorate alone, and have fenced neither.
    Ignored,
    /// A node was fenced: something other than a step of the scenario, such as the programs' fence
    /// agent, has powered it off.
    Fenced,
}

/// The record of one split brain, a period in which each node of a `two_node` cluster was quorate
/// alone. It holds the invariant violations of that period, and whether a node was fenced.
#[derive(Clone, Debug)]
struct Split {
    /// The invariant violations that were reported during this split brain, as indices into
    /// `Cluster::violations`. They do not fail the run if the programs have fenced a node.
    violations: Range<usize>,
    reaction: Reaction,
}

/// Tracks the periods in which both nodes of a `two_node` cluster were quorate alone, and whether
/// the programs fenced. That decides whether such a split fails the run.
#[derive(Clone, Debug, Default)]
pub struct Splits {
    ended: Vec<Split>,
    /// The split brain that is going on now, in which both nodes of a `two_node` cluster are
    /// quorate alone. `None` if there is none.
    open: Option<Split>,
    /// The length of the cluster's list of invariant violations at the last call of
    /// [`Self::follow`]. If the next call finds a new split brain, the violations from this index
    /// on belong to it.
    violations_seen: usize,
}

impl Splits {
    /// Updates the record of split brains from the cluster's present state. A split begins when
    /// both nodes are quorate alone, and ends when they no longer are. The invariant violations
    /// that the cluster reports meanwhile are attributed to it. Call this after each event or
    /// operation of the cluster.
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

    /// Returns whether a split brain is going on in which the programs under test may yet fence a
    /// node. In a split brain, both nodes of a `two_node` cluster are quorate alone.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        self.open
            .as_ref()
            .is_some_and(|it| it.reaction == Reaction::Pending)
    }

    /// Records how the programs under test have reacted to the ongoing split brain, for example by
    /// fencing a node. Does nothing if there is no split brain now. The stored reaction only moves
    /// forward, from `Pending` to `Ignored` to `Fenced`.
    pub fn note(&mut self, reaction: Reaction) {
        if let Some(split) = &mut self.open {
            split.reaction = split.reaction.max(reaction);
        }
    }

    /// Returns whether an invariant violation is tolerated, so that it does not fail the run.
    /// `violation` is an index into `Cluster::violations`.
    ///
    /// A violation is tolerated if it occurred in a split brain, with both nodes quorate alone, and
    /// the programs then fenced a node. If they had no time to fence, it is tolerated only if the
    /// scenario allows brief splits.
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
