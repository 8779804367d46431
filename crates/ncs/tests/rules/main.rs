//! The rules of libncssdk's group, each in a short history.

mod calls;
mod continuity;
mod crowds;
mod group;
mod last_messages;
mod majority;
mod merges;
mod nodes;
mod starts;
mod two_node;

use quorate_ncs::{
    Address, Code, Config, Effect, Electorate, Input, Machine, Reason, Request, Survey, Tie, View,
    process_number,
};

const ME: Address = Address {
    node: 1,
    pid: process_number(10),
};
/// The first epoch of a group that is bootstrapped in ring 4.
const FIRST: u32 = 64;
const OTHER: Address = Address {
    node: 2,
    pid: process_number(20),
};

const LOCK_OF_OTHER: Input<'_> = Input::Deliver {
    from: OTHER,
    bytes: b"NCSQ\x01\0\x07\0\x05\0\0\0\x06\0\0\0\0\0\0\0\x03\0\0\0key",
};
/// How many deliveries may wait.
const QUEUE_LIMIT: usize = 1 << 17;

const PAIR: Tie = Tie::Fencing {
    waits_for_all: true,
};
const DEVICE: Tie = Tie::Device { needs_vote: true };

/// The only machine of its group: it receives all its messages.
struct Alone {
    machine: Machine,
    done: Vec<Effect>,
    /// What its corosync answers.
    survey: Survey,
}

impl Alone {
    fn in_ring(nodes: &[u32]) -> Self {
        let config = Config {
            process: ME,
            instance: 1,
        };
        let mut alone = Self {
            machine: Machine::new(config),
            done: Vec::new(),
            survey: survey(4, nodes),
        };
        alone.change(&[ME], &[], &[(ME, Reason::Join)]);
        alone.ring(4, nodes);
        alone
    }

    fn feed(&mut self, input: Input<'_>) {
        let effects = self.machine.handle(input);
        self.come_back(effects);
    }

    /// Delivers messages back and collects the other effects.
    fn come_back(&mut self, mut effects: Vec<Effect>) {
        while !effects.is_empty() {
            for effect in std::mem::take(&mut effects) {
                match effect {
                    Effect::Multicast(bytes) => {
                        let input = Input::Deliver {
                            from: ME,
                            bytes: &bytes,
                        };
                        effects.extend(self.machine.handle(input));
                    }
                    other => self.done.push(other),
                }
            }
        }
    }

    fn change(
        &mut self,
        members: &[Address],
        left: &[(Address, Reason)],
        joined: &[(Address, Reason)],
    ) {
        self.feed(Input::Configuration {
            members,
            left,
            joined,
        });
    }

    fn ring(&mut self, ring: u64, nodes: &[u32]) {
        self.feed(Input::Ring { ring, nodes });
        self.feed(quorate_ring(ring, nodes));
        self.survey.ring = ring;
        self.feed(Input::Survey(&self.survey.clone()));
    }

    fn reconfigure(&mut self, change: impl FnOnce(&mut Electorate)) {
        change(&mut self.survey.electorate);
        self.feed(Input::Reconfigured);
        self.feed(Input::Survey(&self.survey.clone()));
    }

    fn done(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.done)
    }
}

/// The survey of a cluster of `nodes`, which have one vote each.
fn survey(ring: u64, nodes: &[u32]) -> Survey {
    Survey {
        ring,
        joins: nodes.iter().map(|node| (*node, 1)).collect(),
        electorate: Electorate::of(nodes.iter().copied(), Tie::Nobody),
    }
}

fn quorate_ring(ring: u64, nodes: &[u32]) -> Input<'_> {
    Input::Quorum {
        ring,
        quorate: true,
        nodes,
    }
}

fn registered(handle: u32, code: Code) -> Effect {
    Effect::Registered { handle, code }
}

fn callback(handle: u32, epoch: u32, members: u32, failed: u32, master: u32) -> Effect {
    Effect::Callback {
        handle,
        view: View {
            epoch,
            members,
            failed,
            master,
        },
    }
}

fn completed(request: u64, code: Code, holder: u32) -> Effect {
    Effect::Completed {
        request,
        code,
        holder,
    }
}

fn call(handle: u32, request: u64, key: &[u8]) -> Request<'_> {
    Request {
        handle,
        request,
        key,
    }
}

#[test]
fn registration_and_each_new_ring_cause_a_callback() {
    let mut alone = Alone::in_ring(&[1, 2, 3]);
    assert_eq!(alone.done(), []);
    alone.feed(Input::Register { handle: 7 });
    let view = View {
        epoch: FIRST,
        members: 0b111,
        failed: 0,
        master: 0b100,
    };
    assert_eq!(
        alone.done(),
        [
            registered(7, Code::Success),
            Effect::Callback { handle: 7, view }
        ]
    );
    assert_eq!(alone.machine.view(7), Ok(view));
    assert_eq!(alone.machine.view(8), Err(Code::BadHandle));
    alone.feed(Input::Register { handle: 7 });
    assert_eq!(alone.done(), [registered(7, Code::BadParameter)]);
    alone.ring(8, &[1, 2]);
    assert_eq!(alone.done(), [callback(7, FIRST + 1, 0b011, 0b100, 0b010)]);
    alone.ring(12, &[1, 2]);
    assert_eq!(alone.done(), [], "the nodes have not changed");
}

#[test]
fn ring_without_quorum_result_is_not_applied() {
    let mut alone = Alone::in_ring(&[1, 2, 3]);
    alone.feed(Input::Register { handle: 7 });
    alone.done();
    alone.feed(Input::Ring {
        ring: 8,
        nodes: &[1, 2],
    });
    alone.feed(Input::Lock(call(7, 1, b"key")));
    assert_eq!(alone.done(), [], "nor is a lock granted");
    alone.feed(Input::Quorum {
        ring: 8,
        quorate: false,
        nodes: &[1, 2],
    });
    let end = [
        completed(1, Code::NotMember, 0),
        callback(7, FIRST, 0, 0, 0),
        Effect::Leave,
    ];
    assert_eq!(alone.done(), end);
    assert!(alone.machine.is_lost());
    assert_eq!(alone.machine.view(7), Err(Code::NotMember));
    alone.feed(Input::Deregister { handle: 7 });
    assert_eq!(alone.done(), []);
    assert_eq!(alone.machine.view(7), Err(Code::BadHandle));
}

#[test]
fn lost_daemon_ends_membership_without_leave() {
    let mut alone = Alone::in_ring(&[1]);
    alone.feed(Input::Register { handle: 7 });
    alone.done();
    alone.feed(Input::DaemonLost);
    assert_eq!(alone.done(), [callback(7, FIRST, 0, 0, 0)]);
}

#[test]
fn pending_registration_can_be_deregistered() {
    let config = Config {
        process: ME,
        instance: 1,
    };
    let mut machine = Machine::new(config);
    assert_eq!(machine.handle(Input::Register { handle: 7 }), []);
    let effects = machine.handle(Input::Deregister { handle: 7 });
    assert_eq!(effects, [registered(7, Code::BadHandle)]);
}

/// A machine that has asked these members for the state, and what it has sent.
fn joining(members: &[Address]) -> (Machine, Vec<Effect>) {
    let mut machine = Machine::new(Config {
        process: ME,
        instance: 1,
    });
    let ring = 4;
    let nodes = &[1, 2];
    let joined = &[(ME, Reason::Join)];
    let mut sent = machine.handle(Input::Configuration {
        members,
        left: &[],
        joined,
    });
    sent.extend(machine.handle(Input::Ring { ring, nodes }));
    sent.extend(machine.handle(quorate_ring(ring, nodes)));
    sent.extend(machine.handle(Input::Survey(&survey(ring, nodes))));
    if let Effect::Multicast(bytes) = &sent[0] {
        assert_eq!(machine.handle(Input::Deliver { from: ME, bytes }), []);
    }
    (machine, sent)
}

#[test]
fn joining_process_asks_again_when_a_member_leaves() {
    let third = Address {
        node: 2,
        pid: process_number(30),
    };
    let (mut machine, sent) = joining(&[ME, OTHER, third]);
    let again = machine.handle(Input::Configuration {
        members: &[ME, third],
        left: &[(OTHER, Reason::Leave)],
        joined: &[],
    });
    let Effect::Multicast(mut request) = sent[0].clone() else {
        panic!("{sent:?}");
    };
    let serial = request.len() - 8;
    request[serial] += 1;
    assert!(again.contains(&Effect::Multicast(request)), "{again:?}");
}

#[test]
fn retry_transfer_asks_the_next_member() {
    let (mut machine, sent) = joining(&[ME, OTHER]);
    assert_eq!(sent.len(), 2, "a request and an announcement: {sent:?}");
    let again = machine.handle(Input::RetryTransfer);
    assert_eq!(again.len(), 1, "a request: {again:?}");
    let (Effect::Multicast(first), Effect::Multicast(second)) = (&sent[0], &again[0]) else {
        panic!("{sent:?} {again:?}");
    };
    // A request ends with its serial number and the number of the attempt.
    assert_eq!(first[first.len() - 8..], [1, 0, 0, 0, 0, 0, 0, 0]);
    assert_eq!(second[second.len() - 8..], [2, 0, 0, 0, 1, 0, 0, 0]);
}

/// Release 0.1.0 gives CPG its process id, and would grant locks by other rules.
#[test]
fn process_with_foreign_number_ends_membership_and_registrations() {
    let old = Address { node: 2, pid: 20 };
    let mut alone = Alone::in_ring(&[1, 2]);
    alone.feed(Input::Register { handle: 7 });
    alone.done();
    alone.change(&[ME, old], &[], &[(old, Reason::Join)]);
    assert_eq!(alone.done(), [callback(7, FIRST, 0, 0, 0), Effect::Leave]);

    let (process, instance) = (ME, 2);
    let mut newcomer = Machine::new(Config { process, instance });
    assert_eq!(newcomer.handle(Input::Register { handle: 7 }), []);
    let effects = newcomer.handle(Input::Configuration {
        members: &[ME, old],
        left: &[],
        joined: &[(ME, Reason::Join)],
    });
    assert_eq!(effects, [registered(7, Code::NotSupported), Effect::Leave]);
}

#[test]
fn flood_while_blocked_ends_membership() {
    let mut alone = Alone::in_ring(&[1, 2]);
    alone.feed(Input::Register { handle: 7 });
    alone.done();
    let (ring, nodes) = (8, &[1, 2]);
    alone.feed(Input::Ring { ring, nodes });
    for _ in 1..QUEUE_LIMIT {
        alone.feed(LOCK_OF_OTHER);
    }
    assert_eq!(alone.done(), []);
    alone.feed(LOCK_OF_OTHER);
    assert_eq!(alone.done(), [callback(7, FIRST, 0, 0, 0), Effect::Leave]);
}

#[test]
fn applied_rings_leave_nothing_behind() {
    let mut alone = Alone::in_ring(&[1]);
    // All numbers of the rings have three digits.
    let sizes = [100, 104, 108].map(|ring| {
        alone.feed(Input::NodeList { ring, left: &[] });
        alone.ring(ring, &[1]);
        format!("{:?}", alone.machine).len()
    });
    assert_eq!(sizes, [sizes[0]; 3]);
}
