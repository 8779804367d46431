//! `corosync-notifyd` prints the same in a real and a simulated cluster, with both libraries.

use quorate_testkit::Signal;
use quorate_testkit::any_cluster::RunningProgram;
use quorate_testkit::setting::{Setting, compare};
use quorate_testkit::wait::LIMIT;

#[quorate_testkit::test("cluster dropin corosync-quorumtool setpriv stdbuf corosync-notifyd")]
fn notifyd_prints_same_events() {
    compare(3, notifyd_history);
}

/// `corosync-notifyd` on node 1. Its messages about members and about quorum come from two
/// connections, so their order is undefined.
fn notifyd_history(setting: &Setting) -> String {
    let cluster = &setting.cluster;
    let mut notifyd = setting.start(1, &["stdbuf", "-oL", "corosync-notifyd", "-f", "-o", "-n"]);
    says(&notifyd, "is now quorate", 1);
    notifyd.wait_loaded(
        setting.library,
        &["libcfg.so.7", "libcmap.so.4", "libquorum.so.5"],
    );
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
    // Only a simulated node has a host name of its own here.
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").expect("/proc is mounted");
    let quorum = quorum.replace(&format!(" {}[", host.trim_end()), " node1[");
    format!("{members}{quorum}{status}\n")
}

fn says(notifyd: &RunningProgram, part: &str, times: usize) {
    notifyd.wait_printed(part, |text| text.matches(part).count() >= times);
}
