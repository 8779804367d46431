//! Validates the lists of expected events in the keys `callbacks`, `received` and
//! `received_exactly`.

use quorate_engine::NodeId;
use toml::{Spanned, Value};

use super::source::{NodeStates, Source};
use crate::api::Argument;
use crate::client_event::{arguments_of, events_of, sources};
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::event_expectation::{EventExpectation, EventKey, ExpectedEvent};
use crate::toml_schema::RawEvent;
use crate::toml_values::number;

pub(super) type RawEventList = Option<Spanned<Vec<Spanned<RawEvent>>>>;

/// Validates the lists `callbacks`, `received` and `received_exactly` of one `expect` table.
/// `nodes` is the table's key `node`, or is empty for all nodes. `known` contains all nodes of the
/// cluster.
pub(super) fn event_expectations(
    source: &Source<'_>,
    known: &NodeStates,
    nodes: &[NodeId],
    lists: [(&RawEventList, EventKey); 3],
) -> Result<Vec<EventExpectation>, ScenarioError> {
    let mut all = Vec::new();
    for (list, key) in lists {
        let Some(list) = list else { continue };
        let events = list.get_ref().iter();
        let events = events.map(|event| expected_event(source, known, event));
        let events = events.collect::<Result<Vec<_>, _>>()?;
        // An empty `received_exactly` says that nothing was received. Any other empty list would
        // always hold.
        if events.is_empty() && key != EventKey::ReceivedExactly {
            return source.fail(list, ScenarioErrorKind::NoExpectation);
        }
        let expectation = EventExpectation {
            line: source.line(&list.span()),
            nodes: nodes.to_vec(),
            key,
            events,
        };
        if key != EventKey::Callbacks || nodes.is_empty() {
            all.push(expectation);
            continue;
        }
        let mut event_nodes = expectation.events.iter().filter_map(|event| event.node);
        if let Some(node) = event_nodes.find(|node| !nodes.contains(node)) {
            let reason = format!("has an event of node {node}; add that node to the key node");
            return source.fail(list, reason);
        }
        // Each listed node must run the callbacks itself, so each gets an expectation of its own.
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

/// Validates one expected event, such as `{ event = "quorum", quorate = false }`.
fn expected_event(
    source: &Source<'_>,
    known: &NodeStates,
    raw: &Spanned<RawEvent>,
) -> Result<ExpectedEvent, ScenarioError> {
    // Read the optional service and the event's name first, because they decide which other keys
    // are permitted.
    let service = raw.get_ref().get("service").map(|name| {
        let names = Vec::from_iter(sources().map(|(known, _)| known));
        let wanted = name.get_ref().as_str();
        let found = names.iter().copied().find(|known| wanted == Some(known));
        let reason = format!("expected \"{}\"", names.join("\", \""));
        source.require(found, name, reason)
    });
    let service = service.transpose()?;
    let (event, argument_names) = event_signature(source, service, raw)?;
    let mut expected = ExpectedEvent {
        node: None,
        service,
        event,
        arguments: Vec::new(),
    };
    // Apart from `node`, each remaining key is the expected value of an argument of the callback.
    for (name, value) in raw.get_ref() {
        match name.as_str() {
            "service" | "event" => {}
            "node" => {
                let id = source.require(number(value.get_ref()), value, ScenarioErrorKind::Id)?;
                if !known.contains_key(&NodeId(id)) {
                    return source.fail(value, ScenarioErrorKind::UnknownNode(NodeId(id)));
                }
                expected.node = Some(NodeId(id));
            }
            _ => {
                let argument = match argument(value.get_ref()) {
                    Some(argument) if argument_names.contains(&name.as_str()) => argument,
                    _ => return source.fail(value, unknown_argument(&argument_names)),
                };
                if expected.event == "epoch" {
                    let result = validate_epoch_argument(name, &argument);
                    result.or_else(|kind| source.fail(value, kind))?;
                }
                expected.arguments.push((name.clone(), argument));
            }
        }
    }
    Ok(expected)
}

/// Returns the name in an expected event's key `event`, and the names of that event's arguments.
fn event_signature(
    source: &Source<'_>,
    service: Option<&str>,
    raw: &Spanned<RawEvent>,
) -> Result<(String, Vec<&'static str>), ScenarioError> {
    let events = events_of(service).join(", ");
    let value = raw.get_ref().get("event");
    let span = value.map_or(raw.span(), Spanned::span);
    let Some(event) = value.and_then(|value| value.get_ref().as_str()) else {
        return Err(source.error(span, format!("requires an event; expected one of {events}")));
    };
    let Some(names) = arguments_of(service, event) else {
        let service = service.unwrap_or("any service");
        let reason = format!("not an event of {service}; expected one of {events}");
        return Err(source.error(span, reason));
    };
    Ok((event.to_owned(), names))
}

/// Checks the type of an expected argument of `epoch`, libncssdk's membership callback. The
/// callback receives its nodes as bit masks, so a user may well write a mask where a scenario needs
/// a list of ids.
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

/// Converts a TOML value to the expected value of a callback's argument. Returns `None` if no
/// argument can have such a value.
fn argument(value: &Value) -> Option<Argument> {
    Some(match value {
        Value::Boolean(flag) => Argument::Flag(*flag),
        Value::Integer(number) => Argument::Number(u64::try_from(*number).ok()?),
        Value::String(text) => Argument::Text(text.clone()),
        Value::Array(ids) => Argument::Nodes(ids.iter().map(number).collect::<Option<_>>()?),
        _ => return None,
    })
}
