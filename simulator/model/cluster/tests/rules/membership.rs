//! Formation of rings, and detection times.

use quorate_cluster::OperationError;
use quorate_engine::NodeId;
use quorate_scenario::DaemonState;
use quorate_scenario::log::LogEvent;
use std::assert_matches;

use crate::{cluster, config, down, heal, ids, ms, quorate, split, up, view, votes};

#[test]
fn nodes_started_together_form_one_ring() {
    let cluster = cluster(&[1, 1, 1], &[]);
    for node in 1..=3 {
        assert_eq!(view(&cluster, node), (1, vec![1, 2, 3], true));
        assert_eq!(votes(&cluster, node), (3, 3, 2));
    }
    // As on a real node, a new node is alone in ring 5, and each further ring adds 4.
    let engine = cluster.engine(NodeId(1)).unwrap();
    assert_eq!(engine.ring().to_string(), "1.9");
    assert!(cluster.now() < ms(210), "within the merge interval");
    assert_eq!(cluster.violations(), []);
}

/// With three nodes, the token timeout is 3000 + 650 ms and the consensus timeout 1.2 times that.
#[test]
fn kill_is_detected_after_token_and_consensus_timeout() {
    let mut cluster = cluster(&[1, 1, 1], &[]);
    let start = cluster.now();
    cluster.kill(NodeId(3)).unwrap();
    cluster.run_until(start + ms(3650 + 4380 - 1));
    assert_eq!(view(&cluster, 1), (1, vec![1, 2, 3], true));
    cluster.run_until(start + ms(3650 + 4380 + 10));
    assert_eq!(view(&cluster, 1), (1, vec![1, 2], true));
    assert_eq!(votes(&cluster, 1), (3, 2, 2));
}

#[test]
fn leave_is_detected_at_once() {
    let mut cluster = cluster(&[1, 1, 1], &[]);
    let start = cluster.now();
    cluster.leave(NodeId(3)).unwrap();
    assert_eq!(cluster.daemon_state(NodeId(3)), Some(DaemonState::Leaving));
    cluster.run_until_idle();
    assert_eq!(cluster.daemon_state(NodeId(3)), Some(DaemonState::Down));
    assert_eq!(view(&cluster, 1), (1, vec![1, 2], true));
    assert!(cluster.now() - start < ms(20));
}

#[test]
fn detection_uses_configured_timeouts() {
    let text = "totem {\n version: 2\n token: 1000\n consensus: 1500\n}\nquorum {\n provider: corosync_votequorum\n}\n\
        nodelist {\n node {\n nodeid: 1\n ring0_addr: 10.0.0.1\n }\n \
        node {\n nodeid: 2\n ring0_addr: 10.0.0.2\n }\n}\n";
    let config = quorate_conf::ClusterConfig::parse("corosync.conf", text).unwrap();
    let mut cluster = crate::cluster_of(config, quorate_engine::Compat::default());
    let start = cluster.now();
    cluster.kill(NodeId(2)).unwrap();
    cluster.run_until(start + ms(2499));
    assert_eq!(view(&cluster, 1).1, [1, 2]);
    cluster.run_until(start + ms(2510));
    assert_eq!(view(&cluster, 1).1, [1]);
}

#[test]
fn token_set_in_cmap_applies_to_its_node() {
    let mut cluster = cluster(&[1, 1, 1], &[]);
    for node in [1, 2] {
        // The third node adds 650 ms, which makes 20 s.
        let token = Some(quorate_conf::Value::U32(19_350));
        cluster.set_key(NodeId(node), "totem.token", token).unwrap();
    }
    let start = cluster.now();
    cluster.partition(&[ids(&[3])]).unwrap();
    cluster.run_until(start + ms(20_000 + 24_000 - 1));
    assert_eq!(
        (view(&cluster, 1).1, view(&cluster, 3).1),
        (vec![1, 2, 3], vec![3])
    );
    cluster.run_until(start + ms(20_000 + 24_000 + 10));
    assert_eq!(view(&cluster, 1).1, [1, 2]);
}

#[test]
fn partition_shorter_than_token_timeout_changes_nothing() {
    let mut cluster = cluster(&[1, 1, 1], &[]);
    cluster.set_instant_links(true);
    let ring = cluster.engine(NodeId(1)).unwrap().ring();
    cluster.partition(&[ids(&[1, 2]), ids(&[3])]).unwrap();
    cluster.run_until(cluster.now() + ms(3600));
    heal(&mut cluster);
    assert_eq!(cluster.engine(NodeId(3)).unwrap().ring(), ring);
}

#[test]
fn partition_longer_than_token_timeout_forms_new_ring() {
    let mut cluster = cluster(&[1, 1, 1], &[]);
    let ring = cluster.engine(NodeId(1)).unwrap().ring();
    cluster.partition(&[ids(&[1, 2]), ids(&[3])]).unwrap();
    cluster.run_until(cluster.now() + ms(4000));
    heal(&mut cluster);
    let after = cluster.engine(NodeId(3)).unwrap().ring();
    assert_eq!(after.seq, ring.seq + 4);
    assert_eq!(view(&cluster, 3), (1, vec![1, 2, 3], true));
}

#[test]
fn broken_ring_delivers_nothing() {
    let mut cluster = cluster(&[1, 1, 1], &[]);
    cluster.kill(NodeId(3)).unwrap();
    assert_eq!(
        cluster.set_expected(NodeId(1), 4).unwrap(),
        quorate_proto::CsError::CS_OK
    );
    cluster.run_until(cluster.now() + ms(3000));
    assert_eq!(votes(&cluster, 2), (3, 3, 2));
    cluster.run_until_idle();
    assert_eq!(votes(&cluster, 2), (4, 2, 3));
}

#[test]
fn partition_with_majority_stays_quorate() {
    let mut cluster = cluster(&[1, 1, 1, 1, 1], &[]);
    split(&mut cluster, &[&[1, 2], &[3, 4, 5]]);
    assert_eq!(view(&cluster, 1), (1, vec![1, 2], false));
    assert_eq!(view(&cluster, 4), (3, vec![3, 4, 5], true));
    heal(&mut cluster);
    assert_eq!(quorate(&cluster, &[1, 2, 3, 4, 5]), [true; 5]);
    assert_eq!(cluster.violations(), []);
}

/// A node that is not listed stays with the others that are not listed.
#[test]
fn partition_again_moves_nodes_between_groups() {
    let mut cluster = cluster(&[1, 1, 1, 1, 1], &[]);
    split(&mut cluster, &[&[1, 2]]);
    split(&mut cluster, &[&[1], &[2, 3]]);
    assert_eq!(view(&cluster, 1), (1, vec![1], false));
    assert_eq!(view(&cluster, 3), (2, vec![2, 3], false));
    assert_eq!(view(&cluster, 5), (4, vec![4, 5], false));
    assert_eq!(cluster.violations(), []);
}

#[test]
fn restart_before_detection_rejoins_ring() {
    let mut cluster = cluster(&[1, 1, 1], &[]);
    let start = cluster.now();
    cluster.kill(NodeId(3)).unwrap();
    cluster.run_until(start + ms(100));
    up(&mut cluster, 3);
    assert_eq!(view(&cluster, 3), (1, vec![1, 2, 3], true));
    assert!(cluster.now() - start < ms(5000), "no node is dropped first");
}

#[test]
fn ring_seq_survives_restart() {
    let mut cluster = cluster(&[1, 1], &[]);
    let before = cluster.engine(NodeId(2)).unwrap().ring().seq;
    for node in [1, 2] {
        cluster.kill(NodeId(node)).unwrap();
    }
    cluster.up(NodeId(2)).unwrap();
    let alone = cluster.engine(NodeId(2)).unwrap().ring().seq;
    assert_eq!(alone, before + 1 + 4, "1 for the start, 4 for the ring");
}

#[test]
fn paused_node_is_excluded_and_rejoins() {
    let mut cluster = cluster(&[1, 1, 1], &[]);
    cluster.pause(NodeId(1)).unwrap();
    cluster.run_until_idle();
    assert_eq!(view(&cluster, 2), (2, vec![2, 3], true));
    assert_eq!(
        view(&cluster, 1),
        (1, vec![1, 2, 3], true),
        "the paused node keeps its view"
    );
    assert_eq!(cluster.violations(), [], "a paused node does nothing");
    cluster.resume(NodeId(1)).unwrap();
    cluster.run_until_idle();
    assert_eq!(view(&cluster, 1), (1, vec![1, 2, 3], true));
}

#[test]
fn pause_shorter_than_token_timeout_is_not_detected() {
    let mut cluster = cluster(&[1, 1, 1], &[]);
    cluster.set_instant_links(true);
    let ring = cluster.engine(NodeId(1)).unwrap().ring();
    cluster.pause(NodeId(1)).unwrap();
    cluster.run_until(cluster.now() + ms(3000));
    cluster.resume(NodeId(1)).unwrap();
    cluster.run_until(cluster.now() + ms(60_000));
    assert_eq!(cluster.engine(NodeId(2)).unwrap().ring(), ring);
}

#[test]
fn operations_in_wrong_state_return_errors() {
    let mut cluster = cluster(&[1, 1], &[]);
    let (one, nine) = (NodeId(1), NodeId(9));
    assert_eq!(
        cluster.up(one),
        Err(OperationError::State(one, DaemonState::Up))
    );
    assert_eq!(cluster.kill(nine), Err(OperationError::UnknownNode(nine)));
    let twice = cluster.partition(&[ids(&[1]), ids(&[2, 1])]);
    assert_eq!(twice, Err(OperationError::InTwoGroups(one)));
    assert_eq!(
        cluster.resume(one),
        Err(OperationError::State(one, DaemonState::Up))
    );
    cluster.pause(one).unwrap();
    assert_eq!(
        cluster.leave(one),
        Err(OperationError::State(one, DaemonState::Paused))
    );
    assert_eq!(
        cluster.set_expected(one, 2),
        Err(OperationError::State(one, DaemonState::Paused))
    );
    down(&mut cluster, 1);
    assert_eq!(
        cluster.kill(one),
        Err(OperationError::State(one, DaemonState::Down))
    );
    assert_eq!(
        cluster.set_votes(one, one, 2),
        Err(OperationError::State(one, DaemonState::Down))
    );
}

#[test]
fn start_with_invalid_configuration_keeps_node_down() {
    let config = config(&[1, 1], &[("two_node", "1"), ("device.model", "net")]);
    let mut cluster = quorate_cluster::Cluster::new(config, quorate_engine::Compat::default(), 1);
    let error = cluster.up(NodeId(1)).unwrap_err();
    assert_matches!(
        error,
        OperationError::Refused {
            node: NodeId(1),
            ..
        }
    );
    assert_eq!(cluster.daemon_state(NodeId(1)), Some(DaemonState::Down));
    let refused = |what: &LogEvent| matches!(what, LogEvent::StartFailed { .. });
    assert!(cluster.log().iter().any(|record| refused(&record.event)));
}

/// As on corosync 3.1.7, the successor of the reloading node announces the new expected votes, 2, while node 3
/// is still a member. If the successor is node 3 itself, it has been dropped by then, and its entry keeps 3.
#[test]
fn reload_removing_node_is_followed_by_last_messages() {
    for (on, expected_votes) in [(1, 2), (2, 3)] {
        let mut cluster = cluster(&[1, 1, 1], &[]);
        cluster.reload(NodeId(on), config(&[1, 1], &[])).unwrap();
        cluster.run_until_idle();
        for node in [1, 2] {
            assert_eq!(view(&cluster, node).1, [1, 2]);
            let removed = cluster.engine(NodeId(node)).unwrap().node_info(NodeId(3));
            assert_eq!(
                removed.unwrap().expected_votes,
                expected_votes,
                "reload on {on}"
            );
        }
        assert_eq!(view(&cluster, 3).1, [3]);
    }
}

#[test]
fn large_cluster_membership_change_completes() {
    let mut cluster = cluster(&[1; 384], &[]);
    let members: Vec<u32> = (1..=384).collect();
    assert_eq!(view(&cluster, 200), (1, members, true));
    down(&mut cluster, 384);
    assert_eq!(votes(&cluster, 1), (384, 383, 193));
    let half: Vec<u32> = (1..=192).collect();
    split(&mut cluster, &[&half]);
    assert_eq!(quorate(&cluster, &[1, 193]), [false, false]);
    assert_eq!(cluster.violations(), []);
}
