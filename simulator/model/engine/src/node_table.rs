//! The node table: records of the local node, of every other known node, and of the quorum device.
//!
//! Every delivered NODEINFO needs the votes of all members, and a membership change delivers one
//! per member. The totals are therefore updated with each record instead of recomputed.

use std::ops::Range;

use crate::ids::NodeId;
use crate::node::{Node, NodeFlags, NodeState};

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct NodeTable {
    pub(crate) local: Node,
    pub(crate) qdevice: Node,
    /// Other nodes, ascending, including ring members that have not sent NODEINFO yet.
    ids: Vec<NodeId>,
    /// The record of each id in `ids`; `None` until the node's first NODEINFO.
    records: Vec<Option<Node>>,
    /// Totals of the other nodes that are members.
    others: MemberTotals,
    /// Indexes into `ids` outside of which no node is a member.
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

    /// All nodes without the quorum device, in the order of a quorum notification: the others
    /// ascending, then the local node.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Node> {
        self.records
            .iter()
            .flatten()
            .chain(std::iter::once(&self.local))
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = &Node> {
        self.iter().filter(|node| node.is_member())
    }

    /// The lowest and the highest member; the local node counts whatever its state.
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

    pub(crate) fn member_totals(&self) -> MemberTotals {
        let mut totals = self.others;
        if self.local.is_member() {
            totals.add(Contribution::of(&self.local));
        }
        totals
    }

    pub(crate) fn get(&self, id: NodeId) -> Option<&Node> {
        if id == self.local.id {
            Some(&self.local)
        } else if id == NodeId::QDEVICE {
            Some(&self.qdevice)
        } else {
            self.records[self.index(id).ok()?].as_ref()
        }
    }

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

    /// Adds the ids of new ring members (ascending) at once: inserting them one by one is
    /// quadratic in the size of the ring.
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
        // Two ascending runs: the sort merges them.
        all.sort_by_key(|(id, _)| *id);
        (self.ids, self.records) = all.into_iter().unzip();
        self.member_range = 0..self.ids.len();
    }

    /// The index of a node's record, or the index at which to insert it.
    fn index(&self, id: NodeId) -> Result<usize, usize> {
        // Ids are mostly consecutive, with one gap at the local node.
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

    fn update_at<T>(&mut self, index: usize, change: impl FnOnce(&mut Node) -> T) -> Option<T> {
        let node = self.records[index].as_mut()?;
        let before = Contribution::of(node);
        let result = change(node);
        let after = Contribution::of(node);
        if after.member && !self.member_range.contains(&index) {
            self.member_range = match self.member_range.is_empty() {
                true => index..index + 1,
                false => self.member_range.start.min(index)..self.member_range.end.max(index + 1),
            };
        }
        if before != after && !self.others.replace(before, after) {
            self.others = self.compute_totals();
        }
        Some(result)
    }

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

/// The part of a record that the totals include.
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
    /// How many members have `highest_expected`.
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

    /// Returns `false` if `highest_expected` has to be recomputed.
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
