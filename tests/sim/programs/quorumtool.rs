//! `corosync-quorumtool -m` prints the same in a real and a simulated cluster, with both libraries.

use quorate_testkit::any_cluster::{RunningProgram, without_date_and_ring};
use quorate_testkit::command::printed;
use quorate_testkit::setting::{Setting, compare};
use quorate_testkit::wait::LIMIT;
use quorate_testkit::{Requirements, Signal, Suite};

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = Requirements::cluster()
        .program("corosync-quorumtool")
        .program("setpriv")
        .program("stdbuf")
        .ours();
    suite.test_with("quorumtool_monitor_prints_same_output", &needs, || {
        compare(3, monitor)
    });
}

/// `corosync-quorumtool -m` on node 1.
fn monitor(setting: &Setting) -> String {
    let cluster = &setting.cluster;
    let mut tool = setting.start(1, &["stdbuf", "-oL", "corosync-quorumtool", "-m"]);
    shows(&tool, 3, "Total votes:      3", "node3");
    cluster.kill(3);
    shows(&tool, 2, "Total votes:      2", "node2");
    cluster.up(3);
    shows(&tool, 3, "Total votes:      3", "node3");
    cluster.partition(&[&[1], &[2, 3]]);
    shows(&tool, 1, "Total votes:      1", "node1 (local)");
    cluster.wait_members(&[2, 3], true);
    cluster.heal();
    shows(&tool, 3, "Total votes:      3", "node3");
    printed(&cluster.run(2, &["corosync-quorumtool", "-e", "4"]));
    cluster.leave(3);
    shows(&tool, 2, "Expected votes:   4", "node2");
    tool.process.signal(Signal::SIGTERM);
    tool.process.wait_for(LIMIT).expect("it ends");
    without_date_and_ring(&tool.text())
}

/// Waits until the last block of output has these values and ends with this node.
fn shows(tool: &RunningProgram, nodes: usize, votes: &str, last: &str) {
    let count = format!("Nodes:            {nodes}\n");
    tool.wait_printed(votes, |text| {
        let block = text.rsplit("Quorum information\n").next();
        let block = block.unwrap_or_default();
        let end = block.trim_end().ends_with(last);
        block.contains(&count) && block.contains(votes) && end
    });
}
