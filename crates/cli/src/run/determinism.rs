//! Compares the two runs of `--check-determinism`, and guesses the cause of a difference.
//!
//! Two runs have the same events as long as only one program acts at a time. If several programs
//! act at the same virtual time, real time decides their order, and the events can differ.
//!
//! The first different event often lies far from its cause. So the scheduler also records
//! *activities*: when each program connects, waits and continues. [`guess_cause`] tries these
//! explanations, in this order:
//!
//! * A program has used real time, or has escaped the seeded order of threads.
//! * With a seeded schedule, the threads were woken in a different order.
//! * Up to the time of the different event, a program did something in only one of the runs.
//! * Several programs connected at the time of the different event.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_schedule::{Activity, ActivityKind, WallClockNotice};

/// The events and logs that one run has collected, for the comparison with another run and to
/// explain a failure.
#[derive(Debug, Default)]
pub(super) struct Trace {
    /// The virtual time and the JSON line of each event of the run.
    pub(super) events: Vec<(Duration, String)>,
    pub(super) activities: Vec<Activity>,
    /// The scheduler's warnings that a program has used real time, or has escaped the seeded order
    /// of threads.
    pub(super) notices: Vec<WallClockNotice>,
    /// The file name and content of each real daemon's log. Empty in a search, and if `--keep`
    /// saves the logs anyway.
    pub(super) daemon_logs: Vec<(String, Vec<u8>)>,
}

/// Compares the events of two runs. If they differ, returns two messages: the first different
/// event, and its probable cause.
pub(super) fn difference(mut runs: [Trace; 2]) -> Option<(String, String)> {
    let [first, second] = &runs;
    let index = index_of_difference(&first.events, &second.events)?;
    // If one run has ended early, only the other has an event at this index.
    let events = [first.events.get(index), second.events.get(index)];
    let time = events.iter().flatten().map(|(time, _)| *time).min()?;
    let [first, second] = events.map(|event| match event {
        Some((_, json)) => json.clone(),
        None => "nothing".to_owned(),
    });
    let number = index + 1;
    let cause = guess_cause(&mut runs, time);
    Some((format!("event {number}: {first} and {second}"), cause))
}

/// Returns the first index at which two lists differ, or at which only one of them has an item.
fn index_of_difference<T: PartialEq>(first: &[T], second: &[T]) -> Option<usize> {
    let longest = first.len().max(second.len());
    (0..longest).find(|&index| first.get(index) != second.get(index))
}

/// Returns the most probable reason why the events of two runs differ at the virtual time `at`.
fn guess_cause(runs: &mut [Trace; 2], at: Duration) -> String {
    let mut notices = runs.iter().flat_map(|run| &run.notices);
    if let Some(WallClockNotice { program, what }) = notices.next() {
        return format!("{program} {what}");
    }
    if let Some(wake_up) = describe_different_wake_up(runs) {
        return wake_up;
    }

    // Sort the activities, so that their order within one virtual moment does not count as a
    // difference.
    runs.iter_mut().for_each(|run| run.activities.sort());
    let [first, second] = &*runs;
    // An activity can be the cause only if it is not later than the different event.
    let unmatched = earliest_unmatched(&first.activities, &second.activities);
    if let Some(activity) = unmatched.filter(|activity| activity.at <= at) {
        let what = describe_activity(activity);
        let Activity { program, at, .. } = activity;
        return format!(
            "at {at:?}, {program} {what} in one run only; it depends on a program or thread that runs at the same time"
        );
    }

    // Only connecting programs can race, because waiting programs are woken one after another.
    let mut connecting = BTreeSet::new();
    for activity in &first.activities {
        if activity.at == at && activity.kind == ActivityKind::Connects {
            connecting.insert(activity.program.as_str());
        }
    }
    if connecting.len() < 2 {
        return "programs or threads that run at the same time, or random numbers".to_owned();
    }
    let names = Vec::from_iter(connecting);
    format!("{} run at the same time", names.join(" and "))
}

/// Returns the earliest activity that only one of two sorted lists has.
fn earliest_unmatched<'a>(first: &'a [Activity], second: &'a [Activity]) -> Option<&'a Activity> {
    let index = index_of_difference(first, second)?;
    let candidates = [first.get(index), second.get(index)];
    candidates.into_iter().flatten().min()
}

fn describe_activity(activity: &Activity) -> String {
    match &activity.kind {
        ActivityKind::Connects => "connects to corosync".to_owned(),
        ActivityKind::WaitsUntil(until) => format!("waits until {until:?}"),
        ActivityKind::Continues(call) => format!("continues after {call}"),
    }
}

/// Describes the first point at which the two runs have woken their threads differently, or returns
/// `None` if there is none. Wake-ups are recorded only with a seeded schedule.
fn describe_different_wake_up(runs: &[Trace; 2]) -> Option<String> {
    let is_wake_up = |activity: &&Activity| matches!(activity.kind, ActivityKind::Continues(_));
    let first = Vec::from_iter(runs[0].activities.iter().filter(is_wake_up));
    let second = Vec::from_iter(runs[1].activities.iter().filter(is_wake_up));
    let index = index_of_difference(&first, &second)?;
    let describe = |wake_up: Option<&&Activity>| {
        let Some(wake_up) = wake_up else {
            return "none".to_owned();
        };
        let what = describe_activity(wake_up);
        format!("at {:?}, {} {}", wake_up.at, wake_up.program, what)
    };
    let last_equal = index
        .checked_sub(1)
        .map(|before| format!("; the last equal one: {}", describe(first.get(before))));
    Some(format!(
        "wake-up {} is the first that differs: {}; in the second run: {}{}",
        index + 1,
        describe(first.get(index)),
        describe(second.get(index)),
        last_equal.unwrap_or_default()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trace(events: &str) -> Trace {
        let events = events
            .split(' ')
            .map(|event| (Duration::ZERO, event.to_owned()));
        Trace {
            events: events.collect(),
            ..Trace::default()
        }
    }

    fn activity(program: &str, waits_until: Option<u64>) -> Activity {
        Activity {
            at: Duration::ZERO,
            program: program.to_owned(),
            kind: waits_until.map_or(ActivityKind::Connects, |at| {
                ActivityKind::WaitsUntil(Duration::from_secs(at))
            }),
        }
    }

    #[test]
    fn difference_names_first_different_event() {
        assert_eq!(difference([trace("a b"), trace("a b")]), None);
        let (longer, _) = difference([trace("a b"), trace("a b c")]).unwrap();
        assert_eq!(longer, "event 3: nothing and c");
    }

    #[test]
    fn difference_names_cause() {
        let cause = |activities: [&[Activity]; 2]| {
            let [mut first, mut second] = [trace("a"), trace("b")];
            first.activities = activities[0].to_vec();
            second.activities = activities[1].to_vec();
            difference([first, second]).unwrap().1
        };
        let (a, b) = (activity("a", None), activity("b", None));
        let racing = cause([&[a.clone(), b.clone()], &[b, a.clone()]]);
        assert_eq!(racing, "a and b run at the same time");
        let waits = cause([&[a.clone(), activity("c", Some(3))], &[a]]);
        assert!(
            waits.contains("c waits until 3s in one run only"),
            "{waits}"
        );
    }
}
