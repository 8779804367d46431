//! Corosync's long-running clients and sbd behave the same in a real and a simulated cluster, the former also with both
//! implementations of the client libraries.

use std::fs;

use quorate_testkit::any_cluster::{AnyCluster, RunningProgram, without_date_and_ring};
use quorate_testkit::command::{config_with, printed};
use quorate_testkit::compare::assert_same;
use quorate_testkit::setting::{Setting, compare};
use quorate_testkit::wait::LIMIT;
use quorate_testkit::{CProgram, Cluster, Requirements, Scratch, Signal, Suite, add_tests};

pub(crate) fn run_all(suite: &mut Suite) {
    let needs = Requirements::cluster()
        .program("corosync-quorumtool")
        .program("setpriv")
        .program("stdbuf")
        .ours();
    suite.test_with("quorumtool_monitor_prints_same_output", &needs, || {
        compare(3, monitor)
    });
    let notifyd = needs.clone().program("corosync-notifyd");
    suite.test_with("notifyd_prints_same_events", &notifyd, || {
        compare(3, notifyd_history)
    });
    let sbd = needs.program("sbd").program("unshare");
    add_tests!(suite, &sbd, [sbd_receives_same_replies]);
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

/// `corosync-notifyd` on node 1. Its messages about members and about quorum come from two
/// connections, so their order is undefined.
fn notifyd_history(setting: &Setting) -> String {
    let cluster = &setting.cluster;
    let mut notifyd = setting.start(1, &["stdbuf", "-oL", "corosync-notifyd", "-f", "-o", "-n"]);
    says(&notifyd, "is now quorate", 1);
    cluster.kill(3);
    says(&notifyd, "[3] ip:10.77.0.3 left", 1);
    cluster.kill(2);
    says(&notifyd, "has lost quorum", 1);
    says(&notifyd, "[2] ip:10.77.0.2 left", 1);
    cluster.up(2);
    says(&notifyd, "is now quorate", 2);
    says(&notifyd, "[2] ip:10.77.0.2 joined", 1);
    cluster.up(3);
    says(&notifyd, "[3] ip:10.77.0.3 joined", 1);
    cluster.wait_members(&[1, 2, 3], true);
    cluster.partition(&[&[1], &[2, 3]]);
    says(&notifyd, "has lost quorum", 2);
    cluster.wait_members(&[2, 3], true);
    cluster.heal();
    says(&notifyd, "is now quorate", 3);
    says(&notifyd, "[3] ip:10.77.0.3 joined", 2);
    cluster.wait_members(&[1, 2, 3], true);
    notifyd.process.signal(Signal::SIGTERM);
    let status = notifyd.process.wait_for(LIMIT).expect("it ends");
    let text = notifyd.text();
    let about = |parts: &[&str]| -> String {
        let wanted = |line: &&str| parts.iter().any(|part| line.contains(part));
        let lines = text.lines().filter(wanted);
        lines.map(|line| format!("{line}\n")).collect()
    };
    let members = about(&[" ip:"]);
    let quorum = about(&["is now quorate", "has lost quorum"]);
    format!("{members}{quorum}{status}\n")
}

fn says(notifyd: &RunningProgram, part: &str, times: usize) {
    notifyd.wait_printed(part, |text| text.matches(part).count() >= times);
}

/// Only sbd's cluster watcher, without disk, watchdog and pacemaker. At debug level 2 it logs
/// instead of fencing. It only accepts a corosync that runs as root, so it runs as root of its own
/// user namespace. It forks away, and `quorate exec` would end it with its parent.
fn sbd_receives_same_replies() {
    let scratch = Scratch::new("sbd");
    let lines = "wait_for_all: 0";
    let config = config_with(&scratch, 2, lines);
    let real = Cluster::builder().nodes(2).quorum(lines).start();
    let real = sbd(&AnyCluster::Real(real));
    let simulated = sbd(&AnyCluster::simulated("sbd", &config));
    assert_same("replies to sbd", &real, &simulated);
}

fn sbd(cluster: &AnyCluster) -> String {
    let logger = CProgram::new("log_calls.so")
        .source("tests/votequorum/log_calls.c")
        .flag("-shared")
        .flag("-fPIC")
        .build();
    let calls = cluster.directory().join("calls");
    let script = format!(
        "LD_PRELOAD=\"{logger} $LD_PRELOAD\" QUORATE_CALL_LOG={calls} \\
         SBD_SYNC_RESOURCE_STARTUP=no SBD_PACEMAKER=no \\
         sbd -w /dev/null -Z -Z -P -P -c -n node1 watch
         trap 'kill $!; exit 0' TERM
         sleep infinity & wait",
        logger = logger.display(),
        calls = calls.display()
    );
    let mut started = cluster.start(1, &["unshare", "-r", "sh", "-c", &script]);
    let wait_for_reply = |from: usize, part: &str| {
        quorate_testkit::wait_until(&format!("sbd to receive {part:?}"), || {
            let text = fs::read_to_string(&calls).unwrap_or_default();
            match text.get(from..).unwrap_or_default().contains(part) {
                true => Ok(text.len()),
                false => Err(format!("{text}\n{}", started.text())),
            }
        })
    };
    wait_for_reply(0, "getinfo(0) = CS_OK node=1 state=1 total=2 flags=0x2\n");
    cluster.partition(&[&[1], &[2]]);
    let so_far = wait_for_reply(0, "getinfo(0) = CS_OK node=1 state=1 total=1 flags=0\n");
    cluster.heal();
    wait_for_reply(so_far, "total=2 flags=0x2\n");
    // The number of calls depends on its timer.
    let text = fs::read_to_string(&calls).expect("text");
    let mut lines: Vec<&str> = text.lines().collect();
    lines.dedup();
    let steady = lines.join("\n");
    cluster.kill(1);
    cluster.up(1);
    wait_for_reply(
        text.len(),
        "initialize callbacks=0 = CS_OK\ngetinfo(0) = CS_OK node=1 state=1",
    );
    started.process.signal(Signal::SIGTERM);
    let status = started
        .process
        .wait_for(LIMIT)
        .expect("it ends when asked to");
    format!("{steady}\n{status}\n")
}
