//! `allow_downscale` and `expected_votes_tracking`.

use quorate_engine::NodeState::{Dead, Leaving, Member};
use quorate_engine::{Effect, Input, KeyValue, NodeId, QuorumConfig};
use quorate_proto::CsError;
use quorate_testkit::engines::{Cluster, node_list, quorum};

use crate::{set_expected, track};

fn downscale(nodes: u32) -> QuorumConfig {
    QuorumConfig {
        allow_downscale: true,
        ..QuorumConfig::with_nodes(1..=nodes)
    }
}

/// As traced on corosync 3.1.7 with four nodes.
#[test]
fn downscale_clean_stop_lowers_expected_votes_but_not_quorum() {
    let mut cluster = Cluster::of(&downscale(4));
    assert_eq!(cluster.votes(1), (4, 4, 3, true));
    cluster.leave(4);
    assert_eq!(cluster.votes(1), (3, 3, 3, true));
    cluster.status(1, track(0, 4));
    cluster.events(1);
    cluster.leave(3);
    assert_eq!(cluster.votes(1), (2, 2, 3, false));
    let seq = cluster.engine(1).ring().seq;
    let notifications = [
        quorum(false, &[(2, Member), (3, Leaving), (4, Dead), (1, Member)]),
        node_list(1, seq, &[1, 2]),
        quorum(false, &[(2, Member), (3, Dead), (4, Dead), (1, Member)]),
    ];
    assert_eq!(cluster.notifications(1), notifications);
    cluster.leave(2);
    assert_eq!(cluster.votes(1), (1, 1, 3, false));
}

#[test]
fn leave_without_downscale_multicasts_nothing() {
    let mut cluster = Cluster::of(&QuorumConfig::with_nodes(1..=3));
    assert_eq!(cluster.handle(3, quorate_engine::Input::Leave), []);
    cluster.leave(3);
    assert_eq!(cluster.votes(1), (3, 2, 2, true));
}

#[test]
fn downscale_setexpected_sets_barrier() {
    let mut cluster = Cluster::of(&downscale(4));
    cluster.leave(4);
    assert_eq!(cluster.status(1, set_expected(3)), CsError::CS_OK);
    let keys = cluster.engine(2).runtime_keys();
    assert_eq!(keys["ev_barrier"], KeyValue::U32(3));
    // allow_downscale implies tracking, which keeps the highest expected votes.
    assert_eq!(cluster.votes(1), (4, 3, 3, true));
}

fn tracking(nodes: u32) -> QuorumConfig {
    QuorumConfig {
        expected_votes_tracking: true,
        ..QuorumConfig::with_nodes(1..=nodes)
    }
}

#[test]
fn tracking_barrier_is_lost_at_restart() {
    let mut cluster = Cluster::of(&tracking(3));
    assert_eq!(cluster.status(1, set_expected(5)), CsError::CS_OK);
    let logged = cluster
        .events(1)
        .iter()
        .any(|event| matches!(event, Effect::Log(_)));
    assert!(logged);
    cluster.crash(1);
    cluster.start(1, tracking(3)).unwrap();
    assert_eq!(cluster.votes(1), (3, 1, 2, false));
}

/// A barrier of 0 replaces `quorum.expected_votes`, and a node without a node list
/// is quorate alone.
#[test]
fn tracking_barrier_replaces_configured_expected_votes() {
    let config = QuorumConfig {
        expected_votes: Some(4),
        ..tracking(0)
    };
    let mut original = Cluster::of(&QuorumConfig::default());
    original.start(1, config).unwrap();
    assert_eq!(original.votes(1), (1, 1, 1, true));
}

#[test]
fn downscale_more_than_half_of_votes_is_not_a_tie() {
    let mut cluster = Cluster::of(&QuorumConfig {
        auto_tie_breaker: true,
        ..downscale(4)
    });
    cluster.leave(4);
    cluster.leave(3);
    assert_eq!(cluster.votes(1), (2, 2, 3, false));
}

#[test]
fn downscale_last_leaving_node_keeps_expected_votes() {
    let mut cluster = Cluster::of(&downscale(1));
    cluster.handle_and_settle(1, Input::Leave);
    assert_eq!(cluster.votes(1), (1, 0, 1, false));
    let mut cluster = Cluster::of(&downscale(5));
    cluster.partition(&[&[1]]);
    cluster.handle_and_settle(1, Input::Leave);
    assert_eq!(cluster.votes(1), (5, 0, 1, false));
}

#[test]
fn tracking_records_expected_votes_of_inquorate_nodes() {
    let mut cluster = Cluster::of(&tracking(4));
    cluster.partition(&[&[1], &[2], &[3], &[4]]);
    assert_eq!(cluster.status(1, set_expected(6)), CsError::CS_OK);
    cluster.partition(&[&[1, 2]]);
    let seen_by_2 = cluster.engine(2).node_info(NodeId(1)).unwrap();
    assert_eq!((seen_by_2.expected_votes, seen_by_2.quorum), (6, 4));
    assert_eq!(cluster.info(2).expected_votes, 4);
}
