//! Invariants of locks, epochs and masters, checked after every event.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::net::IpAddr;

use quorate_ncs::{Address, Effect, Position, View, node_bit};

use crate::program::{Call, Verb};
use crate::world::World;

/// Counts events, to detect a run in which nothing happened.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub(crate) histories: u64,
    pub(crate) registrations: u64,
    pub(crate) callbacks: u64,
    pub(crate) losses: u64,
    pub(crate) grants: u64,
    pub(crate) withdrawals: u64,
    pub(crate) ghosts: u64,
    /// Locks granted while a holder that was cut off had not been informed yet.
    pub(crate) overlaps: u64,
}

impl Tally {
    pub(crate) fn add(&mut self, other: &Self) {
        self.histories += 1;
        self.registrations += other.registrations;
        self.callbacks += other.callbacks;
        self.losses += other.losses;
        self.grants += other.grants;
        self.withdrawals += other.withdrawals;
        self.ghosts += other.ghosts;
        self.overlaps += other.overlaps;
    }

    /// Whether as much has happened as this number of histories usually has.
    pub(crate) fn is_enough_for(&self, histories: u64) -> bool {
        let common = [self.registrations, self.callbacks, self.losses, self.grants];
        let rare = [self.withdrawals, self.ghosts];
        common.iter().all(|count| *count > histories / 2)
            && rare.iter().all(|count| *count > histories / 20)
    }
}

type Agreed = (u32, u32, u32);

/// The callbacks of members at each position of the group's history.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    views: BTreeMap<Position, Agreed>,
    /// Epochs by ring and group.
    epochs: BTreeMap<(u64, Group), u32>,
}

/// The ring, initiator and instance of a bootstrap.
type Group = (u64, Address, u64);

impl Ledger {
    /// The epoch never goes back, whichever groups are in the rings.
    fn check_epoch(&mut self, place: Position, epoch: u32) {
        let group = (place.bootstrap, place.initiator, place.instance);
        let known = *self.epochs.entry((place.ring, group)).or_insert(epoch);
        assert_eq!(known, epoch);
        for ((ring, _), received) in &self.epochs {
            let (ring, received) = (*ring, *received);
            let in_order = match ring.cmp(&place.ring) {
                Ordering::Less => received <= epoch,
                Ordering::Equal => true,
                Ordering::Greater => epoch <= received,
            };
            assert!(in_order, "{epoch} at {place:?}, {received} in ring {ring}");
        }
    }
}

impl World {
    pub(crate) fn check(&mut self) {
        self.check_holders();
    }

    /// Two members in the same ring never hold the same key. A holder in an earlier ring may not have been informed
    /// of its loss yet.
    pub(crate) fn check_holders(&mut self) {
        let mut holders: BTreeMap<u8, Vec<(usize, u32)>> = BTreeMap::new();
        for (p, program) in self.programs.iter().enumerate() {
            for (id, handle) in &program.handles {
                for key in &handle.holds {
                    holders.entry(*key).or_default().push((p, *id));
                }
            }
        }
        for (key, holders) in holders.into_iter().filter(|(_, holders)| holders.len() > 1) {
            for (nth, (p, handle)) in holders.iter().enumerate() {
                for (q, other) in &holders[..nth] {
                    let (here, there) = (self.programs[*p].ring(), self.programs[*q].ring());
                    assert_ne!(here, there, "{handle} and {other} hold {key} in one ring");
                    self.tally.overlaps += 1;
                }
            }
        }
    }

    /// No earlier request still waits for the granted lock.
    pub(crate) fn check_turn(&self, p: usize, call: Call, request: u64) {
        let (_, place) = self.cluster.ordered[&request];
        let here = self.programs[p].position;
        let last = here.map_or(0, |position| position.ring);
        let steps = &self.cluster.nodes[&self.programs[p].address.node].steps;
        if let Some(step) = steps.iter().find(|step| step.ring == last) {
            self.check_quorum(step.nodes);
        }
        let programs = self.programs.iter();
        for other in programs.filter(|other| other.position == here && other.cpg.is_empty()) {
            for (request, waiting) in &other.calls {
                // Requests ordered in a later ring are irrelevant.
                let known = self.cluster.ordered.get(request);
                let earlier = known.is_some_and(|(ring, at)| *at < place && *ring <= last);
                let same = waiting.verb == Verb::Lock && waiting.key == call.key;
                assert!(!(earlier && same), "{request} was passed over: {waiting:?}");
            }
        }
    }

    /// Each callback follows from the handle's last one, and members at the same position agree.
    pub(crate) fn check_callbacks(&mut self, p: usize, effects: &[Effect]) {
        for effect in effects {
            let Effect::Callback { handle, view } = *effect else {
                continue;
            };
            self.tally.callbacks += 1;
            let before = self.programs[p]
                .handles
                .entry(handle)
                .or_default()
                .view
                .replace(view);
            assert_ne!(
                before.map(|it| it.members),
                Some(0),
                "callback after the end"
            );
            if view.members != 0 {
                self.check_quorum(view.members);
                self.check_succession(before, view);
            }
        }
        let Some(position) = self.programs[p].position else {
            return;
        };
        for view in self.programs[p]
            .handles
            .values()
            .filter_map(|handle| handle.view)
        {
            let agreed = (view.epoch, view.members, view.master);
            let known = *self.ledger.views.entry(position).or_insert(agreed);
            assert_eq!(known, agreed, "members at {position:?} do not agree");
            self.ledger.check_epoch(position, view.epoch);
            if position.ring == position.bootstrap {
                let master = highest_address(&self.ips, view.members);
                assert_eq!(view.master, master, "the first master of a group");
            }
        }
    }

    fn check_succession(&self, before: Option<View>, view: View) {
        assert_eq!((view.master & view.members).count_ones(), 1);
        let Some(before) = before else {
            return assert_eq!(view.failed, 0, "a first callback");
        };
        assert!(view.epoch > before.epoch, "{view:?} after {before:?}");
        // Only a node that has announced its leaving may be missing from the failed nodes.
        let unexcused = !view.failed & !self.announced;
        assert_eq!(
            before.members & !view.members & unexcused,
            0,
            "{view:?} after {before:?}"
        );
        if before.master & unexcused != 0 {
            assert_eq!(view.master, before.master, "the master has not left");
        }
    }

    /// No callback and no lock belongs to a ring without quorum.
    fn check_quorum(&self, nodes: u32) {
        let quorate = nodes.count_ones() as usize * 2 > self.cluster.nodes.len();
        assert!(
            quorate,
            "acted in the ring of {nodes:b}, which has no quorum"
        );
    }
}

/// The bit of the node with the highest address.
fn highest_address(ips: &BTreeMap<u32, IpAddr>, nodes: u32) -> u32 {
    let candidates = ips.iter().filter(|(node, _)| nodes & node_bit(**node) != 0);
    let highest = candidates.max_by_key(|(_, ip)| **ip);
    highest.map_or(0, |(node, _)| node_bit(*node))
}
