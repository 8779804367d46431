//! Programs on a simulated cluster, and the events of a history.

use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use quorate_ncs::{Address, Code, Effect, Input, Machine, Reason, process_number};

use crate::checks::{Ledger, Tally};
use crate::cluster::{Cluster, CpgEvent, Item, Outgoing};
use crate::program::{Call, Program, QuorumEvent, Verb};

/// An event. Its numbers select among what exists.
#[derive(Debug, Clone)]
pub(crate) enum Op {
    /// Daemons order messages and programs dispatch, in an order derived from `seed`.
    Run {
        seed: u64,
        steps: u8,
    },
    Start(u8),
    Crash(u8),
    Exit(u8),
    Register(u8),
    Deregister(u8, u8),
    Lock(u8, u8, u8),
    TryLock(u8, u8, u8),
    Unlock(u8, u8, u8),
    /// The caller of a waiting call goes.
    Withdraw(u8, u8),
    Split(u32, u64),
    Heal,
    /// The nodes that reach this one form a ring; those of the mask miss its quorum result.
    Reform(u8, u32),
    /// A program ends while a ring forms, after or before its node has listed it.
    CrashInNewRing(u8, bool),
    /// A daemon stops; its programs are killed as well or lose their connections.
    Stop(u8, bool),
    Boot(u8),
    /// votequorum announces that the node leaves.
    Announce(u8),
    /// The node's ring loses quorum for a moment.
    Blip(u8),
    RetryTransfer(u8),
    /// All pending events are delivered.
    Settle,
}

pub(crate) struct World {
    pub(crate) cluster: Cluster,
    pub(crate) programs: Vec<Program>,
    pub(crate) ips: BTreeMap<u32, IpAddr>,
    pub(crate) announced: u32,
    pub(crate) ledger: Ledger,
    pub(crate) tally: Tally,
    pub(crate) random: quorate_random::Rng,
    pub(crate) serial: u64,
    /// A node on which no program has ever run, if there is one.
    pub(crate) idle_node: Option<u32>,
    /// The rings that began with a new ghost.
    pub(crate) haunted_rings: BTreeSet<u64>,
}

impl World {
    pub(crate) fn new(nodes: u32, seed: u64) -> Self {
        let cluster = Cluster::new(nodes);
        let address = |node, pid| Address {
            node,
            pid: process_number(pid),
        };
        let programs = (1..=nodes).flat_map(|node| [address(node, 10), address(node, 11)]);
        let mut world = Self {
            programs: programs.map(Program::new).collect(),
            cluster,
            ips: BTreeMap::new(),
            announced: 0,
            ledger: Ledger::default(),
            tally: Tally::default(),
            random: quorate_random::Rng::new(seed),
            serial: 0,
            idle_node: None,
            haunted_rings: BTreeSet::new(),
        };
        for node in 1..=nodes {
            let last = (world.below(40) * 6 + u64::from(node)) as u8;
            world.ips.insert(node, [10, 0, 0, last].into());
        }
        world.idle_node = (world.below(3) == 0).then_some(nodes);
        for p in 0..world.programs.len() {
            world.programs[p].registers_again = world.below(3) == 0;
        }
        world.step(Op::Reform(0, 0));
        world
    }

    pub(crate) fn below(&mut self, end: u64) -> u64 {
        self.random.below(end)
    }

    pub(crate) fn fresh(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    pub(crate) fn pick(&self, which: u8) -> usize {
        usize::from(which) % self.programs.len()
    }

    pub(crate) fn pick_node(&self, which: u8) -> u32 {
        u32::from(which) % self.cluster.nodes.len() as u32 + 1
    }

    pub(crate) fn step(&mut self, op: Op) {
        match op {
            Op::Run { seed, steps } => {
                self.random = quorate_random::Rng::new(self.random.next_u64() ^ seed);
                for _ in 0..steps {
                    self.run_one();
                }
            }
            Op::Start(p) => self.start(self.pick(p)),
            Op::Crash(p) => self.crash(self.pick(p)),
            Op::Exit(p) => self.exit(self.pick(p)),
            Op::Register(p) => self.register(self.pick(p)),
            Op::Deregister(p, h) => self.with_handle(p, h, Self::deregister),
            Op::Lock(p, h, key) => self.call(p, h, Verb::Lock, key),
            Op::TryLock(p, h, key) => self.call(p, h, Verb::TryLock, key),
            Op::Unlock(p, h, key) => self.call(p, h, Verb::Unlock, key),
            Op::Withdraw(p, nth) => {
                // Selects the next program with a waiting call.
                let (first, all) = (self.pick(p), self.programs.len());
                let waits = |p: &usize| !self.programs[*p].calls.is_empty();
                if let Some(p) = (first..first + all).map(|p| p % all).find(waits) {
                    self.withdraw(p, nth);
                }
            }
            Op::Split(mask, keeper) => self.cluster.split(mask, keeper),
            Op::Heal => self.cluster.heal(),
            Op::Reform(n, missed) => self.reform(self.pick_node(n), missed, None),
            Op::CrashInNewRing(p, is_listed) => self.crash_in_new_ring(self.pick(p), is_listed),
            Op::Stop(n, kill) => self.stop(self.pick_node(n), kill),
            Op::Boot(n) => self.boot(self.pick_node(n)),
            Op::Announce(n) => self.announce(self.pick_node(n)),
            Op::Blip(n) => self.blip(self.pick_node(n)),
            Op::RetryTransfer(p) => self.feed(self.pick(p), Input::RetryTransfer, None),
            Op::Settle => self.drain(),
        }
        self.check();
    }

    pub(crate) fn run_one(&mut self) -> bool {
        let nodes = self.cluster.nodes.keys().copied();
        let orderers: Vec<u32> = nodes.filter(|node| self.cluster.can_order(*node)).collect();
        let busy: Vec<usize> = (0..self.programs.len())
            .filter(|p| self.programs[*p].has_work())
            .collect();
        let choices = (orderers.len() + busy.len()) as u64;
        if choices == 0 {
            return false;
        }
        let choice = self.below(choices) as usize;
        if let Some(node) = orderers.get(choice) {
            let out = self.cluster.order(*node);
            self.post(out);
        } else {
            let p = busy[choice - orderers.len()];
            self.dispatch(p);
            self.take_due_survey(p);
        }
        true
    }

    pub(crate) fn drain(&mut self) {
        let mut steps = 0;
        while self.run_one() || self.end_wait_for_ghost() {
            self.check();
            steps += 1;
            assert!(steps < 100_000, "the group never comes to rest");
        }
        self.check_at_rest();
    }

    /// Whether a ghost may have kept the programs of a node waiting in its present ring.
    pub(crate) fn is_haunted(&self, node: u32) -> bool {
        let node = &self.cluster.nodes[&node];
        self.haunted_rings.contains(&node.ring)
            || node.members.iter().any(|member| self.lists_ghost(*member))
    }

    /// Lets the timer of one program expire that waits for a ghost of another side. Returns whether
    /// there was such a program.
    fn end_wait_for_ghost(&mut self) -> bool {
        let waiting = self.programs.iter().position(|program| {
            let ring = program.machine.as_ref().and_then(Machine::awaits_peers);
            ring.is_some() && self.is_haunted(program.address.node)
        });
        if let Some(p) = waiting {
            self.feed(p, Input::Silence, None);
        }
        waiting.is_some()
    }

    pub(crate) fn post(&mut self, out: Vec<Outgoing>) {
        for Outgoing {
            process,
            connection,
            event,
        } in out
        {
            let program = self
                .programs
                .iter_mut()
                .find(|program| program.address == process);
            let Some(program) = program else {
                // The receiver is a ghost.
                continue;
            };
            if connection == Some(program.connection) && program.machine.is_some() {
                program.joined = true;
            }
            if program.joined && connection.is_none_or(|c| c == program.connection) {
                program.cpg.push_back(event);
            }
        }
    }

    pub(crate) fn dispatch(&mut self, p: usize) {
        let quorum_first = self.below(2) == 0;
        let (cpg, quorum) = (&self.programs[p].cpg, &self.programs[p].quorum);
        if cpg.is_empty() || (quorum_first && !quorum.is_empty()) {
            match self.programs[p].quorum.pop_front() {
                Some(QuorumEvent::Result(quorum_result)) => {
                    let (ring, quorate) = (quorum_result.ring, quorum_result.quorate);
                    let input = Input::Quorum {
                        ring,
                        quorate,
                        nodes: &quorum_result.nodes,
                    };
                    self.feed(p, input, None);
                }
                Some(QuorumEvent::NodeList(ring, left)) => {
                    self.feed(p, Input::NodeList { ring, left: &left }, None);
                }
                Some(QuorumEvent::Leaving(node)) => self.feed(p, Input::Leaving { node }, None),
                None => {}
            }
            return;
        }
        match self.programs[p].cpg.pop_front() {
            Some(CpgEvent::Deliver { from, bytes }) => {
                self.feed(
                    p,
                    Input::Deliver {
                        from,
                        bytes: &bytes,
                    },
                    None,
                );
            }
            Some(CpgEvent::Configuration {
                members,
                left,
                joined,
            }) => {
                let (members, left, joined) = (&members, &left, &joined);
                self.feed(
                    p,
                    Input::Configuration {
                        members,
                        left,
                        joined,
                    },
                    None,
                );
            }
            Some(CpgEvent::Ring { ring, nodes }) => {
                self.feed(
                    p,
                    Input::Ring {
                        ring,
                        nodes: &nodes,
                    },
                    None,
                );
            }
            None => {}
        }
    }

    /// Feeds an input to a machine and carries out the effects.
    pub(crate) fn feed(&mut self, p: usize, input: Input<'_>, request: Option<u64>) {
        let Some(machine) = &mut self.programs[p].machine else {
            return;
        };
        let effects = machine.handle(input);
        self.programs[p].position = machine.position();
        self.check_callbacks(p, &effects);
        for effect in effects {
            self.carry_out(p, effect, request);
        }
    }

    pub(crate) fn carry_out(&mut self, p: usize, effect: Effect, request: Option<u64>) {
        let address = self.programs[p].address;
        match effect {
            Effect::Multicast(bytes) => {
                let item = Item::Message {
                    from: address,
                    bytes,
                    request,
                };
                self.cluster.node(address.node).outbox.push_back(item);
            }
            Effect::Registered { handle, code } => {
                assert!(
                    self.programs[p].asked.remove(&handle),
                    "handle {handle} was not requested"
                );
                if code == Code::Success {
                    self.tally.registrations += 1;
                    self.programs[p].handles.entry(handle).or_default();
                } else {
                    assert_matches!(code, Code::NotMember | Code::BadHandle);
                }
            }
            Effect::Callback { handle, view } if view.members == 0 => {
                let handle = self.programs[p].handles.get_mut(&handle).expect("a handle");
                handle.holds.clear();
                handle.view = Some(view);
                self.tally.losses += 1;
            }
            Effect::Callback { .. } => {}
            Effect::Queued { request } => {
                let call = &self.programs[p].calls[&request];
                assert_eq!(call.verb, Verb::Lock, "others wait for no holder");
            }
            Effect::Completed {
                request,
                code,
                holder,
            } => self.completed(p, request, code, holder),
            Effect::Rejoin => {
                self.leave(p, Reason::Leave);
                self.start(p);
            }
            Effect::Leave => {
                self.check_lost(p);
                self.leave(p, Reason::Leave);
                if self.programs[p].registers_again {
                    self.start(p);
                }
            }
        }
    }

    pub(crate) fn completed(&mut self, p: usize, request: u64, code: Code, holder: u32) {
        let call = self.programs[p]
            .calls
            .remove(&request)
            .expect("a call that waits");
        assert_eq!(holder != 0, code == Code::TryLockHeld);
        let granted = code == Code::Success && call.verb != Verb::Unlock;
        if granted {
            self.check_turn(p, call, request);
            // Another thread may have requested the release already.
            let give_up = Call {
                verb: Verb::Unlock,
                ..call
            };
            let later = self.programs[p].calls.range(request..);
            if !later.into_iter().any(|(_, later)| *later == give_up) {
                let handle = self.programs[p].handles.get_mut(&call.handle);
                handle.expect("a live handle").holds.insert(call.key);
            }
            self.tally.grants += 1;
            self.check_holders();
        }
    }

    /// Closes a program's connection, which ends its membership.
    pub(crate) fn leave(&mut self, p: usize, reason: Reason) {
        let process = self.programs[p].address;
        if self.programs[p].machine.is_some() {
            let item = Item::Leave { process, reason };
            self.cluster.node(process.node).outbox.push_back(item);
        }
        self.programs[p].end();
    }
}
