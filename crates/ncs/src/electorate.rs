//! Decides which of corosync's quorate rings *count*, so that locks may be held in them.
//!
//! Corosync can give quorum to two rings without a common node. With `last_man_standing` and five
//! nodes, for example:
//!
//! ```text
//! rings             corosync's quorum             counts
//! {1,2,3} {4,5}     {1,2,3}, which now expects 3  {1,2,3}
//! {1,2} {3,4,5}     both: each has 2 of 3         {3,4,5}
//! ```
//!
//! So a ring counts only if it also has most of the votes in the node list. Two such rings always
//! have a node in common, whatever each node has seen before. That holds for every corosync.conf,
//! and so the rule needs no list of dangerous options. With corosync's defaults it changes nothing.

use std::collections::BTreeMap;

use crate::types::nodes_of;

/// \[OURS\] The votes against which rings are counted.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Electorate {
    /// The votes of each node, by node id.
    pub votes: BTreeMap<u32, u32>,
    /// The votes of the whole cluster.
    pub total: u64,
    pub tie: Tie,
    /// Whether an administrator has changed the expected votes, and so vouches for corosync's quorum.
    pub is_overridden: bool,
}

/// \[OURS\] What decides whether a ring with exactly half of the votes counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Tie {
    /// Neither half counts.
    Nobody,
    /// The half with this node counts. Corosync's own tie breaker moves from node to node.
    Node(u32),
    /// The half counts for which the quorum device votes.
    Device {
        /// Whether this node's half has no quorum without that vote. Otherwise its quorum does not
        /// show that the device has chosen it.
        needs_vote: bool,
    },
    /// `two_node` on two nodes: a lone node counts once the other node is known to be down.
    Fencing {
        /// Whether `wait_for_all` keeps a restarted node from having quorum alone.
        waits_for_all: bool,
    },
}

impl Electorate {
    /// Returns the electorate of `nodes`, which have one vote each.
    #[must_use]
    pub fn of(nodes: impl IntoIterator<Item = u32>, tie: Tie) -> Self {
        let votes = BTreeMap::from_iter(nodes.into_iter().map(|node| (node, 1)));
        Self {
            total: votes.len() as u64,
            votes,
            tie,
            is_overridden: false,
        }
    }

    pub(crate) fn votes_of(&self, nodes: &[u32]) -> u64 {
        let votes = nodes.iter().filter_map(|node| self.votes.get(node));
        votes.copied().map(u64::from).sum()
    }

    fn is_half(&self, nodes: &[u32]) -> bool {
        2 * self.votes_of(nodes) == self.total
    }

    fn prevails(&self, nodes: &[u32]) -> bool {
        let wins_tie = matches!(self.tie, Tie::Node(node) if nodes.contains(&node));
        2 * self.votes_of(nodes) > self.total || (wins_tie && self.is_half(nodes))
    }

    /// Whether a quorate ring of `nodes` counts. A lone node of a [pair](Self::is_pair) must still
    /// find out its standing.
    pub(crate) fn counts(&self, nodes: &[u32]) -> bool {
        let half_may_count = matches!(
            self.tie,
            Tie::Device { needs_vote: true } | Tie::Fencing { .. }
        );
        self.is_overridden || self.prevails(nodes) || (half_may_count && self.is_half(nodes))
    }

    /// Whether no ring can count without any of the nodes that have these bits.
    pub(crate) fn is_majority(&self, bits: u32) -> bool {
        self.prevails(&Vec::from_iter(nodes_of(bits)))
    }

    /// Whether the nodes with these bits have half of the votes, and the other half cannot count.
    pub(crate) fn is_blocking_half(&self, bits: u32) -> bool {
        self.tie == Tie::Nobody && self.is_half(&Vec::from_iter(nodes_of(bits)))
    }

    pub(crate) fn is_pair(&self) -> bool {
        matches!(self.tie, Tie::Fencing { .. })
    }
}
