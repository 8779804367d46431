//! Tests what the scheduler lets happen next, with a program that exists only as a deadline.

use super::*;
use std::assert_matches;

/// A blocked program that wakes up after 10 seconds of virtual time.
#[derive(Debug)]
struct Sleeper;

impl Findings for Sleeper {}

impl Threads for Sleeper {
    fn next_deadline(&self) -> Option<Duration> {
        Some(s(10))
    }
}

fn s(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn next(pace: Pace, state: ProgramsState, agenda: Agenda) -> Next {
    Scheduler::new(pace, Box::new(Sleeper), None).next(state, &agenda)
}

#[test]
fn earliest_comes_first_and_ties_have_fixed_order() {
    for (event, action, step, expected) in [
        (10, 10, 10, Next::Event),
        (11, 10, 10, Next::Time(s(10))),
        (11, 11, 10, Next::Step),
        (11, 11, 11, Next::Deadline(s(10))),
        (9, 8, 7, Next::Step),
    ] {
        let agenda = Agenda {
            event: Some(s(event)),
            action: Some(s(action)),
            step: StepDue::At(s(step)),
            ..Agenda::default()
        };
        assert_eq!(next(Pace::Idle, ProgramsState::Blocked, agenda), expected);
    }
}

#[test]
fn manual_time_advances_only_as_far_as_requested() {
    for (time_request, seconds) in [
        (TimeRequest::None, 0),
        (TimeRequest::Time(s(4)), 4),
        (TimeRequest::Time(s(60)), 10),
    ] {
        let agenda = Agenda {
            time_request,
            ..Agenda::default()
        };
        assert_eq!(
            agenda.time_of(next(Pace::Manual, ProgramsState::Blocked, agenda)),
            s(seconds)
        );
    }
}

#[test]
fn idle_step_waits_for_programs_unless_later_step_would_be_late() {
    for (is_settled, latest, expected) in [
        (true, None, Next::Step),
        (false, None, Next::Deadline(s(10))),
        (false, Some(s(5)), Next::Step),
    ] {
        let agenda = Agenda {
            step: StepDue::Settled(latest),
            is_settled,
            ..Agenda::default()
        };
        assert_eq!(next(Pace::Idle, ProgramsState::Blocked, agenda), expected);
    }
}

#[test]
fn busy_program_keeps_time_and_idle_step_waiting() {
    let agenda = Agenda {
        step: StepDue::Settled(None),
        is_settled: true,
        ..Agenda::default()
    };
    let next = next(Pace::Idle, ProgramsState::Busy, agenda);
    assert_matches!(next, Next::Wait { until, .. } if until.is_zero());
}

#[test]
fn periodic_event_of_idle_cluster_does_not_make_time_skip() {
    let mut scheduler = Scheduler::new(Pace::Idle, Box::new(Unobserved), None);
    let mut agenda = Agenda {
        event: Some(s(1)),
        ..Agenda::default()
    };
    assert_eq!(
        agenda.time_of(scheduler.next(ProgramsState::Blocked, &agenda)),
        s(0)
    );
    agenda.is_event_awaited = true;
    assert_eq!(scheduler.next(ProgramsState::Blocked, &agenda), Next::Event);
}
