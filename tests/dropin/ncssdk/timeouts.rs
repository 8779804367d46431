//! Calls while corosync or the group does not answer. `ncs_timeouts.c` explains each transcript.

use quorate_testkit::compare::assert_same;
use quorate_testkit::{Cluster, Node, NodeCommand, Signal};

use super::cases::{run_program, run_with};
use super::member::{Callbacks, Member};
use super::program;

const SHORT_MS: u32 = 300;

/// The output of the case `registration`.
const REGISTERED_AT_LAST: &str =
    "register NCS_FAILURE NCS_FAILURE untouched\nlock NCS_SUCCESS deregister NCS_SUCCESS\n";

fn with_timeout(node: &Node, case: &str, milliseconds: u32) -> NodeCommand {
    let mut command = node.command(program("ncs_timeouts")).with_args([case]);
    command.env("QUORATE_TIMEOUT_MS", milliseconds.to_string());
    command
}

fn assert_prints(command: impl Fn(&Node) -> NodeCommand, expected: &str) {
    for ipc_type in ["qb_ipc_type: shm", "qb_ipc_type: socket"] {
        let cluster = Cluster::on_any_transport().system(ipc_type).start();
        let printed = run_program(&cluster, command(cluster.node(1)));
        assert_same(ipc_type, expected, &printed);
    }
}

#[quorate_testkit::test("cluster dropin")]
fn of_calls_that_time_out_only_unlock_takes_effect() {
    let expected = "lock NCS_SUCCESS\n\
        lock NCS_FAILURE trylock NCS_FAILURE unlock NCS_FAILURE query NCS_SUCCESS deregister NCS_SUCCESS\n\
        free NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n\
        deregister NCS_SUCCESS NCS_SUCCESS\n";
    assert_prints(|node| with_timeout(node, "requests", SHORT_MS), expected);
}

#[quorate_testkit::test("cluster dropin")]
fn register_times_out_when_daemon_is_suspended() {
    let command = |node: &Node| with_timeout(node, "registration", SHORT_MS);
    assert_prints(command, REGISTERED_AT_LAST);
}

#[quorate_testkit::test("cluster dropin")]
fn four_hundred_locks_time_out_and_stay_free() {
    let command = |node: &Node| with_timeout(node, "many_requests", SHORT_MS);
    assert_prints(command, "failed 400 query NCS_SUCCESS\nfree 400\n");
}

/// The holder keeps the lock for three seconds.
#[quorate_testkit::test("cluster dropin")]
fn wait_for_holder_does_not_time_out() {
    let expected = "first NCS_SUCCESS\nunlock NCS_SUCCESS second NCS_SUCCESS\n";
    assert_prints(|node| with_timeout(node, "holder", 2000), expected);
}

#[quorate_testkit::test("cluster dropin")]
fn query_returns_while_daemons_socket_is_full() {
    let program = program("ncs_timeouts");
    let command = |node: &Node| node.command(&program).with_args(["full_socket"]);
    assert_prints(command, "query NCS_SUCCESS\nfailed 0\n");
}

/// Only with sockets can the program itself lose a request.
#[quorate_testkit::test("cluster dropin")]
fn lost_request_evicts_its_process() {
    let cluster = Cluster::on_any_transport().system("qb_ipc_type: socket");
    let cluster = cluster.start();
    let command = cluster.node(1).command(program("ncs_lost_request"));
    let expected = "lost lock: NCS_NOT_MEMBER\nlost unlock: NCS_SUCCESS NCS_NOT_MEMBER\n\
        afterwards: NCS_SUCCESS\n";
    let printed = run_program(&cluster, command.with_args(["calls"]));
    assert_eq!(printed, expected);
}

/// All members are suspended, so a joining process gets no state. It times out, leaves nothing behind, and is
/// admitted later.
#[quorate_testkit::test("cluster dropin")]
fn register_times_out_when_members_are_suspended() {
    let cluster = Cluster::on_any_transport().nodes(3).start();
    let mut members = Member::on_all(&cluster, Callbacks::Thread);
    drop(members.pop());
    let signal = |what: Signal| {
        for member in &members {
            member.process.signal(what);
        }
        true
    };
    let command = with_timeout(cluster.node(3), "registration", 2500);
    let printed = run_with(command, |command| match command {
        "stop" => signal(Signal::SIGSTOP),
        "continue" => signal(Signal::SIGCONT),
        _ => false,
    });
    assert_eq!(printed, REGISTERED_AT_LAST);
    cluster.node(3).kill();
    let logs = members.iter().map(|member| {
        let without_node_3 = |last: &str| last.contains("members=0x3 ");
        member.wait_last("node 3 to be lost", without_node_3)
    });
    let logs: Vec<_> = logs.collect();
    assert_eq!(logs[0].last(), logs[1].last());
}
