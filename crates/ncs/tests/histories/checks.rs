//! Invariants of locks, epochs and masters, checked after every event.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::net::IpAddr;

use quorate_ncs::{Address, Effect, Position, View, node_bit};

use crate::cluster::RingStep;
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
    /// Locks granted while a holder that was cut off had not been informed yet.
    pub(crate) overlaps: u64,
    /// Callbacks whose epoch counts nodes although the ring's number has skipped a ring.
    pub(crate) counted_skips: u64,
}

impl Tally {
    pub(crate) fn add(&mut self, other: &Self) {
        self.histories += 1;
        self.registrations += other.registrations;
        self.callbacks += other.callbacks;
        self.losses += other.losses;
        self.grants += other.grants;
        self.withdrawals += other.withdrawals;
        self.overlaps += other.overlaps;
        self.counted_skips += other.counted_skips;
    }

    /// Whether as much has happened as this number of histories usually has.
    pub(crate) fn is_enough_for(&self, histories: u64) -> bool {
        let common = [self.registrations, self.callbacks, self.losses, self.grants];
        common.iter().all(|count| *count > histories / 2)
            && self.withdrawals > histories / 20
            && self.counted_skips > histories / 50
    }
}

type Agreed = (u32, u32, u32);

/// The callbacks of members at each position of the group's history.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    views: BTreeMap<Position, Agreed>,
    failed: BTreeMap<Position, u32>,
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
            self.check_quorum(step);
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

    /// There is a callback for every new ring with other nodes or after a skipped ring, in order, and no other.
    pub(crate) fn check_callbacks(&mut self, p: usize, effects: &[Effect]) {
        let program = &self.programs[p];
        let position = program
            .machine
            .as_ref()
            .and_then(|machine| machine.position());
        let last = position.map_or(u64::MAX, |position| position.ring);
        let steps = self.cluster.nodes[&program.address.node].steps.iter();
        let steps: Vec<_> = steps.filter(|step| step.ring <= last).cloned().collect();
        let mut received: BTreeMap<u32, Vec<View>> = BTreeMap::new();
        for effect in effects {
            if let Effect::Callback { handle, view } = effect {
                received.entry(*handle).or_default().push(*view);
            }
        }
        let position = program
            .machine
            .as_ref()
            .and_then(|machine| machine.position());
        for (id, mut views) in received {
            self.tally.callbacks += views.len() as u64;
            if views.last().is_some_and(|view| view.members == 0) {
                views.pop();
            }
            let known = self.programs[p].handles.get(&id);
            let start = known.and_then(|handle| Some((handle.ring, handle.view?)));
            assert_ne!(
                start.map(|(_, view)| view.members),
                Some(0),
                "callback after the end"
            );
            let end = match start {
                Some((ring, view)) => self.walk(&steps, ring, view, &views, p),
                None if views.is_empty() => None,
                None => self.first_walk(&steps, &views, p),
            };
            let Some((ring, view)) = end else {
                panic!("{id} at {start:?} received {views:?}, but the rings were {steps:?}");
            };
            self.programs[p].handles.entry(id).or_default().ring = ring;
            self.programs[p].handles.entry(id).or_default().view = Some(view);
        }
        if let Some(position) = position {
            for (id, handle) in &self.programs[p].handles {
                let Some(view) = handle.view else { continue };
                let quiet = steps
                    .iter()
                    .filter(|step| step.ring > handle.ring && step.ring <= position.ring);
                let changes = quiet.filter(|step| {
                    step.nodes != view.members || step.bounced != 0 || step.skips_ring
                });
                assert_eq!(changes.count(), 0, "{id} was not notified of a change");
                let agreed = (view.epoch, view.members, view.master);
                let place = position;
                let known = *self.ledger.views.entry(place).or_insert(agreed);
                assert_eq!(known, agreed, "members at {place:?} do not agree");
                self.ledger.check_epoch(place, view.epoch);
                if position.ring == position.bootstrap {
                    let master = highest_address(&self.ips, view.members);
                    assert_eq!(view.master, master, "the first master of a group");
                }
            }
        }
    }

    /// A handle's first callback shows some ring and no failure.
    fn first_walk(&mut self, steps: &[RingStep], views: &[View], p: usize) -> Option<(u64, View)> {
        let (first, rest) = views.split_first()?;
        let candidates = steps
            .iter()
            .rev()
            .filter(|step| step.nodes == first.members);
        let end = candidates.map(|step| step.ring).collect::<Vec<_>>();
        assert_eq!(first.failed, 0);
        assert_eq!(first.master.count_ones(), 1);
        end.into_iter()
            .find_map(|ring| self.walk(steps, ring, *first, rest, p))
    }

    /// No callback and no lock belongs to a ring without quorum.
    fn check_quorum(&self, step: &RingStep) {
        let quorate = step.nodes.count_ones() as usize * 2 > self.cluster.nodes.len();
        assert!(quorate, "acted upon {step:?}, which has no quorum");
    }

    /// Whether the epoch may jump, or may count, in a ring whose number skips one.
    fn allows(&self, step: &RingStep, before: u32, jumps: bool) -> bool {
        let stayed = before & step.nodes & !step.arrived;
        match jumps {
            // The votes may still be on their way to a new group.
            true => self.has_legacy || stayed != before || stayed == step.nodes,
            false => stayed.count_ones() as usize * 2 > self.cluster.nodes.len(),
        }
    }

    /// Derives the expected callbacks from the rings. `None` if `received` differs.
    fn walk(
        &mut self,
        steps: &[RingStep],
        mut ring: u64,
        mut view: View,
        received: &[View],
        p: usize,
    ) -> Option<(u64, View)> {
        let mut received = received.iter().peekable();
        for step in steps
            .iter()
            .filter(|step| step.ring > ring)
            .collect::<Vec<_>>()
        {
            let Some(next) = received.peek() else { break };
            let missed_ring = step.skips_ring && next.epoch == step.ring as u32 * 16;
            let mut bounced = step.bounced;
            if step.skips_ring {
                if !self.allows(step, view.members, missed_ring) {
                    return None;
                }
                bounced |= if missed_ring { 0 } else { step.arrived };
                self.tally.counted_skips += u64::from(!missed_ring);
            }
            let left = view.members & (!step.nodes | bounced);
            let joined = step.nodes & !(view.members & !left);
            let stayed = view.members & !left;
            ring = step.ring;
            if left | joined == 0 && !missed_ring {
                continue;
            }
            let epoch = if missed_ring {
                step.ring as u32 * 16
            } else {
                view.epoch + left.count_ones() + joined.count_ones()
            };
            let master = if view.master & stayed != 0 {
                view.master
            } else {
                highest_address(&self.ips, if stayed == 0 { step.nodes } else { stayed })
            };
            // A node may fail before its announcement reaches the group.
            let failed = next.failed;
            let unexcused = left & !failed & !self.announced;
            let expected = View {
                epoch,
                members: step.nodes,
                failed,
                master,
            };
            if **next != expected || failed & !left != 0 || unexcused != 0 {
                return None;
            }
            if let Some(position) = self.programs[p].position {
                let place = Position {
                    ring: step.ring,
                    ..position
                };
                let known = *self.ledger.failed.entry(place).or_insert(failed);
                assert_eq!(
                    known, failed,
                    "members at {place:?} do not agree on failures"
                );
            }
            self.check_quorum(step);
            view = expected;
            received.next();
        }
        received.next().is_none().then_some((ring, view))
    }
}

/// The bit of the node with the highest address.
fn highest_address(ips: &BTreeMap<u32, IpAddr>, nodes: u32) -> u32 {
    let candidates = ips.iter().filter(|(node, _)| nodes & node_bit(**node) != 0);
    let highest = candidates.max_by_key(|(_, ip)| **ip);
    highest.map_or(0, |(node, _)| node_bit(*node))
}
