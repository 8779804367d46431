//! libcpg and the original with a daemon that sends what few clusters cause: large groups, fragments with wrong
//! lengths, and requests that it does not accept at once.

use std::path::PathBuf;
use std::process::{Command, Output};

use quorate_client::{Cpg, Options};
use quorate_ipc::Service;
use quorate_proto::CsError::{self, CS_ERR_INTERRUPT, CS_ERR_TRY_AGAIN, CS_OK};
use quorate_proto::cpg::{
    Address, Event, Membership, MembershipReply, Request, fragment_kind, reply_id,
};
use quorate_proto::status;
use quorate_testkit::Library;
use quorate_testkit::daemon::{
    Channel, CorrectReplies, FakeConnection, FakeDaemon, IpcType, MessageType, header,
};

use super::malformed_replies::lead;

/// The most members that corosync sends.
const MOST: u32 = 384;

/// Sends the messages that follow a request, given its number. Returns false to leave that to a correct daemon.
trait Reply: Fn(&mut FakeConnection, &Request<'_>, usize) -> bool + Send + Sync + 'static {}

impl<F: Fn(&mut FakeConnection, &Request<'_>, usize) -> bool + Send + Sync + 'static> Reply for F {}

fn start_daemon(reply: impl Reply) -> FakeDaemon {
    FakeDaemon::start(
        &[Service::Cpg],
        IpcType::Rings,
        move |service, mut connection| {
            connection.accept();
            let (mut replies, mut count) = (CorrectReplies::default(), 0);
            while let Some(bytes) = connection.next_request() {
                let request = Request::decode(&bytes).expect("the clients are correct");
                // Only our join sends this request, so it gets no number.
                let is_count = bytes.starts_with(&Membership::OF_JOIN);
                count += usize::from(!is_count);
                if is_count || !reply(&mut connection, &request, count) {
                    for (message_type, message) in replies.answer(service, &bytes) {
                        connection.send(message_type, &message);
                    }
                }
            }
        },
    )
}

/// Runs `cpg_messages.c` with both libraries, the original first.
fn run_both(argument: &str, reply: impl Reply) -> [Output; 2] {
    let daemon = start_daemon(reply);
    Library::BOTH.map(|library| run(argument, library, &daemon))
}

fn run(argument: &str, library: Library, daemon: &FakeDaemon) -> Output {
    let mut command = Command::new(program());
    lead(&mut command, library, daemon);
    let output = command.arg(argument).output().expect("the program starts");
    println!(
        "    {library:?}: {}; {}",
        output.status,
        text(&output.stdout).replace('\n', "; ")
    );
    output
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
#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn cpg_change_of_384_members_is_delivered() {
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
#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn cpg_membership_get_writes_at_most_128_members() {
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
#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn cpg_fragments_with_wrong_length_are_skipped() {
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

/// Answers the fragments with these results, and repeats the last result.
fn answering(results: &'static [CsError]) -> impl Reply {
    move |connection: &mut FakeConnection, request: &Request<'_>, count: usize| {
        let is_fragment = matches!(request, Request::PartialMcast { .. });
        if is_fragment {
            // The first request joins the group, the second is the first fragment.
            let result = results[(count - 2).min(results.len() - 1)];
            connection.send(MessageType::Reply, &status(reply_id::PARTIAL_MCAST, result));
        }
        is_fragment
    }
}

/// The results of a message in three fragments: with the original, with our libcpg, and with the Rust API.
fn multicast_results(reply: impl Reply) -> [String; 3] {
    let daemon = start_daemon(reply);
    let [original, ours] =
        Library::BOTH.map(|library| text(run("multicast", library, &daemon).stdout.trim_ascii()));
    let options = Options {
        endpoint: daemon.endpoint(),
        timeout: None,
        busy_poll: false,
    };
    let cpg = Cpg::connect(&options).expect("the daemon accepts");
    cpg.join("group").expect("the daemon accepts");
    let sent = cpg.multicast(&vec![0; 3_000_000]);
    let code = sent.map_or_else(|error| error.code(), |()| CS_OK);
    [original, ours, format!("{code:?}")]
}

/// The daemon's queue is full after the first fragment.
#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn cpg_rejected_fragment_is_sent_again() {
    let results = multicast_results(answering(&[CS_OK, CS_ERR_TRY_AGAIN, CS_OK]));
    assert_eq!(results, ["CS_ERR_TRY_AGAIN", "CS_OK", "CS_OK"]);
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn cpg_fragment_never_accepted_returns_try_again() {
    let results = multicast_results(answering(&[CS_OK, CS_ERR_TRY_AGAIN]));
    assert_eq!(results, ["CS_ERR_TRY_AGAIN"; 3]);
}

#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn cpg_interruption_after_wait_returns_try_again() {
    let after_wait = answering(&[CS_OK, CS_ERR_TRY_AGAIN, CS_ERR_INTERRUPT]);
    assert_eq!(multicast_results(after_wait), ["CS_ERR_TRY_AGAIN"; 3]);
    let at_once = answering(&[CS_OK, CS_ERR_INTERRUPT]);
    assert_eq!(multicast_results(at_once), ["CS_ERR_INTERRUPT"; 3]);
}

/// The original sends no fragments here, so nothing can interrupt it.
#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn cpg_interrupted_zero_copy_returns_try_again() {
    let daemon = start_daemon(answering(&[CS_OK, CS_ERR_INTERRUPT]));
    let ours = run("zero-copy", Library::Ours, &daemon);
    assert_eq!(text(&ours.stdout), "CS_ERR_TRY_AGAIN\n");
}

/// The first fragment turns flow control on. Corosync uses level 2 for a full queue.
#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn cpg_flow_control_within_message_returns_try_again() {
    for level in [2, 1] {
        let results = multicast_results(move |connection, request, count| {
            if let (Request::PartialMcast { .. }, Channel::Rings(rings)) =
                (request, &connection.channel)
            {
                rings.request.set(header::FLOW_CONTROL, level);
            }
            answering(&[CS_OK, CS_ERR_INTERRUPT])(connection, request, count)
        });
        assert_eq!(results, ["CS_ERR_TRY_AGAIN"; 3], "level {level}");
    }
}

/// The daemon accepts no requests after the program has joined.
#[quorate_testkit::test("dropin cc corosync/cpg.h")]
fn cpg_refused_fragment_prints_nothing() {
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
