//! `corosync-quorumtool` prints the same with both libraries, and with `-m` also in a simulated cluster.

use std::cell::Cell;
use std::os::unix::process::ExitStatusExt as _;
use std::panic::AssertUnwindSafe;

use quorate_testkit::any_cluster::{AnyCluster, RunningProgram, without_date_and_ring};
use quorate_testkit::command::printed;
use quorate_testkit::compare::{fails, run_tool_with_both, run_tool_with_mixtures};
use quorate_testkit::setting::{Setting, compare};
use quorate_testkit::wait::LIMIT;
use quorate_testkit::{Cluster, Signal};

const TOOL: &str = "corosync-quorumtool";
const LIBRARIES: [&str; 4] = [
    "libcfg.so.7",
    "libcmap.so.4",
    "libquorum.so.5",
    "libvotequorum.so.8",
];

const NEEDS: &str = "cluster dropin corosync-quorumtool setpriv stdbuf";

#[quorate_testkit::test(NEEDS)]
fn quorumtool_monitor_prints_same_output() {
    compare(3, monitor);
}

/// Replaces the date, which differs between runs.
fn without_date(text: &str) -> String {
    let date = |line: &str| match line.starts_with("Date:") {
        true => "Date: now\n".to_string(),
        false => format!("{line}\n"),
    };
    text.lines().map(date).collect()
}

#[quorate_testkit::test(NEEDS)]
fn output_of_each_option_is_identical() {
    let cluster = Cluster::builder().nodes(3).start();
    let node = cluster.node(1);
    let usages: [(&[&str], &str); 14] = [
        (&["-s"], "Quorate:          Yes"),
        (&["-l"], "node2"),
        (&["-i"], "10.77.0.2"),
        (&["-a", "-s"], "node3"),
        (&["-p", "-s"], ""),
        (&["-p", "-l"], ""),
        (&["-H", "-s"], "0x00000003"),
        (&["-o", "i", "-l"], "node2"),
        (&["-V"], "version"),
        (&["-e", "3"], "exit status: 0"),
        (&["-e", "1"], "exit status: 1"),
        (&["-v", "1", "-n", "2"], "exit status: 0"),
        (&["-v", "1", "-n", "99"], "exit status: 1"),
        (&["-f"], "exit status"),
    ];
    let compare = |arguments: &[&str], part: &str| {
        let original = run_tool_with_both(node, TOOL, arguments, without_date);
        assert!(
            original.contains(part),
            "{arguments:?} should print {part:?}:\n{original}"
        );
    };
    for (arguments, part) in usages {
        compare(arguments, part);
    }
    cluster.partition(&[&[1], &[2, 3]]);
    cluster.wait_members(&[1], false);
    for arguments in [["-s"], ["-l"], ["-i"]] {
        compare(&arguments, "");
    }
    compare(&["-s"], "Quorate:          No");
    node.kill();
    compare(&["-s"], "exit status: 1");
}

/// As long as only some of the libraries are replaced.
#[quorate_testkit::test(NEEDS)]
fn output_with_mixed_libraries_is_identical() {
    let cluster = Cluster::builder().start();
    let arguments = ["-s", "-i"];
    run_tool_with_mixtures(cluster.node(1), TOOL, &arguments, &LIBRARIES, without_date);
}

#[quorate_testkit::test(NEEDS)]
fn only_new_ring_excuses_difference() {
    let cluster = Cluster::on_any_transport().nodes(2).start();
    let compare_with_change = |change: &dyn Fn()| {
        let is_first = Cell::new(true);
        run_tool_with_both(cluster.node(1), TOOL, &["-s"], |text| {
            if is_first.replace(false) {
                change();
            }
            without_date(text)
        })
    };
    let text = compare_with_change(&|| {
        cluster.node(2).kill();
        cluster.wait_members(&[1], false);
    });
    assert!(text.contains("Nodes:            1"), "{text}");

    let set_expected_votes = || {
        let mut command = cluster.node(1).command(TOOL).with_args(["-e", "3"]);
        assert!(command.output().expect("the tool runs").status.success());
    };
    assert!(fails(AssertUnwindSafe(|| compare_with_change(
        &set_expected_votes
    ))));
}

/// `corosync-quorumtool -m` on node 1.
fn monitor(setting: &Setting) -> String {
    let cluster = &setting.cluster;
    let mut tool = setting.start(1, &["stdbuf", "-oL", TOOL, "-m"]);
    shows(&tool, 3, "Total votes:      3", "node3");
    tool.wait_loaded(setting.library, &LIBRARIES);
    cluster.kill(3);
    shows(&tool, 2, "Total votes:      2", "node2");
    cluster.up(3);
    shows(&tool, 3, "Total votes:      3", "node3");
    cluster.partition(&[&[1], &[2, 3]]);
    shows(&tool, 1, "Total votes:      1", "node1 (local)");
    cluster.wait_members(&[2, 3], true);
    cluster.heal();
    shows(&tool, 3, "Total votes:      3", "node3");
    printed(&cluster.run(2, &[TOOL, "-e", "4"]));
    cluster.leave(3);
    shows(&tool, 2, "Expected votes:   4", "node2");
    tool.process.signal(Signal::SIGTERM);
    let status = tool.process.wait_for(LIMIT).expect("it ends");
    if let AnyCluster::Real(_) = cluster {
        assert_eq!(status.signal(), Some(Signal::SIGTERM as i32));
    }
    let text = tool.text();
    assert!(text.contains("Quorate:          No"), "{text}");
    without_date_and_ring(&text)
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
