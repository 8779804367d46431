//! libcpg and the original with a daemon that sends what few clusters cause: large groups, fragments with wrong
//! lengths, and requests that it does not accept at once.

use std::path::PathBuf;
use std::process::{Command, Output};

use quorate_ipc::Service;
use quorate_proto::CsError::{CS_ERR_TRY_AGAIN, CS_OK};
use quorate_proto::cpg::{Address, Event, MembershipReply, Request, fragment_kind, reply_id};
use quorate_proto::status;
use quorate_testkit::daemon::{
    Channel, CorrectReplies, FakeConnection, FakeDaemon, IpcType, MessageType, header,
};
use quorate_testkit::{Library, Requirements, Suite};

use super::malformed_replies::lead;

/// The most members that corosync sends.
const MOST: u32 = 384;

pub(super) fn run_all(suite: &mut Suite) {
    let needs = Requirements::none()
        .program("cc")
        .ours()
        .header("corosync/cpg.h");
    let mut test = |name, act: fn()| suite.test_with(name, &needs, act);
    test("cpg_change_of_384_members_is_delivered", large_change);
    test("cpg_membership_get_writes_at_most_128_members", large_list);
    test("cpg_fragments_with_wrong_length_are_skipped", wrong_length);
    test("cpg_fragment_is_sent_until_accepted", late_fragment);
    test("cpg_refused_fragment_prints_nothing", refused_fragment);
}

/// Runs `cpg_messages.c` with both libraries, the original first. `reply` sends the messages that follow a request,
/// or leaves it to a correct daemon.
fn run_both(
    argument: &str,
    reply: impl Fn(&mut FakeConnection, &Request<'_>, usize) -> bool + Send + Sync + 'static,
) -> [Output; 2] {
    let daemon = FakeDaemon::start(
        &[Service::Cpg],
        IpcType::Rings,
        move |service, mut connection| {
            connection.accept();
            let (mut replies, mut count) = (CorrectReplies::default(), 0);
            while let Some(bytes) = connection.next_request() {
                let request = Request::decode(&bytes).expect("the clients are correct");
                count += 1;
                if !reply(&mut connection, &request, count) {
                    for (message_type, message) in replies.answer(service, &bytes) {
                        connection.send(message_type, &message);
                    }
                }
            }
        },
    );
    Library::BOTH.map(|library| {
        let mut command = Command::new(program());
        lead(&mut command, library, &daemon);
        let output = command.arg(argument).output().expect("the program starts");
        println!(
            "    {library:?}: {}; {}",
            output.status,
            text(&output.stdout).replace('\n', "; ")
        );
        output
    })
}

fn program() -> PathBuf {
    super::program("cpg_messages").link("cpg").build()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn members(count: u32) -> Vec<Address> {
    (1..=count).map(|node| Address::new(node, 7, 0)).collect()
}

/// The original has room for 128 on the stack.
fn large_change() {
    for count in [128, MOST] {
        let [original, ours] = run_both("dispatch", move |connection, request, _| {
            let is_join = matches!(request, Request::Join { .. });
            if is_join {
                let members = members(count);
                let change = Event::Confchg {
                    group: b"group",
                    members: &members,
                    left: &members,
                    joined: &members,
                };
                connection.send(MessageType::Event, &change.encode());
                connection.send(MessageType::Reply, &status(reply_id::JOIN, CS_OK));
            }
            is_join
        });
        let all = format!("{count} of {count}");
        let expected = format!("{all} members, {all} left, {all} joined\nCS_OK\n");
        assert_eq!(text(&ours.stdout), expected);
        assert_eq!(text(&original.stdout) == expected, count == 128);
    }
}

/// The program's list has room for `CPG_MEMBERS_MAX`.
fn large_list() {
    let [original, ours] = run_both("list", |connection, request, _| {
        let is_list = matches!(request, Request::Membership { .. });
        if is_list {
            let reply = MembershipReply::message(&members(MOST));
            connection.send(MessageType::Reply, &reply);
        }
        is_list
    });
    let expected = "CS_OK 128 members, nothing written behind the list\n";
    assert_eq!(text(&ours.stdout), expected);
    let expected = "CS_OK 384 members, more written behind the list\n";
    assert_eq!(text(&original.stdout), expected);
}

/// Another node's message has more bytes than it has announced.
fn wrong_length() {
    let [original, ours] = run_both("dispatch", |connection, request, _| {
        let is_join = matches!(request, Request::Join { .. });
        if is_join {
            let long = vec![b'x'; 900_000];
            for (total, kind, data) in [
                (16, fragment_kind::FIRST, long.as_slice()),
                (16, fragment_kind::LAST, b"last"),
                (8, fragment_kind::FIRST, b"good"),
                (8, fragment_kind::LAST, b"news"),
            ] {
                let fragment = Event::PartialDeliver {
                    group: b"group",
                    total,
                    nodeid: 2,
                    pid: 7,
                    kind,
                    data,
                };
                connection.send(MessageType::Event, &fragment.encode());
            }
            connection.send(MessageType::Reply, &status(reply_id::JOIN, CS_OK));
        }
        is_join
    });
    assert_eq!(text(&ours.stdout), "8 bytes: good\nCS_OK\n");
    assert_eq!(original.status.code(), None, "it crashes");
}

/// The daemon's queue is full after the first fragment.
fn late_fragment() {
    let [original, ours] = run_both("multicast", |connection, request, count| {
        let is_fragment = matches!(request, Request::PartialMcast { .. });
        if is_fragment {
            // The first request joins the group, the second is the first fragment.
            let result = if count == 3 { CS_ERR_TRY_AGAIN } else { CS_OK };
            let reply = status(reply_id::PARTIAL_MCAST, result);
            connection.send(MessageType::Reply, &reply);
        }
        is_fragment
    });
    assert_eq!(text(&ours.stdout), "CS_OK\n");
    assert_eq!(text(&original.stdout), "CS_ERR_TRY_AGAIN\n");
}

/// The daemon accepts no requests after the program has joined.
fn refused_fragment() {
    let [original, ours] = run_both("multicast", |connection, _, _| {
        if let Channel::Rings(rings) = &connection.channel {
            rings.request.set(header::FLOW_CONTROL, 1);
        }
        false
    });
    for output in [&original, &ours] {
        assert_eq!(text(&output.stdout), "CS_ERR_TRY_AGAIN\n");
    }
    assert_eq!(text(&ours.stderr), "");
    assert!(text(&original.stderr).contains("sleep. counter="));
}
