//! Cuts, a partitioned `corosync-qnetd`, and nodes with their own corosync.conf.

use quorate_cluster::Cluster;
use quorate_conf::ClusterConfig;
use quorate_engine::{Compat, NodeId};
use quorate_scenario::DaemonState;

use crate::{quorate, view};

/// corosync-qdevice requires it.
const NAMED: &str = "cluster_name: test";
const DEVICE: &str = "device {\nmodel: net\nvotes: 1\nnet {\nhost: q\nalgorithm: ffsplit\n}\nheuristics {\nmode: on\nexec_a: /bin/true\n}\n}";

fn file(nodes: u32, totem: &str, quorum: &str) -> String {
    let node = |id| format!("node {{\nnodeid: {id}\nring0_addr: 10.0.0.{id}\n}}\n");
    let list: String = (1..=nodes).map(node).collect();
    format!(
        "totem {{\nversion: 2\n{totem}\n}}\nquorum {{\nprovider: corosync_votequorum\n{quorum}\n}}\nnodelist {{\n{list}}}\n"
    )
}

fn started(text: &str) -> Cluster {
    let config = ClusterConfig::parse("corosync.conf", text).unwrap();
    let mut cluster = Cluster::new(config, Compat::default(), 1);
    cluster.start_qnetd();
    cluster.start_all().unwrap();
    cluster.run_until_idle();
    cluster
}

/// Runs a step until the cluster is idle. A file's name is a line in its section `totem`.
fn step(cluster: &mut Cluster, text: &str) -> Result<(), String> {
    let read = |name: &str| Ok(file(3, name, "").into_bytes());
    let operation = cluster
        .situation()
        .parse("step", text, &read)
        .map_err(|error| error.to_string())?;
    assert_eq!(operation.to_string(), text);
    cluster
        .operate(&operation)
        .map_err(|error| error.to_string())?;
    cluster.run_until_idle();
    Ok(())
}

fn refusal(cluster: &mut Cluster, text: &str, reason: &str) {
    let error = step(cluster, text).unwrap_err();
    assert!(error.contains(reason), "{text}: {error}");
}

/// Real nodes with knet formed these rings and kept them, whether node 3 could not send or not receive.
#[test]
fn cut_in_one_direction_separates_until_heal() {
    for cut in [
        "cut = { from = 3, to = [1, 2] }",
        "cut = { from = [1, 2], to = 3 }",
    ] {
        let mut cluster = started(&file(3, "", ""));
        step(&mut cluster, cut).unwrap();
        assert_eq!(
            [1, 3].map(|node| view(&cluster, node).1),
            [vec![1, 2], vec![3]]
        );
        step(&mut cluster, "cut = { from = 1, to = 2, both_ways = true }").unwrap();
        step(&mut cluster, "partition = [[1, 2, 3]]").unwrap();
        assert_eq!(
            [1, 2, 3].map(|node| view(&cluster, node).1),
            [[1], [2], [3]]
        );
        step(&mut cluster, "heal = true").unwrap();
        assert_eq!(view(&cluster, 3).1, [1, 2, 3]);
    }
}

#[test]
fn what_is_not_modelled_is_refused() {
    let mut cluster = started(&file(3, "", ""));
    refusal(
        &mut cluster,
        "cut = { from = 1, to = 2 }",
        "both reach node 3; use --real",
    );
    refusal(
        &mut cluster,
        "packet_loss = { node = 1, percent = 10 }",
        "packet loss; use --real",
    );
    refusal(
        &mut cluster,
        "own_config = { node = 1, file = \"cluster_name: x\" }",
        "totem.cluster_name; use --real",
    );
    refusal(
        &mut cluster,
        "packet_loss = { node = 1, percent = 101 }",
        "from 0 to 100",
    );
    refusal(&mut cluster, "cut = { from = 1, to = [1, 2, 3] }", "twice");
    refusal(&mut cluster, "partition = [[0], [1]]", "lists of node ids");
    for text in [
        "qnetd_down = true",
        "partition = [[1, \"qnetd\"]]",
        "heuristics = { node = 1, pass = true }",
    ] {
        refusal(&mut cluster, text, "has no corosync-qnetd");
    }
    assert_eq!(view(&cluster, 1).1, [1, 2, 3]);
    let mut cluster = started(&file(2, "transport: udpu", ""));
    refusal(
        &mut cluster,
        "cut = { from = 1, to = 2 }",
        "without knet; use --real",
    );
}

#[test]
fn qnetd_in_partition_votes_for_its_side() {
    let mut cluster = started(&file(4, NAMED, DEVICE));
    for (text, expected) in [
        ("partition = [[1, 2], [3, 4]]", [true, false]),
        ("partition = [[1, 2], [3, 4, \"qnetd\"]]", [false, true]),
        ("qnetd_down = true", [false, false]),
        ("qnetd_up = true", [false, true]),
        ("restart = 1", [false, true]),
        ("partition = [[1, 2], [\"qnetd\"]]", [false, false]),
        ("heal = true", [true, true]),
        ("kill = [2, 4]", [true, true]),
    ] {
        step(&mut cluster, text).unwrap();
        assert_eq!(quorate(&cluster, &[1, 3]), expected, "{text}");
    }
    refusal(
        &mut cluster,
        "partition = [[1, \"qnetd\"], [\"qnetd\"]]",
        "named twice",
    );
}

#[test]
fn heuristics_move_the_vote_at_once_only_in_mode_on() {
    for (mode, expected) in [
        ("mode: on", [false, true]),
        ("mode: sync", [true, false]),
        ("mode: SYNC", [true, false]),
    ] {
        let mut cluster = started(&file(2, NAMED, &DEVICE.replace("mode: on", mode)));
        step(&mut cluster, "partition = [[1], [2]]").unwrap();
        step(&mut cluster, "heuristics = { node = 1, pass = false }").unwrap();
        assert_eq!(quorate(&cluster, &[1, 2]), expected, "{mode}");
    }
}

#[test]
fn heuristics_in_mode_off_are_refused_in_any_spelling() {
    for mode in ["mode: off", "mode: OFF", "mode: No", "mode: 0"] {
        let mut cluster = started(&file(2, NAMED, &DEVICE.replace("mode: on", mode)));
        let failure = "heuristics = { node = 1, pass = false }";
        refusal(&mut cluster, failure, "has no heuristics");
    }
}

#[test]
fn start_with_lower_config_version_stops_node() {
    for (version, state) in [
        (7, DaemonState::Down),
        (8, DaemonState::Up),
        (9, DaemonState::Up),
        (0, DaemonState::Up),
    ] {
        let mut cluster = started(&file(3, "config_version: 8", ""));
        step(
            &mut cluster,
            &format!("own_config = {{ node = 3, file = \"config_version: {version}\" }}"),
        )
        .unwrap();
        step(&mut cluster, "restart = 3").unwrap();
        assert_eq!(
            cluster.daemon_state(NodeId(3)),
            Some(state),
            "version {version}"
        );
        assert_eq!(view(&cluster, 1).1.contains(&3), state == DaemonState::Up);
        // It replaces the files of all nodes.
        step(&mut cluster, "reload = \"config_version: 10\"").unwrap();
        step(
            &mut cluster,
            if state == DaemonState::Up {
                "restart = 3"
            } else {
                "up = 3"
            },
        )
        .unwrap();
        assert_eq!(view(&cluster, 3).1, [1, 2, 3]);
    }
}
