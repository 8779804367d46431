//! The events that programs are expected to receive.

use std::collections::BTreeSet;
use std::fmt;

use quorate_engine::NodeId;

use crate::api::Argument;
use crate::client_event::{ClientEvent, Delivered};

/// The maximum number of received events in a failure.
const SHOWN: usize = 20;

/// Events that programs are expected to receive in this order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EventExpectation {
    /// The line in the scenario.
    pub line: usize,
    /// The nodes of the programs; empty for all nodes.
    pub nodes: Vec<NodeId>,
    /// Whether no other events are permitted.
    pub exactly: bool,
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
    fn fits(&self, node: NodeId, event: &ClientEvent) -> bool {
        let same = |(name, value): &(String, Argument)| {
            event
                .arguments
                .iter()
                .any(|(n, v)| n == name && v.is(value))
        };
        self.event == event.name
            && self.node.is_none_or(|expected| expected == node)
            && self
                .service
                .is_none_or(|expected| expected == event.service)
            && self.arguments.iter().all(same)
    }
}

impl EventExpectation {
    /// Returns the first difference, or `None`. `connected` are the nodes to which programs have
    /// connected.
    #[must_use]
    pub fn difference(
        &self,
        received: &[Delivered],
        connected: &BTreeSet<NodeId>,
    ) -> Option<String> {
        let here = |event: &&Delivered| self.nodes.is_empty() || self.nodes.contains(&event.node);
        let all: Vec<_> = received.iter().filter(here).collect();
        let mut read = all.iter().filter(|event| event.read);
        let mut previous: Option<&ExpectedEvent> = None;
        for expected in &self.events {
            let fits = |event: &Delivered| expected.fits(event.node, &event.event);
            let found = match self.exactly {
                true => read.next().is_some_and(|event| fits(event)),
                false => read.any(|event| fits(event)),
            };
            if !found {
                let after = previous.map_or("".to_owned(), |event| format!(" after {event}"));
                let next = if self.exactly {
                    " was not the next"
                } else {
                    " was not received"
                };
                let why = match self.without_program(expected, connected) {
                    Some(reason) if all.is_empty() => reason,
                    Some(reason) => format!("{reason}; {}", Shown(&all)),
                    None => Shown(&all).to_string(),
                };
                return Some(format!("{expected}{next}{after}; {why}"));
            }
            previous = Some(expected);
        }
        let more = read.count();
        (self.exactly && more > 0).then(|| format!("{more} more than expected; {}", Shown(&all)))
    }

    /// Explains a missing event by a missing program.
    fn without_program(
        &self,
        expected: &ExpectedEvent,
        connected: &BTreeSet<NodeId>,
    ) -> Option<String> {
        let nodes = match &expected.node {
            Some(node) => std::slice::from_ref(node),
            None => &self.nodes,
        };
        if nodes.is_empty() {
            return connected
                .is_empty()
                .then(|| "no program connected".to_owned());
        }
        if nodes.iter().any(|node| connected.contains(node)) {
            return None;
        }
        let plural = if nodes.len() > 1 { "s" } else { "" };
        Some(format!(
            "no program connected to node{plural} {}",
            list(nodes)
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
            let unread = if event.read { "" } else { " (not read)" };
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
        let exactly = if self.exactly { " exactly" } else { "" };
        write!(f, " received{exactly}")?;
        self.events
            .iter()
            .try_for_each(|event| write!(f, " {event}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn received(events: &[(u32, bool, bool)]) -> Vec<Delivered> {
        let event = |&(node, quorate, read): &(u32, bool, bool)| Delivered {
            node: NodeId(node),
            event: ClientEvent {
                service: "quorum",
                name: "quorum",
                arguments: vec![("quorate", Argument::Flag(quorate))],
            },
            read,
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
            exactly,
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
        let connected = [1, 2, 3].map(NodeId).into();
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
        let difference = other.difference(&[], &BTreeSet::new());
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
