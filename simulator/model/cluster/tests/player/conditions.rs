//! Tests how long a step waits for its `check` or for `connected`.

use std::time::Duration;

use quorate_cluster::player::{Due, ScenarioPlayer, run, start};
use quorate_scenario::{Check, CommandResult, NodeId};

use crate::{failures, on_three_nodes};

/// Plays a step at 10 s whose check has 5 s to succeed. `status` gives the command's exit status at
/// a virtual time, or `None` if the command hangs. Returns the times of the attempts and the
/// checks.
fn play_check(
    are_programs_active: bool,
    status: impl Fn(Duration) -> Option<i32>,
) -> (Vec<Duration>, Vec<Check>) {
    let scenario = on_three_nodes("step = [{ at = '10s', check = 'probe', within = '5s' }]");
    let mut cluster = start(&scenario).unwrap();
    let mut player = ScenarioPlayer::new(&scenario);
    let mut attempts = Vec::new();
    while player.due() != Due::Finished {
        let now = cluster.now();
        if player.start_command(now).is_some() {
            attempts.push(now);
            if let Some(status) = status(now) {
                let output = String::new();
                player.command_ended(now, CommandResult { status, output });
            }
            continue;
        }
        if are_programs_active {
            player.activity();
        }
        player.run_step(&mut cluster);
    }
    (attempts, player.checks().to_vec())
}

#[test]
fn check_that_comes_to_hold_passes_at_that_time() {
    let ready = Duration::from_secs(12);
    let (_, checks) = play_check(true, |now| Some((now < ready).into()));
    assert_eq!((checks[0].at, &checks[0].failure), (ready, &None));
}

#[test]
fn check_without_activity_is_retried_once_and_at_its_end() {
    let (attempts, checks) = play_check(false, |_| Some(3));
    assert_eq!(
        attempts,
        [10_000, 10_500, 15_000].map(Duration::from_millis)
    );
    assert_eq!(failures(&checks), ["it ended with 3 after 5s"]);
}

#[test]
fn check_that_hangs_fails_without_second_attempt() {
    let (attempts, checks) = play_check(true, |_| None);
    assert_eq!(attempts.len(), 1);
    assert!(failures(&checks)[0].contains("still running"));
}

#[test]
fn check_that_nobody_runs_fails() {
    let (verdict, _) = run(&on_three_nodes("step = [{ check = 'true' }]")).unwrap();
    assert!(!verdict.is_success());
}

#[test]
fn connected_requires_all_its_nodes() {
    let scenario = on_three_nodes("step = [{ connected = [1, 2], within = '5s' }]");
    for (nodes, expected) in [
        ([1, 2], None),
        ([1, 3], Some("there was no connection after 5s")),
    ] {
        let mut cluster = start(&scenario).unwrap();
        let mut player = ScenarioPlayer::new(&scenario);
        while player.due() != Due::Finished {
            player.run_step(&mut cluster);
            player.check_connections(cluster.now(), || nodes.map(NodeId).into());
        }
        assert_eq!(player.checks()[0].failure.as_deref(), expected);
    }
}
