//! Several processes whose messages are delivered in the order in which they were sent.

use std::collections::{BTreeMap, VecDeque};

use quorate_ncs::{Address, Code, Config, Effect, Input, Machine, Reason, Survey, process_number};

use crate::{call, quorate_ring, registered, survey};

const HANDLE: u32 = 7;

/// The kinds of messages that tests count, as `wire/mod.rs` numbers them.
#[derive(Clone, Copy)]
pub(crate) enum Kind {
    JoinAnnounce = 1,
    Snapshot = 3,
    Ready = 4,
    NodeAddress = 5,
    Leaving = 6,
    StateRequest = 11,
    Verdict = 15,
    Started = 16,
}

impl Kind {
    pub(crate) fn is_of(self, message: &[u8]) -> bool {
        message[6] == self as u8
    }
}

pub(crate) fn on(node: u32, number: u32) -> Address {
    let pid = process_number(number);
    Address { node, pid }
}

pub(crate) struct Group {
    pub(crate) machines: BTreeMap<Address, Machine>,
    in_flight: VecDeque<(Address, Vec<u8>)>,
    /// A process that is in the group, but reads nothing.
    pub(crate) stopped: Option<Address>,
    survey: Survey,
    nodes: Vec<u32>,
    sent: Vec<(Address, Vec<u8>)>,
    done: Vec<(Address, Effect)>,
}

impl Group {
    /// Admits the processes one after another, in ring 4.
    pub(crate) fn new(nodes: &[u32], members: impl IntoIterator<Item = Address>) -> Self {
        let mut group = Self {
            machines: BTreeMap::new(),
            in_flight: VecDeque::new(),
            stopped: None,
            survey: survey(4, nodes),
            nodes: nodes.to_vec(),
            sent: Vec::new(),
            done: Vec::new(),
        };
        for member in members {
            group.join(member);
            group.deliver_all();
        }
        group.sent.clear();
        group.done.clear();
        group
    }

    pub(crate) fn feed(&mut self, process: Address, input: Input<'_>) {
        if self.stopped == Some(process) {
            return;
        }
        for effect in self.machines.get_mut(&process).unwrap().handle(input) {
            if let Effect::Multicast(bytes) = effect {
                self.sent.push((process, bytes.clone()));
                self.in_flight.push_back((process, bytes));
            } else {
                self.done.push((process, effect));
            }
        }
    }

    fn feed_all(&mut self, input: Input<'_>) {
        for process in self.processes() {
            self.feed(process, input);
        }
    }

    fn processes(&self) -> Vec<Address> {
        self.machines.keys().copied().collect()
    }

    /// CPG reports the processes that the group now has.
    pub(crate) fn change(&mut self, left: &[(Address, Reason)], joined: &[(Address, Reason)]) {
        let members = &self.processes();
        self.feed_all(Input::Configuration {
            members,
            left,
            joined,
        });
    }

    /// Starts a process, unless the test has given it a machine already.
    pub(crate) fn start(&mut self, process: Address) {
        let instance = process.pid.into();
        let machine = Machine::new(Config { process, instance });
        self.machines.entry(process).or_insert(machine);
        self.feed(process, Input::Register { handle: HANDLE });
    }

    pub(crate) fn join(&mut self, process: Address) {
        self.start(process);
        self.change(&[], &[(process, Reason::Join)]);
        self.report_ring(process);
    }

    /// The process ends, with the messages that it has not got rid of.
    pub(crate) fn remove(&mut self, process: Address, reason: Reason) {
        self.machines.remove(&process);
        self.in_flight.retain(|(from, _)| *from != process);
        self.change(&[(process, reason)], &[]);
    }

    /// A quorate ring forms.
    pub(crate) fn ring(&mut self, ring: u64, nodes: &[u32]) {
        (self.survey.ring, self.nodes) = (ring, nodes.to_vec());
        for process in self.processes() {
            self.report_ring(process);
        }
    }

    pub(crate) fn report_ring(&mut self, process: Address) {
        let (survey, nodes) = (&self.survey.clone(), &self.nodes.clone());
        let ring = survey.ring;
        self.feed(process, Input::Ring { ring, nodes });
        self.feed(process, quorate_ring(ring, nodes));
        self.feed(process, Input::Survey(survey));
    }

    /// Delivers the messages up to the next one of this kind, and that one.
    pub(crate) fn deliver_next(&mut self, kind: Kind) {
        while !kind.is_of(&self.deliver_one()) {}
    }

    pub(crate) fn deliver_all(&mut self) {
        while !self.in_flight.is_empty() {
            self.deliver_one();
        }
    }

    fn deliver_one(&mut self) -> Vec<u8> {
        let (from, bytes) = self.in_flight.pop_front().expect("a message is on its way");
        self.feed_all(Input::Deliver {
            from,
            bytes: &bytes,
        });
        bytes
    }

    /// Requests the lock whose key is the request's number.
    pub(crate) fn lock(&mut self, process: Address, request: u64) {
        let key = format!("{request:032}");
        self.feed(process, Input::Lock(call(HANDLE, request, key.as_bytes())));
        self.deliver_all();
    }

    /// How many messages of this kind the process has sent.
    pub(crate) fn sent(&self, process: Address, kind: Kind) -> usize {
        let own = self.sent.iter().filter(|(from, _)| *from == process);
        own.filter(|(_, bytes)| kind.is_of(bytes)).count()
    }

    pub(crate) fn has_done(&self, process: Address, effect: Effect) -> bool {
        self.done.contains(&(process, effect))
    }

    /// How many registrations have had this result.
    pub(crate) fn count(&self, code: Code) -> usize {
        let result = registered(HANDLE, code);
        self.done.iter().filter(|(_, it)| *it == result).count()
    }

    pub(crate) fn is_member(&self, process: Address) -> bool {
        self.machines[&process].view(HANDLE).is_ok()
    }
}
