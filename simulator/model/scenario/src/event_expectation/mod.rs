//! Checks the keys `received`, `received_exactly` and `callbacks` against the events that programs
//! were sent.
//!
//! Each key lists events in order. `received` and `callbacks` hold if the list is a subsequence of
//! the events that count, and `received_exactly` holds if the list equals those events. For
//! `received` and `received_exactly`, an event counts if a program has read it and no earlier step
//! has used it up. For `callbacks`, an event counts if it has run a callback since the step began.
//! A step without an operation counts callbacks from the start of the last step that had an
//! operation or the key `callbacks`.
//!
//! In this example a program has read event A before the step, and events B and C during the step.
//! Its callback for C is NULL.
//!
//! ```text
//! received = [A, B]            holds, with a warning that A is older than the step
//! received = [B, A]            fails: wrong order
//! received_exactly = [A, B]    fails: C is one event too many
//! callbacks = [B]              holds
//! callbacks = [B, C]           fails: C has run no callback
//! ```

mod causes;

use std::fmt;
use std::time::Duration;

use quorate_engine::NodeId;

use crate::Check;
use crate::api::Argument;
use crate::client_event::{ClientTrace, Delivered, Handling};

const MAX_LISTED: usize = 20;

/// The key under which a scenario lists expected events: `received`, `received_exactly` or
/// `callbacks`. It decides how the list is checked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EventKey {
    Received,
    ReceivedExactly,
    Callbacks,
}

impl EventKey {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Received => "received",
            Self::ReceivedExactly => "received_exactly",
            Self::Callbacks => "callbacks",
        }
    }
}

/// Marks how far back a step may look for the events that it expects, so that it does not pass
/// because of old events. The default value permits all events of the run.
#[derive(Clone, Copy, Debug, Default)]
pub struct EventWindow {
    /// How many of the run's events, from the oldest on, an earlier step has used up with
    /// `received` or `received_exactly`. Later lists of these two kinds skip them, so that one
    /// event cannot satisfy two steps.
    pub checked: usize,
    /// The earliest step, counted from 1, in which a program must have read an event for it to
    /// satisfy `callbacks`. With 0, no event is too old.
    pub step: usize,
}

impl EventWindow {
    /// Returns whether a program has read the event in the step `self.step` or later.
    fn is_new(self, event: &Delivered) -> bool {
        // An unread event has `None`, which is less than any `Some`.
        event.read_in >= Some(self.step)
    }
}

/// A list of events that programs are expected to receive, or to run callbacks for, in this order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EventExpectation {
    pub line: usize,
    /// The nodes whose programs' events count. An empty list means all nodes.
    pub nodes: Vec<NodeId>,
    pub key: EventKey,
    /// The expected events, in the order in which corosync sends them.
    pub events: Vec<ExpectedEvent>,
}

/// A pattern for one event. Only the fields that are given are compared.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ExpectedEvent {
    /// The node of the program that receives the event, or `None` for any node.
    pub node: Option<NodeId>,
    /// The name of the service that sends the event, or `None` for any service.
    pub service: Option<&'static str>,
    /// The name of the event's callback, such as `confchg`.
    pub event: String,
    pub arguments: Vec<(String, Argument)>,
}

impl ExpectedEvent {
    fn matches(&self, Delivered { node, event, .. }: &Delivered) -> bool {
        let has_argument = |(name, expected): &(String, Argument)| {
            let mut arguments = event.arguments.iter();
            arguments.any(|(other, value)| other == name && value.satisfies(expected))
        };
        self.event == event.name
            && self.node.is_none_or(|expected| expected == *node)
            && self
                .service
                .is_none_or(|expected| expected == event.service)
            && self.arguments.iter().all(has_argument)
    }
}

impl EventExpectation {
    /// Compares the expected events with the run's events in `trace`, of which `window` says which
    /// are recent enough. Returns one check that has held or failed.
    ///
    /// A second, skipped check follows as a warning if `received` or `received_exactly` has held
    /// only because of an event that is older than the step, or that has run no callback.
    #[must_use]
    pub fn check(&self, trace: &ClientTrace, window: EventWindow, at: Duration) -> Vec<Check> {
        let comparison = Comparison::new(self, trace, window);
        let failure = match self.key {
            EventKey::Received | EventKey::ReceivedExactly => comparison.difference(),
            EventKey::Callbacks => comparison.missing_callback(),
        };
        let has_held = failure.is_none();
        let mut checks = vec![Check::new(self.to_string(), at, failure)];
        if has_held {
            checks.extend(comparison.weak_match(at));
        }
        checks
    }

    fn concerns(&self, node: NodeId) -> bool {
        self.nodes.is_empty() || self.nodes.contains(&node)
    }
}

/// One list of expected events, together with the events that programs were really sent. Its
/// methods decide whether the list holds, and word the failure.
struct Comparison<'a> {
    expectation: &'a EventExpectation,
    trace: &'a ClientTrace,
    window: EventWindow,
    /// The events that were sent to programs on the nodes concerned. For `received` and
    /// `received_exactly`, the events that are used up are left out.
    events: Vec<&'a Delivered>,
}

impl<'a> Comparison<'a> {
    fn new(expectation: &'a EventExpectation, trace: &'a ClientTrace, window: EventWindow) -> Self {
        let used_up = match expectation.key {
            EventKey::Received | EventKey::ReceivedExactly => window.checked,
            EventKey::Callbacks => 0,
        };
        let events = trace.events.iter().skip(used_up);
        let events = events
            .filter(|event| expectation.concerns(event.node))
            .collect();
        Self {
            expectation,
            trace,
            window,
            events,
        }
    }

    /// Returns the index of the first expected event that was not sent in the expected order, or
    /// `None` if all were sent. Sent events for which `counts` returns false are ignored.
    fn first_missing(&self, counts: impl Fn(&Delivered) -> bool) -> Option<usize> {
        // All expected events share this iterator, so each search continues after the previous
        // match.
        let mut events = self.events.iter().filter(|event| counts(event));
        self.expectation.events.iter().position(|expected| {
            if self.expectation.key == EventKey::ReceivedExactly {
                events.next().is_none_or(|event| !expected.matches(event))
            } else {
                !events.any(|event| expected.matches(event))
            }
        })
    }

    /// Returns the start of the message about the expected event with the index `missing`, such as
    /// `[quorum quorate true] was not received after [quorum quorate false]`. `verb` is a phrase
    /// like "was not received".
    fn describe(&self, missing: usize, verb: &str) -> String {
        let expected = &self.expectation.events;
        match expected[..missing].last() {
            Some(previous) => format!("{} {verb} after {previous}", expected[missing]),
            None => format!("{} {verb}", expected[missing]),
        }
    }

    /// Returns a message about the first mismatch with `received` or `received_exactly`, or `None`
    /// if the key holds.
    fn difference(&self) -> Option<String> {
        let is_read = |event: &Delivered| event.read_in.is_some();
        let is_exact = self.expectation.key == EventKey::ReceivedExactly;
        let listing = EventListing(&self.events);
        // If no event is missing, only `received_exactly` can still fail, by further events.
        let Some(missing) = self.first_missing(is_read) else {
            let read = self.events.iter().filter(|event| is_read(event)).count();
            let more = read - self.expectation.events.len();
            return (is_exact && more > 0).then(|| format!("{more} more than expected; {listing}"));
        };
        let verb = if is_exact {
            "was not the next"
        } else {
            "was not received"
        };
        let what = self.describe(missing, verb);
        let expected = &self.expectation.events[missing];
        Some(match self.missing_program(expected) {
            Some(reason) if self.events.is_empty() => format!("{what}; {reason}"),
            Some(reason) => format!("{what}; {reason}; {listing}"),
            None => format!("{what}; {listing}"),
        })
    }

    fn has_run_callback(&self, event: &Delivered) -> bool {
        self.window.is_new(event) && event.handling == Handling::Callback
    }

    /// Returns whether an event counts as having run a callback in this step. A client library that
    /// does not report its callbacks gets the benefit of the doubt: it is enough that the program
    /// has read the event in this step.
    fn may_have_run_callback(&self, event: &Delivered) -> bool {
        self.window.is_new(event)
            && matches!(event.handling, Handling::Callback | Handling::Unknown)
    }

    /// Returns `None` if `callbacks` holds. Otherwise returns a message about the first missing
    /// callback and its likely cause, or that the program's library does not let the run tell.
    fn missing_callback(&self) -> Option<String> {
        // The `?` returns `None`, which means success, if no expected callback is missing.
        self.first_missing(|event| self.has_run_callback(event))?;
        // If the expectation holds once the uncertain events count too, then its result is unknown.
        let Some(missing) = self.first_missing(|event| self.may_have_run_callback(event)) else {
            return Some(causes::UNKNOWN_LIBRARY.to_owned());
        };
        let cause = self.cause(&self.expectation.events[missing]);
        Some(format!(
            "{}: {cause}",
            self.describe(missing, "did not run")
        ))
    }

    /// Returns a failed check if `received` or `received_exactly` proves nothing about the
    /// program, because an event is old or has run no callback.
    fn weak_match(&self, at: Duration) -> Option<Check> {
        let counts = |event: &Delivered| self.may_have_run_callback(event);
        let expected = match self.expectation.key {
            EventKey::Callbacks => return None,
            // It holds if the events that may have run a callback are enough.
            EventKey::Received => &self.expectation.events[self.first_missing(counts)?],
            // `received_exactly` has to list old events and events without a callback too, so it
            // fails only if no event at all can have run a callback.
            EventKey::ReceivedExactly if self.events.iter().any(|event| counts(event)) => {
                return None;
            }
            EventKey::ReceivedExactly => self.expectation.events.last()?,
        };
        let is_old = |event: &&Delivered| {
            expected.matches(event) && event.read_in.is_some() && !self.window.is_new(event)
        };
        let event = if self.events.iter().any(is_old) {
            "from before this step"
        } else {
            "for which the program has no callback"
        };
        let reason = format!(
            "{} holds only because of an event {event}; expect an event that this step causes and the program handles",
            self.expectation.key.name()
        );
        let name = format!("the callback {expected}");
        // An old event may only lead up to the one that the step has caused.
        let last = self.expectation.events.last()?;
        Some(
            if self.events.iter().any(|it| counts(it) && last.matches(it)) {
                Check::skipped(name, at, reason)
            } else {
                Check::new(name, at, Some(reason))
            },
        )
    }
}

/// Formats node ids like `1, 2, 3`.
pub(crate) fn comma_separated(nodes: &[NodeId]) -> String {
    let nodes: Vec<_> = nodes.iter().map(ToString::to_string).collect();
    nodes.join(", ")
}

/// Lists the last `MAX_LISTED` events for a failure message, and marks those that no program has
/// read.
struct EventListing<'a>(&'a [&'a Delivered]);

impl fmt::Display for EventListing<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return write!(f, "programs received nothing");
        }
        let left_out = self.0.len().saturating_sub(MAX_LISTED);
        write!(f, "received:")?;
        if left_out > 0 {
            write!(f, " ({left_out} events)")?;
        }
        for (number, event) in self.0[left_out..].iter().enumerate() {
            let comma = if number > 0 || left_out > 0 { ";" } else { "" };
            let unread = if event.read_in.is_some() {
                ""
            } else {
                " (not read)"
            };
            write!(f, "{comma} node {}: {}{unread}", event.node, event.event)?;
        }
        Ok(())
    }
}

/// Formats an expected event like `[quorum quorate false]`.
impl fmt::Display for ExpectedEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[")?;
        if let Some(node) = self.node {
            write!(f, "node {node}: ")?;
        }
        if let Some(service) = self.service {
            write!(f, "{service} ")?;
        }
        write!(f, "{}", self.event)?;
        for (number, (name, value)) in self.arguments.iter().enumerate() {
            let comma = if number > 0 { "," } else { "" };
            write!(f, "{comma} {name} {value}")?;
        }
        write!(f, "]")
    }
}

/// Formats the expectation as the name of its check, like `programs on node 1 received [quorum
/// quorate true]`.
impl fmt::Display for EventExpectation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = comma_separated(&self.nodes);
        match self.nodes.len() {
            0 => write!(f, "programs")?,
            1 => write!(f, "programs on node {nodes}")?,
            _ => write!(f, "programs on nodes {nodes}")?,
        }
        f.write_str(match self.key {
            EventKey::Received => " received",
            EventKey::ReceivedExactly => " received exactly",
            EventKey::Callbacks => " ran the callbacks",
        })?;
        self.events
            .iter()
            .try_for_each(|event| write!(f, " {event}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client_event::{ClientEvent, Usage};

    impl EventExpectation {
        fn difference(&self, events: &[Delivered], connected: &[u32]) -> Option<String> {
            let service = |node: &u32| ((NodeId(*node), "quorum"), Usage::Subscribed);
            let trace = ClientTrace {
                events: events.to_vec(),
                services: connected.iter().map(service).collect(),
            };
            self.check(&trace, EventWindow::default(), Duration::ZERO)
                .remove(0)
                .failure
        }
    }

    fn received(events: &[(u32, bool, bool)]) -> Vec<Delivered> {
        let event = |&(node, quorate, read): &(u32, bool, bool)| Delivered {
            node: NodeId(node),
            event: ClientEvent {
                service: "quorum",
                name: "quorum",
                arguments: vec![("quorate", Argument::Flag(quorate))],
            },
            read_in: read.then_some(0),
            handling: Handling::Unknown,
        };
        events.iter().map(event).collect()
    }

    fn expectation(nodes: &[u32], exactly: bool, quorate: &[bool]) -> EventExpectation {
        let event = |quorate: &bool| ExpectedEvent {
            node: None,
            service: None,
            event: "quorum".to_owned(),
            arguments: vec![("quorate".to_owned(), Argument::Flag(*quorate))],
        };
        EventExpectation {
            line: 1,
            nodes: nodes.iter().copied().map(NodeId).collect(),
            key: if exactly {
                EventKey::ReceivedExactly
            } else {
                EventKey::Received
            },
            events: quorate.iter().map(event).collect(),
        }
    }

    #[test]
    fn difference_requires_order_and_read_events() {
        let events = received(&[
            (1, true, true),
            (2, false, true),
            (1, false, true),
            (1, true, false),
        ]);
        let connected = [1, 2, 3];
        for (nodes, exactly, quorate, expected) in [
            (&[][..], false, &[true, false][..], None),
            (&[], false, &[false, false], None),
            (&[1], true, &[true, false], None),
            (&[2], true, &[false], None),
            (&[], false, &[], None),
            (
                &[1],
                false,
                &[false, true],
                Some(
                    "[quorum quorate true] was not received after [quorum quorate false]; received: \
                      node 1: quorum quorum quorate true; node 1: quorum quorum quorate false; \
                      node 1: quorum quorum quorate true (not read)",
                ),
            ),
            (
                &[1],
                true,
                &[true],
                Some("1 more than expected; received: node 1: quorum quorum quorate true;"),
            ),
            (
                &[1],
                true,
                &[false],
                Some("[quorum quorate false] was not the next; received:"),
            ),
            (
                &[3],
                false,
                &[true],
                Some("[quorum quorate true] was not received; programs received nothing"),
            ),
            (
                &[4, 5],
                false,
                &[true],
                Some("[quorum quorate true] was not received; no program connected to nodes 4, 5"),
            ),
            (&[3, 4], true, &[], None),
        ] {
            let difference = expectation(nodes, exactly, quorate).difference(&events, &connected);
            match (expected, &difference) {
                (None, None) => {}
                (Some(start), Some(text)) if text.starts_with(start) => {}
                _ => panic!("{nodes:?} {exactly} {quorate:?}: {difference:?}"),
            }
        }
        let mut other = expectation(&[], false, &[true]);
        let difference = other.difference(&[], &[]);
        let text = "[quorum quorate true] was not received; no program connected";
        assert_eq!(difference.as_deref(), Some(text));
        other.events[0].node = Some(NodeId(4));
        let text = other.difference(&events, &connected).expect("a difference");
        let start = "[node 4: quorum quorate true] was not received; no program connected to node 4; \
            received: node 1: ";
        assert!(text.starts_with(start), "{text}");
        let name = expectation(&[1], true, &[true]).to_string();
        assert_eq!(
            name,
            "programs on node 1 received exactly [quorum quorate true]"
        );
    }
}
