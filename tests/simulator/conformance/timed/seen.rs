//! What the programs of a run have seen, and when two runs are alike.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use quorate_scenario::log::{LogEvent, Record};

/// A state that lasts no longer than these milliseconds may be missing in the other run: links come up one by one.
const BRIEF: u64 = 400;

/// Real corosync takes up to these milliseconds to start and accept a program, which may miss what happens until then.
const STARTUP: u64 = 2_500;

/// A line of `probe.c`, and the milliseconds since the first step.
#[derive(Clone, Debug)]
struct Event {
    text: String,
    at: u64,
    /// Whether its node has just started.
    is_early: bool,
}

impl Event {
    fn kind(&self) -> &str {
        self.text.split(' ').next().unwrap_or_default()
    }

    /// For how long a call has blocked.
    fn wait(&self) -> Option<u64> {
        let time = self
            .text
            .strip_prefix("getinfo ")
            .or(self.text.strip_prefix("local_get "));
        time?.parse().ok()
    }

    fn is_like(&self, other: &Self, tolerance: u64) -> bool {
        let is_same = match self.wait().zip(other.wait()) {
            Some((one, two)) => self.kind() == other.kind() && one.abs_diff(two) <= tolerance,
            None => self.text == other.text,
        };
        is_same && self.at.abs_diff(other.at) <= tolerance
    }
}

/// The events of each node and library, named like `2 libcpg`. The order between libraries is the program's choice.
#[derive(Clone, Debug, Default)]
pub(super) struct Seen(BTreeMap<String, Vec<Event>>);

impl Seen {
    /// What was printed between the two checks of a log.
    pub(super) fn of_log(log: impl Iterator<Item = Record>) -> Self {
        let (mut seen, mut start) = (Self::default(), None);
        for Record {
            at: time,
            node,
            event,
            ..
        } in log
        {
            match (event, node, start) {
                (LogEvent::Check { .. }, _, None) => start = Some(time),
                (LogEvent::Output { text, program }, Some(node), Some(start))
                    if program != "syslog" =>
                {
                    let event = Event {
                        text,
                        at: (time - start).as_millis() as u64,
                        is_early: false,
                    };
                    let library = match event.kind() {
                        "cpg" => "libcpg",
                        "nodelist" | "quorum" => "libquorum",
                        "votequorum" => "libvotequorum",
                        "getinfo" | "local_get" => "calls",
                        _ => continue,
                    };
                    seen.0
                        .entry(format!("{node} {library}"))
                        .or_default()
                        .push(event);
                }
                _ => {}
            }
        }
        assert!(start.is_some(), "the log has no check");
        seen
    }

    /// Reads what [`Display`](fmt::Display) writes.
    pub(super) fn parse(text: &str) -> Self {
        let event = |text: &str| {
            let (text, at) = text.split_once(" @").expect("an event");
            Event {
                text: text.to_owned(),
                at: at.parse().expect("a time"),
                is_early: false,
            }
        };
        let lines = text.lines().filter_map(|line| line.split_once(": "));
        Self(
            lines
                .map(|(name, events)| (name.to_owned(), events.split(", ").map(event).collect()))
                .collect(),
        )
    }

    /// Takes note of the nodes that were started, and when.
    pub(super) fn with_starts(mut self, starts: &[(&str, u64)]) -> Self {
        for (node, at) in starts {
            let own = self.0.iter_mut().filter(|(name, _)| name.starts_with(node));
            for event in own.flat_map(|(_, events)| events) {
                let began = event.at.saturating_sub(event.wait().unwrap_or(0));
                event.is_early |= (*at..at + STARTUP).contains(&began);
            }
        }
        self
    }

    pub(super) fn is_like(&self, other: &Self, tolerance: u64) -> bool {
        let mut names = self.0.keys().chain(other.0.keys());
        names.all(|name| {
            let [one, two] =
                [self, other].map(|seen| seen.0.get(name).map_or(&[][..], Vec::as_slice));
            are_alike(one, two, tolerance)
        })
    }

    /// The states of quorum that have lasted, on each node that has run throughout: what decides about fencing.
    pub(super) fn outcome(&self, starts: &[(&str, u64)]) -> BTreeSet<String> {
        let was_started = |name: &str| starts.iter().any(|(node, _)| name.starts_with(node));
        let mut states = BTreeSet::new();
        for (name, events) in self.0.iter().filter(|(name, _)| !was_started(name)) {
            let lasting = (0..events.len()).filter(|at| !is_optional(&events[*at..], 0));
            let quorum = lasting
                .map(|at| &events[at])
                .filter(|event| event.kind() == "quorum");
            states.extend(quorum.map(|event| format!("{name}: {}", event.text)));
        }
        states
    }
}

/// Whether both have the same events in the same order, but for optional ones.
fn are_alike(one: &[Event], two: &[Event], tolerance: u64) -> bool {
    let are_first_alike = one
        .first()
        .zip(two.first())
        .is_some_and(|(a, b)| a.is_like(b, tolerance));
    (one.is_empty() && two.is_empty())
        || (are_first_alike && are_alike(&one[1..], &two[1..], tolerance))
        || (is_optional(one, tolerance) && are_alike(&one[1..], two, tolerance))
        || (is_optional(two, tolerance) && are_alike(one, &two[1..], tolerance))
}

/// Whether the first event is early, a short wait or a brief state.
fn is_optional(events: &[Event], tolerance: u64) -> bool {
    let Some((first, rest)) = events.split_first() else {
        return false;
    };
    let ends_it = |next: &Event| next.kind() == first.kind() && next.at - first.at <= BRIEF;
    first.is_early
        || first
            .wait()
            .map_or_else(|| rest.iter().any(ends_it), |wait| wait <= tolerance)
}

impl fmt::Display for Seen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return writeln!(f, "nothing");
        }
        self.0.iter().try_for_each(|(name, events)| {
            let events = Vec::from_iter(
                events
                    .iter()
                    .map(|event| format!("{} @{}", event.text, event.at)),
            );
            writeln!(f, "{name}: {}", events.join(", "))
        })
    }
}

#[quorate_testkit::test]
fn brief_states_are_optional_and_order_is_not() {
    let real = Seen::parse(
        "1 libquorum: nodelist 12 @2000, quorum + 12 @2100\n1 calls: local_get 900 @2100",
    );
    let is_like = |callbacks: &str, wait: u64| {
        let text = format!("1 libquorum: {callbacks}\n1 calls: local_get {wait} @2100");
        Seen::parse(&text).is_like(&real, 500)
    };
    assert!(is_like(
        "nodelist 1 @1900, nodelist 12 @2200, quorum + 12 @2500",
        1_300
    ));
    assert!(!is_like(
        "nodelist 1 @1000, nodelist 12 @2200, quorum + 12 @2500",
        900
    ));
    assert!(!is_like("quorum + 12 @2100, nodelist 12 @2100", 900));
    assert!(!is_like("nodelist 12 @2000, quorum - 12 @2100", 900));
    assert!(!is_like("nodelist 12 @2000, quorum + 12 @2700", 900));
    assert!(!is_like("nodelist 12 @2000, quorum + 12 @2100", 1_500));
    assert!(!Seen::parse("nothing").is_like(&real, 500));
}
