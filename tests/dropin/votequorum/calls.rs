//! Every function returns the same results and errors with both libraries.

use quorate_testkit::compare::{run, run_with_both};
use quorate_testkit::{Cluster, Library, Load};

use super::compare::program;

/// Sections of `calls` that run on any cluster and do not change its state.
const READ_ONLY: [&str; 5] = ["handles", "contexts", "infos", "tracking", "dispatches"];

/// Runs the sections with both libraries on the same cluster, compares the output and returns it.
fn compare(cluster: &Cluster, node: u32, sections: &[&str]) -> String {
    run_with_both(cluster.node(node), &program("calls"), sections)
}

fn with(more: &[&'static str]) -> Vec<&'static str> {
    READ_ONLY.iter().chain(more).copied().collect()
}

#[quorate_testkit::test("cluster dropin")]
fn one_node_results_are_identical() {
    let cluster = Cluster::on_any_transport().start();
    let text = compare(&cluster, 1, &with(&["expectations", "device"]));
    assert!(
        text.contains("getinfo(0) = CS_OK node=1 state=1 votes=1"),
        "{text}"
    );
}

#[quorate_testkit::test("cluster dropin")]
fn socket_ipc_results_are_identical() {
    let cluster = Cluster::on_any_transport()
        .system("qb_ipc_type: socket")
        .start();
    compare(&cluster, 1, &with(&["expectations", "device"]));
}

#[quorate_testkit::test("cluster dropin")]
fn three_node_results_are_identical() {
    let cluster = Cluster::on_any_transport().nodes(3).start();
    let all = with(&["expectations", "votes", "device"]);
    let text = compare(&cluster, 1, &all);
    assert!(text.contains("getinfo(3) = CS_OK node=3 state=1"), "{text}");

    cluster.node(3).kill();
    cluster.wait_members(&[1, 2], true);
    let text = compare(&cluster, 1, &all);
    assert!(text.contains("getinfo(3) = CS_OK node=3 state=2"), "{text}");

    cluster.node(2).kill();
    cluster.wait_members(&[1], false);
    let text = compare(&cluster, 1, &READ_ONLY);
    assert!(
        text.contains("event quorum context=0x5 quorate=0"),
        "{text}"
    );
}

#[quorate_testkit::test("cluster dropin")]
fn qdevice_results_are_identical() {
    let device = "device {\nmodel: net\nvotes: 1\ntimeout: 60000\nnet {\nhost: 127.0.0.1\n}\n}";
    let cluster = Cluster::on_any_transport().nodes(3).quorum(device).start();
    let sections = with(&["expectations", "device"]);
    // The device's vote permanently raises the expected votes, so the first run changes the cluster's
    // state. Later runs do not.
    run(
        cluster.node(1),
        &program("calls"),
        &sections,
        Library::Original,
        Load::Path,
    );
    let text = compare(&cluster, 1, &sections);
    assert!(text.contains("device_votes=1"), "{text}");
}
