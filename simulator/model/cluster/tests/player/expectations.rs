//! Tests that an expectation holds, fails or is reported as not examined.

use quorate_cluster::player::{ScenarioPlayer, run, start};
use quorate_scenario::{Check, Verdict};

use crate::{failures, on_three_nodes};

fn verdict_of(keys: &str) -> Verdict {
    run(&on_three_nodes(keys)).unwrap().0
}

/// Ends a scenario before its first step, and returns the first of its checks.
fn first_check(keys: &str, exit_code: Option<i32>) -> Check {
    let scenario = on_three_nodes(keys);
    let cluster = start(&scenario).unwrap();
    ScenarioPlayer::new(&scenario)
        .finish(&cluster, &Default::default(), exit_code)
        .remove(0)
}

#[test]
fn expectation_without_node_fails_only_on_minority() {
    let verdict = verdict_of("step = [{ partition = [[1], [2, 3]], expect.quorate = true }]");
    let names = Vec::from_iter(verdict.failures().map(|check| &check.name[..6]));
    assert_eq!(names, ["node 1"]);
}

#[test]
fn expectation_about_dead_node_fails() {
    let verdict = verdict_of("step = [{ kill = 1, expect = { node = 1, quorate = false } }]");
    assert_eq!(failures(&verdict.checks), ["the node is down"]);
}

#[test]
fn expectation_without_running_node_is_not_examined() {
    let verdict = verdict_of("step = [{ kill = [1, 2, 3], expect.quorate = true }]");
    assert!(verdict.is_success());
    assert_eq!(verdict.skipped().count(), 1);
}

#[test]
fn steps_that_were_not_reached_are_not_examined() {
    let check = first_check("step = [{ kill = 1 }, { up = 1 }]", None);
    assert!(check.skipped.unwrap().contains("2 steps were not reached"));
}

#[test]
fn exit_code_is_compared_only_if_program_has_ended() {
    let check = |code| first_check("expect.exit_code = 3", code);
    assert_eq!(check(Some(3)).failure, None);
    assert_eq!(check(Some(0)).failure.unwrap(), "it ended with 0");
    assert!(check(None).skipped.is_some());
}
