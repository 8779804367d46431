//! Invalid configurations at startup.

use quorate_engine::{
    Compat, ConfigError, ConfigWarning, DeviceConfig, Effect, Engine, LogLevel, NodeId,
    QuorumConfig, StartError,
};
use quorate_proto::votequorum::{VOTEQUORUM_INFO_AUTO_TIE_BREAKER, VOTEQUORUM_INFO_WAIT_FOR_ALL};

use crate::with_votes;

fn start(config: &QuorumConfig) -> Result<(Engine, Vec<Effect>), StartError> {
    Engine::start(NodeId(1), config.clone(), Compat::default())
}

fn refused(config: &QuorumConfig) -> ConfigError {
    let refused = start(config).expect_err("an invalid configuration");
    assert!(
        refused.to_string().starts_with(refused.error.key()),
        "{refused}"
    );
    refused.error
}

fn warned(config: &QuorumConfig, warning: ConfigWarning) -> Engine {
    let (engine, effects) = start(config).expect("it starts");
    let logged = effects.iter().any(|effect| match effect {
        Effect::Log(line) => line.text == warning.to_string() && line.level == warning.level(),
        _ => false,
    });
    assert!(logged, "{effects:?}");
    assert!(warning.to_string().starts_with("quorum."));
    engine
}

fn nodes(count: u32) -> QuorumConfig {
    QuorumConfig::with_nodes(1..=count)
}

fn with_device(config: QuorumConfig) -> QuorumConfig {
    QuorumConfig {
        device: Some(DeviceConfig::default()),
        ..config
    }
}

#[test]
fn start_without_expected_votes_or_nodelist_is_refused() {
    assert_eq!(
        refused(&QuorumConfig::default()),
        ConfigError::NoExpectedVotes
    );
    assert_eq!(
        refused(&QuorumConfig::with_nodes([2, 3])),
        ConfigError::NoExpectedVotes
    );
    let zero = QuorumConfig {
        expected_votes: Some(0),
        ..QuorumConfig::default()
    };
    assert_eq!(refused(&zero), ConfigError::NoExpectedVotes);
    let error = Engine::start(NodeId(0), nodes(1), Compat::default()).unwrap_err();
    assert_eq!(error.error, ConfigError::NodeIdZero);
}

#[test]
fn start_device_with_conflicting_option_is_refused() {
    let two_node = QuorumConfig {
        two_node: true,
        ..with_device(nodes(2))
    };
    assert_eq!(refused(&two_node), ConfigError::TwoNodeWithDevice);
    let lms = QuorumConfig {
        last_man_standing: true,
        ..with_device(nodes(4))
    };
    assert_eq!(refused(&lms), ConfigError::LastManStandingWithDevice);
    let atb = QuorumConfig {
        auto_tie_breaker: true,
        ..with_device(nodes(4))
    };
    assert_eq!(refused(&atb), ConfigError::TieBreakerWithDevice);
    let downscale = QuorumConfig {
        allow_downscale: true,
        ..with_device(nodes(4))
    };
    assert_eq!(refused(&downscale), ConfigError::DownscaleWithDevice);
}

#[test]
fn start_device_votes_missing_or_too_high_is_refused() {
    let explicit = QuorumConfig {
        expected_votes: Some(5),
        ..with_device(nodes(4))
    };
    assert_eq!(
        refused(&explicit),
        ConfigError::DeviceVotesWithExpectedVotes
    );
    assert_eq!(
        refused(&with_device(with_votes(&[1, 2]))),
        ConfigError::DeviceVotesWithUnequalVotes
    );
    let votes = |votes, expected_votes| QuorumConfig {
        expected_votes,
        device: Some(DeviceConfig {
            votes: Some(votes),
            ..DeviceConfig::default()
        }),
        ..with_votes(&[1, 2])
    };
    assert_eq!(refused(&votes(4, Some(5))), ConfigError::DeviceVotesTooHigh);
    assert_eq!(refused(&votes(9, Some(5))), ConfigError::DeviceVotesTooHigh);
    assert!(start(&votes(3, Some(5))).is_ok());
    assert!(start(&votes(9, None)).is_ok());
}

#[test]
fn device_without_model_is_ignored() {
    let device = DeviceConfig {
        model: String::new(),
        ..DeviceConfig::default()
    };
    let config = QuorumConfig {
        two_node: true,
        device: Some(device),
        ..nodes(2)
    };
    let (engine, _) = start(&config).unwrap();
    assert_eq!(engine.node_info(NodeId(1)).unwrap().qdevice_votes, 0);
}

#[test]
fn tie_breaker_odd_votes_requires_wait_for_all() {
    let odd = QuorumConfig {
        auto_tie_breaker: true,
        ..nodes(3)
    };
    let engine = warned(&odd, ConfigWarning::TieBreakerOff);
    assert!(!engine.node_info(NodeId(1)).unwrap().flags & VOTEQUORUM_INFO_AUTO_TIE_BREAKER != 0);
    let lms = QuorumConfig {
        last_man_standing: true,
        ..odd.clone()
    };
    assert_eq!(refused(&lms), ConfigError::OddTieBreakerWithLastManStanding);
    let waits = QuorumConfig {
        wait_for_all: Some(true),
        ..lms
    };
    let (engine, _) = start(&waits).unwrap();
    assert!(engine.node_info(NodeId(1)).unwrap().flags & VOTEQUORUM_INFO_AUTO_TIE_BREAKER != 0);
}

#[test]
fn tie_breaker_disables_two_node_and_keeps_wait_for_all() {
    let config = QuorumConfig {
        two_node: true,
        auto_tie_breaker: true,
        ..nodes(2)
    };
    let engine = warned(&config, ConfigWarning::TwoNodeOff);
    let flags = engine.node_info(NodeId(1)).unwrap().flags;
    assert_eq!(
        flags,
        VOTEQUORUM_INFO_AUTO_TIE_BREAKER | VOTEQUORUM_INFO_WAIT_FOR_ALL
    );
}

#[test]
fn tie_breaker_node_invalid_or_unused_logs_warning() {
    let unused = QuorumConfig {
        auto_tie_breaker_node: Some("1".to_owned()),
        ..nodes(2)
    };
    warned(&unused, ConfigWarning::TieBreakerNodeUnused);
    let invalid = QuorumConfig {
        auto_tie_breaker: true,
        auto_tie_breaker_node: Some("first".to_owned()),
        ..nodes(2)
    };
    let engine = warned(&invalid, ConfigWarning::TieBreakerNodeInvalid);
    assert_eq!(engine.node_info(NodeId(1)).unwrap().flags, 0);
}

#[test]
fn start_error_contains_earlier_log_lines() {
    let config = with_device(QuorumConfig {
        auto_tie_breaker_node: Some("1".to_owned()),
        last_man_standing: true,
        ..nodes(4)
    });
    let refused = start(&config).unwrap_err();
    assert_eq!(refused.log.len(), 1);
    assert_eq!(refused.log[0].level, LogLevel::Warning);
}
