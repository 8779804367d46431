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
    /// No node has been fenced yet, but the programs are not to blame. They have not had enough
    /// time, or a step of the scenario has kept them from fencing.
    Pending,
    /// The programs had time to react while both nodes were quorate alone, and have fenced neither.
    Ignored,
    /// A node was fenced: something other than a step of the scenario, such as the programs' fence
    /// agent, has powered it off.
    Fenced,
}

/// One period in which each of two nodes was quorate alone.
#[derive(Clone, Debug)]
struct Split {
    /// The range of the cluster's list of invariant violations that was reported while both nodes
    /// were quorate alone. Fencing can excuse these violations.
    violations: Range<usize>,
    reaction: Reaction,
}

/// Tracks the periods in which both nodes of a `two_node` cluster were quorate alone, and whether
/// the programs fenced. That decides whether such a split fails the run.
#[derive(Clone, Debug, Default)]
pub struct Splits {
    ended: Vec<Split>,
    /// The ongoing period in which both nodes are quorate alone, or `None` if they are not at
    /// present.
    open: Option<Split>,
    /// The number of violations that the cluster had reported at the last call of [`Self::follow`].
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

    /// Returns whether both nodes are quorate alone at present, and it is still undecided whether
    /// the programs will fence one of them.
    #[must_use]
    pub fn is_pending(&self) -> bool {
        self.open
            .as_ref()
            .is_some_and(|it| it.reaction == Reaction::Pending)
    }

    /// Records whether the programs have fenced a node in the ongoing split brain. Does nothing
    /// unless both nodes are quorate alone at present. A final `reaction` is never taken back,
    /// except that `Fenced` replaces `Ignored`.
    pub fn note(&mut self, reaction: Reaction) {
        if let Some(split) = &mut self.open {
            split.reaction = split.reaction.max(reaction);
        }
    }

    /// Returns whether to tolerate the invariant violation with this index in the cluster's list,
    /// so that it does not fail the run. That is so if it occurred while both nodes were quorate
    /// alone and the programs then fenced one. It is also so if they had no time to fence, and the
    /// scenario allows such brief splits.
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
