//! Compares our libquorum with the original on private corosync clusters. `host_programs` has what all client
//! libraries have in common, and `sim/programs` corosync-quorumtool and corosync-notifyd.

use std::path::PathBuf;

use quorate_testkit::compare::{assert_same, run_with_both};
use quorate_testkit::{CProgram, Cluster, Library, Load, Node, Watcher};

const NEEDS: &str = "cluster dropin corosync/quorum.h";

/// Compiles a program of `tests/dropin/quorum`.
fn program(name: &str) -> PathBuf {
    CProgram::new(&format!("quorum-{name}"))
        .source(&format!("tests/dropin/quorum/{name}.c"))
        .link("quorum")
        .build()
}

/// Runs `calls` with both libraries, compares the output and returns it.
fn compare_calls(node: &Node) -> String {
    run_with_both(node, &program("calls"), &[])
}

#[quorate_testkit::test(NEEDS)]
fn calls_return_same_results() {
    let cluster = Cluster::builder().nodes(3).start();
    let text = compare_calls(cluster.node(1));
    assert!(text.contains("quorate=1 ring=1.+0 nodes=1,2,3"), "{text}");
    cluster.partition(&[&[1], &[2, 3]]);
    cluster.wait_members(&[1], false);
    let text = compare_calls(cluster.node(1));
    assert!(text.contains("quorate=0 ring=1.+0 nodes=1\n"), "{text}");
}

#[quorate_testkit::test(NEEDS)]
fn calls_over_socket_ipc_return_same_results() {
    let cluster = Cluster::builder().system("qb_ipc_type: socket").start();
    compare_calls(cluster.node(1));
}

/// Starts a watcher for each model, dispatch mode and library on one node.
fn start_watchers(node: &Node) -> Vec<[Watcher; 2]> {
    let program = program("watch");
    let mut watchers = Vec::new();
    for model in ["0", "1"] {
        for how in ["blocking", "one", "poll"] {
            watchers.push(Library::BOTH.map(|library| {
                let watcher = Watcher::start(node, &program, &[model, how], library, Load::Path);
                watcher.wait_printed("quorate=1");
                watcher
            }));
        }
    }
    watchers
}

/// Kills the node's daemon, compares what the watchers printed and returns it.
fn compare(node: &Node, end: impl Fn(&Node), watchers: Vec<[Watcher; 2]>) -> Vec<String> {
    end(node);
    let finish = |mut watchers: [Watcher; 2]| {
        watchers.iter_mut().for_each(Watcher::wait_end);
        let name = watchers[1].name().to_owned();
        let [original, ours] = watchers.map(Watcher::finish);
        assert_same(&name, &original, &ours);
        let end = "dispatch = CS_ERR_LIBRARY\nfinalize = CS_OK\n";
        assert!(original.ends_with(end), "{original}");
        original
    };
    watchers.into_iter().map(finish).collect()
}

/// On a node that loses quorum in a partition and on one that keeps it.
#[quorate_testkit::test(NEEDS)]
fn membership_changes_cause_same_callbacks() {
    let cluster = Cluster::builder().nodes(3).start();
    let nodes = [cluster.node(1), cluster.node(2)];
    let watchers = nodes.map(|node| Watcher::start_in_same_ring(node, || start_watchers(node)));
    cluster.crash_and_partition();
    cluster.node(3).stop();
    cluster.wait_members(&[1, 2], true);
    cluster.partition(&[&[1], &[2]]);
    cluster.wait_members(&[1], false);
    cluster.wait_members(&[2], false);
    for (node, watchers) in nodes.into_iter().zip(watchers) {
        for text in compare(node, Node::kill, watchers) {
            let losses = text.matches("quorate=0").count();
            assert!(losses >= if node.id() == 1 { 2 } else { 1 }, "{text}");
        }
    }
}

#[quorate_testkit::test(NEEDS)]
fn daemon_exit_ends_dispatch_with_library_error() {
    let cluster = Cluster::builder().start();
    let node = cluster.node(1);
    for end in [Node::kill, Node::stop] {
        compare(node, end, start_watchers(node));
        node.start();
        cluster.wait_all_members();
    }
}
