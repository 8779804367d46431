//! Single links that fail, and the statistics that show them.

use std::fs;

use quorate_testkit::any_cluster::AnyCluster;
use quorate_testkit::command::{config, printed, simulated};
use quorate_testkit::compare::assert_same;
use quorate_testkit::{CProgram, Cluster, Shell, Signal, wait_until};

const NEEDS: &str = "cluster corosync-cfgtool corosync-cmapctl corosync-notifyd setpriv stdbuf";

/// Node 2 loses one link, then the other one, and gets them back. Returns the output of the tools, and the events
/// of corosync-notifyd.
fn play(cluster: &AnyCluster) -> (String, Vec<String>) {
    let mut text = String::new();
    // The connected nodes by link.
    let mut wait = |connected: [usize; 2]| {
        text += &wait_until(&format!("{connected:?} connections"), || {
            let links = printed(&cluster.run(1, &["corosync-cfgtool", "-n"]));
            let count = |link: usize| {
                let name = format!("LINK: {link} ");
                let here = links.lines().filter(|line| line.contains(&name));
                here.filter(|line| line.ends_with("connected mtu: 1446"))
                    .count()
            };
            let status = printed(&cluster.run(1, &["corosync-cfgtool", "-s"]));
            let total = status.matches("\tconnected").count();
            match [0, 1].map(count) == connected && total == connected[0] + connected[1] {
                true => Ok(links + &status),
                false => Err(links + &status),
            }
        });
    };
    wait([2, 2]);
    let arguments = ["stdbuf", "-oL", "corosync-notifyd", "-f", "-o", "-n"];
    let mut notifyd = cluster.start(1, &arguments);
    notifyd.wait_printed("the quorum", |text| text.contains("is now quorate"));
    let says = |part: &str| notifyd.wait_printed(part, |text| text.contains(part));
    cluster.set_link(2, 0, false);
    wait([1, 2]);
    says("link 0 to node 2 is now disconnected");
    cluster.wait_members(&[1, 2, 3], true);
    cluster.set_link(2, 1, false);
    wait([1, 1]);
    says("link 1 to node 2 is now disconnected");
    cluster.wait_members(&[1, 3], true);
    cluster.set_link(2, 0, true);
    wait([2, 1]);
    says("link 0 to node 2 is now operational");
    cluster.wait_members(&[1, 2, 3], true);
    cluster.set_link(2, 1, true);
    wait([2, 2]);
    says("link 1 to node 2 is now operational");
    // Values, processes and addresses in memory differ. A daemon that had to wait for a processor adds keys.
    let keys = "corosync-cmapctl -m stats | sed -E -e /schedmiss/d \
        -e 's/ = .*//' -e 's/(service[0-9]+)[.][0-9]+[.]0x[0-9a-f]+/\\1/' | sort -u";
    let keys = printed(&cluster.run(1, &["sh", "-c", keys]));
    let counters = "corosync-cmapctl -m stats stats.srp | sed -n -E \
        '/[.](mcast|orf_token|memb_merge_detect)_.x |_entered /{s/= 0$/is 0/;s/= .*/was counted/;p}'";
    let counters = printed(&cluster.run(1, &["sh", "-c", counters]));
    notifyd.process.signal(Signal::SIGTERM);
    notifyd
        .process
        .wait_for(quorate_testkit::wait::LIMIT)
        .expect("it ends");
    let events = notifyd.text();
    // A line begins with the name of the host.
    let links = events
        .lines()
        .filter_map(|line| Some(line.split_once(" link ")?.1.to_owned()));
    (text + &keys + &counters, links.collect())
}

#[quorate_testkit::test(NEEDS)]
fn cut_links_are_shown_the_same() {
    let shell = Shell::new("links");
    let file = config(&shell, 3);
    let mut text = fs::read_to_string(&file).expect("it was written");
    for node in 1..=3 {
        let first = format!("ring0_addr: 10.77.0.{node}\n");
        let second = format!("{first}ring1_addr: 10.77.1.{node}\n");
        text = text.replace(&first, &second);
    }
    fs::write(&file, text).expect("it can be written");
    let (real, real_events) = play(&AnyCluster::Real(
        Cluster::builder().nodes(3).two_links().start(),
    ));
    assert!(
        real.contains("stats.knet.node2.link1.connected (u8)") && real.contains("was counted"),
        "{real}"
    );
    let (simulated, events) = play(&AnyCluster::simulated("links", &file));
    assert_same("links", &real, &simulated);
    // On a busy machine knet also reports intact links, whose heartbeats were late. `play` has waited for the others.
    let mut remaining = real_events.iter();
    assert!(
        events
            .iter()
            .all(|event| remaining.any(|real| real == event)),
        "expected only events of {real_events:?}, in that order; found {events:?}"
    );
}

#[quorate_testkit::test(NEEDS)]
fn statistics_return_same() {
    let program = CProgram::new("statistics").source("tests/simulator/conformance/links.c");
    let program = program.link("cmap").build();
    let cluster = Cluster::builder().start();
    let real = printed(&cluster.node(1).command(&program).output().expect("it runs"));
    assert!(real.contains("event 2 stats.srp"), "{real}");
    let shell = Shell::new("statistics");
    let simulated = printed(&simulated(&config(&shell, 1), &[&program]));
    assert_same("the map stats", &real, &simulated);
}
