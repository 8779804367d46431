//! Counts the votes, calculates quorum, and decides whether the local partition is quorate.
//!
//! The *expected votes* are the votes of the whole cluster, and *quorum* is a majority of them. A
//! partition is quorate if its members have at least that many votes. Quorum must not fall merely
//! because nodes disappear, or both sides of a split would become quorate. So the loss of nodes
//! does not lower quorum. With one vote for each node:
//!
//! ```text
//! event                           votes  expected  quorum  quorate
//! three nodes are running           3       3        2       yes
//! a fourth node joins               4       4        3       yes
//! two nodes are cut off             2       4        3       no
//! an administrator expects 3        2       3        2       yes
//! ```
//!
//! [`QuorumChange`] lists the occasions on which quorum may fall. A partition without a majority
//! can still be quorate through the tie breaker or the quorum device's `master_wins`, and
//! `wait_for_all` can hold back a partition that has a majority.

use crate::effect::{KeyValue, LogLevel};
use crate::engine::Engine;
use crate::node::NodeFlags;
use crate::node_table::NodeTable;
use crate::tie_breaker::NodeIdRange;

/// Returns the lowest number that is more than half of `votes`. Like all of corosync's arithmetic
/// on votes, this wraps at 2³², so that expected votes of 2³²-1 give a quorum of 0.
fn majority(votes: u32) -> u32 {
    votes.wrapping_add(2) / 2
}

/// The totals of a partition's members from which quorum is calculated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct VoteCount {
    pub(crate) votes: u32,
    /// The number of members, plus one if the quorum device's votes are counted.
    pub(crate) voters: u32,
    pub(crate) highest_expected: u32,
}

impl VoteCount {
    /// Adds up the votes of the local partition's members, without the quorum device's votes.
    pub(crate) fn members(nodes: &NodeTable) -> Self {
        let members = nodes.member_totals();
        VoteCount {
            votes: members.votes as u32,
            voters: members.members,
            highest_expected: members.highest_expected,
        }
    }

    /// Adds the quorum device's votes, and the device as one more voter, if `counted` is set.
    fn with_qdevice_if(self, counted: bool, nodes: &NodeTable) -> Self {
        if !counted {
            return self;
        }
        VoteCount {
            votes: self.votes.wrapping_add(nodes.qdevice.votes),
            voters: self.voters + 1,
            ..self
        }
    }

    /// Counts the most votes that the partition could have: those of its members and of the quorum
    /// device, even if the device does not cast them. The caller raises the expected votes to at
    /// least this count.
    pub(crate) fn possible(nodes: &NodeTable) -> Self {
        let has_votes = nodes.qdevice.votes > 0;
        VoteCount::members(nodes).with_qdevice_if(has_votes, nodes)
    }

    /// Counts the votes that decide whether the partition is quorate: those of its members, and the
    /// quorum device's votes only if the device votes for the local node.
    pub(crate) fn cast(nodes: &NodeTable) -> Self {
        let casts = nodes.local.flags.contains(NodeFlags::QDEVICE_CAST_VOTE);
        VoteCount::members(nodes).with_qdevice_if(casts, nodes)
    }
}

/// The settings with which the function `quorum` turns a count of votes into the number of votes
/// that a partition needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct QuorumRules {
    /// A lower limit for the calculated quorum, which `two_node` overrides. At a membership change
    /// it is the previous quorum, so that losing nodes does not lower quorum.
    pub(crate) minimum: u32,
    /// The expected votes of which quorum is a majority. With `None`, the highest expected votes of
    /// any member are used.
    pub(crate) expected_votes: Option<u32>,
    pub(crate) two_node: bool,
}

/// Returns the number of votes that a partition needs: a majority of the expected votes or of the
/// present votes, whichever is higher. With `two_node` and at most two voters, returns 1
/// (votequorum(5)).
pub(crate) fn quorum(count: VoteCount, rules: QuorumRules) -> u32 {
    if rules.two_node && count.voters <= 2 {
        return 1;
    }
    let expected = rules.expected_votes.unwrap_or(count.highest_expected);
    majority(expected)
        .max(majority(count.votes))
        .max(rules.minimum)
}

/// The direction in which a recalculation may change quorum and the expected votes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum QuorumChange {
    /// Quorum may rise but not fall. This is the rule for a membership change.
    RaiseOnly,
    /// Quorum may fall, because an administrator has changed votes or this node joins a quorate
    /// partition.
    AllowDecrease,
    /// The expected votes become the number of members, and quorum may fall. This happens when
    /// `last_man_standing_window` has passed after a loss of nodes, and when a node stops cleanly
    /// with `allow_downscale`.
    ExpectMembersOnly,
}

impl Engine {
    /// Recalculates the expected votes and quorum, and decides whether the partition is quorate.
    pub(crate) fn recalculate(&mut self, change: QuorumChange) {
        // A cluster has at least the votes that are present, so the expected votes grow with them.
        let possible = VoteCount::possible(&self.nodes);
        if possible.votes > self.nodes.local.expected_votes {
            self.nodes.local.expected_votes = possible.votes;
            self.notify_expected_votes();
        }
        self.raise_tracking_barrier();

        // `members_only` is the new, lower number of expected votes, if absent nodes are no longer
        // to be expected.
        let lowers_expected = change == QuorumChange::ExpectMembersOnly && possible.voters > 0;
        let members_only = lowers_expected.then_some(possible.voters);
        let cast = VoteCount::cast(&self.nodes);
        let rules = QuorumRules {
            minimum: match change {
                QuorumChange::RaiseOnly => self.quorum,
                _ => 0,
            },
            expected_votes: members_only.map(|nodes| self.downscale.at_least_barrier(nodes)),
            two_node: self.two_node,
        };
        // Corosync keeps only 8 bits, so three nodes with 200 votes each have a quorum of 45.
        self.quorum = quorum(cast, rules) & 0xff;
        if let Some(nodes) = members_only {
            self.set_members_expected_votes(nodes);
        }
        self.update_quorate(cast.votes);
    }

    /// Sets the expected votes of all members. The value 0 is ignored, as in corosync.
    pub(crate) fn set_members_expected_votes(&mut self, expected_votes: u32) {
        if expected_votes > 0 {
            self.nodes.set_members_expected_votes(expected_votes);
        }
    }

    /// Decides whether the partition is quorate with these votes. Notifies the clients of a change,
    /// unless a synchronization is in progress.
    fn update_quorate(&mut self, votes: u32) {
        if self.wait_for_all.is_waiting() {
            let expected = self.nodes.local.expected_votes;
            // As in corosync, more votes than expected do not end the wait either.
            if votes != expected {
                let text = format!("wait_for_all: {votes} of {expected} votes are present");
                self.log(LogLevel::Notice, text);
                return;
            }
            self.set_wait_for_all_status(false);
        }

        let majority = self.quorum <= votes;
        if majority {
            self.record_majority();
        }
        let quorate = majority || self.wins_tie_break(votes) || self.has_winning_master();
        let changed = quorate != self.quorate;
        self.quorate = quorate;
        self.assign_local_flags(NodeFlags::QUORATE, quorate);
        if self.wait_for_all.on {
            self.set_wait_for_all_status(!quorate);
        }
        // During a synchronization, sync_activate() notifies the clients in any case.
        if changed && !self.sync.in_progress {
            self.notify_quorum();
        }
    }

    /// Remembers the lowest and highest member of a partition that has a majority. The tie breaker
    /// decides a later split by these nodes.
    fn record_majority(&mut self) {
        let (lowest, highest) = self.nodes.id_range();
        let now = Some(NodeIdRange { lowest, highest });
        if std::mem::replace(&mut self.last_majority, now) != now {
            self.set_key("lowest_node_id", KeyValue::U32(lowest.0));
            self.set_key("highest_node_id", KeyValue::U32(highest.0));
        }
    }

    /// Returns whether `master_wins` makes the partition quorate without a majority. The mode must
    /// be on for the local node, and the quorum device must vote for a member that has the mode on.
    fn has_winning_master(&self) -> bool {
        let master = NodeFlags::QDEVICE_MASTER_WINS | NodeFlags::QDEVICE_CAST_VOTE;
        self.qdevice.master_wins && self.nodes.members().any(|node| node.flags.contains(master))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn quorum_of(votes: u32, voters: u32, highest_expected: u32, rules: QuorumRules) -> u32 {
        let count = VoteCount {
            votes,
            voters,
            highest_expected,
        };
        quorum(count, rules)
    }

    #[test]
    fn quorum_is_more_than_half_of_expected_votes() {
        for (expected, quorum) in [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3), (6, 4), (600, 301)] {
            let calculated = quorum_of(1, 1, expected, QuorumRules::default());
            assert_eq!(calculated, quorum, "expected votes {expected}");
        }
    }

    #[test]
    fn quorum_votes_above_expected_raise_it() {
        assert_eq!(quorum_of(9, 3, 4, QuorumRules::default()), 5);
    }

    #[test]
    fn quorum_below_minimum_is_minimum() {
        let rules = QuorumRules {
            minimum: 7,
            ..QuorumRules::default()
        };
        assert_eq!(quorum_of(2, 2, 4, rules), 7);
    }

    #[test]
    fn quorum_two_node_with_two_voters_is_one() {
        let rules = QuorumRules {
            two_node: true,
            minimum: 7,
            ..QuorumRules::default()
        };
        assert_eq!(quorum_of(1, 1, 2, rules), 1);
        assert_eq!(quorum_of(2, 2, 2, rules), 1);
        assert_eq!(quorum_of(3, 3, 2, rules), 7);
    }

    #[test]
    fn quorum_of_maximum_votes_wraps() {
        assert_eq!(majority(u32::MAX), 0);
    }
}
