//! Actions of programs, daemons and the network.

use quorate_ncs::{
    Config, Electorate, Input, Machine, Reason, Request, Survey, Tie, node_bit, process_number,
};

use crate::cluster::Item;
use crate::program::{Call, QuorumEvent, Verb};
use crate::rings::Casualty;
use crate::world::World;

impl World {
    pub(crate) fn start(&mut self, p: usize) {
        let mut process = self.programs[p].address;
        let node = self.cluster.node(process.node);
        // Without quorum, registering fails before the process joins.
        let can_start =
            node.up && node.quorum_result.quorate && self.idle_node != Some(process.node);
        let node = &self.cluster.nodes[&process.node];
        if self.programs[p].machine.is_some() || !can_start {
            return;
        }
        let quorum_result = node.quorum_result.clone();
        // A ghost of this node has the program's number.
        if node.will_list(process) {
            process.pid = process_number(100 + self.fresh() as u32);
            self.programs[p].address = process;
        }
        let (instance, connection) = (self.fresh(), self.fresh());
        let item = Item::Join {
            process,
            connection,
        };
        self.cluster.node(process.node).outbox.push_back(item);
        let program = &mut self.programs[p];
        program.machine = Some(Machine::new(Config { process, instance }));
        program.connection = connection;
        program.quorum.push_back(QuorumEvent::Result(quorum_result));
        for (node, ip) in self.ips.clone() {
            self.feed(p, Input::NodeAddress { node, ip }, None);
        }
        self.register(p);
    }

    pub(crate) fn take_due_survey(&mut self, p: usize) {
        let program = &self.programs[p];
        let Some(ring) = program.machine.as_ref().and_then(Machine::due_survey) else {
            return;
        };
        let steps = &self.cluster.nodes[&program.address.node].steps;
        let joins = |node: u32| {
            let past = steps.iter().filter(|step| step.ring <= ring);
            past.filter(|step| step.arrived & node_bit(node) != 0)
                .count() as u32
        };
        let survey = Survey {
            ring,
            joins: self.ips.keys().map(|node| (*node, joins(*node))).collect(),
            electorate: Electorate::of(self.ips.keys().copied(), Tie::Nobody),
        };
        self.feed(p, Input::Survey(&survey), None);
    }

    pub(crate) fn register(&mut self, p: usize) {
        let handle = self.fresh() as u32;
        if self.programs[p].machine.is_some() {
            self.programs[p].asked.insert(handle);
            self.feed(p, Input::Register { handle }, None);
        }
    }

    /// The daemon may or may not have received a killed program's last messages.
    pub(crate) fn crash(&mut self, p: usize) {
        if self.programs[p].machine.is_none() {
            return;
        }
        let address = self.programs[p].address;
        let is_from = |item: &Item| matches!(item, Item::Message { from, .. } if *from == address);
        let count = self
            .cluster
            .node(address.node)
            .outbox
            .iter()
            .filter(|i| is_from(i))
            .count();
        let mut taken = self.below(count as u64 + 1);
        self.cluster.node(address.node).outbox.retain(|item| {
            let keep = !is_from(item) || taken > 0;
            taken = taken.saturating_sub(u64::from(is_from(item)));
            keep
        });
        self.leave(p, Reason::ProcDown);
    }

    /// Kills a program while its node synchronizes a new ring.
    pub(crate) fn crash_in_new_ring(&mut self, p: usize, is_listed: bool) {
        if self.programs[p].machine.is_none() {
            return;
        }
        let process = self.programs[p].address;
        self.programs[p].end();
        self.reform(process.node, 0, Some(Casualty { process, is_listed }));
        if self.lists_ghost(process.node) || is_listed {
            self.tally.ghosts += 1;
            self.haunted_rings
                .insert(self.cluster.nodes[&process.node].ring);
        }
    }

    /// Whether a node keeps a dead process of its own in the group.
    pub(crate) fn lists_ghost(&self, id: u32) -> bool {
        let node = &self.cluster.nodes[&id];
        let joining = node.outbox.iter().filter_map(|item| match item {
            Item::Join { process, .. } => Some(process),
            _ => None,
        });
        let runs = |process| {
            let mut programs = self.programs.iter();
            programs.any(|program| program.address == process && program.machine.is_some())
        };
        let mut own = node.group.iter().chain(joining).filter(|it| it.node == id);
        own.any(|process| node.will_list(*process) && !runs(*process))
    }

    pub(crate) fn exit(&mut self, p: usize) {
        for handle in self.programs[p].handles.keys().copied().collect::<Vec<_>>() {
            self.deregister(p, handle);
        }
        self.leave(p, Reason::Leave);
    }

    pub(crate) fn with_handle(&mut self, p: u8, h: u8, act: impl FnOnce(&mut Self, usize, u32)) {
        let p = self.pick(p);
        let handles = &self.programs[p].handles;
        let nth = usize::from(h) % handles.len().max(1);
        if let Some(handle) = handles.keys().nth(nth).copied() {
            act(self, p, handle);
        }
    }

    pub(crate) fn deregister(&mut self, p: usize, handle: u32) {
        self.programs[p].handles.remove(&handle);
        self.feed(p, Input::Deregister { handle }, None);
        let left = self.programs[p]
            .calls
            .values()
            .filter(|call| call.handle == handle)
            .count();
        assert_eq!(left, 0, "calls of a handle that is no more");
    }

    pub(crate) fn call(&mut self, p: u8, h: u8, verb: Verb, key: u8) {
        self.with_handle(p, h, |world, p, handle| world.call_on(p, handle, verb, key));
    }

    pub(crate) fn call_on(&mut self, p: usize, handle: u32, verb: Verb, key: u8) {
        let request = self.fresh();
        self.programs[p]
            .calls
            .insert(request, Call { verb, handle, key });
        if verb == Verb::Unlock {
            self.programs[p]
                .handles
                .get_mut(&handle)
                .expect("a handle")
                .holds
                .remove(&key);
        }
        let name = [key];
        let call = Request {
            handle,
            request,
            key: &name,
        };
        let input = match verb {
            Verb::Lock => Input::Lock(call),
            Verb::TryLock => Input::TryLock(call),
            Verb::Unlock => Input::Unlock(call),
        };
        self.feed(p, input, Some(request));
    }

    pub(crate) fn withdraw(&mut self, p: usize, nth: u8) {
        let calls = &mut self.programs[p].calls;
        let nth = usize::from(nth) % calls.len().max(1);
        let Some((request, call)) = calls.iter().nth(nth) else {
            return;
        };
        let (request, call) = (*request, *call);
        // The result of a release without a caller is unknown. If another request of the same handle for the key is
        // pending, only the group knows which of them succeeded.
        let same = |other: &&Call| other.handle == call.handle && other.key == call.key;
        if call.verb == Verb::Unlock && calls.values().filter(same).count() > 1 {
            return;
        }
        calls.remove(&request);
        self.tally.withdrawals += 1;
        self.feed(p, Input::Withdraw { request }, None);
    }

    pub(crate) fn reform(&mut self, node: u32, missed: u32, casualty: Option<Casualty>) {
        if !self.cluster.nodes[&node].up {
            return;
        }
        let (out, notified) = self.cluster.reform(node, missed, casualty);
        self.post(out);
        let members = self.cluster.nodes[&node].members.clone();
        for member in &members {
            let step = self.cluster.nodes[member]
                .steps
                .last()
                .expect("the new ring");
            let list = QuorumEvent::NodeList(step.ring, step.left.clone());
            self.send_quorum_event(*member, &list);
        }
        for node in notified {
            let quorum_result = self.cluster.nodes[&node].quorum_result.clone();
            self.send_quorum_event(node, &QuorumEvent::Result(quorum_result));
        }
    }

    pub(crate) fn send_quorum_event(&mut self, node: u32, event: &QuorumEvent) {
        for program in self
            .programs
            .iter_mut()
            .filter(|program| program.address.node == node)
        {
            if program.machine.is_some() {
                program.quorum.push_back(event.clone());
            }
        }
    }

    pub(crate) fn stop(&mut self, node: u32, kill: bool) {
        for p in 0..self.programs.len() {
            if self.programs[p].address.node == node {
                if !kill && self.programs[p].machine.is_some() {
                    self.feed(p, Input::DaemonLost, None);
                    self.check_lost(p);
                }
                self.programs[p].end();
            }
        }
        self.cluster.stop(node);
    }

    pub(crate) fn boot(&mut self, node: u32) {
        if !self.cluster.nodes[&node].up {
            self.cluster.boot(node);
        }
    }

    pub(crate) fn announce(&mut self, node: u32) {
        self.announced |= node_bit(node);
        let class = self.cluster.nodes[&node].class;
        let others: Vec<u32> = self.cluster.nodes.keys().copied().collect();
        for other in others {
            if self.cluster.nodes[&other].class == class {
                self.send_quorum_event(other, &QuorumEvent::Leaving(node));
            }
        }
    }

    pub(crate) fn blip(&mut self, node: u32) {
        let class = self.cluster.nodes[&node].class;
        let others: Vec<u32> = self.cluster.nodes.keys().copied().collect();
        for other in others {
            let node = &self.cluster.nodes[&other];
            if node.class == class && node.up && node.quorum_result.ring == node.ring {
                let good = node.quorum_result.clone();
                let mut bad = good.clone();
                bad.quorate = false;
                self.send_quorum_event(other, &QuorumEvent::Result(bad));
                self.send_quorum_event(other, &QuorumEvent::Result(good));
            }
        }
    }
}
