//! Tests the steps that wait for an event of the cluster or for a call of a program.

use std::time::Duration;

use quorate_cluster::Cluster;
use quorate_cluster::player::{ScenarioPlayer, run, start};
use quorate_scenario::fault::{Call, Function};
use quorate_scenario::log::LogEvent;
use quorate_scenario::{NodeId, Verdict};

use crate::parse;

/// Runs a scenario that kills node 3 at 1 s, and kills node 2 at the moment that `when` describes.
fn run_with(when: &str) -> (Verdict, Cluster) {
    let text = format!(
        "[cluster]\nnodes = 3\n[[step]]\nat = '1s'\nkill = 3\n[[step]]\n{when}\nkill = 2\n"
    );
    let scenario = parse(&text).unwrap();
    assert_eq!(
        parse(&text.replace(when, &scenario.steps[1].when.to_string())).unwrap(),
        scenario
    );
    run(&scenario).unwrap()
}

fn last(cluster: &Cluster, is_it: impl Fn(&LogEvent) -> bool) -> Duration {
    cluster
        .log()
        .iter()
        .rfind(|record| is_it(&record.event))
        .unwrap()
        .at
}

fn killed(cluster: &Cluster) -> Duration {
    last(cluster, |event| *event == LogEvent::Killed)
}

fn ring(cluster: &Cluster) -> Duration {
    last(
        cluster,
        |event| matches!(event, LogEvent::Ring { members, .. } if members.len() == 2),
    )
}

#[test]
fn on_event_runs_at_membership_change_plus_delay() {
    for (keys, micros) in [("node = 1", 0), ("nth = 2, delay = '70us'", 70)] {
        let (report, cluster) = run_with(&format!("on_event = {{ event = 'membership', {keys} }}"));
        assert!(report.is_success(), "{report:?}");
        assert_eq!(
            killed(&cluster),
            ring(&cluster) + Duration::from_micros(micros)
        );
    }
}

#[test]
fn on_event_reaches_each_phase_of_synchronization() {
    let at = |nth| {
        let (_, cluster) = run_with(&format!(
            "on_event = {{ event = 'sync_phase', node = 1, nth = {nth} }}"
        ));
        killed(&cluster) - ring(&cluster)
    };
    assert!(Duration::ZERO < at(1) && at(1) < at(2) && at(2) < at(3));
    assert!(at(3) < Duration::from_millis(100));
}

#[test]
fn or_after_runs_step_without_call_or_event() {
    for when in [
        "on_event = { event = 'delivery', or_after = '20s' }",
        "on_event = { event = 'membership', node = 3, or_after = '20s' }",
        "on_call = { function = 'cpg_join', or_after = '20s' }",
    ] {
        let (report, cluster) = run_with(when);
        assert!(report.is_success(), "{report:?}");
        assert_eq!(killed(&cluster), Duration::from_secs(21));
    }
}

#[test]
fn on_event_without_event_fails() {
    let (report, _) = run_with("on_event = { event = 'membership', node = 1, nth = 2 }");
    let failed: Vec<_> = report
        .failures()
        .map(|check| check.as_failure().unwrap().to_string())
        .collect();
    assert_eq!(
        failed,
        ["the event membership happens 2 times: it happened 1 times in 600s"]
    );
}

#[test]
fn on_event_errors_name_place_and_key() {
    for (when, expected) in [
        (
            "on_event = { event = 'ring' }",
            "4:22: event: expected \"delivery\", \"membership\", \"sync_phase\", \"fsync\" or \"stall\"",
        ),
        (
            "on_event = { event = 'delivery', nth = 0 }",
            "nth: expected a number above 0",
        ),
        (
            "on_event = { event = 'delivery', node = 9 }",
            "node: node 9",
        ),
        (
            "on_event = { event = 'delivery' }\nafter = '1s'",
            "only one of",
        ),
    ] {
        let error = parse(&format!(
            "[cluster]\nnodes = 3\n[[step]]\n{when}\nkill = 2\n"
        ))
        .unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn on_call_counts_only_its_function_on_its_node() {
    let scenario = crate::on_three_nodes(
        "step = [{ on_call = { function = 'cpg_join', node = 2, nth = 2 }, kill = 3 }]",
    );
    let mut cluster = start(&scenario).unwrap();
    let mut player = ScenarioPlayer::new(&scenario);
    for (name, node, is_due) in [
        ("cpg_join", 2, false),
        ("cpg_join", 1, false),
        ("cpg_leave", 2, false),
        ("cpg_join", 2, true),
    ] {
        let call = Call {
            node: NodeId(node),
            function: Function::named(name).unwrap(),
        };
        assert_eq!(player.on_call(&mut cluster, &call), is_due, "{name} {node}");
    }
}

#[test]
fn on_event_keeps_waiting_when_removed_node_stops() {
    let scenario = parse(include_str!("removed_node.toml")).unwrap();
    let (_, cluster) = run(&scenario).unwrap();
    assert_eq!(killed(&cluster), Duration::from_secs(160));
}

/// With `--real`, the times of steps count from the moment when the daemons have started.
#[test]
fn deadline_of_idle_step_counts_from_start_of_daemons() {
    let scenario = crate::on_three_nodes("step = [{ kill = 3 }, { at = '2s', kill = 2 }]");
    let mut player = ScenarioPlayer::new(&scenario);
    player.count_from(Duration::from_secs(5));
    assert_eq!(player.latest(), Some(Duration::from_secs(7)));
}
