//! The node table, which has the records of the local node, of every other known node, and of the
//! quorum device.
//!
//! A membership change delivers one `NodeInfo` message from each member, and each message needs the
//! sum of all members' votes. Adding up the votes every time would be quadratic in the size of the
//! ring, on each of its nodes. The table therefore adjusts its totals whenever a record changes.
//! For this reason, the records of other nodes can be changed only through the table's methods.

use std::ops::Range;

use crate::ids::NodeId;
use crate::node::{Node, NodeFlags, NodeState};

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct NodeTable {
    pub(crate) local: Node,
    /// The record with id 0, which holds the quorum device's votes.
    pub(crate) qdevice: Node,
    /// The ids of the other nodes in ascending order, including ring members from which no
    /// `NodeInfo` message has arrived yet.
    ids: Vec<NodeId>,
    /// The record for each entry of `ids`, at the same index. A record is `None` until the node's
    /// first `NodeInfo` message arrives.
    records: Vec<Option<Node>>,
    /// The running totals of all members except the local node.
    others: MemberTotals,
    /// A range of indexes into `ids` that contains all members, and perhaps other nodes too. It
    /// lets [`Self::id_range`] find the lowest and highest member without a full scan.
    member_range: Range<usize>,
}

impl NodeTable {
    pub(crate) fn new(local: NodeId) -> Self {
        let mut local = Node::new(local);
        local.state = NodeState::Member;
        local.votes = 1;
        local.flags = NodeFlags::FIRST;
        NodeTable {
            local,
            qdevice: Node::new(NodeId::QDEVICE),
            ids: Vec::new(),
            records: Vec::new(),
            others: MemberTotals::default(),
            member_range: 0..0,
        }
    }

    /// Returns all nodes except the quorum device, in the order of a quorum notification: first the
    /// other nodes in ascending order, and then the local node.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Node> {
        self.records
            .iter()
            .flatten()
            .chain(std::iter::once(&self.local))
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = &Node> {
        self.iter().filter(|node| node.is_member())
    }

    /// Returns the lowest and the highest node id in the partition. The local node always counts,
    /// even if it is not a member. It takes `&mut self` to narrow the cached `member_range`, so
    /// that the next call is faster.
    pub(crate) fn id_range(&mut self) -> (NodeId, NodeId) {
        let records = &self.records;
        let is_member = |index: usize| records[index].as_ref().is_some_and(Node::is_member);
        while !self.member_range.is_empty() && !is_member(self.member_range.start) {
            self.member_range.start += 1;
        }
        while !self.member_range.is_empty() && !is_member(self.member_range.end - 1) {
            self.member_range.end -= 1;
        }
        let local = self.local.id;
        match self.ids[self.member_range.clone()] {
            [] => (local, local),
            [only] => (only.min(local), only.max(local)),
            [lowest, .., highest] => (lowest.min(local), highest.max(local)),
        }
    }

    /// Returns the totals of all members, including the local node if it is a member.
    pub(crate) fn member_totals(&self) -> MemberTotals {
        let mut totals = self.others;
        if self.local.is_member() {
            totals.add(Contribution::of(&self.local));
        }
        totals
    }

    /// Returns a node's record, or `None` if the node is unknown. Id 0 is the quorum device.
    pub(crate) fn get(&self, id: NodeId) -> Option<&Node> {
        if id == self.local.id {
            Some(&self.local)
        } else if id == NodeId::QDEVICE {
            Some(&self.qdevice)
        } else {
            self.records[self.index(id).ok()?].as_ref()
        }
    }

    /// Applies `change` to a node's record, adjusts the totals, and returns the result of `change`.
    /// Returns `None` if the node is unknown.
    pub(crate) fn update<T>(
        &mut self,
        id: NodeId,
        change: impl FnOnce(&mut Node) -> T,
    ) -> Option<T> {
        if id == self.local.id {
            Some(change(&mut self.local))
        } else if id == NodeId::QDEVICE {
            Some(change(&mut self.qdevice))
        } else {
            let index = self.index(id).ok()?;
            self.update_at(index, change)
        }
    }

    /// Works like [`Self::update`], but first creates the record if the node is unknown.
    pub(crate) fn update_or_insert<T>(
        &mut self,
        id: NodeId,
        change: impl FnOnce(&mut Node) -> T,
    ) -> Option<T> {
        if id == self.local.id || id == NodeId::QDEVICE {
            return self.update(id, change);
        }
        let index = self.index(id).unwrap_or_else(|index| {
            self.ids.insert(index, id);
            self.records.insert(index, None);
            self.member_range = 0..self.ids.len();
            index
        });
        self.records[index].get_or_insert_with(|| Node::new(id));
        self.update_at(index, change)
    }

    pub(crate) fn set_members_expected_votes(&mut self, expected_votes: u32) {
        let others = self.records.iter_mut().flatten();
        for node in others.chain(std::iter::once(&mut self.local)) {
            if node.is_member() {
                node.expected_votes = expected_votes;
            }
        }
        self.others = self.compute_totals();
    }

    /// Adds the ids of a new ring's `members` to the table in one go, because inserting them one by
    /// one would be quadratic in the size of the ring. Their records are created only when their
    /// votes arrive. `members` must be in ascending order.
    pub(crate) fn reserve(&mut self, members: &[NodeId]) {
        let is_new = |id: &&NodeId| {
            **id != self.local.id && **id != NodeId::QDEVICE && self.index(**id).is_err()
        };
        let new: Vec<NodeId> = members.iter().filter(is_new).copied().collect();
        if new.is_empty() {
            return;
        }
        let known = std::mem::take(&mut self.ids)
            .into_iter()
            .zip(std::mem::take(&mut self.records));
        let mut all: Vec<_> = known.chain(new.into_iter().map(|id| (id, None))).collect();
        // The list consists of two ascending runs, which the sort merges in linear time.
        all.sort_by_key(|(id, _)| *id);
        (self.ids, self.records) = all.into_iter().unzip();
        self.member_range = 0..self.ids.len();
    }

    /// Returns the index of a node in `ids`. If the id is missing, the error is the index at which
    /// to insert it.
    fn index(&self, id: NodeId) -> Result<usize, usize> {
        // Ids are mostly consecutive, with one gap at the local node, so two guesses usually avoid
        // the search.
        if let Some(&first) = self.ids.first() {
            let guess = id.0.wrapping_sub(first.0) as usize;
            for index in [guess, guess.wrapping_sub(1)] {
                if self.ids.get(index) == Some(&id) {
                    return Ok(index);
                }
            }
        }
        self.ids.binary_search(&id)
    }

    /// Applies `change` to the record at `index`, and keeps the totals and `member_range` up to
    /// date. Returns the result of `change`, or `None` if the node has no record yet.
    fn update_at<T>(&mut self, index: usize, change: impl FnOnce(&mut Node) -> T) -> Option<T> {
        let node = self.records[index].as_mut()?;
        let before = Contribution::of(node);
        let result = change(node);
        let after = Contribution::of(node);
        if after.member && !self.member_range.contains(&index) {
            self.member_range = if self.member_range.is_empty() {
                index..index + 1
            } else {
                self.member_range.start.min(index)..self.member_range.end.max(index + 1)
            };
        }
        if before != after && !self.others.replace(before, after) {
            self.others = self.compute_totals();
        }
        Some(result)
    }

    /// Computes the totals of all members except the local node from scratch.
    fn compute_totals(&self) -> MemberTotals {
        let members = self
            .records
            .iter()
            .flatten()
            .filter(|node| node.is_member());
        members.fold(MemberTotals::default(), |mut totals, node| {
            totals.add(Contribution::of(node));
            totals
        })
    }
}

/// What one node adds to the running totals of a partition, [`MemberTotals`]. Comparing it before
/// and after a change of the node's record shows how to adjust the totals.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Contribution {
    member: bool,
    votes: u32,
    expected_votes: u32,
}

impl Contribution {
    fn of(node: &Node) -> Self {
        Contribution {
            member: node.is_member(),
            votes: node.votes,
            expected_votes: node.expected_votes,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct MemberTotals {
    pub(crate) members: u32,
    pub(crate) votes: u64,
    pub(crate) highest_expected: u32,
    /// How many members have `highest_expected` as their expected votes. When this count falls to
    /// 0, the maximum is outdated and must be computed again from all members.
    highest_count: u32,
}

impl MemberTotals {
    fn add(&mut self, node: Contribution) {
        self.members += 1;
        self.votes += u64::from(node.votes);
        if self.members == 1 || node.expected_votes > self.highest_expected {
            self.highest_expected = node.expected_votes;
            self.highest_count = 0;
        }
        if node.expected_votes == self.highest_expected {
            self.highest_count += 1;
        }
    }

    /// Updates the totals for one node that has changed from `before` to `after`. Returns `false`
    /// if the caller must recompute the totals from all nodes, because the last member with the
    /// highest expected votes is gone or has lowered its expected votes.
    fn replace(&mut self, before: Contribution, after: Contribution) -> bool {
        if before.member {
            self.members -= 1;
            self.votes -= u64::from(before.votes);
            if before.expected_votes == self.highest_expected {
                self.highest_count -= 1;
            }
        }
        if self.members == 0 {
            *self = MemberTotals::default();
        }
        if after.member {
            self.add(after);
        }
        self.highest_count > 0 || self.members == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(votes: u32, expected_votes: u32, state: NodeState) -> impl Fn(&mut Node) {
        move |node| {
            node.votes = votes;
            node.expected_votes = expected_votes;
            node.state = state;
        }
    }

    #[test]
    fn incremental_totals_equal_recomputed_totals() {
        let states = [NodeState::Member, NodeState::Dead, NodeState::Leaving];
        let mut table = NodeTable::new(NodeId(4));
        let mut chance: u32 = 1;
        let mut below = |limit: u32| {
            chance = chance.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
            (chance >> 16) % limit
        };
        for _ in 0..10_000 {
            let id = NodeId([1, 2, 3, 4, 5, 70, u32::MAX][below(7) as usize]);
            let state = states[below(3) as usize];
            match below(4) {
                0 => drop(table.update_or_insert(id, set(below(4), below(4), state))),
                1 => drop(table.update(id, set(below(4), below(4), state))),
                2 => table.set_members_expected_votes(below(4)),
                _ => table.reserve(&[NodeId(u32::MAX), NodeId(2), NodeId(5)]),
            }
            let members: Vec<&Node> = table.members().collect();
            let totals = table.member_totals();
            assert_eq!(totals.members as usize, members.len());
            let votes = members.iter().map(|node| u64::from(node.votes));
            assert_eq!(totals.votes, votes.sum());
            let highest = members.iter().map(|node| node.expected_votes).max();
            assert_eq!(totals.highest_expected, highest.unwrap_or(0));
            let ids = || members.iter().map(|node| node.id).chain([NodeId(4)]);
            let id_range = (ids().min(), ids().max());
            let (lowest, highest) = table.id_range();
            assert_eq!((Some(lowest), Some(highest)), id_range);
        }
        assert_eq!(table.others, table.compute_totals());
    }

    #[test]
    fn iter_yields_others_ascending_then_local_node() {
        let mut table = NodeTable::new(NodeId(3));
        table.reserve(&[NodeId(u32::MAX), NodeId(1), NodeId(3), NodeId(9)]);
        assert_eq!(table.get(NodeId(9)), None, "reserved, not known");
        for id in [9, 5, 3, 1, u32::MAX] {
            table.update_or_insert(NodeId(id), |_| ());
        }
        let ids: Vec<u32> = table.iter().map(|node| node.id.0).collect();
        assert_eq!(ids, [u32::MAX, 1, 5, 9, 3]);
        assert!(ids.iter().all(|&id| table.get(NodeId(id)).is_some()));
    }
}
