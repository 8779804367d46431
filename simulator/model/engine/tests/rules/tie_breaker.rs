//! `auto_tie_breaker`.

use quorate_engine::{Input, KeyValue, NodeId, QuorumConfig};
use quorate_testkit::engines::Cluster;

use crate::quorate;

fn config(nodes: u32, node: Option<&str>) -> QuorumConfig {
    QuorumConfig {
        auto_tie_breaker: true,
        auto_tie_breaker_node: node.map(str::to_owned),
        ..QuorumConfig::with_nodes(1..=nodes)
    }
}

/// As observed with corosync-vqsim and on real clusters.
#[test]
fn tie_breaker_lowest_node_of_last_majority_wins() {
    let mut cluster = Cluster::of(&config(4, None));
    assert_eq!(
        quorate(&cluster),
        [(1, true), (2, true), (3, true), (4, true)]
    );
    cluster.partition(&[&[1, 2], &[3, 4]]);
    assert_eq!(
        quorate(&cluster),
        [(1, true), (2, true), (3, false), (4, false)]
    );
    cluster.heal();
    assert_eq!(
        quorate(&cluster),
        [(1, true), (2, true), (3, true), (4, true)]
    );
    cluster.partition(&[&[1], &[2, 3, 4]]);
    assert_eq!(
        quorate(&cluster),
        [(1, false), (2, true), (3, true), (4, true)]
    );
    cluster.crash(2);
    assert_eq!(
        quorate(&cluster),
        [(1, false), (3, false), (4, false)],
        "the lowest was 2"
    );
}

#[test]
fn tie_breaker_highest_or_listed_node_wins() {
    let halves: &[&[u32]] = &[&[1, 2], &[3, 4]];
    let upper = [(1, false), (2, false), (3, true), (4, true)];
    for node in ["highest", "4", "3 1", "4 2"] {
        let mut cluster = Cluster::of(&config(4, Some(node)));
        cluster.partition(halves);
        assert_eq!(quorate(&cluster), upper, "{node}");
    }
}

#[test]
fn tie_breaker_does_not_apply_if_lost_nodes_have_quorum() {
    let mut cluster = Cluster::of(&config(6, Some("1")));
    cluster.partition(&[&[1, 2, 3, 4], &[5, 6]]);
    cluster.partition(&[&[1, 2], &[3, 4]]);
    assert_eq!(
        quorate(&cluster)[..4],
        [(1, false), (2, false), (3, false), (4, false)]
    );
}

/// corosync rounds half of 5 down to 2; odd clusters therefore require wait_for_all.
#[test]
fn tie_breaker_odd_cluster_minority_with_lowest_node_wins() {
    let odd = QuorumConfig {
        wait_for_all: Some(true),
        ..config(5, None)
    };
    let mut cluster = Cluster::of(&odd);
    cluster.crash(5);
    cluster.partition(&[&[1, 2], &[3, 4]]);
    assert_eq!(
        quorate(&cluster),
        [(1, true), (2, true), (3, false), (4, false)]
    );
}

/// 2147483649 is lower than 1.
#[test]
fn tie_breaker_compares_node_ids_as_signed() {
    let high = 0x8000_0001;
    let nodes = QuorumConfig {
        auto_tie_breaker: true,
        ..QuorumConfig::with_nodes([1, high])
    };
    let mut cluster = Cluster::of(&nodes);
    cluster.partition(&[&[1], &[high]]);
    assert_eq!(quorate(&cluster), [(1, false), (high, true)]);
    assert!(NodeId(high) < NodeId(1));
    let keys = cluster.engine(high).runtime_keys();
    assert_eq!(keys["lowest_node_id"], KeyValue::U32(high));
}

/// The node that was separated first still records itself as the lowest; vqsim agrees.
#[test]
fn tie_breaker_two_splits_give_two_quorate_partitions() {
    let mut cluster = Cluster::of(&config(4, None));
    cluster.partition(&[&[1], &[2, 3, 4]]);
    cluster.partition(&[&[1, 3], &[2, 4]]);
    assert_eq!(
        quorate(&cluster),
        [(1, true), (2, true), (3, false), (4, true)]
    );
}

/// wait_for_all does not prevent it: the NODEINFO of node 3 is from before the second split and ends
/// wait_for_all on node 1.
#[test]
fn tie_breaker_with_wait_for_all_two_splits_give_two_quorate_partitions() {
    let mut cluster = Cluster::of(&QuorumConfig {
        wait_for_all: Some(true),
        ..config(4, None)
    });
    cluster.partition(&[&[1], &[2, 3, 4]]);
    assert_eq!(
        quorate(&cluster),
        [(1, false), (2, true), (3, true), (4, true)]
    );
    cluster.partition(&[&[1, 3], &[2, 4]]);
    assert_eq!(
        quorate(&cluster),
        [(1, true), (2, true), (3, false), (4, true)]
    );
}

#[test]
fn tie_breaker_odd_cluster_minority_loses_if_majority_left_at_once() {
    let odd = QuorumConfig {
        wait_for_all: Some(true),
        ..config(5, None)
    };
    let mut cluster = Cluster::of(&odd);
    cluster.partition(&[&[1, 2], &[3, 4, 5]]);
    assert_eq!(
        quorate(&cluster),
        [(1, false), (2, false), (3, true), (4, true), (5, true)]
    );
}

#[test]
fn lowest_node_id_includes_leaving_local_node() {
    let leaving = QuorumConfig {
        allow_downscale: true,
        ..config(5, None)
    };
    let leaving = QuorumConfig {
        wait_for_all: Some(true),
        ..leaving
    };
    let mut cluster = Cluster::of(&leaving);
    cluster.handle_and_settle(1, Input::Leave);
    assert_eq!(
        cluster.engine(1).runtime_keys()["lowest_node_id"],
        KeyValue::U32(1)
    );
    assert_eq!(
        cluster.engine(2).runtime_keys()["lowest_node_id"],
        KeyValue::U32(2)
    );
}
