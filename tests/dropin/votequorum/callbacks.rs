//! Both libraries run the same callbacks with the same arguments in the same order.

use quorate_testkit::{Cluster, Library, Load, Node, Transport, Watcher};

use super::compare::{assert_same, program};

const NEEDS: &str = "cluster dropin corosync-quorumtool";

#[quorate_testkit::test(NEEDS)]
fn membership_changes_over_knet_are_identical() {
    membership_changes_are_identical(Transport::Knet);
}

#[quorate_testkit::test(NEEDS)]
fn membership_changes_over_udpu_are_identical() {
    membership_changes_are_identical(Transport::Udpu);
}

fn start(node: &Node, library: Library, load: Load, how: &str) -> Watcher {
    let watcher = Watcher::start(node, &program("watch"), &[how], library, load);
    watcher.wait_printed("event quorum");
    watcher
}

/// Starts a watcher for each dispatch mode and library on one node.
fn start_watchers(node: &Node) -> Vec<Watcher> {
    let mut watchers = Vec::new();
    for how in ["blocking", "one", "poll"] {
        for library in Library::BOTH {
            watchers.push(start(node, library, Load::Path, how));
        }
    }
    watchers.push(start(node, Library::Ours, Load::Preload, "blocking"));
    watchers
}

/// Checks that all watchers printed the same and returns it.
fn compare(watchers: Vec<Watcher>) -> String {
    let mut first: Option<(String, String)> = None;
    for watcher in watchers {
        let name = watcher.name().to_owned();
        let text = watcher.finish();
        match &first {
            None => first = Some((name, text)),
            Some((other, expected)) => assert_same(&format!("{other} / {name}"), expected, &text),
        }
    }
    first.expect("there are watchers").1
}

fn quorumtool(node: &Node, arguments: &[&str]) {
    let mut command = node.command("corosync-quorumtool").with_args(arguments);
    Library::Original.apply(&mut command, Load::Path);
    let output = command.output().expect("corosync-quorumtool runs");
    assert!(output.status.success(), "{arguments:?}: {output:?}");
}

/// Watches a three-node cluster on a node that loses quorum in a partition and on one that keeps it.
fn membership_changes_are_identical(transport: Transport) {
    let cluster = Cluster::builder().nodes(3).transport(transport).start();
    let mut watchers = [cluster.node(1), cluster.node(2)]
        .map(|node| Watcher::start_in_same_ring(node, || start_watchers(node)));

    cluster.crash_and_partition();

    cluster.node(3).stop();
    cluster.wait_members(&[1, 2], true);
    cluster.partition(&[&[1], &[2]]);
    cluster.wait_members(&[1], false);
    cluster.wait_members(&[2], false);
    cluster.heal();
    cluster.wait_members(&[1, 2], true);
    cluster.node(3).start();
    cluster.wait_all_members();

    quorumtool(cluster.node(2), &["-v", "2", "-n", "3"]);
    for node in cluster.nodes() {
        node.wait_state("four votes", |state| {
            state.total == 4 && state.expected == 4
        });
    }
    // The last event: a watcher that received it has received all others.
    quorumtool(cluster.node(2), &["-e", "5"]);
    for watcher in watchers.iter().flatten() {
        watcher.wait_printed("event expected context=0xabcdef votes=5");
    }

    let [cut_off, majority] = watchers
        .each_mut()
        .map(|list| compare(std::mem::take(list)));
    for (text, lost) in [(&cut_off, 2), (&majority, 1)] {
        let count = |part: &str| text.lines().filter(|line| line.contains(part)).count();
        assert!(
            count("quorate=0") >= lost,
            "quorum was lost {lost} times:\n{text}"
        );
        assert!(count("votes=4") == 1, "expected votes rose once:\n{text}");
        assert!(count("event nodes") >= 9, "memberships changed:\n{text}");
    }
}

#[quorate_testkit::test(NEEDS)]
fn dispatch_returns_library_error_when_daemon_exits() {
    let cluster = Cluster::builder().start();
    let node = cluster.node(1);
    for terminate in [Node::kill, Node::stop] {
        let mut watchers = start_watchers(node);
        terminate(node);
        for watcher in &mut watchers {
            watcher.wait_end();
        }
        let text = compare(watchers);
        assert!(
            text.ends_with("dispatch = CS_ERR_LIBRARY\nfinalize = CS_OK\n"),
            "{text}"
        );
        node.start();
        cluster.wait_all_members();
    }
}
