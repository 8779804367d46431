//! Unusual host programs, one case each. Their output is compared.

use std::path::Path;
use std::process::Stdio;

use quorate_testkit::random::rounds;
use quorate_testkit::{
    Cluster, Library, Node, NodeCommand, Requirements, SharedClusters, Suite, add_tests,
    source_root,
};

use crate::{cxx_program, program};

pub(crate) fn run(suite: &mut Suite, needs: &Requirements) {
    let cluster = SharedClusters::new(Cluster::builder());
    for (program_name, list) in [
        ("ncs_calls", &CALLS[..]),
        ("ncs_threads", &THREADS),
        ("ncs_forks", &FORKS),
        ("ncs_hosts", &HOSTS),
        ("ncs_exits", &EXITS),
    ] {
        for (case, expected) in list {
            suite.test_on(&cluster, case, needs, move |cluster| {
                let node = running(cluster);
                let command = node.command(program(program_name)).with_args([case]);
                assert_eq!(run_program(cluster, command), *expected);
            });
        }
    }
    suite.test_on(
        &cluster,
        "exception_propagates_through_dispatch",
        needs,
        |cluster| {
            let node = running(cluster);
            let command = node.command(cxx_program("ncs_exception"));
            let printed = "NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS caught: thrown in a callback, NCS_SUCCESS 2 \
            NCS_SUCCESS NCS_SUCCESS\n";
            assert_eq!(run_program(cluster, command), printed);
        },
    );
    let python = needs.clone().program("python3");
    suite.test_on(
        &cluster,
        "python_exits_after_register",
        &python,
        |cluster| {
            let script = source_root().join("tests/ncssdk/exit_after_register.py");
            let library = Library::Ours.find().expect("checked before");
            for _ in 0..rounds(30) {
                let mut command = running(cluster).command("python3").with_args([&script]);
                command.env("LD_LIBRARY_PATH", &library);
                let status = command.status().expect("python3 starts");
                assert!(status.success(), "{status}");
            }
        },
    );
    suite.test_with("register_during_callback_is_accepted", needs, || {
        let cluster = Cluster::builder().nodes(2).start();
        let command = cluster.node(1).command(program("ncs_threads"));
        let printed = run_program(
            &cluster,
            command.with_args(["register_during_callback_is_accepted"]),
        );
        let expected = "register NCS_SUCCESS, callbacks ended 0\n\
        deregister NCS_SUCCESS NCS_SUCCESS, callbacks ended 1\n";
        assert_eq!(printed, expected);
    });
    add_tests!(suite, needs, [every_function_works_over_ipc_sockets]);
    suite.test_on(
        &cluster,
        "register_without_daemon_returns_not_member",
        needs,
        |cluster| {
            let command = cluster.switch().space().command(program("ncs_calls"));
            assert_eq!(register_error(cluster, command), "NCS_NOT_MEMBER");
        },
    );
    suite.test_on(&cluster, "register_timeout_returns_failure", needs, limits);
    add_tests!(suite, needs, [node_id_above_32_is_not_supported]);
}

/// The node, with its daemon restarted if a case has killed it.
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
    let printed = run_program(cluster, command.with_args(["register_fails"]));
    let code = printed
        .strip_prefix("register ")
        .and_then(|rest| rest.strip_suffix(" untouched\n"))
        .unwrap_or_else(|| panic!("{printed}"));
    code.to_owned()
}

/// With sockets instead of shared memory, the daemon's end is detected differently.
fn every_function_works_over_ipc_sockets() {
    let cluster = Cluster::builder().system("qb_ipc_type: socket").start();
    for (program_name, (case, expected)) in [("ncs_calls", CALLS[2]), ("ncs_threads", THREADS[5])] {
        let command = cluster.node(1).command(program(program_name));
        let printed = run_program(&cluster, command.with_args([case]));
        assert_eq!(printed, expected, "{case}");
    }
}

/// `QUORATE_TIMEOUT_MS` applies to registering as well.
fn limits(cluster: &Cluster) {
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
fn node_id_above_32_is_not_supported() {
    for (ids, nodes) in [(["nodeid: 33", ""], 1), (["nodeid: 1", "nodeid: 40"], 2)] {
        let cluster = Cluster::builder()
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

const CALLS: [(&str, &str); 5] = [
    (
        "invalid_arguments_are_rejected",
        "register NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER untouched\n\
        query NCS_BAD_PARAMETER NCS_BAD_PARAMETER untouched\n\
        lock NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER\n\
        trylock NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER untouched\n\
        unlock NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER\n\
        pools NCS_BAD_PARAMETER NCS_NOT_SUPPORTED untouched\n\
        database NCS_NOT_SUPPORTED\n\
        fd NCS_BAD_PARAMETER dispatch NCS_BAD_PARAMETER NCS_BAD_PARAMETER NCS_BAD_PARAMETER\n\
        query NCS_SUCCESS members 1\n\
        trylock NCS_SUCCESS unlock NCS_SUCCESS\n\
        deregister NCS_SUCCESS\n",
    ),
    (
        "invalid_handles_are_rejected",
        "deregister NCS_SUCCESS\n\
        stale NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE \
        NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE untouched\n\
        another NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE \
        NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE untouched\n\
        usable NCS_SUCCESS NCS_SUCCESS\n\
        zero NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE\n",
    ),
    (
        "key_length_and_owner_are_checked",
        "shortest NCS_SUCCESS longest NCS_SUCCESS\n\
        others NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n\
        held NCS_TRYLOCK_HELD by 1\n\
        own NCS_TRYLOCK_HELD by 1, again NCS_BAD_PARAMETER\n\
        not mine NCS_BAD_PARAMETER\n\
        unlock NCS_SUCCESS, again NCS_BAD_PARAMETER\n\
        free NCS_SUCCESS untouched\n\
        deregister NCS_SUCCESS\n\
        given up NCS_SUCCESS\n\
        deregister NCS_SUCCESS\n",
    ),
    (
        "callback_may_call_every_function",
        "fd NCS_SUCCESS\n\
        poll 1\n\
        blocked 0 1\n\
        handle written before the callback 1\n\
        query NCS_SUCCESS same 1 failed 0 master 1\n\
        lock NCS_SUCCESS trylock NCS_TRYLOCK_HELD by 1 unlock NCS_SUCCESS\n\
        pools NCS_NOT_SUPPORTED database NCS_NOT_SUPPORTED\n\
        depth 10 dispatch NCS_SUCCESS fd NCS_SUCCESS dispatch NCS_SUCCESS depth 11\n\
        deregister NCS_SUCCESS itself NCS_SUCCESS again NCS_BAD_HANDLE\n\
        dispatch NCS_SUCCESS\n\
        depth 111 poll 0\n",
    ),
    (
        "callback_on_library_thread_may_call_every_function",
        "blocked 0 1\n\
        handle written before the callback 1\n\
        query NCS_SUCCESS same 1 failed 0 master 1\n\
        lock NCS_SUCCESS trylock NCS_TRYLOCK_HELD by 1 unlock NCS_SUCCESS\n\
        pools NCS_NOT_SUPPORTED database NCS_NOT_SUPPORTED\n\
        depth 10 dispatch NCS_BAD_PARAMETER fd NCS_SUCCESS dispatch NCS_SUCCESS depth 11\n\
        deregister NCS_SUCCESS itself NCS_SUCCESS again NCS_BAD_HANDLE\n\
        depth 111\n",
    ),
];

const THREADS: [(&str, &str); 7] = [
    (
        "deregister_waits_for_running_callback",
        "waiting\nderegister NCS_SUCCESS, callbacks ended 1\n",
    ),
    (
        "running_callback_delays_no_call",
        "lock NCS_SUCCESS unlock NCS_SUCCESS query NCS_SUCCESS another NCS_SUCCESS\n\
        deregister NCS_SUCCESS\n",
    ),
    (
        "waiting_lock_is_granted_on_unlock",
        "first NCS_SUCCESS\n\
        unlock NCS_SUCCESS\n\
        lock NCS_SUCCESS, not cancelled\n\
        deregister NCS_SUCCESS NCS_SUCCESS\n",
    ),
    (
        "deregister_ends_waiting_lock",
        "first NCS_SUCCESS\n\
        deregister NCS_SUCCESS\n\
        lock NCS_BAD_HANDLE, not cancelled\n\
        deregister NCS_SUCCESS\n",
    ),
    (
        "cancelled_lock_completes_first",
        "first NCS_SUCCESS\n\
        unlock NCS_SUCCESS\n\
        lock NCS_SUCCESS, cancelled\n\
        held NCS_TRYLOCK_HELD\n",
    ),
    (
        "killed_daemon_ends_membership",
        "first NCS_SUCCESS\n\
        lock NCS_NOT_MEMBER, not cancelled\n\
        members 0 registering in there NCS_NOT_MEMBER\n\
        query NCS_NOT_MEMBER lock NCS_NOT_MEMBER unlock NCS_NOT_MEMBER trylock NCS_NOT_MEMBER \
        database NCS_NOT_SUPPORTED\n\
        deregister NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS, again NCS_BAD_HANDLE\n\
        register NCS_NOT_MEMBER\n",
    ),
    (
        "requests_to_suspended_daemon_are_sent_later",
        "granted 0\ngranted 1200\nderegister NCS_SUCCESS\n",
    ),
];

const FORKS: [(&str, &str); 5] = [
    ("same_pid_in_another_container_is_admitted", "wrong 0 0\n"),
    (
        "forked_child_inherits_no_handle",
        "inherited NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_BAD_HANDLE\n\
        own NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n\
        child 0 parent NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n\
        deregister NCS_SUCCESS\n",
    ),
    (
        "child_forked_in_callback_ends_with_it",
        "child NCS_BAD_HANDLE\n\
        child 0 parent NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n\
        deregister NCS_SUCCESS\n",
    ),
    (
        "deregister_ends_dispatch",
        "fd NCS_SUCCESS\n\
        deregister NCS_SUCCESS\n\
        dispatch NCS_BAD_HANDLE\n\
        fd NCS_SUCCESS\n\
        deregister NCS_SUCCESS\n\
        dispatch NCS_BAD_HANDLE\n",
    ),
    (
        "dispatch_flags_select_callbacks",
        "fd NCS_SUCCESS same NCS_SUCCESS 1\n\
        nothing due 0 NCS_SUCCESS 0\n\
        due 1 one NCS_SUCCESS still due 1 other NCS_SUCCESS nothing due 0 callbacks 2 mine 1\n\
        due 1 callbacks 4\n\
        deregister NCS_SUCCESS NCS_SUCCESS\n",
    ),
];

/// Threads that leave functions and callbacks by exit, cancellation or a jump.
const EXITS: [(&str, &str); 9] = [
    (
        "callback_exit_does_not_stop_later_callbacks",
        "callbacks 3, deregister NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n",
    ),
    (
        "callback_cancellation_does_not_stop_later_callbacks",
        "callbacks 3, deregister NCS_SUCCESS NCS_SUCCESS NCS_SUCCESS\n",
    ),
    (
        "dispatched_callback_may_exit_thread",
        "fd NCS_SUCCESS\ncallbacks 1, deregister NCS_SUCCESS\n",
    ),
    (
        "lock_of_exited_thread_becomes_free",
        "first NCS_SUCCESS\n\
        unlock NCS_SUCCESS\n\
        free again NCS_SUCCESS, deregister NCS_SUCCESS NCS_SUCCESS\n",
    ),
    (
        "lock_of_cancelled_thread_becomes_free",
        "first NCS_SUCCESS\n\
        unlock NCS_SUCCESS\n\
        free again NCS_SUCCESS, deregister NCS_SUCCESS NCS_SUCCESS\n",
    ),
    (
        "jump_out_of_lock_withdraws_request",
        "first NCS_SUCCESS\n\
        unlock NCS_SUCCESS\n\
        second NCS_SUCCESS, deregister NCS_SUCCESS NCS_SUCCESS\n",
    ),
    (
        "jump_out_of_register_leaves_sdk_usable",
        "register NCS_SUCCESS lock NCS_SUCCESS deregister NCS_SUCCESS\n",
    ),
    ("threads_exit_at_random_points", "deregister NCS_SUCCESS\n"),
    ("calls_jump_at_random_points", "deregister NCS_SUCCESS\n"),
];

const HOSTS: [(&str, &str); 10] = [
    (
        "register_fails_when_shared_memory_is_full",
        "refused 1, otherwise 0, at last NCS_SUCCESS, lost: descriptors 0, rings 0, memory none\n",
    ),
    (
        "register_fails_without_shared_memory",
        "register NCS_NOT_MEMBER, register NCS_FAILURE, then right 1, lost: descriptors 0, rings \
        0, memory none\n",
    ),
    ("signals_interrupt_no_call", "none failed, signals\n"),
    (
        "signals_in_callback_interrupt_no_call",
        "on the thread 0 deregister NCS_SUCCESS\n\
        dispatch NCS_SUCCESS failures 0 deregister NCS_SUCCESS\n",
    ),
    (
        "signals_end_no_wait",
        "first NCS_SUCCESS waits 1 unlock NCS_SUCCESS second NCS_SUCCESS\n\
        waits 1 deregister NCS_SUCCESS dispatch NCS_BAD_HANDLE deregister NCS_SUCCESS\n",
    ),
    (
        "fork_during_lock_wait_leaves_parent_waiting",
        "first NCS_SUCCESS\n\
        child NCS_BAD_HANDLE NCS_BAD_HANDLE NCS_SUCCESS\n\
        child 0 unlock NCS_SUCCESS second NCS_SUCCESS\n",
    ),
    (
        "executed_program_inherits_no_descriptor",
        "executed 1, sockets 0, usable 1\n",
    ),
    (
        "register_fails_without_descriptors",
        "refused 1, otherwise 0, at last NCS_SUCCESS, lost: descriptors 0, rings 0, memory none\n",
    ),
    ("stack_of_64_kib_suffices", "right 1\n"),
    (
        "reloading_leaks_nothing",
        "used 1000, right 200, lost: descriptors 0, rings 0, memory none\n",
    ),
];
