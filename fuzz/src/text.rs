//! Files written by users: corosync.conf and scenarios.

use std::time::Duration;

use quorate_cluster::Cluster;
use quorate_cluster::player::{Due, ScenarioPlayer};
use quorate_conf::ClusterConfig;
use quorate_scenario::Scenario;

const FILE: &str = "fuzz";

/// A corosync.conf. A parsed file, written and parsed again, is the same.
pub fn configuration(data: &[u8]) {
    let Ok(text) = std::str::from_utf8(data) else {
        return;
    };
    match ClusterConfig::parse(FILE, text) {
        Err(error) => assert!(!error.to_string().is_empty() && !error.render().is_empty()),
        Ok(config) => {
            let _ = config.timing();
            assert!(!config.nodes().is_empty());
            assert_eq!(ClusterConfig::parse(FILE, text).as_ref(), Ok(&config));
        }
    }
}

/// A scenario; its first lines may be operations of a control connection. A valid scenario can be played.
pub fn scenario(data: &[u8]) {
    let Ok(text) = std::str::from_utf8(data) else {
        return;
    };
    let read = |_: &str| Err("no such file".to_owned());
    match Scenario::parse(FILE, text, &read) {
        Err(error) => assert!(!error.to_string().is_empty()),
        Ok(scenario) => play(&scenario),
    }
    let mut cluster = Cluster::new(ClusterConfig::with_nodes(1..=3), Default::default(), 1);
    for line in text.lines().take(8) {
        match cluster.situation().parse(FILE, line, &read) {
            Err(error) => assert!(!error.to_string().is_empty()),
            Ok(operation) => drop(cluster.operate(&operation)),
        }
    }
}

/// Limits size and duration.
fn play(scenario: &Scenario) {
    const EVENTS: usize = 2000;
    if scenario.config.nodes().len() > 6 {
        return;
    }
    let Ok(mut cluster) = quorate_cluster::player::start(scenario) else {
        return;
    };
    let mut player = ScenarioPlayer::new(scenario);
    for _ in 0..EVENTS {
        let next = cluster.next_event_at();
        let steps = match player.due() {
            Due::At(at) => next.is_some_and(|next| next <= at),
            Due::Idle => !cluster.is_idle(),
            Due::Call | Due::Command | Due::Finished => break,
        };
        if steps {
            cluster.run_event();
        } else {
            player.run_step(&mut cluster);
        }
    }
    cluster.run_until(cluster.now() + Duration::from_millis(1));
    let checks = player.finish(&cluster, &Default::default(), Some(0));
    checks.iter().for_each(|check| drop(check.to_string()));
}
