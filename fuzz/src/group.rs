//! A member of libncssdk's group that receives arbitrary messages.

use quorate_ncs::{
    Address, Config, Effect, Electorate, Input as Event, Machine, Reason, Request, Survey, Tie,
    process_number,
};

use crate::input::Input;

const INPUTS: usize = 64;
const OWN: Address = Address {
    node: 1,
    pid: process_number(100),
};

/// The daemon's events are consistent; messages are arbitrary bytes, or this member's own with one
/// byte changed. The exchange of messages ends.
pub fn ncs(data: &[u8]) {
    let mut input = Input(data);
    let pid = process_number(200);
    let other = Address { node: 2, pid };
    let mut machine = Machine::new(Config {
        process: OWN,
        instance: 7,
    });
    let (mut sent, mut ring) = (Vec::new(), 4);
    carry_out(machine.handle(Event::Register { handle: 1 }), &mut sent);
    change(&mut machine, &mut sent, ring, &[OWN, other], &[]);
    for _ in 0..INPUTS {
        if input.is_empty() || machine.is_lost() {
            break;
        }
        let kind = input.u8();
        let from = if kind & 0x80 == 0 { other } else { OWN };
        let key = |input: &mut Input<'_>| [input.u8() & 3; 3];
        let effects = match kind & 15 {
            0..=3 => {
                let bytes = input.string();
                machine.handle(Event::Deliver { from: other, bytes })
            }
            4..=7 => {
                let Some(mut bytes) = pick(&sent, input.u8()) else {
                    continue;
                };
                if kind & 15 == 7 {
                    let at = usize::from(input.u16()) % bytes.len();
                    bytes[at] = input.u8();
                }
                machine.handle(Event::Deliver {
                    from,
                    bytes: &bytes,
                })
            }
            8 => {
                ring += 4;
                if from == OWN {
                    change(&mut machine, &mut sent, ring, &[OWN, other], &[]);
                } else {
                    change(
                        &mut machine,
                        &mut sent,
                        ring,
                        &[OWN],
                        &[(other, Reason::NodeDown)],
                    );
                }
                continue;
            }
            9 => machine.handle(Event::Register {
                handle: input.u8().into(),
            }),
            10 => machine.handle(Event::Deregister {
                handle: input.u8().into(),
            }),
            11 if from == OWN => machine.handle(Event::Silence),
            11 => machine.handle(Event::RetryTransfer),
            12 => machine.handle(Event::Leaving {
                node: input.u8().into(),
            }),
            call => {
                let key = key(&mut input);
                let request = Request {
                    handle: 1,
                    request: input.u8().into(),
                    key: &key,
                };
                machine.handle(match call {
                    13 => Event::Lock(request),
                    14 => Event::TryLock(request),
                    _ => Event::Unlock(request),
                })
            }
        };
        carry_out(effects, &mut sent);
        let _ = (machine.view(1), machine.position());
    }
}

fn carry_out(effects: Vec<Effect>, sent: &mut Vec<Vec<u8>>) {
    for effect in effects {
        if let Effect::Multicast(bytes) = effect {
            sent.push(bytes);
        }
    }
    assert!(sent.len() < 10_000, "a member sends messages without end");
}

fn pick(sent: &[Vec<u8>], number: u8) -> Option<Vec<u8>> {
    let at = usize::from(number).checked_rem(sent.len())?;
    Some(sent[at].clone())
}

/// A new ring with these processes.
fn change(
    machine: &mut Machine,
    sent: &mut Vec<Vec<u8>>,
    ring: u64,
    members: &[Address],
    left: &[(Address, Reason)],
) {
    let nodes: Vec<u32> = members.iter().map(|member| member.node).collect();
    let survey = Survey {
        ring,
        joins: [(1, 1), (2, 1)].into(),
        electorate: Electorate::of([1, 2], Tie::Device { needs_vote: true }),
    };
    let inputs = [
        Event::Quorum {
            ring,
            quorate: true,
            nodes: &nodes,
        },
        Event::Configuration {
            members,
            left,
            joined: &[],
        },
        Event::Ring {
            ring,
            nodes: &nodes,
        },
        Event::Survey(&survey),
    ];
    for input in inputs {
        carry_out(machine.handle(input), sent);
    }
}
