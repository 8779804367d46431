//! The promises of `docs/novell-sdk.md` and `docs/novell-reference.md`.
//!
//! The judge knows what the programs have observed, and which rings each node has really been in. It looks at no ring
//! number, join count or message.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_ncs::{Address, View, node_bit};

use crate::corosync::{Corosync, Stage, Stay, ids};
use crate::program::{Observation, Program, ip_of};
use crate::world::Setup;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Guarantee {
    /// A dropped node is evicted.
    Eviction,
    /// A holder whose lock another program has got has a lower epoch, and is evicted.
    OneHolder,
    /// A majority is not evicted.
    Majority,
    /// Callbacks report and count every join and leave, and nothing else.
    Callbacks,
    /// An epoch has one meaning, and never goes back.
    Epoch,
    /// A stopped program delays only its own locks, and registrations.
    Progress,
    Master,
    /// The programs in one ring agree, whatever the votes are.
    OneSide,
}

pub(crate) type Violation = (Guarantee, &'static str);

/// What a registered program has observed since it was last found up to date.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Record {
    /// The ring in which it was up to date, and its view there.
    ring: usize,
    view: View,
    callbacks: Vec<View>,
    /// The epoch that it has read after getting the lock.
    token: Option<u32>,
    is_superseded: bool,
}

impl Record {
    fn last_view(&self) -> View {
        *self.callbacks.last().unwrap_or(&self.view)
    }
}

/// What has really happened to a node since one of its rings.
#[derive(Debug, Default)]
struct Past {
    /// The nodes that left and joined, for each reported ring with a change.
    changes: Vec<(u32, u32)>,
    /// All joins and leaves, also in unreported rings, up to the ring that has dropped the node.
    most_changes: u32,
    is_dropped: bool,
    is_majority: bool,
    /// The exception on the page of guarantees: several rings, and a return that corosync may not have reported.
    is_ambiguous: bool,
}

impl Past {
    fn since(first: usize, node: u32, corosync: &Corosync, has_node_lists: bool) -> Self {
        let rings = &corosync.rings;
        let drops =
            |ring: &usize| rings[*ring].has_ruled && rings[*ring].nodes & node_bit(node) == 0;
        let dropped_by = (first..rings.len()).find(drops);
        let mut past = Self {
            is_dropped: dropped_by.is_some(),
            is_majority: true,
            ..Self::default()
        };
        let stays: Vec<&Stay> = corosync
            .daemon(node)
            .stays
            .iter()
            .filter(|it| it.ring > first)
            .collect();
        // The nodes of the last ring and of the last reported ring, and the nodes that have stayed with this node since.
        let [
            mut last,
            mut reported,
            mut since_report,
            mut since_result,
            mut always,
        ] = [rings[first].nodes; 5];
        let mut has_unlisted_join = false;
        for stay in &stays {
            let nodes = rings[stay.ring].nodes;
            let joined = nodes & !stay.together;
            if dropped_by.is_none_or(|ring| stay.ring < ring) {
                past.most_changes += (last & !stay.together).count_ones() + joined.count_ones();
            }
            has_unlisted_join |= joined != 0 && (stay.stage < Stage::Listed || !has_node_lists);
            last = nodes;
            for stayed in [&mut since_report, &mut since_result, &mut always] {
                *stayed &= stay.together;
            }
            past.is_majority &= corosync.has_most_votes(since_result);
            if stay.stage == Stage::Complete {
                since_result = nodes;
            }
            if stay.stage != Stage::Unreported {
                past.changes
                    .push((reported & !since_report, nodes & !since_report));
                reported = nodes;
                since_report = nodes;
            }
        }
        past.is_ambiguous = has_unlisted_join && past.changes.len() > 1;
        past.is_majority &= !past.is_ambiguous || corosync.has_most_votes(always);
        past.changes.retain(|change| *change != (0, 0));
        past
    }
}

/// Whether a node of a ring has listed a dead process in that ring. `programs` run in the ring.
fn has_had_ghost(ring: usize, programs: &[(Address, &Program)], corosync: &Corosync) -> bool {
    let ring = &corosync.rings[ring];
    let mut listed = ids(ring.nodes).flat_map(|node| &corosync.daemon(node).group);
    let runs = |process: &Address| programs.iter().any(|(address, _)| address == process);
    !ring.listed_dead.is_empty() || !listed.all(runs)
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Judge {
    setup: Setup,
    records: BTreeMap<Address, Record>,
    /// The members and master of each epoch that any program has seen.
    meanings: BTreeMap<u32, (u32, u32)>,
    pub(crate) violation: Option<Violation>,
}

impl Judge {
    pub(crate) fn new(setup: Setup) -> Self {
        Self {
            setup,
            records: BTreeMap::new(),
            meanings: BTreeMap::new(),
            violation: None,
        }
    }

    fn require(&mut self, holds: bool, guarantee: Guarantee, otherwise: &'static str) {
        if !holds {
            self.violation.get_or_insert((guarantee, otherwise));
        }
    }

    fn past(&self, program: Address, corosync: &Corosync) -> Past {
        Past::since(
            self.records[&program].ring,
            program.node,
            corosync,
            self.setup.has_node_lists,
        )
    }

    fn record(&mut self, program: Address) -> &mut Record {
        self.records
            .get_mut(&program)
            .expect("the program is registered")
    }

    pub(crate) fn is_holder(&self, program: Address) -> bool {
        self.records
            .get(&program)
            .is_some_and(|record| record.token.is_some())
    }

    pub(crate) fn unlock(&mut self, program: Address) {
        self.record(program).token = None;
    }

    pub(crate) fn forget(&mut self, program: Address) {
        self.records.remove(&program);
    }

    pub(crate) fn observe(
        &mut self,
        program: Address,
        observation: Observation,
        corosync: &Corosync,
    ) {
        match observation {
            Observation::Locked(epoch) => self.locked(program, epoch),
            Observation::Callback(View { members: 0, .. }, _) => {
                let is_majority = self.past(program, corosync).is_majority;
                self.require(!is_majority, Guarantee::Majority, "a majority is evicted");
                self.forget(program);
            }
            Observation::Callback(view, ring) => self.called_back(program, view, ring, corosync),
        }
    }

    fn locked(&mut self, program: Address, epoch: u32) {
        let is_shared = self
            .records
            .values()
            .any(|other| other.token == Some(epoch));
        self.require(
            !is_shared,
            Guarantee::OneHolder,
            "two holders have the same epoch",
        );
        self.record(program).token = Some(epoch);
        let latest = self
            .records
            .values()
            .filter_map(|record| record.token)
            .max();
        for record in self.records.values_mut() {
            record.is_superseded |= record.token.is_some() && record.token < latest;
        }
    }

    fn called_back(&mut self, program: Address, view: View, ring: usize, corosync: &Corosync) {
        let meaning = (view.members, view.master);
        let is_same = *self.meanings.entry(view.epoch).or_insert(meaning) == meaning;
        self.require(is_same, Guarantee::Epoch, "an epoch has two meanings");
        let Some(record) = self.records.get_mut(&program) else {
            let record = Record {
                ring,
                view,
                callbacks: Vec::new(),
                token: None,
                is_superseded: false,
            };
            self.records.insert(program, record);
            return;
        };
        let has_risen = view.epoch > record.last_view().epoch;
        let rise = view.epoch.wrapping_sub(record.view.epoch);
        record.callbacks.push(view);
        self.require(
            has_risen,
            Guarantee::Callbacks,
            "a callback has no later epoch",
        );
        let past = self.past(program, corosync);
        let broken = if past.is_dropped {
            Guarantee::Eviction
        } else {
            Guarantee::Callbacks
        };
        self.require(
            rise <= past.most_changes,
            broken,
            "the epoch counts more changes than the node has seen as a member",
        );
    }

    /// Checks the rings in which nothing more will happen by itself.
    pub(crate) fn inspect_idle_rings(
        &mut self,
        programs: &BTreeMap<Address, Arc<Program>>,
        corosync: &Corosync,
    ) {
        let mut rings: BTreeMap<usize, Vec<(Address, &Program)>> = BTreeMap::new();
        for (address, program) in programs {
            if let Some(ring) = corosync.idle_ring(address.node) {
                rings.entry(ring).or_default().push((*address, program));
            }
        }
        for (ring, programs) in rings {
            self.inspect_ring(ring, &programs, corosync);
        }
    }

    fn inspect_ring(&mut self, ring: usize, programs: &[(Address, &Program)], corosync: &Corosync) {
        let has_stopped = programs.iter().any(|(_, program)| program.is_stopped);
        let has_ghost = has_had_ghost(ring, programs, corosync);
        let can_answer = |(address, program): &(Address, &Program)| {
            self.records.contains_key(address) && !program.has_timer()
        };
        // A ghost delays only the start of a new group, and a side that waits for other sides.
        let may_wait = has_stopped || (has_ghost && !programs.iter().any(can_answer));
        let mut members = Vec::new();
        // The others cannot get on while one program has yet to hear from Pacemaker.
        let is_asking = programs.iter().any(|(_, program)| program.is_asking());
        let mut may_stopped_hold = false;
        for &(address, program) in programs {
            if !self.records.contains_key(&address) {
                self.require(
                    may_wait || is_asking,
                    Guarantee::Progress,
                    "a registration hangs",
                );
                continue;
            }
            let past = self.past(address, corosync);
            if program.is_stopped {
                may_stopped_hold |= !past.is_dropped;
            } else if program.awaits_fencing() {
                let is_superseded = self.records[&address].is_superseded;
                self.require(
                    !past.is_dropped,
                    Guarantee::Eviction,
                    "a dropped node awaits fencing",
                );
                self.require(
                    !is_superseded,
                    Guarantee::OneHolder,
                    "a former holder awaits fencing",
                );
            } else if program.is_asking() {
                may_stopped_hold = true;
            } else if program.has_timer() {
                self.require(
                    (has_stopped || has_ghost) && !past.is_majority,
                    Guarantee::Progress,
                    "a program waits for a timeout",
                );
            } else {
                self.inspect_member(address, ring, &past, corosync);
                members.push(self.records[&address].clone());
            }
        }
        let holders = members
            .iter()
            .filter(|member| member.token.is_some())
            .count();
        let is_served = members.is_empty() || holders > 0 || may_stopped_hold;
        self.require(
            is_served,
            Guarantee::Progress,
            "programs wait for a free lock",
        );
        let agree = members.windows(2).all(|pair| pair[0].view == pair[1].view);
        self.require(
            agree && holders <= 1,
            Guarantee::OneSide,
            "two sides have continued",
        );
    }

    /// Checks a registered program that has had time for everything, and makes that its new starting point.
    fn inspect_member(&mut self, program: Address, ring: usize, past: &Past, corosync: &Corosync) {
        let record = self.records[&program].clone();
        let view = record.last_view();
        let is_member = !past.is_dropped && corosync.may_count(ring);
        self.require(
            is_member,
            Guarantee::Eviction,
            "a dropped node is still registered",
        );
        self.require(
            !record.is_superseded,
            Guarantee::OneHolder,
            "a holder has lost its lock unnoticed",
        );
        self.require(
            view.members == corosync.rings[ring].nodes,
            Guarantee::Progress,
            "the members are out of date",
        );
        let is_latest = self.meanings.keys().all(|epoch| *epoch <= view.epoch);
        self.require(is_latest, Guarantee::Epoch, "the epoch has gone back");

        let count = |(left, joined): &(u32, u32)| left.count_ones() + joined.count_ones();
        let is_counted =
            view.epoch >= record.view.epoch + past.changes.iter().map(count).sum::<u32>();
        self.require(
            is_counted,
            Guarantee::Callbacks,
            "a join or leave is not counted",
        );
        let failed = record
            .callbacks
            .iter()
            .fold(0, |all, view| all | view.failed);
        let is_named = past.changes.iter().all(|(left, _)| left & !failed == 0);
        self.require(is_named, Guarantee::Callbacks, "a failed node is not named");
        if past.is_majority && !past.is_ambiguous {
            self.compare_callbacks(&record, &past.changes);
        }

        let record = self.record(program);
        record.ring = ring;
        record.view = View { failed: 0, ..view };
        record.callbacks.clear();
    }

    fn compare_callbacks(&mut self, record: &Record, changes: &[(u32, u32)]) {
        let is_one_each = record.callbacks.len() == changes.len();
        self.require(
            is_one_each,
            Guarantee::Callbacks,
            "there is not one callback for each change",
        );
        let mut before = record.view;
        for (&view, &(left, joined)) in record.callbacks.iter().zip(changes) {
            let stayed = before.members & !left;
            let expected = View {
                epoch: before.epoch + left.count_ones() + joined.count_ones(),
                members: stayed | joined,
                failed: left,
                master: view.master,
            };
            self.require(
                view == expected,
                Guarantee::Callbacks,
                "a callback does not describe its change",
            );
            let rank = |node: &u32| (node_bit(*node) == before.master, ip_of(*node));
            let master = ids(stayed).max_by_key(rank).map(node_bit);
            self.require(
                Some(view.master) == master,
                Guarantee::Master,
                "the wrong node is the master",
            );
            before = view;
        }
    }
}
