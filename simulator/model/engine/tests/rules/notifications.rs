//! Notifications: content, time and order.

use quorate_engine::NodeState::{Dead, Member, Unset};
use quorate_engine::{
    ClientId, Effect, Input, NodeId, Notification, QuorumConfig, Reply, Request, RingId,
};
use quorate_proto::CsError;
use quorate_testkit::engines::{Cluster, node_list, quorum};

use crate::{set_expected, set_votes, track};

fn three() -> Cluster {
    Cluster::of(&QuorumConfig::with_nodes(1..=3))
}

const CURRENT: u8 = quorate_engine::track::CURRENT;
const CHANGES: u8 = quorate_engine::track::CHANGES;
const CHANGES_ONLY: u8 = quorate_engine::track::CHANGES_ONLY;

fn all_members(local: u32) -> Notification {
    let mut nodes: Vec<_> = (1..=3)
        .filter(|&id| id != local)
        .map(|id| (id, Member))
        .collect();
    nodes.push((local, Member));
    quorum(true, &nodes)
}

#[test]
fn trackstart_notifies_current_state_before_reply() {
    for flags in [CURRENT, CHANGES, CURRENT | CHANGES_ONLY] {
        let mut cluster = three();
        let seq = cluster.engine(2).ring().seq;
        let request = Request::TrackStart { context: 77, flags };
        let client = ClientId(9);
        let effects = cluster.handle(2, Input::Request { client, request });
        let notify = |notification| Effect::Notify {
            client,
            context: 77,
            notification,
        };
        let expected = [
            notify(node_list(1, seq, &[1, 2, 3])),
            notify(all_members(2)),
            Effect::Reply {
                client,
                reply: Reply::Status(CsError::CS_OK),
            },
        ];
        assert_eq!(effects, expected, "flags {flags}");
    }
}

#[test]
fn trackstart_changes_only_sends_no_initial_notification() {
    let mut cluster = three();
    assert_eq!(cluster.status(2, track(0, CHANGES_ONLY)), CsError::CS_OK);
    assert_eq!(cluster.notifications(2), []);
    cluster.crash(3);
    assert_eq!(cluster.notifications(2).len(), 2);
}

#[test]
fn trackstart_current_does_not_track_changes() {
    let mut cluster = three();
    for _ in 0..2 {
        assert_eq!(cluster.status(1, track(0, CURRENT)), CsError::CS_OK);
    }
    cluster.events(1);
    cluster.crash(3);
    assert_eq!(cluster.notifications(1), []);
    assert_eq!(
        cluster.status(1, Request::TrackStop),
        CsError::CS_ERR_NOT_EXIST
    );
}

#[test]
fn trackstart_while_tracking_returns_exist_and_keeps_context() {
    let mut cluster = three();
    assert_eq!(cluster.status(1, track(10, CHANGES)), CsError::CS_OK);
    cluster.events(1);
    assert_eq!(cluster.status(1, track(20, CHANGES)), CsError::CS_ERR_EXIST);
    let contexts = |events: Vec<Effect>| {
        let of = |event| match event {
            Effect::Notify { context, .. } => Some(context),
            _ => None,
        };
        events.into_iter().filter_map(of).collect::<Vec<_>>()
    };
    assert_eq!(contexts(cluster.events(1)), [20, 20]);
    cluster.crash(3);
    assert_eq!(contexts(cluster.events(1)), [10, 10]);
    assert_eq!(cluster.status(1, Request::TrackStop), CsError::CS_OK);
    assert_eq!(
        cluster.status(1, Request::TrackStop),
        CsError::CS_ERR_NOT_EXIST
    );
    cluster.events(1);
    cluster.crash(2);
    assert!(contexts(cluster.events(1)).is_empty());
}

#[test]
fn disconnect_ends_tracking() {
    let mut cluster = three();
    cluster.status(1, track(0, CHANGES));
    cluster.events(1);
    cluster.handle_and_settle(
        1,
        Input::Disconnect {
            client: ClientId(1),
        },
    );
    cluster.crash(3);
    assert_eq!(cluster.notifications(1), []);
}

#[test]
fn notifications_reach_newest_tracker_first() {
    let mut cluster = three();
    for client in [1, 2] {
        cluster.request(1, client, track(client, CHANGES_ONLY));
    }
    cluster.events(1);
    cluster.status(1, set_expected(4));
    let notified: Vec<_> = cluster
        .events(1)
        .into_iter()
        .filter_map(|event| match event {
            Effect::Notify { client, .. } => Some(client),
            _ => None,
        })
        .collect();
    assert_eq!(notified, [ClientId(2), ClientId(1)]);
}

/// NODELIST is sent in the process phase and QUORUM always in the activate phase, including dead
/// nodes.
#[test]
fn membership_change_notifies_node_list_then_quorum() {
    let mut cluster = three();
    cluster.status(2, track(0, CHANGES_ONLY));
    cluster.kill(3);
    let ring = RingId {
        node: NodeId(1),
        seq: 100,
    };
    cluster.form(ring, &[1, 2], &[vec![1, 2]]);
    assert_eq!(cluster.notifications(2), [node_list(1, 100, &[1, 2])]);
    assert!(cluster.engine(2).is_syncing());
    cluster.settle();
    assert_eq!(
        cluster.notifications(2),
        [quorum(true, &[(1, Member), (3, Dead), (2, Member)])]
    );
}

#[test]
fn quorum_change_notifies_libquorum_before_trackers() {
    let mut cluster = three();
    cluster.status(1, track(0, CHANGES_ONLY));
    cluster.events(1);
    cluster.partition(&[&[1], &[2, 3]]);
    let events = cluster.events(1);
    let libquorum = events.iter().position(|event| {
        matches!(event, Effect::QuorumChanged { quorate: false, members, .. } if members.len() == 1)
    });
    let tracker = events.iter().position(|event| {
        matches!(
            event,
            Effect::Notify {
                notification: Notification::Quorum { quorate: false, .. },
                ..
            }
        )
    });
    assert!(libquorum.expect("libquorum is notified") < tracker.expect("the tracker is notified"));
}

#[test]
fn quorum_notification_outside_sync_requires_quorate_change() {
    let mut cluster = three();
    cluster.status(1, track(0, CHANGES_ONLY));
    cluster.events(1);
    cluster.status(1, set_votes(2, 2));
    assert_eq!(
        cluster.notifications(1),
        [Notification::ExpectedVotes { expected_votes: 4 }],
        "expected votes rise, quorate stays"
    );
    cluster.status(1, set_votes(0, 100));
    let seen = cluster.notifications(1);
    assert_eq!(
        seen,
        [
            Notification::ExpectedVotes {
                expected_votes: 104
            },
            quorum(false, &[(2, Member), (3, Member), (1, Member)]),
        ]
    );
}

#[test]
fn quorum_notification_lists_registered_qdevice_last() {
    let mut cluster = three();
    let register = Request::QdeviceRegister {
        name: b"dev".to_vec(),
    };
    assert_eq!(cluster.status(1, register), CsError::CS_OK);
    cluster.events(1);
    cluster.status(1, track(0, CURRENT));
    let listed = quorum(true, &[(2, Member), (3, Member), (1, Member), (0, Unset)]);
    assert_eq!(cluster.notifications(1)[1], listed);
    cluster.status(2, track(0, CURRENT));
    assert_eq!(
        cluster.notifications(2)[1],
        all_members(2),
        "only where it is registered"
    );
}

#[test]
fn quorate_change_during_sync_is_notified_once() {
    let mut cluster = three();
    cluster.status(1, track(0, CHANGES_ONLY));
    cluster.events(1);
    cluster.partition(&[&[1], &[2, 3]]);
    let notifications = cluster.notifications(1);
    assert_eq!(notifications.len(), 2, "{notifications:?}");
    assert_eq!(
        notifications[1],
        quorum(false, &[(2, Dead), (3, Dead), (1, Member)])
    );
}
