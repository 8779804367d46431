//! The option `auto_tie_breaker`, which keeps one half of an even split quorate.
//!
//! If a cluster splits into halves with equal votes, neither half has a majority. The tie breaker
//! lets the half with a certain node go on. By default that node is the lowest member of the last
//! partition that had a majority, which need not be the lowest configured node. With four nodes:
//!
//! ```text
//! members    votes  deciding node  quorate
//! 1 2 3 4      4          1        yes, by majority
//!   2 3 4      3          2        yes, by majority
//!   2 3        2          2        yes, by the tie breaker; 3 and 4 alone would not be
//! ```

use crate::engine::Engine;
use crate::ids::NodeId;
use crate::node::Node;
use crate::sync::Membership;

/// The rule that selects the node whose half of an even split stays quorate
/// (`auto_tie_breaker_node`).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) enum TieBreaker {
    #[default]
    Off,
    /// The lowest member of the last partition that had a majority decides.
    Lowest,
    /// The highest member of that partition decides.
    Highest,
    /// The preferred nodes, the most preferred first; see [`list_decides`].
    List(Vec<NodeId>),
}

impl TieBreaker {
    /// Parses the value of `auto_tie_breaker_node`, and returns `None` if it is invalid. As in
    /// corosync, a list of ids ends at a 0 or at the first character that is neither a digit nor a
    /// blank. So `1,2` is a list of node 1 alone.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text {
            "lowest" => return Some(TieBreaker::Lowest),
            "highest" => return Some(TieBreaker::Highest),
            _ => {}
        }
        let mut list = Vec::new();
        let mut rest = text.trim_start();
        loop {
            let digits = rest
                .find(|c: char| !c.is_ascii_digit())
                .unwrap_or(rest.len());
            match rest[..digits].parse() {
                Ok(id) if id != 0 => list.push(NodeId(id)),
                _ => break,
            }
            rest = rest[digits..].trim_start();
        }
        if list.is_empty() {
            None
        } else {
            Some(TieBreaker::List(list))
        }
    }

    /// Returns the number by which the cmap key `runtime.votequorum.atb_type` shows this rule.
    pub(crate) fn code(&self) -> u32 {
        match self {
            TieBreaker::Off => 0,
            TieBreaker::Lowest => 1,
            TieBreaker::Highest => 2,
            TieBreaker::List(_) => 3,
        }
    }

    pub(crate) fn is_on(&self) -> bool {
        *self != TieBreaker::Off
    }
}

/// The lowest and the highest node id in the partition when it last had a majority. These ids
/// decide an even split (observed on corosync 3.1.7).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct NodeIdRange {
    pub(crate) lowest: NodeId,
    pub(crate) highest: NodeId,
}

impl Engine {
    /// Returns whether the tie breaker makes the local partition quorate with its `votes`. The
    /// partition must have half of the expected votes, rounded down, and must contain the deciding
    /// node.
    pub(crate) fn wins_tie_break(&self, votes: u32) -> bool {
        // `lost` is negative if more nodes have joined than left.
        let count = |nodes: &[_]| i64::try_from(nodes.len()).unwrap_or(i64::MAX);
        let lost = count(&self.membership.previous) - count(&self.membership.members);
        // If the lost nodes could be quorate on their own, this is not a tie.
        votes == self.nodes.local.expected_votes / 2
            && lost < i64::from(self.quorum)
            && self.has_tie_breaker_node()
    }

    fn has_tie_breaker_node(&self) -> bool {
        let is_member = |id| self.nodes.get(id).is_some_and(Node::is_member);
        match &self.tie_breaker {
            TieBreaker::Off => false,
            TieBreaker::Lowest => self.last_majority.is_some_and(|ids| is_member(ids.lowest)),
            TieBreaker::Highest => self.last_majority.is_some_and(|ids| is_member(ids.highest)),
            TieBreaker::List(list) => list_decides(list, &self.membership),
        }
    }
}

/// Returns whether the local partition wins an even split under a `list` of preferred nodes. It
/// wins if it contains a listed node, and no earlier node of the list was lost in the latest
/// membership change. Such a lost node may be winning the tie in the other half.
fn list_decides(list: &[NodeId], membership: &Membership) -> bool {
    let first = list.iter().position(|id| membership.members.contains(id));
    first.is_some_and(|first| {
        let mut earlier = list[..first].iter();
        !earlier.any(|id| membership.previous.contains(id))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(list: &[u32]) -> Vec<NodeId> {
        list.iter().copied().map(NodeId).collect()
    }

    #[test]
    fn parse_accepts_what_corosync_accepts() {
        let list = |list: &[u32]| Some(TieBreaker::List(ids(list)));
        assert_eq!(TieBreaker::parse("lowest"), Some(TieBreaker::Lowest));
        assert_eq!(TieBreaker::parse("highest"), Some(TieBreaker::Highest));
        assert_eq!(TieBreaker::parse("3 1 2"), list(&[3, 1, 2]));
        assert_eq!(TieBreaker::parse(" 7\t8"), list(&[7, 8]));
        assert_eq!(TieBreaker::parse("1,2"), list(&[1]));
        assert_eq!(TieBreaker::parse("4 0 5"), list(&[4]));
        for invalid in ["", "0", "Lowest", "node1", "-", "none"] {
            assert_eq!(TieBreaker::parse(invalid), None, "{invalid:?}");
        }
    }

    fn decides(list: &[u32], members: &[u32], previous: &[u32]) -> bool {
        let membership = Membership {
            members: ids(members),
            previous: ids(previous),
            ..Membership::default()
        };
        list_decides(&ids(list), &membership)
    }

    #[test]
    fn list_decides_by_first_present_node_unless_earlier_one_was_just_lost() {
        assert!(decides(&[2, 1], &[1, 2], &[1, 2, 3, 4]));
        assert!(
            !decides(&[2, 1], &[1, 3], &[1, 2, 3, 4]),
            "2 may be in the other partition"
        );
        assert!(decides(&[2, 1], &[1, 3], &[1, 3, 4]), "2 left earlier");
        assert!(
            !decides(&[2, 1], &[3, 4], &[1, 2, 3, 4]),
            "no listed node is present"
        );
    }
}
