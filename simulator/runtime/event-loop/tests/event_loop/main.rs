//! Tests the event loop and the scheduler with a fake program and a fake wall clock.

mod fakes;

use std::assert_matches;
use std::time::Duration;

use fakes::Does::{Check, Hesitate, Run, SleepUntil, WaitUnseen};
use fakes::{Does, PASS, World, run};
use quorate_event_loop::Stop;
use quorate_schedule::Pace;

const STEP_AT_20: &str = r#"{ at = "20s", expect = { quorate = true } }"#;
const IDLE_STEP: &str = r#"{ pace = "idle", expect = { quorate = true } }"#;

fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn world(program: &[Does]) -> World {
    World {
        program: program.iter().copied().collect(),
        max_passes: 1000,
        ..World::default()
    }
}

#[test]
fn running_program_holds_time() {
    for does in [Run(2000), Hesitate(2000)] {
        let outcome = run(Pace::Idle, STEP_AT_20, world(&[does]));
        assert_eq!(outcome.stop, Stop::Requested);
        assert_eq!(outcome.world.time, outcome.began);
        assert_eq!(outcome.world.history, []);
    }
}

#[test]
fn blocked_program_lets_time_skip_to_what_is_due_first() {
    let program = [
        SleepUntil(s(10)),
        Run(5),
        SleepUntil(s(21)),
        SleepUntil(s(3600)),
    ];
    let outcome = run(Pace::Idle, STEP_AT_20, world(&program));
    assert_eq!(outcome.stop, Stop::Ended);
    // The second deadline is within the time to settle after the step, and the third is not.
    let expected = [
        ("wake", s(10)),
        ("step", s(20)),
        ("wake", s(21)),
        ("settled", s(21)),
    ];
    assert_eq!(outcome.world.history, expected);
    assert!(outcome.world.passes < 20);
}

#[test]
fn action_precedes_step_and_deadline_of_same_time() {
    let mut world = world(&[SleepUntil(s(20))]);
    world.actions.push_back(s(20));
    let history = run(Pace::Idle, STEP_AT_20, world).world.history;
    assert_eq!(
        history,
        ["action", "step", "wake", "settled"].map(|what| (what, s(20)))
    );
}

#[test]
fn check_precedes_action_and_takes_no_time() {
    let mut world = world(&[Check, Check]);
    world.actions.push_back(Duration::ZERO);
    let outcome = run(Pace::Idle, STEP_AT_20, world);
    let expected = ["wake", "wake", "action"].map(|what| (what, outcome.began));
    assert_eq!(outcome.world.history[..3], expected);
}

#[test]
fn action_waits_for_running_program_unless_pace_is_real() {
    for (pace, actions) in [(Pace::Idle, 0), (Pace::Manual, 0), (Pace::Real(1.0), 1)] {
        let mut world = world(&[Run(2000)]);
        world.actions.push_back(Duration::ZERO);
        let history = run(pace, "", world).world.history;
        assert_eq!(history.len(), actions, "{pace:?}: {history:?}");
    }
}

#[test]
fn idle_step_waits_until_program_has_settled() {
    let steps = format!("{STEP_AT_20}, {IDLE_STEP}");
    let program = [SleepUntil(s(21)), SleepUntil(s(22)), SleepUntil(s(60))];
    let history = run(Pace::Idle, &steps, world(&program)).world.history;
    let expected = [
        ("step", s(20)),
        ("wake", s(21)),
        ("wake", s(22)),
        ("step", s(22)),
    ];
    assert_eq!(history[..4], expected);
}

#[test]
fn wait_by_wall_clock_makes_time_follow_it_with_one_notice() {
    let mut waiting = world(&[WaitUnseen(50)]);
    waiting.max_passes = 31;
    let outcome = run(Pace::Idle, STEP_AT_20, waiting);
    assert_eq!(outcome.world.time, outcome.began + PASS * 30);
    assert_matches!(&outcome.notices[..], [notice] if notice.contains("waits in real time, by poll"));

    let outcome = run(Pace::Idle, STEP_AT_20, world(&[WaitUnseen(50)]));
    assert_eq!(outcome.world.history, [("step", s(20)), ("settled", s(20))]);
    assert!(outcome.world.passes < 60, "time skips again after the wait");
}

#[test]
fn real_pace_follows_wall_clock_while_program_runs() {
    let mut world = world(&[Run(2000)]);
    world.max_passes = 101;
    let outcome = run(Pace::Real(4.0), STEP_AT_20, world);
    assert_eq!(outcome.world.history, [("step", s(20))]);
    assert_eq!(outcome.world.time, outcome.began + PASS * 100 * 4);
}

#[test]
fn manual_pace_runs_only_idle_steps_without_request() {
    let steps = format!("{IDLE_STEP}, {STEP_AT_20}");
    let outcome = run(Pace::Manual, &steps, world(&[SleepUntil(s(10))]));
    assert_eq!(outcome.stop, Stop::Requested);
    assert_eq!(outcome.world.history, [("step", outcome.began)]);
    assert_eq!(outcome.world.time, outcome.began);
}
