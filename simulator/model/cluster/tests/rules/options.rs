//! votequorum's options in the simulated cluster, as observed on corosync.

use quorate_cluster::ViolationKind;
use quorate_conf::Value;
use quorate_engine::NodeId;
use quorate_proto::CsError;
use std::assert_matches;

use crate::{cluster, config, down, heal, ms, quorate, split, up, view, votes};

/// As with corosync-vqsim 3.1.7.
#[test]
fn auto_tie_breaker_lowest_node_of_last_majority_wins() {
    let mut cluster = cluster(&[1; 4], &[("auto_tie_breaker", "1")]);
    assert_eq!(quorate(&cluster, &[1, 2, 3, 4]), [true; 4]);
    split(&mut cluster, &[&[1, 2], &[3, 4]]);
    assert_eq!(view(&cluster, 1), (1, vec![1, 2], true));
    assert_eq!(view(&cluster, 3), (3, vec![3, 4], false));
    heal(&mut cluster);
    assert_eq!(view(&cluster, 4), (1, vec![1, 2, 3, 4], true));
    split(&mut cluster, &[&[2, 3, 4], &[1]]);
    assert_eq!(view(&cluster, 2), (2, vec![2, 3, 4], true));
    assert_eq!(view(&cluster, 1), (1, vec![1], false));
    down(&mut cluster, 2);
    assert_eq!(
        view(&cluster, 3),
        (3, vec![3, 4], false),
        "the lowest node of the majority is down"
    );
}

/// As with corosync-vqsim 3.1.7: the half that lost the tie wins it when its ring forms again with
/// the same members.
#[test]
fn tie_breaker_list_decides_by_previous_ring() {
    let keys = [("auto_tie_breaker", "1"), ("auto_tie_breaker_node", "1 3")];
    let mut cluster = cluster(&[1; 4], &keys);
    split(&mut cluster, &[&[1, 2], &[3, 4]]);
    assert_eq!(quorate(&cluster, &[1, 3]), [true, false]);
    assert_eq!(cluster.violations(), []);
    // Longer than the token timeout, shorter than the consensus timeout after it.
    cluster.pause(NodeId(4)).unwrap();
    cluster.run_until(cluster.now() + ms(5000));
    cluster.resume(NodeId(4)).unwrap();
    cluster.run_until_idle();
    assert_eq!(view(&cluster, 3), (3, vec![3, 4], true));
    let kinds: Vec<_> = cluster.violations().iter().map(|v| &v.kind).collect();
    assert_matches!(kinds[..], [ViolationKind::TwoQuorate(_)], "{kinds:?}");
}

/// Observed on corosync 3.1.7.
#[test]
fn wait_for_all_restarts_with_loss_of_quorum() {
    let mut cluster = cluster(&[1; 3], &[("wait_for_all", "1")]);
    down(&mut cluster, 3);
    assert_eq!(quorate(&cluster, &[1, 2]), [true; 2]);
    down(&mut cluster, 2);
    assert_eq!(view(&cluster, 1), (1, vec![1], false));
    up(&mut cluster, 2);
    assert_eq!(quorate(&cluster, &[1, 2]), [false; 2]);
    up(&mut cluster, 3);
    assert_eq!(quorate(&cluster, &[1, 2, 3]), [true; 3]);
}

#[test]
fn cancel_wait_for_all_makes_partition_quorate() {
    let mut cluster = cluster(&[1; 3], &[("wait_for_all", "1")]);
    for node in [3, 2] {
        down(&mut cluster, node);
    }
    up(&mut cluster, 2);
    let key = "quorum.cancel_wait_for_all";
    cluster.set_key(NodeId(1), key, Some(Value::U8(1))).unwrap();
    cluster.run_until_idle();
    assert_eq!(quorate(&cluster, &[1, 2]), [true; 2]);
    assert_eq!(
        cluster.keys(NodeId(1)).unwrap().u8(key),
        Some(0),
        "it falls back"
    );
}

#[test]
fn wait_for_all_ends_by_joining_quorate_cluster() {
    let mut cluster = cluster(&[1; 3], &[("wait_for_all", "1")]);
    down(&mut cluster, 3);
    down(&mut cluster, 2);
    up(&mut cluster, 3);
    up(&mut cluster, 2);
    down(&mut cluster, 1);
    up(&mut cluster, 1);
    assert_eq!(quorate(&cluster, &[1, 2, 3]), [true; 3]);
}

/// Observed on corosync 3.1.7: 4, 3 and 2 nodes are quorate, 1 is not.
#[test]
fn last_man_standing_stays_quorate_down_to_two_nodes() {
    let keys = [
        ("last_man_standing", "1"),
        ("last_man_standing_window", "1000"),
        ("wait_for_all", "1"),
    ];
    let mut cluster = cluster(&[1; 4], &keys);
    for (leaver, expected) in [(4, 3), (3, 2)] {
        cluster.kill(NodeId(leaver)).unwrap();
        cluster.run_until_quiescent();
        assert_eq!(votes(&cluster, 1).0, expected + 1, "during the window");
        cluster.run_until_idle();
        assert_eq!(votes(&cluster, 1).0, expected);
        assert_eq!(quorate(&cluster, &[1, 2]), [true; 2]);
    }
    down(&mut cluster, 2);
    assert_eq!(view(&cluster, 1), (1, vec![1], false));
}

/// Observed on corosync 3.1.7: 3 nodes with 200 votes each have a quorum of 45 instead of 301.
#[test]
fn uint8_quorum_makes_three_partitions_quorate() {
    let mut original = cluster(&[200; 3], &[]);
    split(&mut original, &[&[1], &[2], &[3]]);
    assert_eq!(votes(&original, 1), (600, 200, 45));
    assert_eq!(quorate(&original, &[1, 2, 3]), [true; 3]);
    let last = original.violations().last().expect("a violation");
    let ViolationKind::TwoQuorate(rings) = &last.kind else {
        panic!("{last}");
    };
    assert_eq!(rings.len(), 3);
    assert!(
        last.to_string()
            .contains("seed 1: 3 partitions are quorate at once"),
        "{last}"
    );
}

/// Observed on corosync 3.1.7.
#[test]
fn allow_downscale_clean_stop_lowers_expected_votes_only() {
    let mut cluster = cluster(&[1; 4], &[("allow_downscale", "1")]);
    for (leaver, expected) in [(4, 3), (3, 2), (2, 1)] {
        cluster.leave(NodeId(leaver)).unwrap();
        cluster.run_until_idle();
        assert_eq!((votes(&cluster, 1).0, votes(&cluster, 1).2), (expected, 3));
    }
}

#[test]
fn expected_votes_tracking_barrier_is_lost_at_restart() {
    let mut cluster = cluster(&[1; 3], &[("expected_votes_tracking", "1")]);
    assert_eq!(cluster.set_expected(NodeId(1), 5), Ok(CsError::CS_OK));
    cluster.run_until_idle();
    assert_eq!(votes(&cluster, 1), (5, 3, 3));
    down(&mut cluster, 1);
    cluster.up(NodeId(1)).unwrap();
    assert_eq!(votes(&cluster, 1).0, 3);
}

#[test]
fn two_node_survivor_stays_quorate() {
    let mut cluster = cluster(&[1; 2], &[("two_node", "1")]);
    down(&mut cluster, 2);
    assert_eq!(view(&cluster, 1), (1, vec![1], true));
    cluster.up(NodeId(2)).unwrap();
    assert_eq!(view(&cluster, 2), (2, vec![2], false), "it waits for all");
    cluster.run_until_idle();
    assert_eq!(quorate(&cluster, &[1, 2]), [true; 2]);
    split(&mut cluster, &[&[1], &[2]]);
    let kinds: Vec<_> = cluster.violations().iter().map(|v| &v.kind).collect();
    assert_matches!(
        kinds[..],
        [ViolationKind::TwoQuorate(_)],
        "fencing decides: {kinds:?}"
    );
}

#[test]
fn setvotes_and_setexpected_apply_on_all_nodes() {
    let mut cluster = cluster(&[1; 3], &[]);
    assert_eq!(cluster.set_expected(NodeId(2), 4), Ok(CsError::CS_OK));
    cluster.run_until_idle();
    assert_eq!(votes(&cluster, 3), (4, 3, 3));
    assert_eq!(
        cluster.set_expected(NodeId(2), 2),
        Ok(CsError::CS_ERR_INVALID_PARAM)
    );
    assert_eq!(
        cluster.set_votes(NodeId(1), NodeId(3), 2),
        Ok(CsError::CS_OK)
    );
    cluster.run_until_idle();
    assert_eq!(votes(&cluster, 1), (4, 4, 3));
    assert_eq!(
        cluster.set_votes(NodeId(1), NodeId(8), 2),
        Ok(CsError::CS_ERR_NAME_NOT_FOUND)
    );
}

#[test]
fn reload_applies_to_ring_and_to_nodes_started_later() {
    let mut cluster = cluster(&[1; 3], &[]);
    down(&mut cluster, 3);
    let mut new = config(&[1; 3], &[]);
    new.set_quorum("expected_votes", "6").unwrap();
    cluster.reload(NodeId(1), new).unwrap();
    cluster.run_until_idle();
    assert_eq!(votes(&cluster, 2), (6, 2, 4));
    cluster.up(NodeId(3)).unwrap();
    assert_eq!(votes(&cluster, 3).0, 6);
}

#[test]
fn set_key_applies_votes_and_rejects_read_only_keys() {
    let mut cluster = cluster(&[1; 3], &[]);
    let set = |cluster: &mut crate::Cluster, key, value| cluster.set_key(NodeId(1), key, value);
    set(&mut cluster, "quorum.expected_votes", Some(Value::U32(5))).unwrap();
    cluster.run_until_idle();
    assert_eq!(votes(&cluster, 2), (5, 3, 3));
    set(&mut cluster, "quorum.expected_votes", None).unwrap();
    cluster.run_until_idle();
    assert_eq!(votes(&cluster, 2).0, 3);
    for key in ["quorum.wait_for_all", "nodelist.node.0.quorum_votes"] {
        assert!(set(&mut cluster, key, Some(Value::U8(1))).is_err(), "{key}");
    }
    assert!(set(&mut cluster, "a b", Some(Value::U8(1))).is_err());
}
