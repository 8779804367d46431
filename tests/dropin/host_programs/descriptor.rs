//! When the descriptor of a connection is readable, with the original library and with ours. Event loops rely on it:
//! `CS_DISPATCH_ONE` blocks if the descriptor was readable without an event.
//!
//! Corosync writes an event to the ring and then sends its notification byte; it can be preempted in between. Scripts
//! fix the order of its steps and those of the program (`programs/descriptor.c`):
//!
//! | step | the daemon | step | the program |
//! |---|---|---|---|
//! | `e` | writes an event | `1` | calls `CS_DISPATCH_ONE` if the descriptor is readable |
//! | `u` | writes one of an unknown type | `n`, `a` | calls `CS_DISPATCH_ONE_NONBLOCKING`, `CS_DISPATCH_ALL` |
//! | `b` | sends a notification byte | `c` | lets a forked child call `CS_DISPATCH_ONE_NONBLOCKING` |
//! | | | `f` | continues in a forked child |

use std::process::Command;

use quorate_ipc::Service;
use quorate_ipc::header::ResponseHeader;
use quorate_proto::votequorum::{Event, Request, reply_id};
use quorate_proto::{CsError, status};
use quorate_testkit::compare::assert_same;
use quorate_testkit::daemon::{FakeDaemon, IpcType, MessageType};
use quorate_testkit::random::rounds;
use quorate_testkit::{Library, Random};
use zerocopy::IntoBytes as _;

use super::malformed_replies::lead;

/// More events than ours leaves in a mapped ring (128), and fewer than the 278 bytes that a socket holds.
const MANY: usize = 200;

const NEEDS: &str = "root dropin cc corosync/votequorum.h";

#[quorate_testkit::test(NEEDS)]
fn late_byte_leaves_descriptor_unreadable() {
    for script in ["ebe11b11", "enb11", "ebeab11", "ebebe111b11"] {
        compare(script);
    }
}

#[quorate_testkit::test(NEEDS)]
fn forked_child_takes_each_queued_event_once() {
    for steps in ["fa1eb11", "cc1a1eb11", "1cf1ca1"] {
        compare(&format!("{}{steps}", "eb".repeat(MANY)));
    }
}

#[quorate_testkit::test(NEEDS)]
fn random_steps_give_same_results() {
    for seed in 0..rounds(100) {
        let mut random = Random::new(seed as u64);
        let mut script = "eb".repeat(random.pick(&[0, 0, 70, MANY]));
        let mut unannounced = 0;
        for _ in 0..150 {
            match random.pick(b"eeeeebbbbbb1111nnc") {
                b'b' if unannounced == 0 => continue,
                _ if random.below(60) == 0 => script.push(random.pick(&['a', 'a', 'f'])),
                step => {
                    unannounced += i32::from(step == b'e') - i32::from(step == b'b');
                    script.push(step.into());
                }
            }
        }
        compare(&script);
    }
}

/// As after an event without a callback.
#[quorate_testkit::test(NEEDS)]
fn dispatch_one_returns_after_unknown_event() {
    for (original, ours) in outputs("ub1ubn") {
        let expected = |result| {
            let queued = "u: CS_OK\nb: CS_OK readable";
            format!("{queued}\n1: {result}\n{queued}\nn: {result}\n")
        };
        assert_same("original", &expected("CS_ERR_LIBRARY"), &original);
        assert_same("ours", &expected("CS_OK"), &ours);
    }
}

/// A process that is killed in a dispatch can leave such bytes. They keep the original's descriptor readable.
#[quorate_testkit::test(NEEDS)]
fn bytes_without_events_are_discarded() {
    for (original, ours) in outputs("bnbeb1") {
        assert!(
            original.ends_with("1: event 1 CS_OK readable\n"),
            "{original}"
        );
        let expected = "b: CS_OK readable\nn: CS_ERR_TRY_AGAIN\nb: CS_OK readable\n\
            e: CS_OK readable\nb: CS_OK readable\n1: event 1 CS_OK\n";
        assert_same("ours", expected, &ours);
    }
}

fn compare(script: &str) {
    for (original, ours) in outputs(script) {
        assert_same(script, &original, &ours);
    }
}

/// What the program prints with the original and with ours, for mapped rings and for those of other daemons.
fn outputs(script: &str) -> Vec<(String, String)> {
    let program = super::program("descriptor").link("votequorum").build();
    let mut outputs = Vec::new();
    for ipc_type in [IpcType::SystemRings, IpcType::UnknownUserRings] {
        ipc_type.run_isolated(|| {
            let daemon = start_daemon(ipc_type);
            let printed = Library::BOTH.map(|library| {
                let mut command = Command::new(&program);
                lead(&mut command, library, &daemon);
                let output = command.arg(script).output().expect("the program starts");
                let errors = library.check_first_line(&String::from_utf8_lossy(&output.stderr));
                let printed = String::from_utf8_lossy(&output.stdout).into_owned();
                let status = output.status;
                assert!(
                    status.success(),
                    "{printed}\n{library:?}: {status} {errors}"
                );
                printed
            });
            outputs.push(printed.into());
        });
    }
    outputs
}

/// A daemon that takes the step which the program sends as expected votes.
fn start_daemon(ipc_type: IpcType) -> FakeDaemon {
    FakeDaemon::start(&[Service::VoteQuorum], ipc_type, |_, mut connection| {
        connection.accept();
        let mut events = 0;
        while let Some(request) = connection.next_request() {
            let Ok(Request::SetExpected { expected_votes }) = Request::decode(&request) else {
                panic!("not a step: {request:?}");
            };
            match expected_votes as u8 {
                b'b' => _ = connection.write_stream(&[0]),
                b'u' => connection.write_event(ResponseHeader::new(99, 24, 1).as_bytes()),
                _ => {
                    events += 1;
                    let event = Event::ExpectedVotes {
                        context: 0,
                        expected_votes: events,
                    };
                    connection.write_event(&event.encode());
                }
            }
            let reply = status(reply_id::STATUS, CsError::CS_OK);
            connection.send(MessageType::Reply, &reply);
        }
    })
}
