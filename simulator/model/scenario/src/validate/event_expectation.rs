//! Validates `callbacks`, `received` and `received_exactly`.

use std::ops::Range;

use quorate_engine::NodeId;
use toml::{Spanned, Value};

use super::source::{Source, States};
use crate::api::Argument;
use crate::client_event::{arguments_of, events_of, sources};
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::event_expectation::{EventExpectation, EventKey, ExpectedEvent};
use crate::toml_schema::RawEvent;
use crate::toml_values::number;

/// A list of events in the file.
pub(super) type RawEventList = Option<Spanned<Vec<Spanned<RawEvent>>>>;

/// Validates the lists of events of a table.
pub(super) fn event_expectations(
    source: &Source<'_>,
    known: &States,
    nodes: &[NodeId],
    lists: [(&RawEventList, EventKey); 3],
) -> Result<Vec<EventExpectation>, ScenarioError> {
    let mut all = Vec::new();
    for (list, key) in lists {
        let Some(list) = list else { continue };
        let events = list.get_ref().iter();
        let events = events
            .map(|event| expected(known, event).map_err(|(span, kind)| source.error(span, kind)));
        let events = events.collect::<Result<Vec<_>, _>>()?;
        let span: Range<usize> = list.span();
        if events.is_empty() && key != EventKey::ReceivedExactly {
            return Err(source.error(span, ScenarioErrorKind::NoExpectation));
        }
        let expectation = EventExpectation {
            line: source.line(&span),
            nodes: nodes.to_vec(),
            key,
            events,
        };
        if key != EventKey::Callbacks || nodes.is_empty() {
            all.push(expectation);
            continue;
        }
        if let Some(node) = expectation
            .events
            .iter()
            .filter_map(|it| it.node)
            .find(|it| !nodes.contains(it))
        {
            let reason = format!("has an event of node {node}; add that node to the key node");
            return source.fail(list, reason);
        }
        // One node's callback must not stand for another node's.
        for &node in nodes {
            let mut own = expectation.clone();
            own.nodes = vec![node];
            own.events
                .retain(|event| event.node.is_none_or(|other| other == node));
            all.push(own);
        }
    }
    Ok(all)
}

/// An error and its place.
type Misplaced = (Range<usize>, ScenarioErrorKind);

fn expected(known: &States, event: &Spanned<RawEvent>) -> Result<ExpectedEvent, Misplaced> {
    let table = event.get_ref();
    let of = table.get("service").map(|name| {
        let names = Vec::from_iter(sources().map(|(known, _)| known));
        let service = names
            .iter()
            .find(|known| name.get_ref().as_str() == Some(known));
        let reason = || format!("expected \"{}\"", names.join("\", \""));
        service
            .copied()
            .ok_or_else(|| (name.span(), reason().into()))
    });
    let of = of.transpose()?;
    let (event, names) = named(of, table.get("event"), event.span())?;
    let mut expected = ExpectedEvent {
        node: None,
        service: of,
        event,
        arguments: Vec::new(),
    };
    for (name, value) in table {
        let fail = |kind| (value.span(), kind);
        let value = value.get_ref();
        match name.as_str() {
            "service" | "event" => {}
            "node" => {
                let node = NodeId(number(value).ok_or_else(|| fail(ScenarioErrorKind::Id))?);
                if !known.contains_key(&node) {
                    return Err(fail(ScenarioErrorKind::UnknownNode(node)));
                }
                expected.node = Some(node);
            }
            _ => {
                let known = names.contains(&name.as_str());
                let value = argument(value).filter(|_| known);
                let value = value.ok_or_else(|| fail(unknown_argument(&names)))?;
                if expected.event == "epoch" {
                    validate_epoch_argument(name, &value).map_err(fail)?;
                }
                expected.arguments.push((name.clone(), value));
            }
        }
    }
    Ok(expected)
}

/// Returns the event and the names of its arguments.
fn named(
    of: Option<&str>,
    value: Option<&Spanned<Value>>,
    table: Range<usize>,
) -> Result<(String, Vec<&'static str>), Misplaced> {
    let events = events_of(of).join(", ");
    let span = value.map_or(table, Spanned::span);
    let Some(event) = value.and_then(|value| value.get_ref().as_str()) else {
        return Err((
            span,
            format!("requires an event; expected one of {events}").into(),
        ));
    };
    match arguments_of(of, event) {
        Some(names) => Ok((event.to_owned(), names)),
        None => {
            let service = of.unwrap_or("any service");
            let reason = format!("not an event of {service}; expected one of {events}");
            Err((span, reason.into()))
        }
    }
}

/// Catches a mask, which is how the callback has its nodes in C.
fn validate_epoch_argument(name: &str, value: &Argument) -> Result<(), ScenarioErrorKind> {
    match (name, value) {
        ("members" | "failed", Argument::Nodes(_)) | ("epoch" | "master", Argument::Number(_)) => {
            Ok(())
        }
        ("members" | "failed", _) => {
            Err("expected a list of node ids, such as [1, 2]; write [] for a mask of 0".into())
        }
        ("master", _) => Err("expected a node id".into()),
        _ => Err("expected a number".into()),
    }
}

fn unknown_argument(known: &[&str]) -> ScenarioErrorKind {
    let known = known.join(", ");
    format!("not an argument of this event, or of the wrong type; expected one of {known}").into()
}

fn argument(value: &Value) -> Option<Argument> {
    Some(match value {
        Value::Boolean(flag) => Argument::Flag(*flag),
        Value::Integer(number) => Argument::Number(u64::try_from(*number).ok()?),
        Value::String(text) => Argument::Text(text.clone()),
        Value::Array(ids) => Argument::Nodes(ids.iter().map(number).collect::<Option<_>>()?),
        _ => return None,
    })
}
