//! `QUORATE_TIMEOUT_MS` while corosync or the group does not answer.

use quorate_testkit::compare::assert_same;
use quorate_testkit::{Cluster, Node, NodeCommand, Signal};

use super::cases::{run_program, run_with};
use super::member::{Callbacks, Member};
use super::program;

/// The output of the case `registration`.
const REGISTERED_AT_LAST: &str =
    "register NCS_FAILURE NCS_FAILURE untouched\nlock NCS_SUCCESS deregister NCS_SUCCESS\n";

fn limited(node: &Node, case: &str, limit: &str) -> NodeCommand {
    let mut command = node.command(program("ncs_timeouts")).with_args([case]);
    command.env("QUORATE_TIMEOUT_MS", limit);
    command
}

/// Requests that timed out have no effect later, except a release.
#[quorate_testkit::test("cluster dropin")]
fn calls_time_out_when_daemon_is_suspended() {
    let clusters = with_each_ipc_type();
    for (case, limit, expected) in [
        (
            "requests",
            "300",
            "lock NCS_SUCCESS\n\
             lock NCS_FAILURE trylock NCS_FAILURE unlock NCS_FAILURE query NCS_SUCCESS deregister NCS_SUCCESS\n\
             free NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n\
             deregister NCS_SUCCESS NCS_SUCCESS\n",
        ),
        ("registration", "300", REGISTERED_AT_LAST),
        (
            "many_requests",
            "300",
            "failed 400 query NCS_SUCCESS\nfree 400\n",
        ),
        (
            "holder",
            "2000",
            "first NCS_SUCCESS\nunlock NCS_SUCCESS second NCS_SUCCESS\n",
        ),
    ] {
        for (ipc_type, cluster) in &clusters {
            let printed = run_program(cluster, limited(cluster.node(1), case, limit));
            assert_same(&format!("{case} with {ipc_type}"), expected, &printed);
        }
    }
}

#[quorate_testkit::test("cluster dropin")]
fn query_returns_while_daemons_socket_is_full() {
    for (ipc_type, cluster) in with_each_ipc_type() {
        let command = cluster.node(1).command(program("ncs_timeouts"));
        let printed = run_program(&cluster, command.with_args(["full_socket"]));
        assert_same(ipc_type, "query NCS_SUCCESS\nfailed 0\n", &printed);
    }
}

fn with_each_ipc_type() -> [(&'static str, Cluster); 2] {
    ["qb_ipc_type: shm", "qb_ipc_type: socket"].map(|ipc_type| {
        (
            ipc_type,
            Cluster::on_any_transport().system(ipc_type).start(),
        )
    })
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
    let command = limited(cluster.node(3), "registration", "2500");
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
