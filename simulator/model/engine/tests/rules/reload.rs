//! Configuration changes at runtime.

use quorate_engine::{
    Compat, DeviceConfig, Effect, Input, LogLevel, Message, NodeId, QuorumConfig, Reconfigure,
    Request,
};
use quorate_proto::CsError;
use quorate_proto::votequorum::{
    VOTEQUORUM_INFO_AUTO_TIE_BREAKER, VOTEQUORUM_INFO_QUORATE, VOTEQUORUM_INFO_TWONODE,
    VOTEQUORUM_INFO_WAIT_FOR_ALL,
};
use quorate_testkit::engines::Cluster;

use crate::qdevice::{NAME, config as with_device, poll, register};
use crate::{set_expected, with_votes};

fn reload(cluster: &mut Cluster, node: u32, config: &QuorumConfig) -> Vec<Effect> {
    cluster.handle_and_settle(node, Input::Reload(Box::new(config.clone())))
}

fn reload_all(cluster: &mut Cluster, config: &QuorumConfig) {
    for node in cluster.nodes() {
        reload(cluster, node, config);
    }
}

fn critical(effects: &[Effect], key: &str) -> bool {
    effects.iter().any(|effect| match effect {
        Effect::Log(line) => line.level == LogLevel::Critical && line.text.contains(key),
        _ => false,
    })
}

#[test]
fn reload_multicasts_new_votes_and_expected_votes() {
    let mut cluster = Cluster::of(&QuorumConfig::with_nodes(1..=3));
    let effects = reload(&mut cluster, 2, &with_votes(&[1, 3, 1]));
    let node = NodeId(2);
    let said: Vec<_> = effects
        .into_iter()
        .filter_map(|effect| match effect {
            Effect::Multicast(Message::Reconfigure(change)) => Some(change),
            _ => None,
        })
        .collect();
    let changes = [
        Reconfigure::NodeVotes { node, votes: 3 },
        Reconfigure::ExpectedVotes(5),
    ];
    assert_eq!(said, changes);
    for node in 1..=3 {
        assert_eq!(cluster.votes(node), (5, 5, 3, true));
    }
}

#[test]
fn reload_smaller_nodelist_lowers_quorum() {
    let mut cluster = Cluster::of(&QuorumConfig::with_nodes(1..=5));
    cluster.partition(&[&[1, 2, 3], &[4, 5]]);
    for node in [1, 2, 3] {
        reload(&mut cluster, node, &QuorumConfig::with_nodes(1..=3));
    }
    assert_eq!(cluster.votes(1), (3, 3, 2, true));
}

#[test]
fn reload_overwrites_setvotes_and_setexpected() {
    let config = QuorumConfig::with_nodes(1..=3);
    let mut cluster = Cluster::of(&config);
    cluster.status(1, set_expected(5));
    reload(&mut cluster, 1, &config);
    assert_eq!(cluster.votes(2), (3, 3, 2, true));
}

#[test]
fn reload_two_node_switches_implied_wait_for_all() {
    let plain = QuorumConfig::with_nodes(1..=2);
    let two_node = QuorumConfig {
        two_node: true,
        ..plain.clone()
    };
    let mut cluster = Cluster::of(&plain);
    reload_all(&mut cluster, &two_node);
    let both = VOTEQUORUM_INFO_TWONODE | VOTEQUORUM_INFO_WAIT_FOR_ALL;
    assert!(cluster.info(1).flags & both == both);
    assert!(cluster.quorate(1), "a reload does not restart wait_for_all");
    cluster.crash(2);
    assert_eq!(cluster.votes(1), (2, 1, 1, true));
    reload_all(&mut cluster, &plain);
    assert_eq!(cluster.info(1).flags, 0);
    assert_eq!(cluster.votes(1), (2, 1, 2, false));
}

#[test]
fn reload_ignores_options_that_require_restart() {
    let config = QuorumConfig::with_nodes(1..=3);
    let mut cluster = Cluster::of(&config);
    let other = QuorumConfig {
        wait_for_all: Some(true),
        last_man_standing: true,
        allow_downscale: true,
        ..config
    };
    reload_all(&mut cluster, &other);
    assert_eq!(cluster.info(1).flags, VOTEQUORUM_INFO_QUORATE);
}

#[test]
fn reload_even_votes_restores_disabled_tie_breaker() {
    let odd = QuorumConfig {
        auto_tie_breaker: true,
        ..QuorumConfig::with_nodes(1..=3)
    };
    let mut cluster = Cluster::of(&odd);
    assert!(cluster.info(1).flags & VOTEQUORUM_INFO_AUTO_TIE_BREAKER == 0);
    reload_all(
        &mut cluster,
        &QuorumConfig {
            auto_tie_breaker: true,
            ..with_votes(&[1, 1, 2])
        },
    );
    assert!(cluster.info(1).flags & VOTEQUORUM_INFO_AUTO_TIE_BREAKER != 0);
}

#[test]
fn reload_without_expected_votes_keeps_votes() {
    let mut cluster = Cluster::of(&QuorumConfig::with_nodes(1..=3));
    let effects = reload(&mut cluster, 1, &QuorumConfig::default());
    assert!(critical(&effects, "quorum.expected_votes"));
    assert_eq!(cluster.votes(1), (3, 3, 2, true));
}

#[test]
fn reload_device_with_conflicting_option_is_disabled() {
    let lms = QuorumConfig {
        last_man_standing: true,
        ..QuorumConfig::with_nodes(1..=3)
    };
    let compat = Compat {
        has_extra_info: true,
        ..Compat::default()
    };
    let mut cluster = Cluster::with_compat(&lms, compat);
    let device = with_device(3).device;
    let effects = reload(
        &mut cluster,
        1,
        &QuorumConfig {
            device,
            ..lms.clone()
        },
    );
    assert!(critical(&effects, "quorum.last_man_standing"));
    assert_eq!(cluster.status(1, register(NAME)), CsError::CS_ERR_ACCESS);
    assert_eq!(poll(&mut cluster, 1, true), CsError::CS_ERR_ACCESS);
    let master = Request::QdeviceMasterWins {
        name: NAME.to_vec(),
        allow: true,
    };
    assert_eq!(cluster.status(1, master), CsError::CS_ERR_ACCESS);
    let info = Request::SetExtraInfo { data: Vec::new() };
    assert_eq!(cluster.status(1, info), CsError::CS_ERR_ACCESS);
}

#[test]
fn reload_two_node_with_registered_device_is_disabled() {
    let mut cluster = Cluster::of(&with_device(2));
    cluster.status(1, register(NAME));
    let both = QuorumConfig {
        two_node: true,
        ..with_device(2)
    };
    let effects = reload(&mut cluster, 1, &both);
    assert!(critical(&effects, "quorum.two_node"));
    assert!(cluster.info(1).flags & VOTEQUORUM_INFO_TWONODE == 0);
    assert_eq!(poll(&mut cluster, 1, true), CsError::CS_OK);
    reload(&mut cluster, 2, &both);
    assert!(cluster.info(2).flags & VOTEQUORUM_INFO_TWONODE != 0);
    assert_eq!(cluster.status(2, register(NAME)), CsError::CS_ERR_ACCESS);
}

#[test]
fn reload_lowers_device_votes_only_while_inquorate() {
    let votes = |votes| DeviceConfig {
        votes: Some(votes),
        ..DeviceConfig::default()
    };
    let config = |n| QuorumConfig {
        device: Some(votes(n)),
        ..QuorumConfig::with_nodes(1..=4)
    };
    let mut cluster = Cluster::of(&config(2));
    reload(&mut cluster, 1, &config(3));
    assert_eq!(cluster.info(2).qdevice_votes, 3);
    reload(&mut cluster, 1, &config(1));
    assert_eq!(
        cluster.info(2).qdevice_votes,
        3,
        "the highest value is kept"
    );
}
