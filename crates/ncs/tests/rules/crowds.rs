//! Many processes register at once: each costs one lock table, and 128 fill the group.

use std::collections::{BTreeMap, VecDeque};

use quorate_ncs::{
    Address, Code, Config, Effect, Input, Machine, Reason, marked_instance, process_number,
};

use crate::{call, survey};

const RING: u64 = 4;
const NODES: &[u32] = &[1];
const HANDLE: u32 = 7;
/// A message that contains this key, after the request for its lock, is a copy of the lock table.
const KEY: &[u8] = b"a lock in the table";

/// Processes in one ring, whose messages are delivered in the order in which they were sent.
#[derive(Default)]
struct Group {
    machines: BTreeMap<Address, Machine>,
    messages: VecDeque<(Address, Vec<u8>)>,
    /// A process that is in the group, but reads nothing.
    stopped: Option<Address>,
    results: BTreeMap<Address, Code>,
    tables: usize,
}

fn process(number: u32) -> Address {
    Address {
        node: 1,
        pid: process_number(number),
    }
}

impl Group {
    /// The members are the processes from 0 on. Process 0 holds a lock.
    fn with_members(count: u32) -> Self {
        let mut group = Self::default();
        for number in 0..count {
            group.join(number);
            group.deliver_all();
        }
        group.feed(process(0), Input::Lock(call(HANDLE, 1, KEY)));
        group.deliver_all();
        group.tables = 0;
        group.results.clear();
        group
    }

    fn feed(&mut self, process: Address, input: Input<'_>) {
        if self.stopped == Some(process) {
            return;
        }
        for effect in self.machines.get_mut(&process).unwrap().handle(input) {
            match effect {
                Effect::Multicast(bytes) => self.messages.push_back((process, bytes)),
                Effect::Registered { code, .. } => _ = self.results.insert(process, code),
                _ => {}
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

    fn change(&mut self, left: &[(Address, Reason)], joined: &[(Address, Reason)]) {
        let members = &self.processes();
        self.feed_all(Input::Configuration {
            members,
            left,
            joined,
        });
    }

    fn join(&mut self, number: u32) {
        let process = process(number);
        let instance = marked_instance(number);
        self.machines
            .insert(process, Machine::new(Config { process, instance }));
        self.feed(process, Input::Register { handle: HANDLE });
        self.change(&[], &[(process, Reason::Join)]);
        for input in [
            Input::Ring {
                ring: RING,
                nodes: NODES,
            },
            Input::Quorum {
                ring: RING,
                quorate: true,
                nodes: NODES,
            },
            Input::Survey(&survey(RING, NODES)),
        ] {
            self.feed(process, input);
        }
    }

    /// The process ends, with the messages that it has not got rid of.
    fn kill(&mut self, number: u32) {
        self.machines.remove(&process(number));
        self.messages.retain(|(from, _)| *from != process(number));
        self.change(&[(process(number), Reason::Leave)], &[]);
    }

    fn deliver_one(&mut self) {
        let (from, bytes) = self.messages.pop_front().expect("a message is on its way");
        self.tables += usize::from(bytes.windows(KEY.len()).any(|part| part == KEY));
        self.feed_all(Input::Deliver {
            from,
            bytes: &bytes,
        });
    }

    fn deliver_next_table(&mut self) {
        let before = self.tables;
        while self.tables == before {
            self.deliver_one();
        }
    }

    fn deliver_all(&mut self) {
        while !self.messages.is_empty() {
            self.deliver_one();
        }
    }

    fn count(&self, code: Code) -> usize {
        self.results
            .values()
            .filter(|result| **result == code)
            .count()
    }

    fn progress(&self, number: u32) -> u32 {
        self.machines[&process(number)]
            .transfer_progress()
            .expect("the process waits for the table")
    }
}

#[test]
fn crowd_gets_one_table_each_while_members_leave() {
    let mut group = Group::with_members(5);
    (10..30).for_each(|number| group.join(number));
    for bystander in 1..5 {
        group.deliver_next_table();
        group.kill(bystander);
    }
    group.deliver_all();
    assert_eq!((group.count(Code::Success), group.tables), (20, 20));
}

#[test]
fn next_member_answers_when_the_sender_dies() {
    let mut group = Group::with_members(2);
    (10..30).for_each(|number| group.join(number));
    group.deliver_next_table();
    group.kill(0);
    group.deliver_all();
    assert_eq!(group.count(Code::Success), 20);
}

#[test]
fn request_that_is_not_delivered_yet_is_not_retried() {
    let mut group = Group::with_members(3);
    group.join(10);
    group.feed(process(10), Input::RetryTransfer);
    group.feed(process(10), Input::RetryTransfer);
    group.deliver_all();
    assert_eq!((group.count(Code::Success), group.tables), (1, 1));
}

#[test]
fn tables_for_earlier_requests_are_progress() {
    let mut group = Group::with_members(2);
    (10..=15).for_each(|number| group.join(number));
    for _ in 10..15 {
        let before = group.progress(15);
        group.deliver_next_table();
        assert_ne!(group.progress(15), before);
    }
}

#[test]
fn tables_for_later_requests_do_not_hide_a_stopped_member() {
    let mut group = Group::with_members(2);
    group.stopped = Some(process(0));
    group.join(10);
    group.deliver_all();
    let before = group.progress(10);
    group.join(11);
    group.deliver_all();
    group.feed(process(11), Input::RetryTransfer);
    group.deliver_all();
    assert_eq!(group.count(Code::Success), 1);
    assert_eq!(group.progress(10), before);
}

#[test]
fn processes_beyond_128_leave_and_evict_nobody() {
    let mut group = Group::with_members(126);
    (200..205).for_each(|number| group.join(number));
    assert_eq!(group.count(Code::NoResources), 3, "before any message");
    group.deliver_all();
    assert_eq!(group.count(Code::Success), 2);
    assert_eq!(
        group
            .machines
            .values()
            .filter(|machine| !machine.is_lost())
            .count(),
        128
    );
}
