//! The start of a new group, when nodes list different processes or releases are mixed.

use quorate_ncs::{Address, Code, Config, Effect, Input, Machine, Reason, process_number};

use crate::{ME, OTHER, call, completed, registered, survey};

/// Has the number of a dead process, which only node 2 still lists.
const RESTARTED: Address = Address {
    node: 1,
    pid: process_number(5),
};

/// A process that waits for its registration.
#[derive(Clone)]
struct Newcomer {
    address: Address,
    machine: Machine,
    sent: Vec<Vec<u8>>,
    done: Vec<Effect>,
}

impl Newcomer {
    fn listing(address: Address, members: &[Address]) -> Self {
        let config = Config {
            process: address,
            instance: address.pid.into(),
        };
        let mut newcomer = Self {
            address,
            machine: Machine::new(config),
            sent: Vec::new(),
            done: Vec::new(),
        };
        let (ring, nodes) = (4, &[1, 2]);
        newcomer.feed(Input::Register { handle: 7 });
        newcomer.feed(Input::Configuration {
            members,
            left: &[],
            joined: &[(address, Reason::Join)],
        });
        newcomer.feed(Input::Ring { ring, nodes });
        newcomer.feed(Input::Quorum {
            ring,
            quorate: true,
            nodes,
        });
        newcomer.feed(Input::Survey(&survey(ring, nodes)));
        newcomer
    }

    fn feed(&mut self, input: Input<'_>) {
        for effect in self.machine.handle(input) {
            match effect {
                Effect::Multicast(bytes) => self.sent.push(bytes),
                other => self.done.push(other),
            }
        }
    }

    fn is_registered(&self) -> bool {
        self.done.contains(&registered(7, Code::Success))
    }
}

/// Delivers to all processes what one of them has sent so far.
fn deliver(sender: usize, all: &mut [Newcomer]) {
    let from = all[sender].address;
    for bytes in &std::mem::take(&mut all[sender].sent) {
        for receiver in &mut *all {
            receiver.feed(Input::Deliver { from, bytes });
        }
    }
}

#[test]
fn first_of_two_different_starts_wins() {
    let with_restarted = [RESTARTED, ME, OTHER];
    let mut all = vec![
        Newcomer::listing(ME, &[ME, OTHER]),
        Newcomer::listing(OTHER, &with_restarted),
    ];
    deliver(0, &mut all);
    deliver(1, &mut all);
    all.push(Newcomer::listing(RESTARTED, &with_restarted));
    all[0].feed(Input::Configuration {
        members: &with_restarted,
        left: &[],
        joined: &[(RESTARTED, Reason::Join)],
    });
    deliver(2, &mut all);
    assert!(!all.iter().any(Newcomer::is_registered));

    for (first, second) in [(0, 1), (1, 0)] {
        let mut all = all.clone();
        deliver(first, &mut all);
        deliver(second, &mut all);
        assert!(all[first].is_registered());
        assert_eq!(all[second].done, [Effect::Rejoin]);
    }
}

/// A process of an earlier release is a member at once, and may lock before the start is confirmed.
#[test]
fn lock_before_confirmation_of_start_counts() {
    let mut all = [ME, OTHER].map(|address| Newcomer::listing(address, &[ME, OTHER]));
    deliver(0, &mut all);
    deliver(1, &mut all);
    all[1].sent = vec![b"NCSQ\x01\0\x07\0\x05\0\0\0\x06\0\0\0\0\0\0\0\x03\0\0\0key".to_vec()];
    deliver(1, &mut all);
    deliver(0, &mut all);
    all[0].feed(Input::TryLock(call(7, 1, b"key")));
    deliver(0, &mut all);
    let held_on_node_2 = completed(1, Code::TryLockHeld, 0b10);
    assert_eq!(all[0].done.last(), Some(&held_on_node_2));
}
