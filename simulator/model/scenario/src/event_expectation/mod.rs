//! The events that programs are expected to receive, and the callbacks that are expected to run.

mod causes;

use std::fmt;
use std::time::Duration;

use quorate_engine::NodeId;

use crate::Check;
use crate::api::Argument;
use crate::client_event::{ClientTrace, Delivered, Handling};

/// The maximum number of received events in a failure.
const SHOWN: usize = 20;

/// The key of an [`EventExpectation`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EventKey {
    /// A program has read the events.
    Received,
    /// A program has read the events, and no others.
    ReceivedExactly,
    /// The events have run a program's callbacks since the step began.
    Callbacks,
}

impl EventKey {
    /// The key as it is written in a scenario.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Received => "received",
            Self::ReceivedExactly => "received_exactly",
            Self::Callbacks => "callbacks",
        }
    }
}

/// The part of a [`ClientTrace`] that belongs to a step. The default is the whole run.
#[derive(Clone, Copy, Debug, Default)]
pub struct EventWindow {
    /// The number of events that the `received` of earlier steps has used up.
    pub checked: usize,
    /// An event is new if it was read after this many steps had begun.
    pub step: usize,
}

impl EventWindow {
    fn is_new(self, event: &Delivered) -> bool {
        event.read_in >= Some(self.step)
    }
}

/// Events that programs are expected to receive in this order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EventExpectation {
    /// The line in the scenario.
    pub line: usize,
    /// The nodes of the programs; empty for all nodes.
    pub nodes: Vec<NodeId>,
    /// What is expected of the events.
    pub key: EventKey,
    /// The events.
    pub events: Vec<ExpectedEvent>,
}

/// An expected event; only the given fields are compared.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ExpectedEvent {
    /// The node of the program.
    pub node: Option<NodeId>,
    /// The service.
    pub service: Option<&'static str>,
    /// The event's name.
    pub event: String,
    /// The compared arguments.
    pub arguments: Vec<(String, Argument)>,
}

impl ExpectedEvent {
    fn fits(&self, Delivered { node, event, .. }: &Delivered) -> bool {
        let same = |(name, value): &(String, Argument)| {
            event
                .arguments
                .iter()
                .any(|(n, v)| n == name && v.is(value))
        };
        self.event == event.name
            && self.node.is_none_or(|expected| expected == *node)
            && self
                .service
                .is_none_or(|expected| expected == event.service)
            && self.arguments.iter().all(same)
    }
}

impl EventExpectation {
    /// Checks the expectation. A second, skipped check follows if `received` holds only because of
    /// an event that is older than the step, or that has run no callback.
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
            checks.extend(comparison.doubt(at));
        }
        checks
    }

    fn concerns(&self, node: NodeId) -> bool {
        self.nodes.is_empty() || self.nodes.contains(&node)
    }
}

/// An expectation beside the events that can satisfy it.
struct Comparison<'a> {
    expectation: &'a EventExpectation,
    trace: &'a ClientTrace,
    window: EventWindow,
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

    /// Looks for the expected events in order, among those that count. Returns the position of the
    /// first expected event that is missing.
    fn first_missing(&self, counts: impl Fn(&Delivered) -> bool) -> Option<usize> {
        let mut events = self.events.iter().filter(|event| counts(event));
        self.expectation.events.iter().position(|expected| {
            if self.expectation.key == EventKey::ReceivedExactly {
                events.next().is_none_or(|event| !expected.fits(event))
            } else {
                !events.any(|event| expected.fits(event))
            }
        })
    }

    /// `[quorum quorate true] was not received after [quorum quorate false]`
    fn describe(&self, missing: usize, verb: &str) -> String {
        let expected = &self.expectation.events;
        match expected[..missing].last() {
            Some(previous) => format!("{} {verb} after {previous}", expected[missing]),
            None => format!("{} {verb}", expected[missing]),
        }
    }

    /// The failure of `received` or `received_exactly`.
    fn difference(&self) -> Option<String> {
        let is_read = |event: &Delivered| event.read_in.is_some();
        let is_exact = self.expectation.key == EventKey::ReceivedExactly;
        let shown = Shown(&self.events);
        let Some(missing) = self.first_missing(is_read) else {
            let read = self.events.iter().filter(|event| is_read(event)).count();
            let more = read - self.expectation.events.len();
            return (is_exact && more > 0).then(|| format!("{more} more than expected; {shown}"));
        };
        let verb = if is_exact {
            "was not the next"
        } else {
            "was not received"
        };
        let what = self.describe(missing, verb);
        Some(
            match self.without_program(&self.expectation.events[missing]) {
                Some(reason) if self.events.is_empty() => format!("{what}; {reason}"),
                Some(reason) => format!("{what}; {reason}; {shown}"),
                None => format!("{what}; {shown}"),
            },
        )
    }

    fn has_run_callback(&self, event: &Delivered) -> bool {
        self.window.is_new(event) && event.handling == Handling::Callback
    }

    fn may_have_run_callback(&self, event: &Delivered) -> bool {
        self.window.is_new(event)
            && matches!(event.handling, Handling::Callback | Handling::Unknown)
    }

    /// The failure of `callbacks`.
    fn missing_callback(&self) -> Option<String> {
        self.first_missing(|event| self.has_run_callback(event))?;
        let Some(missing) = self.first_missing(|event| self.may_have_run_callback(event)) else {
            return Some(causes::UNKNOWN_LIBRARY.to_owned());
        };
        let cause = self.cause(&self.expectation.events[missing]);
        Some(format!(
            "{}: {cause}",
            self.describe(missing, "did not run")
        ))
    }

    /// The warning about a `received` that has held although `callbacks` would have failed.
    fn doubt(&self, at: Duration) -> Option<Check> {
        let counts = |event: &Delivered| self.may_have_run_callback(event);
        let expected = match self.expectation.key {
            EventKey::Callbacks => return None,
            EventKey::Received => &self.expectation.events[self.first_missing(counts)?],
            // This key has to list the old events and those without a callback too.
            EventKey::ReceivedExactly if self.events.iter().any(|event| counts(event)) => {
                return None;
            }
            EventKey::ReceivedExactly => self.expectation.events.last()?,
        };
        let is_old = |event: &&Delivered| {
            expected.fits(event) && event.read_in.is_some() && !self.window.is_new(event)
        };
        let event = if self.events.iter().any(is_old) {
            "from before this step"
        } else {
            "for which the program has no callback"
        };
        let reason = format!(
            "{} holds only because of an event {event}; use the key callbacks, which fails in this case",
            self.expectation.key.name()
        );
        Some(Check::skipped(
            format!("the callback {expected}"),
            at,
            reason,
        ))
    }
}

pub(crate) fn list(nodes: &[NodeId]) -> String {
    let nodes: Vec<_> = nodes.iter().map(ToString::to_string).collect();
    nodes.join(", ")
}

/// Formats the last received events.
struct Shown<'a>(&'a [&'a Delivered]);

impl fmt::Display for Shown<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() {
            return write!(f, "programs received nothing");
        }
        let left_out = self.0.len().saturating_sub(SHOWN);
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

/// `[quorum quorate false]`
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

/// The expectation as the name of a check.
impl fmt::Display for EventExpectation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = list(&self.nodes);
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
