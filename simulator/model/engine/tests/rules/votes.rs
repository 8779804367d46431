//! Votes, expected votes, quorum and `two_node`.

use quorate_engine::{
    ClientId, Compat, Input, NodeFlags, NodeId, Notification, QuorumConfig, Request,
};
use quorate_proto::CsError;
use quorate_testkit::engines::Cluster;
use std::assert_matches;

use crate::{quorate, set_expected, set_votes, track, with_votes};

#[test]
fn partition_with_majority_is_quorate() {
    let mut cluster = Cluster::of(&QuorumConfig::with_nodes(1..=5));
    assert_eq!(cluster.votes(1), (5, 5, 3, true));
    cluster.partition(&[&[1, 2, 3], &[4, 5]]);
    assert_eq!(
        quorate(&cluster),
        [(1, true), (2, true), (3, true), (4, false), (5, false)]
    );
    assert_eq!(cluster.votes(4), (5, 2, 3, false));
    cluster.heal();
    assert!(
        cluster
            .nodes()
            .into_iter()
            .all(|node| cluster.votes(node) == (5, 5, 3, true))
    );
}

#[test]
fn expected_votes_overrides_nodelist_sum() {
    let config = QuorumConfig {
        expected_votes: Some(7),
        ..QuorumConfig::with_nodes(1..=3)
    };
    let cluster = Cluster::of(&config);
    assert_eq!(cluster.votes(1), (7, 3, 4, false));
}

#[test]
fn expected_votes_rise_with_total_and_notify_before_quorum() {
    let config = QuorumConfig {
        expected_votes: Some(2),
        ..QuorumConfig::with_nodes(1..=3)
    };
    let mut cluster = Cluster::of(&QuorumConfig {
        nodelist: Vec::new(),
        ..config.clone()
    });
    for node in 1..=3 {
        cluster.start(node, config.clone()).unwrap();
    }
    cluster.partition(&[&[1, 2]]);
    cluster.status(1, track(0, 4));
    cluster.events(1);
    cluster.heal();
    assert_eq!(cluster.votes(1), (3, 3, 2, true));
    let notifications = cluster.notifications(1);
    let kind = |n: &Notification| match n {
        Notification::NodeList { .. } => "node list",
        Notification::ExpectedVotes { expected_votes: 3 } => "expected 3",
        Notification::Quorum { .. } => "quorum",
        other => panic!("{other:?}"),
    };
    assert_eq!(
        notifications.iter().map(kind).collect::<Vec<_>>(),
        ["node list", "expected 3", "quorum"]
    );
}

#[test]
fn votes_without_nodelist_come_from_quorum_votes() {
    let config = QuorumConfig {
        expected_votes: Some(5),
        votes: Some(3),
        ..QuorumConfig::default()
    };
    let mut cluster = Cluster::of(&QuorumConfig::default());
    cluster.start(8, config.clone()).unwrap();
    assert_eq!(cluster.votes(8), (5, 3, 3, true));
    cluster
        .start(
            9,
            QuorumConfig {
                votes: None,
                ..config
            },
        )
        .unwrap();
    assert_eq!(cluster.votes(9), (5, 1, 3, false));
}

/// With 3 x 200 votes quorum is 301, of which corosync keeps 45.
#[test]
fn uint8_quorum_makes_three_partitions_quorate() {
    let config = with_votes(&[200, 200, 200]);
    let split: &[&[u32]] = &[&[1], &[2], &[3]];
    let mut original = Cluster::of(&config);
    assert_eq!(original.votes(1), (600, 600, 45, true));
    original.partition(split);
    assert_eq!(quorate(&original), [(1, true), (2, true), (3, true)]);
}

#[test]
fn two_node_with_one_of_two_nodes_is_quorate() {
    let config = QuorumConfig {
        two_node: true,
        wait_for_all: Some(false),
        ..QuorumConfig::with_nodes(1..=2)
    };
    let mut cluster = Cluster::of(&config);
    assert_eq!(cluster.votes(1), (2, 2, 1, true));
    cluster.crash(2);
    assert_eq!(cluster.votes(1), (2, 1, 1, true));
}

#[test]
fn two_node_with_third_node_requires_majority() {
    let config = QuorumConfig {
        two_node: true,
        wait_for_all: Some(false),
        ..QuorumConfig::with_nodes(1..=3)
    };
    let mut cluster = Cluster::of(&config);
    assert_eq!(cluster.votes(1), (3, 3, 2, true));
    cluster.crash(3);
    assert_eq!(cluster.votes(1).2, 1);
}

#[test]
fn setexpected_below_total_or_losing_quorum_returns_invalid_param() {
    let mut cluster = Cluster::of(&QuorumConfig::with_nodes(1..=3));
    cluster.status(2, track(5, 4));
    for refused in [0, 1, 2, 6, u32::MAX - 2] {
        assert_eq!(
            cluster.status(1, set_expected(refused)),
            CsError::CS_ERR_INVALID_PARAM,
            "{refused}"
        );
    }
    cluster.events(2);
    assert_eq!(cluster.status(1, set_expected(5)), CsError::CS_OK);
    let notifications = [Notification::ExpectedVotes { expected_votes: 5 }];
    assert_eq!(
        cluster.notifications(2),
        notifications,
        "quorate does not change"
    );
    for node in 1..=3 {
        assert_eq!(cluster.votes(node), (5, 3, 3, true));
    }
    assert_eq!(cluster.status(3, set_expected(3)), CsError::CS_OK);
    assert_eq!(
        cluster.votes(1),
        (3, 3, 2, true),
        "an administrator may lower quorum"
    );
}

#[test]
fn setexpected_makes_inquorate_partition_quorate() {
    let mut cluster = Cluster::of(&QuorumConfig::with_nodes(1..=5));
    cluster.partition(&[&[1, 2]]);
    cluster.status(1, track(0, 4));
    cluster.events(1);
    assert_eq!(cluster.status(1, set_expected(3)), CsError::CS_OK);
    assert_eq!(cluster.votes(2), (3, 2, 2, true));
    let notifications = cluster.notifications(1);
    assert_matches!(
        notifications[0],
        Notification::ExpectedVotes { expected_votes: 3 }
    );
    assert_matches!(notifications[1], Notification::Quorum { quorate: true, .. });
}

#[test]
fn setexpected_maximum_wraps() {
    let config = QuorumConfig::with_nodes(1..=3);
    let mut original = Cluster::of(&config);
    assert_eq!(original.status(1, set_expected(u32::MAX)), CsError::CS_OK);
    assert_eq!(original.votes(1), (u32::MAX, 3, 2, true));
}

#[test]
fn setvotes_changes_votes_on_all_nodes() {
    let mut cluster = Cluster::of(&QuorumConfig::with_nodes(1..=4));
    assert_eq!(
        cluster.status(1, set_votes(17, 2)),
        CsError::CS_ERR_NAME_NOT_FOUND
    );
    assert_eq!(cluster.status(1, set_votes(2, 3)), CsError::CS_OK);
    for node in 1..=4 {
        assert_eq!(cluster.votes(node), (6, 6, 4, true));
    }
    cluster.partition(&[&[1, 2], &[3, 4]]);
    assert_eq!(
        quorate(&cluster),
        [(1, true), (2, true), (3, false), (4, false)]
    );
}

#[test]
fn setvotes_losing_quorum_returns_invalid_param_and_changes_nothing() {
    let mut cluster = Cluster::of(&QuorumConfig::with_nodes(1..=3));
    cluster.partition(&[&[1, 2]]);
    let before = cluster.clone();
    assert_eq!(
        cluster.status(1, set_votes(2, 0)),
        CsError::CS_ERR_INVALID_PARAM
    );
    cluster.forget_events();
    let mut untouched = before;
    untouched.forget_events();
    assert!(cluster == untouched);
}

/// Observed on corosync 3.1.7; the manual page calls node 0 the local node.
#[test]
fn setvotes_node_0_sets_qdevice_votes() {
    let config = QuorumConfig::with_nodes(1..=2);
    let mut cluster = Cluster::of(&config);
    assert_eq!(cluster.status(1, set_votes(0, 1000)), CsError::CS_OK);
    assert_eq!(cluster.votes(1), (1002, 2, 246, false));
}

#[test]
fn getinfo_unknown_node_returns_not_exist() {
    let mut cluster = Cluster::of(&QuorumConfig::with_nodes(1..=3));
    cluster.crash(3);
    let engine = cluster.engine(1);
    let dead = engine.node_info(NodeId(3)).unwrap();
    assert_eq!((dead.state.code(), dead.votes, dead.total_votes), (2, 1, 2));
    assert_eq!(engine.node_info(NodeId(0)).unwrap().node, NodeId(1));
    assert_eq!(engine.node_info(NodeId(4)), None);
    let reply = cluster.request(1, 1, Request::GetInfo { node: NodeId(4) });
    assert_eq!(
        reply,
        quorate_engine::Reply::Info(Err(CsError::CS_ERR_NOT_EXIST))
    );
}

#[test]
fn restarted_node_adopts_votes_of_quorate_nodes() {
    let config = QuorumConfig::with_nodes(1..=4);
    let mut cluster = Cluster::of(&config);
    assert_eq!(cluster.status(1, set_expected(5)), CsError::CS_OK);
    cluster.crash(4);
    cluster.start(4, config).unwrap();
    assert_eq!(cluster.votes(4), (4, 1, 3, false));
    cluster.heal();
    assert_eq!(cluster.votes(4), (5, 4, 3, true));
}

#[test]
fn setexpected_with_full_multicast_queue_returns_no_resources() {
    let mut cluster = Cluster::of(&QuorumConfig::with_nodes(1..=3));
    cluster.handle(1, Input::MulticastPossible(false));
    assert_eq!(
        cluster.status(1, set_votes(2, 2)),
        CsError::CS_ERR_NO_RESOURCES
    );
    assert_eq!(
        cluster.status(1, set_expected(4)),
        CsError::CS_ERR_NO_RESOURCES
    );
    cluster.handle(1, Input::MulticastPossible(true));
    assert_eq!(cluster.status(1, set_expected(5)), CsError::CS_OK);
}

#[test]
fn maximum_votes_wrap_and_make_minority_quorate() {
    let mut cluster = Cluster::of(&with_votes(&[u32::MAX, u32::MAX, 1]));
    assert_eq!(cluster.votes(3), (u32::MAX, u32::MAX, 0, true));
    cluster.partition(&[&[1, 2], &[3]]);
    assert!(cluster.quorate(3));
}

#[test]
fn setvotes_two_node_above_quorum_returns_invalid_param() {
    let config = QuorumConfig {
        two_node: true,
        wait_for_all: Some(false),
        ..QuorumConfig::with_nodes(1..=2)
    };
    let mut cluster = Cluster::of(&config);
    assert_eq!(cluster.status(1, set_votes(2, 2)), CsError::CS_OK);
    assert_eq!(
        cluster.status(1, set_votes(2, 3)),
        CsError::CS_ERR_INVALID_PARAM
    );
}

#[test]
fn setexpected_applies_locally_before_delivery() {
    let mut cluster = Cluster::of(&QuorumConfig::with_nodes(1..=3));
    let request = set_expected(5);
    cluster.handle(
        1,
        Input::Request {
            client: ClientId(1),
            request,
        },
    );
    assert_eq!(cluster.votes(1), (5, 3, 2, true));
    assert_eq!(cluster.votes(2), (3, 3, 2, true));
    cluster.settle();
    assert_eq!(cluster.votes(2), (5, 3, 3, true));
}

#[test]
fn first_flag_is_cleared_by_first_other_member() {
    let config = QuorumConfig::with_nodes(1..=3);
    let mut cluster = Cluster::empty(Compat::default());
    let is_first = |cluster: &Cluster| {
        let local = cluster.engine(1).nodes().last().unwrap();
        local.flags.contains(NodeFlags::FIRST)
    };
    cluster.start(1, config.clone()).unwrap();
    assert!(is_first(&cluster));
    cluster.start(2, config).unwrap();
    cluster.heal();
    assert!(!is_first(&cluster));
}
