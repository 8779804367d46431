//! The start of a new group, when nodes list different processes.

use quorate_ncs::{Address, Code, Config, Effect, Input, Machine, Reason, process_number};

use crate::group::Kind;
use crate::{ME, OTHER, quorate_ring, registered, survey};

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
        newcomer.feed(quorate_ring(ring, nodes));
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

    fn in_flight(&self, kind: Kind) -> usize {
        self.sent.iter().filter(|bytes| kind.is_of(bytes)).count()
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

#[test]
fn repeated_announcement_causes_no_second_proposal() {
    let mut all = [ME, OTHER].map(|address| Newcomer::listing(address, &[ME, OTHER]));
    all[1].sent.extend_from_within(..);
    deliver(0, &mut all);
    deliver(1, &mut all);
    assert_eq!(all[0].in_flight(Kind::Started), 1);
}

#[test]
fn process_that_a_start_has_left_out_proposes_nothing_and_asks_again() {
    let mut all = [
        Newcomer::listing(ME, &[ME]),
        Newcomer::listing(OTHER, &[ME, OTHER]),
    ];
    deliver(0, &mut all);
    assert_eq!(all[0].in_flight(Kind::Started), 1);
    deliver(0, &mut all);
    deliver(1, &mut all);
    assert_eq!(all[1].in_flight(Kind::Started), 0);
    deliver(0, &mut all);
    assert_eq!(all[1].in_flight(Kind::StateRequest), 1);
}
