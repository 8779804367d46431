//! Unusual host programs, and how the `TEST`s of the C files run.

use std::path::Path;
use std::process::Stdio;

use quorate_testkit::compile::declared_output;
use quorate_testkit::host_program::checks_hold;
use quorate_testkit::random::rounds;
use quorate_testkit::{Cluster, Library, Node, NodeCommand, source_root};

use super::{cxx_program, program};

const REGISTER_FAILS: &str = "register_fails";

#[quorate_testkit::test("cluster dropin c++")]
fn exception_propagates_through_dispatch(cluster: &Cluster) {
    let node = running(cluster);
    let command = node.command(cxx_program("ncs_exception"));
    let printed = "NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS caught: thrown in a callback, NCS_SUCCESS 2 \
            NCS_SUCCESS NCS_SUCCESS\n";
    assert_eq!(run_program(cluster, command), printed);
}

#[quorate_testkit::test("cluster dropin python3")]
fn python_exits_after_register(cluster: &Cluster) {
    let script = source_root().join("tests/dropin/ncssdk/exit_after_register.py");
    let library = Library::Ours.find().expect("checked before");
    for _ in 0..rounds(30) {
        let mut command = running(cluster).command("python3").with_args([&script]);
        command.env("LD_LIBRARY_PATH", &library);
        let status = command.status().expect("python3 starts");
        assert!(status.success(), "{status}");
    }
}

#[quorate_testkit::test("cluster dropin")]
fn register_during_callback_is_accepted() {
    run_test(
        &Cluster::on_any_transport().nodes(2).start(),
        "ncs_threads",
        "register_during_callback_is_accepted",
    );
}

#[quorate_testkit::test("cluster dropin")]
fn register_without_daemon_returns_not_member(cluster: &Cluster) {
    let command = cluster.server().command(program("ncs_calls"));
    assert_eq!(register_error(cluster, command), "NCS_NOT_MEMBER");
}

/// Runs a `TEST` of a C file, which must print what it declares, or else only checks that hold.
pub(crate) fn run_test(cluster: &Cluster, file: &str, name: &str) {
    let program = program(file);
    let declared = declared_output(&program, name, Library::Ours);
    let command = running(cluster).command(program).with_args([name]);
    let printed = run_program(cluster, command);
    match declared {
        Some(declared) => assert_eq!(printed, declared, "{name}"),
        None => assert!(checks_hold(&printed), "not all checks hold:\n{printed}"),
    }
}

/// The node, with its daemon restarted if a test has killed it.
fn running(cluster: &Cluster) -> &Node {
    let node = cluster.node(1);
    if !node.is_running() {
        node.start();
        cluster.wait_all_members();
    }
    node
}

/// Runs the program. Lines of its output can be commands for the cluster.
pub(crate) fn run_program(cluster: &Cluster, command: NodeCommand) -> String {
    run_with(command, |line| {
        match line {
            "kill" => cluster.node(1).kill(),
            "stop" => cluster.node(1).pause(),
            "continue" => cluster.node(1).resume(),
            "lose quorum" => {
                cluster.partition(&[&[1], &[2]]);
                cluster.wait_members(&[1], false);
            }
            "regain quorum" => {
                cluster.heal();
                cluster.wait_all_members();
            }
            _ => return false,
        }
        true
    })
}

/// Runs the program. `execute` carries out output lines that are commands, and returns whether a line was one.
pub(crate) fn run_with(mut command: NodeCommand, execute: impl Fn(&str) -> bool) -> String {
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut process = command.spawn().expect("the program starts");
    process.run_with_commands(execute)
}

/// The error of `NCS_Register`, which must not have written the handle.
fn register_error(cluster: &Cluster, command: NodeCommand) -> String {
    let printed = run_program(cluster, command.with_args([REGISTER_FAILS]));
    let code = printed
        .strip_circumfix("register ", " untouched\n")
        .unwrap_or_else(|| panic!("{printed}"));
    code.to_owned()
}

/// With sockets instead of shared memory, the daemon's end is detected differently.
#[quorate_testkit::test("cluster dropin")]
fn every_function_works_over_ipc_sockets() {
    let cluster = Cluster::on_any_transport()
        .system("qb_ipc_type: socket")
        .start();
    run_test(&cluster, "ncs_calls", "key_length_and_owner_are_checked");
    run_test(&cluster, "ncs_workers", "worker_keeps_no_lock");
    run_test(&cluster, "ncs_threads", "killed_daemon_ends_membership");
}

/// `QUORATE_TIMEOUT_MS` applies to registering as well.
#[quorate_testkit::test("cluster dropin")]
fn register_timeout_returns_failure(cluster: &Cluster) {
    let node = running(cluster);
    let command = |limit: &str| {
        let mut command = node.command(program("ncs_calls"));
        command.env("QUORATE_TIMEOUT_MS", limit);
        command
    };
    assert_eq!(
        register_error(cluster, command("soon")),
        "NCS_BAD_PARAMETER"
    );
    node.pause();
    let stopped = register_error(cluster, command("200"));
    node.resume();
    assert_eq!(stopped, "NCS_FAILURE");
}

/// Whether the node is in the ring or only configured.
#[quorate_testkit::test("cluster dropin")]
fn node_id_above_32_is_not_supported() {
    for (ids, nodes) in [(["nodeid: 33", ""], 1), (["nodeid: 1", "nodeid: 40"], 2)] {
        let cluster = Cluster::on_any_transport()
            .nodes(nodes)
            .quorum("expected_votes: 1")
            .prepare();
        let node = cluster.node(1);
        let path = node.config_path();
        let mut text = read(&path).replacen("nodeid: 1", ids[0], 1);
        text = text.replacen("nodeid: 2", ids[1], 1);
        if nodes == 2 {
            // The other node has no vote, so this one is quorate without it.
            text = text.replacen("nodeid: 40\n", "nodeid: 40\nquorum_votes: 0\n", 1);
        }
        node.write_config(&text);
        node.start();
        node.wait_state("quorum", |state| state.quorate);
        let command = node.command(program("ncs_calls"));
        assert_eq!(
            register_error(&cluster, command),
            "NCS_NOT_SUPPORTED",
            "{ids:?}"
        );
    }
}

fn read(path: &Path) -> String {
    std::fs::read_to_string(path).expect("the configuration can be read")
}
