//! The quorum device: registration, polls, timeouts and `master_wins`.

use quorate_engine::{
    ClientId, DeviceConfig, Effect, Input, Message, NodeFlags, NodeId, QuorumConfig, Reply,
    Request, RingId, Timer,
};
use quorate_proto::CsError;
use quorate_proto::votequorum::{VOTEQUORUM_INFO_QDEVICE_REGISTERED, VOTEQUORUM_INFO_QUORATE};
use quorate_testkit::engines::Cluster;

use crate::quorate;

pub(crate) const NAME: &[u8] = b"Qdevice";

pub(crate) fn config(nodes: u32) -> QuorumConfig {
    QuorumConfig {
        device: Some(DeviceConfig {
            timeout: 1000,
            sync_timeout: 3000,
            ..DeviceConfig::default()
        }),
        ..QuorumConfig::with_nodes(1..=nodes)
    }
}

pub(crate) fn register(name: &[u8]) -> Request {
    Request::QdeviceRegister {
        name: name.to_vec(),
    }
}

pub(crate) fn unregister(name: &[u8]) -> Request {
    Request::QdeviceUnregister {
        name: name.to_vec(),
    }
}

pub(crate) fn poll(cluster: &mut Cluster, node: u32, cast_vote: bool) -> CsError {
    let ring = cluster.engine(node).ring();
    cluster.status(
        node,
        Request::QdevicePoll {
            name: NAME.to_vec(),
            cast_vote,
            ring,
        },
    )
}

pub(crate) fn flags(cluster: &Cluster, seen_by: u32, node: u32) -> u32 {
    let flags = cluster
        .engine(seen_by)
        .node_info(NodeId(node))
        .unwrap()
        .flags;
    flags & !VOTEQUORUM_INFO_QUORATE
}

#[test]
fn qdevice_default_votes_are_nodes_minus_one() {
    let mut cluster = Cluster::of(&config(3));
    assert_eq!(cluster.votes(1), (5, 3, 3, true));
    assert_eq!(cluster.info(1).qdevice_votes, 2);
    cluster.partition(&[&[1], &[2, 3]]);
    assert_eq!(quorate(&cluster), [(1, false), (2, false), (3, false)]);
    assert_eq!(cluster.status(1, register(NAME)), CsError::CS_OK);
    assert_eq!(
        quorate(&cluster)[0],
        (1, false),
        "registration does not cast a vote"
    );
    assert_eq!(poll(&mut cluster, 1, true), CsError::CS_OK);
    assert_eq!(cluster.votes(1), (5, 3, 3, true));
    assert_eq!(poll(&mut cluster, 1, false), CsError::CS_OK);
    assert_eq!(cluster.votes(1), (5, 1, 3, false));
}

#[test]
fn qdevice_configured_votes_raise_expected_votes_when_counted() {
    let device = DeviceConfig {
        votes: Some(3),
        ..DeviceConfig::default()
    };
    let config = QuorumConfig {
        device: Some(device),
        ..QuorumConfig::with_nodes(1..=2)
    };
    let mut cluster = Cluster::of(&QuorumConfig::default());
    cluster.start(1, config.clone()).unwrap();
    assert_eq!(cluster.votes(1), (4, 1, 3, false));
    cluster.start(2, config).unwrap();
    cluster.heal();
    assert_eq!(cluster.votes(1), (5, 2, 3, false));
}

#[test]
fn qdevice_register_replies_after_delivery() {
    let mut cluster = Cluster::of(&config(2));
    let client = ClientId(3);
    let effects = cluster.handle(
        1,
        Input::Request {
            client,
            request: register(NAME),
        },
    );
    assert!(
        !effects
            .iter()
            .any(|effect| matches!(effect, Effect::Reply { .. }))
    );
    let second = Input::Request {
        client: ClientId(4),
        request: register(NAME),
    };
    let busy = Effect::Reply {
        client: ClientId(4),
        reply: Reply::Status(CsError::CS_ERR_TRY_AGAIN),
    };
    assert!(cluster.handle(1, second).contains(&busy));
    cluster.settle();
    let done = Effect::Reply {
        client,
        reply: Reply::Status(CsError::CS_OK),
    };
    assert!(cluster.events(1).contains(&done));
}

#[test]
fn qdevice_requests_check_name() {
    let mut cluster = Cluster::of(&config(2));
    assert_eq!(
        cluster.status(1, unregister(NAME)),
        CsError::CS_ERR_NOT_EXIST
    );
    assert_eq!(poll(&mut cluster, 1, true), CsError::CS_ERR_NOT_EXIST);
    assert_eq!(
        cluster.status(1, register(&[b'x'; 255])),
        CsError::CS_ERR_INVALID_PARAM
    );
    assert_eq!(cluster.status(1, register(NAME)), CsError::CS_OK);
    assert_eq!(cluster.status(1, register(NAME)), CsError::CS_OK, "again");
    assert_eq!(cluster.status(1, register(b"other")), CsError::CS_ERR_EXIST);
    assert_eq!(
        cluster.status(2, register(b"other")),
        CsError::CS_ERR_EXIST,
        "registered on node 1"
    );
    assert_eq!(
        cluster.status(1, unregister(b"other")),
        CsError::CS_ERR_INVALID_PARAM
    );
    let ring = cluster.engine(1).ring();
    let wrong = |ring| Request::QdevicePoll {
        name: b"other".to_vec(),
        cast_vote: true,
        ring,
    };
    assert_eq!(
        cluster.status(1, wrong(ring)),
        CsError::CS_ERR_INVALID_PARAM
    );
    let old_ring = RingId {
        seq: ring.seq - 4,
        ..ring
    };
    assert_eq!(
        cluster.status(1, wrong(old_ring)),
        CsError::CS_ERR_MESSAGE_ERROR,
        "checked before the name"
    );
}

#[test]
fn qdevice_update_renames_on_all_nodes() {
    let mut cluster = Cluster::of(&config(2));
    let rename = |old: &[u8]| Request::QdeviceUpdate {
        old: old.to_vec(),
        new: b"new".to_vec(),
    };
    assert_eq!(cluster.status(1, rename(NAME)), CsError::CS_ERR_NOT_EXIST);
    cluster.status(1, register(NAME));
    assert_eq!(
        cluster.status(1, rename(b"other")),
        CsError::CS_ERR_INVALID_PARAM
    );
    let long = Request::QdeviceUpdate {
        old: NAME.to_vec(),
        new: vec![b'x'; 255],
    };
    assert_eq!(cluster.status(1, long), CsError::CS_ERR_INVALID_PARAM);
    assert_eq!(cluster.status(1, rename(NAME)), CsError::CS_OK);
    assert_eq!(cluster.info(2).qdevice_name, b"new");
    assert_eq!(poll(&mut cluster, 1, true), CsError::CS_ERR_INVALID_PARAM);
}

#[test]
fn qdevice_name_is_cleared_with_last_registration() {
    let mut cluster = Cluster::of(&config(2));
    cluster.status(1, register(NAME));
    cluster.status(2, register(NAME));
    assert_eq!(cluster.status(1, unregister(NAME)), CsError::CS_OK);
    assert_eq!(cluster.info(1).qdevice_name, NAME);
    assert_eq!(cluster.status(2, unregister(NAME)), CsError::CS_OK);
    assert_eq!(cluster.info(1).qdevice_name, b"");
    assert_eq!(cluster.status(1, register(b"other")), CsError::CS_OK);
}

#[test]
fn qdevice_poll_timeout_removes_vote_and_keeps_registration() {
    let mut cluster = Cluster::of(&config(2));
    cluster.status(1, register(NAME));
    poll(&mut cluster, 1, true);
    cluster.crash(2);
    cluster.advance(4000);
    cluster.events(1);
    poll(&mut cluster, 1, true);
    assert_eq!(cluster.votes(1), (3, 2, 2, true));
    cluster.advance(999);
    poll(&mut cluster, 1, true);
    cluster.advance(999);
    assert!(cluster.quorate(1), "every poll restarts the timer");
    cluster.advance(1);
    assert_eq!(cluster.votes(1), (3, 1, 2, false));
    assert_eq!(flags(&cluster, 1, 1), VOTEQUORUM_INFO_QDEVICE_REGISTERED);
    assert_eq!(poll(&mut cluster, 1, true), CsError::CS_OK);
    assert!(cluster.quorate(1));
}

#[test]
fn qdevice_poll_with_unchanged_vote_multicasts_nothing() {
    let mut cluster = Cluster::of(&config(2));
    cluster.status(1, register(NAME));
    let ring = cluster.engine(1).ring();
    let request = Request::QdevicePoll {
        name: NAME.to_vec(),
        cast_vote: true,
        ring,
    };
    let poll = Input::Request {
        client: ClientId(1),
        request,
    };
    let multicasts = |effects: Vec<Effect>| {
        effects
            .iter()
            .filter(|effect| matches!(effect, Effect::Multicast(_)))
            .count()
    };
    assert_eq!(multicasts(cluster.handle(1, poll.clone())), 1);
    cluster.settle();
    assert_eq!(multicasts(cluster.handle(1, poll)), 0);
}

#[test]
fn getinfo_total_includes_qdevice_vote_of_requested_node() {
    let mut cluster = Cluster::of(&config(2));
    cluster.status(1, register(NAME));
    poll(&mut cluster, 1, true);
    let total = |cluster: &Cluster, node| {
        cluster
            .engine(2)
            .node_info(NodeId(node))
            .unwrap()
            .total_votes
    };
    assert_eq!((total(&cluster, 1), total(&cluster, 2)), (3, 2));
    cluster.crash(1);
    assert_eq!(
        (total(&cluster, 1), total(&cluster, 2)),
        (2, 1),
        "stale flags of a dead node"
    );
}

#[test]
fn master_wins_partition_with_vote_is_quorate() {
    let mut cluster = Cluster::of(&config(4));
    for node in 1..=4 {
        cluster.status(node, register(NAME));
        let allow = Request::QdeviceMasterWins {
            name: NAME.to_vec(),
            allow: true,
        };
        assert_eq!(cluster.status(node, allow), CsError::CS_OK);
    }
    cluster.partition(&[&[1], &[2, 3, 4]]);
    let free = QuorumConfig {
        device: None,
        ..config(4)
    };
    assert_eq!(
        quorate(&cluster),
        [(1, false), (2, false), (3, false), (4, false)]
    );
    poll(&mut cluster, 1, true);
    assert!(cluster.quorate(1));
    cluster.handle_and_settle(1, Input::Reload(Box::new(free)));
    assert!(cluster.quorate(1), "1 of 4 votes, yet the master");
    let refuse = Request::QdeviceMasterWins {
        name: NAME.to_vec(),
        allow: false,
    };
    cluster.status(1, refuse);
    assert!(!cluster.quorate(1));
}

#[test]
fn qdevice_unregister_clears_votes_and_flags() {
    let mut cluster = Cluster::of(&config(2));
    cluster.status(1, register(NAME));
    poll(&mut cluster, 1, true);
    cluster.status(
        1,
        Request::QdeviceMasterWins {
            name: NAME.to_vec(),
            allow: true,
        },
    );
    cluster.status(
        1,
        Request::SetExtraInfo {
            data: b"info".to_vec(),
        },
    );
    assert_ne!(flags(&cluster, 2, 1), 0);
    cluster.status(1, unregister(NAME));
    assert_eq!(flags(&cluster, 2, 1), 0);
    cluster.advance(60_000);
    assert_eq!(cluster.votes(1), (3, 2, 2, true));
}

/// A device without votes isolates the effect of master_wins.
#[test]
fn master_wins_applies_only_on_nodes_that_enabled_it() {
    let device = DeviceConfig {
        votes: Some(0),
        ..DeviceConfig::default()
    };
    let config = QuorumConfig {
        device: Some(device),
        ..QuorumConfig::with_nodes(1..=4)
    };
    let mut cluster = Cluster::of(&config);
    cluster.partition(&[&[1, 2], &[3, 4]]);
    cluster.status(1, register(NAME));
    cluster.status(
        1,
        Request::QdeviceMasterWins {
            name: NAME.to_vec(),
            allow: true,
        },
    );
    poll(&mut cluster, 1, true);
    assert_eq!(
        quorate(&cluster),
        [(1, true), (2, false), (3, false), (4, false)]
    );
    cluster.status(2, register(NAME));
    cluster.status(
        2,
        Request::QdeviceMasterWins {
            name: NAME.to_vec(),
            allow: true,
        },
    );
    poll(&mut cluster, 2, false);
    assert_eq!(
        quorate(&cluster),
        [(1, true), (2, true), (3, false), (4, false)]
    );
}

/// NODEINFO sent before a poll and delivered after it resets the flags that the poll set.
#[test]
fn qdevice_timer_is_ignored_unless_armed_and_alive() {
    let own = |flags| Input::Deliver {
        from: NodeId(1),
        message: Message::NodeInfo {
            node: NodeId(1),
            votes: 1,
            expected_votes: 3,
            flags,
        },
    };
    let mut cluster = Cluster::of(&config(2));
    cluster.status(1, register(NAME));
    cluster.handle_and_settle(
        1,
        own(NodeFlags::QDEVICE_REGISTERED | NodeFlags::QDEVICE_ALIVE),
    );
    assert_eq!(
        cluster.handle(1, Input::TimerExpired(Timer::Qdevice)),
        [],
        "not armed"
    );
    poll(&mut cluster, 1, true);
    cluster.handle_and_settle(1, own(NodeFlags::QDEVICE_REGISTERED));
    assert_eq!(
        cluster.handle(1, Input::TimerExpired(Timer::Qdevice)),
        [],
        "not alive"
    );
}
