//! Collects the announcements of all processes after a view change.
//!
//! Announcements count when they are delivered, not when they are applied, so all processes whose nodes
//! list the same group come to the same outcome at the same position.

use std::collections::{BTreeMap, BTreeSet};

use super::v0_1_0::winning_branch;
use crate::state::Bootstrap;
use crate::types::{Address, node_bit};
use crate::v0_1_0::{Branch, is_marked, runs_v0_1_0};
use crate::wire::{Incarnation, JoinAnnounce};

/// What a process says of itself after a view change: that it is joining, or that it is a member.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Announcement {
    Joining(JoinAnnounce),
    Member { epoch: u32, head: Address },
}

/// The outcome once every process has announced itself.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// There is no member: the processes bootstrap a new group.
    Bootstrap(Bootstrap),
    /// Branches merge by the 0.1.0 rules, and the given branch wins.
    Winner(Branch),
}

#[derive(Debug, Default, Clone, PartialEq, Eq, Hash)]
pub(crate) struct ViewChange {
    group: BTreeSet<Address>,
    announced: BTreeMap<Address, Announcement>,
    ring: Option<u64>,
    nodes: Vec<u32>,
    /// Whether the last group change belongs to a ring that has not been delivered yet.
    awaits_ring: bool,
}

impl ViewChange {
    pub(crate) fn configuration(&mut self, members: &[Address], with_ring: bool) {
        self.group = members.iter().copied().collect();
        self.awaits_ring |= with_ring;
        self.announced.clear();
    }

    pub(crate) fn set_ring(&mut self, ring: u64, nodes: &[u32]) {
        self.ring = Some(ring);
        self.nodes = nodes.to_vec();
        self.awaits_ring = false;
        self.announced.clear();
    }

    /// Whether `process` has announced itself since the last change.
    pub(crate) fn has_announced(&self, process: Address) -> bool {
        self.announced.contains_key(&process)
    }

    /// The current ring; `None` before the first ring, and between a ring's group changes and the
    /// ring itself.
    pub(crate) fn known_ring(&self) -> Option<u64> {
        if self.awaits_ring { None } else { self.ring }
    }

    pub(crate) fn nodes(&self) -> &[u32] {
        &self.nodes
    }

    pub(crate) fn has(&self, process: Address) -> bool {
        self.group.contains(&process)
    }

    pub(crate) fn processes(&self) -> impl Iterator<Item = Address> {
        self.group.iter().copied()
    }

    pub(crate) fn has_v0_1_0_process(&self) -> bool {
        self.processes().any(runs_v0_1_0)
    }

    /// Whether a process has announced since the last change that it is no member.
    pub(crate) fn is_joining(&self, process: Address) -> bool {
        matches!(self.announced.get(&process), Some(Announcement::Joining(_)))
    }

    /// Discards the announcement of a joining process that becomes a member.
    pub(crate) fn ready(&mut self, from: Address) {
        self.announced.remove(&from);
    }

    /// Records an announcement in the ring `ring`. Returns the outcome once every process has
    /// announced itself.
    pub(crate) fn announced(
        &mut self,
        from: Address,
        ring: u64,
        announcement: Announcement,
    ) -> Option<Outcome> {
        // An announcement for an earlier ring says nothing about the quorum of the current ring.
        if self.known_ring() != Some(ring) || !self.has(from) {
            return None;
        }
        self.announced.insert(from, announcement);
        let complete = self
            .group
            .iter()
            .all(|process| self.announced.contains_key(process));
        if complete { self.outcome(ring) } else { None }
    }

    fn outcome(&self, ring: u64) -> Option<Outcome> {
        let members = self.announced.iter().filter_map(|(from, said)| match said {
            Announcement::Member { epoch, head } => Some((*from, *epoch, *head)),
            Announcement::Joining(_) => None,
        });
        match winning_branch(members, ring) {
            Some(branch) => Some(Outcome::Winner(branch)),
            None => self.bootstrap(ring).map(Outcome::Bootstrap),
        }
    }

    fn bootstrap(&self, ring: u64) -> Option<Bootstrap> {
        let joining = self
            .announced
            .iter()
            .filter_map(|(from, announcement)| match announcement {
                Announcement::Joining(announcement) => Some((*from, announcement)),
                Announcement::Member { .. } => None,
            });
        let (initiator, first) = joining.clone().next()?;
        let mut bootstrap = Bootstrap {
            incarnation: Incarnation {
                ring,
                initiator,
                instance: first.instance,
            },
            members: self.group.iter().copied().collect(),
            unmarked: BTreeSet::new(),
            addresses: BTreeMap::new(),
        };
        for (from, announcement) in joining {
            if !is_marked(announcement.instance) {
                bootstrap.unmarked.insert(from);
            }
            for (node, ip) in &announcement.addresses {
                if node_bit(*node) != 0 {
                    bootstrap.addresses.entry(*node).or_insert(*ip);
                }
            }
        }
        Some(bootstrap)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn process(node: u32) -> Address {
        Address { node, pid: 1 }
    }

    fn with_group(nodes: u32) -> ViewChange {
        let mut view_change = ViewChange::default();
        let group: Vec<_> = (1..=nodes).map(process).collect();
        view_change.configuration(&group, false);
        view_change.set_ring(8, &[1, 2, 3]);
        view_change
    }

    /// A joining process of node `node` announces itself.
    fn join(view_change: &mut ViewChange, node: u32, ring: u64, instance: u64) -> Option<Outcome> {
        let addresses = vec![(9, [10, 0, 0, instance as u8].into())];
        let announcement = JoinAnnounce {
            instance,
            ring,
            addresses,
        };
        view_change.announced(process(node), ring, Announcement::Joining(announcement))
    }

    #[test]
    fn joining_processes_bootstrap_when_all_have_announced() {
        let mut view_change = with_group(2);
        assert!(join(&mut view_change, 2, 8, 7).is_none());
        assert!(
            join(&mut view_change, 3, 8, 7).is_none(),
            "not in the group"
        );
        assert!(join(&mut view_change, 1, 4, 5).is_none(), "an earlier ring");
        let Some(Outcome::Bootstrap(bootstrap)) = join(&mut view_change, 1, 8, 5) else {
            panic!("no bootstrap");
        };
        assert_eq!(
            bootstrap.incarnation,
            Incarnation {
                ring: 8,
                initiator: process(1),
                instance: 5
            }
        );
        assert_eq!(bootstrap.members, [process(1), process(2)]);
        let ip = std::net::IpAddr::from([10, 0, 0, 5]);
        assert_eq!(bootstrap.addresses[&9], ip, "the first one");
    }

    #[test]
    fn every_change_discards_announcements() {
        for change in [
            |view_change: &mut ViewChange| {
                view_change.configuration(&[process(1), process(2)], false)
            },
            |view_change: &mut ViewChange| view_change.set_ring(8, &[1, 2, 3]),
        ] {
            let mut view_change = with_group(2);
            assert!(join(&mut view_change, 2, 8, 7).is_none());
            change(&mut view_change);
            assert!(!view_change.has_announced(process(2)));
            assert!(join(&mut view_change, 1, 8, 5).is_none());
        }
    }

    #[test]
    fn announcement_before_new_ring_is_ignored() {
        let mut view_change = with_group(1);
        view_change.configuration(&[process(1)], true);
        assert!(join(&mut view_change, 1, 8, 5).is_none());
        view_change.set_ring(12, &[1]);
        assert!(join(&mut view_change, 1, 12, 5).is_some());
    }

    #[test]
    fn no_bootstrap_beside_a_member() {
        let mut view_change = with_group(2);
        assert!(join(&mut view_change, 2, 8, 7).is_none());
        view_change.ready(process(2));
        let outcome = join(&mut view_change, 1, 8, 5);
        assert!(outcome.is_none(), "there is a member");
    }

    #[test]
    fn branch_with_highest_epoch_wins() {
        // Node, epoch and head of each member; then the head that wins.
        let least = [(1, 5, 1), (2, 5, 2)];
        let most_nodes = [(1, 5, 1), (2, 5, 2), (3, 5, 2)];
        let highest_epoch = [(1, 5, 1), (2, 5, 1), (3, 6, 3)];
        for (members, winner) in [(&least[..], 1), (&most_nodes, 2), (&highest_epoch, 3)] {
            let joining = members.len() as u32 + 1;
            let mut view_change = with_group(joining);
            for &(node, epoch, head) in members {
                let head = process(head);
                let member = Announcement::Member { epoch, head };
                assert!(view_change.announced(process(node), 8, member).is_none());
            }
            let Some(Outcome::Winner(branch)) = join(&mut view_change, joining, 8, 99) else {
                panic!("no winner");
            };
            let head = process(winner);
            assert_eq!(branch, Branch { ring: 8, head });
        }
    }
}
