//! The state of a whole cluster, and the events that change it.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;

use quorate_ncs::{Address, Input, Record, Standing, node_bit, process_number};

use crate::corosync::{Corosync, Item, Notice, Voting, ids};
use crate::guarantees::{Guarantee, Judge, Violation};
use crate::pacemaker::Pacemaker;
use crate::program::{Defect, Observation, Program};

/// A cluster, and the bound of its histories.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Setup {
    pub(crate) nodes: u32,
    pub(crate) programs_per_node: u32,
    pub(crate) voting: Voting,
    /// False for corosync before 3.1.
    pub(crate) has_node_lists: bool,
    pub(crate) defect: Option<Defect>,
    /// Whether corosync can keep a dead process in the group.
    pub(crate) has_ghosts: bool,
    /// How many more rings may form.
    pub(crate) rings: u8,
    /// How many more [`Action`]s may happen.
    pub(crate) actions: u8,
    /// Whether each action starts a program.
    pub(crate) only_starts: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Event {
    /// The nodes with these bits form a ring.
    Ring(u32),
    /// This node forms a ring of its own, and first receives its last messages.
    RingAfterGap(u32),
    /// A node's next step reaches the nodes with these bits.
    Step {
        node: u32,
        audience: u32,
    },
    Action(Action),
    Continue {
        program: Address,
        cpg_first: bool,
    },
    /// The program's wait for other sides ends, however short it was.
    Timeout(Address),
    /// The program learns its node's standing.
    Answer(Address, Standing),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Start(Address),
    Kill(Address),
    /// Kills a program whose node has just listed it for a new ring.
    KillListed(Address),
    Stop(Address),
    HandOver(Address),
    Reboot(u32),
    /// The other node reboots this one, and records it as down.
    Fence(u32),
    /// Pacemaker stops cleanly on a node, starts there behind a split, or runs on both nodes again.
    Pacemaker(Pacemaker),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct World {
    setup: Setup,
    corosync: Corosync,
    pacemaker: Pacemaker,
    programs: BTreeMap<Address, Arc<Program>>,
    judge: Judge,
}

impl World {
    /// A whole cluster at rest, for each set of nodes with a program. The first program holds the lock, the others wait.
    pub(crate) fn beginnings(setup: Setup) -> Vec<Self> {
        let mut empty = Self {
            setup,
            corosync: Corosync::new(setup.nodes, setup.voting),
            pacemaker: Pacemaker::default(),
            programs: BTreeMap::new(),
            judge: Judge::new(setup),
        };
        let all = empty.corosync.all_nodes();
        empty.corosync.form_ring(all);
        empty.settle();
        let with_programs = |nodes| {
            let mut world = empty.clone();
            for program in ids(nodes).flat_map(|node| empty.addresses_on(node)) {
                world.act(Action::Start(program));
                world.settle();
            }
            world
        };
        let mut worlds: Vec<_> = (0..=all).map(with_programs).collect();
        if setup.has_ghosts {
            let haunted: Vec<_> = worlds[1..].iter().map(Self::with_ghosts).collect();
            worlds.extend(haunted);
        }
        if setup.voting == Voting::TwoNode {
            let pacemaker = Pacemaker::Stopped(1);
            let halved = worlds
                .clone()
                .into_iter()
                .map(|world| Self { pacemaker, ..world });
            worlds.extend(halved);
        }
        worlds
    }

    /// This cluster after a new ring, in which all programs have ended and the first program of each
    /// node has become a ghost on the other nodes.
    fn with_ghosts(&self) -> Self {
        let mut world = self.clone();
        world.corosync.form_ring(self.corosync.all_nodes());
        for &program in self.programs.keys() {
            if self.addresses_on(program.node).next() == Some(program) {
                world.act(Action::KillListed(program));
            } else {
                world.act(Action::Kill(program));
            }
        }
        world.settle();
        world
    }

    /// Lets the daemons deliver everything.
    pub(crate) fn settle(&mut self) {
        loop {
            let [.., progress] = self.possible_events();
            let Some(event) = progress.first() else { break };
            self.apply(*event);
        }
    }

    fn addresses_on(&self, node: u32) -> impl Iterator<Item = Address> {
        (1..=self.setup.programs_per_node).map(move |pid| Address {
            node,
            pid: process_number(pid),
        })
    }

    pub(crate) fn nodes_with_program(&self) -> Vec<u32> {
        self.programs.keys().map(|program| program.node).collect()
    }

    pub(crate) fn violation(&self) -> Option<Violation> {
        self.judge.violation
    }

    pub(crate) fn keeps(&self, guarantee: Guarantee) -> bool {
        self.violation()
            .is_none_or(|(broken, _)| broken != guarantee)
    }

    /// The possible new rings, partial deliveries, actions with the events that end them, and steps of ordinary progress.
    pub(crate) fn possible_events(&self) -> [Vec<Event>; 4] {
        if self.violation().is_some() {
            return Default::default();
        }
        let [mut rings, mut cuts, mut actions, mut progress]: [Vec<Event>; 4] = Default::default();
        let all = self.corosync.all_nodes();
        if self.setup.rings > 0 {
            rings.extend((1..=all).map(Event::Ring));
            let with_gap = ids(all).filter(|node| self.corosync.has_gap(*node));
            rings.extend(with_gap.map(Event::RingAfterGap));
        }
        for node in ids(all) {
            for audience in self.corosync.audiences(node) {
                if !self.corosync.is_cut(node, audience) {
                    progress.push(Event::Step { node, audience });
                } else if self.setup.rings > 0 {
                    // Without a further ring, nobody would meet the nodes that are cut off again.
                    cuts.push(Event::Step { node, audience });
                }
            }
            if self.setup.actions > 0 {
                actions.extend(self.possible_actions(node).into_iter().map(Event::Action));
            }
        }
        for (&program, state) in &self.programs {
            if state.is_stopped {
                actions
                    .extend([false, true].map(|cpg_first| Event::Continue { program, cpg_first }));
            } else if state.has_timer() {
                actions.push(Event::Timeout(program));
            } else if state.is_asking() {
                let standing = self.standing(program.node);
                if standing != Standing::Undecided || !state.awaits_fencing() {
                    progress.push(Event::Answer(program, standing));
                }
                // A program without root cannot ask.
                if standing != Standing::Out && !state.awaits_fencing() {
                    actions.push(Event::Answer(program, Standing::Out));
                }
            }
        }
        [rings, cuts, actions, progress]
    }

    fn standing(&self, node: u32) -> Standing {
        let has_watched = self.pacemaker.is_watched(node);
        match (self.pacemaker.record(node), self.setup.defect) {
            (Record::Stranger, Some(Defect::TrustsRecord)) => Standing::Confirmed,
            (record, Some(Defect::IgnoresGap)) => record.standing(true),
            (record, _) => record.standing(has_watched),
        }
    }

    fn possible_actions(&self, node: u32) -> Vec<Action> {
        let mut actions = vec![Action::Reboot(node)];
        let daemon = self.corosync.daemon(node);
        let ring = self.corosync.complete_ring(node);
        let is_quorate = ring.is_some_and(|ring| self.corosync.rings[ring].had_quorum);
        if self.setup.voting == Voting::TwoNode && is_quorate {
            let is_alone =
                ring.is_some_and(|ring| self.corosync.rings[ring].nodes == node_bit(node));
            let is_whole = !is_alone && self.corosync.idle_ring(node).is_some();
            let mut programs = self.programs.iter().filter(|(it, _)| it.node == node);
            let is_unwatched = is_alone && programs.all(|(_, it)| it.is_stopped);
            actions.extend(match self.pacemaker {
                Pacemaker::Joined if is_alone => Some(Action::Fence(3 - node)),
                Pacemaker::Joined if is_whole => Some(Action::Pacemaker(Pacemaker::Stopped(node))),
                Pacemaker::Stopped(own) if own == node && is_unwatched => {
                    Some(Action::Pacemaker(Pacemaker::Restarted(node)))
                }
                apart if is_whole && apart.outsider() == Some(node) => {
                    Some(Action::Pacemaker(Pacemaker::Joined))
                }
                _ => None,
            });
        }
        for address in self.addresses_on(node) {
            let Some(program) = self.programs.get(&address) else {
                // A program gets the address of an earlier one, as after the restart of a container.
                let is_taken = daemon.group.contains(&address)
                    || daemon.outbox.contains(&Item::Leave(address));
                if is_quorate && !is_taken {
                    actions.push(Action::Start(address));
                }
                continue;
            };
            actions.push(Action::Kill(address));
            if self.setup.has_ghosts && self.corosync.ring_that_may_list(address).is_some() {
                actions.push(Action::KillListed(address));
            }
            if !program.is_stopped {
                actions.push(Action::Stop(address));
                if self.judge.is_holder(address) {
                    actions.push(Action::HandOver(address));
                }
            }
        }
        actions.retain(|action| !self.setup.only_starts || matches!(action, Action::Start(_)));
        actions
    }

    /// Applies an event, lets the running programs react, and returns what they have observed.
    pub(crate) fn apply(&mut self, event: Event) -> Vec<(Address, Observation)> {
        match event {
            Event::Ring(nodes) => {
                self.setup.rings -= 1;
                self.corosync.form_ring(nodes);
                if let (Pacemaker::Fenced(node), 0b11) = (self.pacemaker, nodes) {
                    self.pacemaker = Pacemaker::Returned(node);
                }
            }
            Event::RingAfterGap(node) => {
                self.setup.rings -= 1;
                self.corosync.form_ring_after_gap(node);
            }
            Event::Step { node, audience } => self.corosync.step(node, audience),
            Event::Action(action) => {
                self.setup.actions -= 1;
                self.act(action);
            }
            Event::Continue { program, cpg_first } => {
                self.with(program, |it, _| it.resume(cpg_first))
            }
            Event::Timeout(program) => {
                self.with(program, |it, corosync| it.feed(Input::Silence, corosync))
            }
            Event::Answer(program, standing) => {
                self.with(program, |it, corosync| it.answer(standing, corosync))
            }
        }
        let observed = self.run_programs();
        for (address, observation) in &observed {
            if let Observation::Callback(view, ring) = *observation {
                let ring = &mut self.corosync.rings[ring];
                ring.has_ruled |= ring.had_quorum && ring.nodes == view.members;
            }
            self.judge.observe(*address, *observation, &self.corosync);
        }
        let ended = self.programs.iter().filter(|(_, it)| it.has_ended());
        for address in ended.map(|(address, _)| *address).collect::<Vec<_>>() {
            self.act(Action::Kill(address));
        }
        self.judge
            .inspect_idle_rings(&self.programs, &self.corosync);
        observed
    }

    fn with(&mut self, address: Address, act: impl FnOnce(&mut Program, &mut Corosync)) {
        let program = self.programs.get_mut(&address).expect("the program runs");
        act(Arc::make_mut(program), &mut self.corosync);
    }

    fn act(&mut self, action: Action) {
        match action {
            Action::Start(address) => {
                let ring = self
                    .corosync
                    .complete_ring(address.node)
                    .expect("the node has quorum");
                let instance = self.setup.actions.into();
                let mut program = Program::start(address, instance, ring, &mut self.corosync);
                program.defect = self.setup.defect;
                self.programs.insert(address, Arc::new(program));
            }
            Action::Kill(address) => {
                self.programs.remove(&address);
                self.judge.forget(address);
                self.corosync.disconnect(address, self.setup.has_ghosts);
            }
            Action::KillListed(address) => {
                let ring = self.corosync.ring_that_may_list(address);
                let ring = ring.expect("the node synchronizes");
                self.corosync.rings[ring].listed_dead.insert(address);
                self.act(Action::Kill(address));
            }
            Action::Stop(address) => self.with(address, |program, _| program.is_stopped = true),
            Action::HandOver(address) => {
                self.judge.unlock(address);
                self.with(address, Program::hand_over);
            }
            Action::Reboot(node) => {
                for address in self.addresses_on(node).collect::<Vec<_>>() {
                    self.act(Action::Kill(address));
                }
                self.corosync.restart(node);
            }
            Action::Fence(node) => {
                self.act(Action::Reboot(node));
                self.pacemaker = Pacemaker::Fenced(node);
            }
            Action::Pacemaker(state) => self.pacemaker = state,
        }
    }

    fn run_programs(&mut self) -> Vec<(Address, Observation)> {
        let mut notices = std::mem::take(&mut self.corosync.notices);
        if !self.setup.has_node_lists {
            notices.retain(|(_, notice)| !matches!(notice, Notice::NodeList { .. }));
        }
        let mut observed = Vec::new();
        for (address, program) in &mut self.programs {
            for (_, notice) in notices.iter().filter(|(node, _)| *node == address.node) {
                Arc::make_mut(program).receive(notice);
            }
            if program.has_work() || !program.observations.is_empty() {
                let program = Arc::make_mut(program);
                program.run(&mut self.corosync);
                observed.extend(program.observations.drain(..).map(|it| (*address, it)));
            }
        }
        observed
    }

    /// Plays a history from this world, for the message of a failed test.
    pub(crate) fn describe(&self, history: &[Event]) -> String {
        let ring = self.corosync.rings.last().expect("the cluster has a ring");
        let mut text = format!(
            "{:?} with the programs {:?} and the ghosts {:?}\n",
            self.setup,
            self.programs.keys(),
            ring.listed_dead
        );
        let mut world = self.clone();
        for event in history {
            writeln!(text, "{event:?}").expect("a string has room");
            for (address, observation) in world.apply(*event) {
                writeln!(text, "    {address:?}: {observation:?}").expect("a string has room");
            }
        }
        format!("{text}{:?}", world.violation())
    }
}
