//! `wait_for_all`.

use quorate_engine::{Input, Message, NodeFlags, NodeId, QuorumConfig};
use quorate_proto::CsError;
use quorate_testkit::engines::Cluster;

use crate::{quorate, set_expected};

fn config(nodes: u32) -> QuorumConfig {
    QuorumConfig {
        wait_for_all: Some(true),
        ..QuorumConfig::with_nodes(1..=nodes)
    }
}

fn waits(cluster: &Cluster, node: u32) -> bool {
    let local = cluster.engine(node).nodes().last().unwrap();
    local.flags.contains(NodeFlags::WFA_STATUS)
}

#[test]
fn wait_for_all_requires_all_nodes_once() {
    let config = config(3);
    let mut cluster = Cluster::of(&QuorumConfig::default());
    for node in 1..=3 {
        cluster.start(node, config.clone()).unwrap();
    }
    cluster.partition(&[&[1, 2]]);
    assert_eq!(cluster.votes(1), (3, 2, 2, false));
    cluster.heal();
    assert_eq!(cluster.votes(1), (3, 3, 2, true));
    cluster.crash(3);
    assert_eq!(cluster.votes(1), (3, 2, 2, true));
}

/// Observed on corosync 3.1.7; vqsim makes node 1 quorate here.
#[test]
fn wait_for_all_restarts_with_every_loss_of_quorum() {
    let config = config(3);
    let mut cluster = Cluster::of(&config);
    cluster.crash(3);
    assert_eq!(quorate(&cluster), [(1, true), (2, true)]);
    cluster.crash(2);
    assert_eq!(quorate(&cluster), [(1, false)]);
    cluster.start(2, config.clone()).unwrap();
    cluster.heal();
    assert_eq!(quorate(&cluster), [(1, false), (2, false)]);
    cluster.start(3, config).unwrap();
    cluster.heal();
    assert_eq!(quorate(&cluster), [(1, true), (2, true), (3, true)]);
}

#[test]
fn wait_for_all_ends_by_joining_quorate_cluster() {
    let config = config(3);
    let mut cluster = Cluster::of(&config);
    cluster.crash(3);
    cluster.crash(2);
    cluster.start(3, config.clone()).unwrap();
    cluster.start(2, config.clone()).unwrap();
    cluster.heal();
    cluster.crash(2);
    cluster.start(2, config).unwrap();
    assert!(waits(&cluster, 2));
    cluster.heal();
    assert!(!waits(&cluster, 2));
    assert!(cluster.quorate(2));
}

#[test]
fn wait_for_all_ends_with_setexpected_to_present_votes() {
    let mut cluster = Cluster::of(&config(4));
    cluster.partition(&[&[1], &[2, 3, 4]]);
    assert!(waits(&cluster, 1));
    assert_eq!(quorate(&cluster)[0], (1, false));
    assert_eq!(cluster.status(1, set_expected(1)), CsError::CS_OK);
    assert_eq!(
        cluster.votes(1),
        (1, 1, 1, true),
        "all expected votes are present"
    );
}

#[test]
fn wait_for_all_is_not_ended_by_waiting_node() {
    let mut cluster = Cluster::of(&QuorumConfig::default());
    cluster.start(1, config(4)).unwrap();
    let node_info = |flags| Input::Deliver {
        from: NodeId(2),
        message: Message::NodeInfo {
            node: NodeId(2),
            votes: 1,
            expected_votes: 4,
            flags,
        },
    };
    cluster.handle_and_settle(1, node_info(NodeFlags::QUORATE | NodeFlags::WFA_STATUS));
    assert!(waits(&cluster, 1));
    cluster.handle_and_settle(1, node_info(NodeFlags::QUORATE));
    assert!(!waits(&cluster, 1));
}

#[test]
fn wait_for_all_is_not_restarted_by_reload() {
    let mut cluster = Cluster::of(&config(3));
    cluster.crash(3);
    cluster.handle_and_settle(1, Input::Reload(Box::new(config(3))));
    assert!(!waits(&cluster, 1));
    assert_eq!(cluster.votes(1), (3, 2, 2, true));
}

#[test]
fn wait_for_all_implied_by_two_node_ends_with_it() {
    let plain = QuorumConfig::with_nodes(1..=2);
    let two_node = QuorumConfig {
        two_node: true,
        ..plain.clone()
    };
    let mut cluster = Cluster::of(&QuorumConfig::default());
    cluster.start(1, two_node).unwrap();
    assert!(waits(&cluster, 1));
    cluster.handle_and_settle(1, Input::Reload(Box::new(plain)));
    assert!(!waits(&cluster, 1));
}

/// corosync resets the key to 0, and every change of a key makes votequorum apply its configuration
/// (observed on a real cluster).
#[test]
fn cancel_wait_for_all_reloads_configured_votes() {
    let mut cluster = Cluster::of(&config(3));
    assert_eq!(cluster.status(1, set_expected(4)), CsError::CS_OK);
    assert_eq!(cluster.votes(2), (4, 3, 3, true));
    cluster.handle_and_settle(1, Input::CancelWaitForAll);
    assert_eq!(cluster.votes(2), (3, 3, 2, true));
}

#[test]
fn cancel_wait_for_all_applies_on_all_nodes() {
    let config = config(3);
    let mut cluster = Cluster::of(&QuorumConfig::default());
    for node in 1..=2 {
        cluster.start(node, config.clone()).unwrap();
    }
    cluster.heal();
    assert_eq!(quorate(&cluster), [(1, false), (2, false)]);
    cluster.handle_and_settle(2, Input::CancelWaitForAll);
    assert_eq!(quorate(&cluster), [(1, true), (2, true)]);
}

#[test]
fn wait_for_all_defaults_to_two_node() {
    let two_node = QuorumConfig {
        two_node: true,
        ..QuorumConfig::with_nodes(1..=2)
    };
    let mut cluster = Cluster::of(&QuorumConfig::default());
    cluster.start(1, two_node.clone()).unwrap();
    assert_eq!(cluster.votes(1), (2, 1, 1, false));
    cluster.start(2, two_node).unwrap();
    cluster.heal();
    assert_eq!(quorate(&cluster), [(1, true), (2, true)]);
    cluster.crash(2);
    assert_eq!(quorate(&cluster), [(1, true)]);
}
