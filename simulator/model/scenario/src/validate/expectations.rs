//! Validates the expectations of steps.

use std::ops::Range;

use toml::Spanned;

use super::event_expectation::event_expectations;
use super::operations::Situation;
use super::source::Source;
use crate::condition::{CheckCommand, Condition, ConditionKind, WITHIN, is_empty_command};
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::event_expectation::{EventExpectation, EventKey};
use crate::expectation::Expectation;
use crate::toml_schema::{RawExpectation, RawStep};
use crate::daemon_state::DaemonState;
use crate::toml_values::Ids;

/// The conditions that the step waits for.
pub(super) fn conditions(
    source: &Source<'_>,
    situation: &Situation,
    step: &RawStep,
) -> Result<Vec<Condition>, ScenarioError> {
    let within = source.optional_time(&step.within)?.unwrap_or(WITHIN);
    let mut conditions = Vec::new();
    let mut add = |span: Range<usize>, kind| {
        let line = source.line(&span);
        conditions.push(Condition { line, kind, within });
    };
    if let Some(value) = &step.connected {
        let nodes = source.nodes(Some(value), &situation.nodes)?;
        add(value.span(), ConditionKind::Connected(nodes));
    }
    if let Some(command) = &step.check {
        if is_empty_command(command.get_ref()) {
            let reason = "is empty, and would always hold; expected a shell command";
            return source.fail(command, reason);
        }
        if let Some(node) = &step.node {
            let known = situation.state(node.get_ref().0);
            known.map_err(|kind| source.error(node.span(), kind))?;
        }
        let check = CheckCommand {
            node: step.node.as_ref().map(|node| node.get_ref().0),
            command: command.get_ref().clone(),
        };
        add(command.span(), ConditionKind::Command(check));
    } else if let Some(node) = &step.node {
        return source.fail(node, "only permitted in a step with check");
    }
    match &step.within {
        Some(text) if conditions.is_empty() => {
            source.fail(text, "only permitted in a step with connected or check")
        }
        _ => Ok(conditions),
    }
}

pub(super) fn expectation(
    source: &Source<'_>,
    situation: &Situation,
    raw: &Spanned<RawExpectation>,
    outer: Range<usize>,
) -> Result<(Option<Expectation>, Vec<EventExpectation>), ScenarioError> {
    let expect = raw.get_ref();
    // A table outside a list has an empty span.
    let span = if raw.span().is_empty() {
        outer
    } else {
        raw.span()
    };
    let nodes = source.nodes(expect.node.as_ref(), &situation.nodes)?;
    let members = expect.members.as_ref().map(|Ids(ids)| ids.clone());
    let place = expect.node.as_ref().map_or(span.clone(), Spanned::span);
    for &node in members.iter().flatten() {
        let known = situation.state(node);
        known.map_err(|kind| source.error(place.clone(), kind))?;
    }
    let state = match &expect.state {
        None => None,
        Some(word) => match DaemonState::named(word.get_ref()) {
            Some(DaemonState::Leaving) | None => {
                return source.fail(word, "expected \"up\", \"down\" or \"paused\"");
            }
            state => state,
        },
    };
    let expectation = Expectation {
        line: source.line(&place),
        nodes,
        quorate: expect.quorate,
        votes: expect.votes,
        expected: expect.expected,
        quorum: expect.quorum,
        members,
        state,
    };
    let lists = [
        (&expect.callbacks, EventKey::Callbacks),
        (&expect.received, EventKey::Received),
        (&expect.received_exactly, EventKey::ReceivedExactly),
    ];
    let events = event_expectations(source, &situation.nodes, &expectation.nodes, lists)?;
    let says_nothing = expectation.to_string().is_empty();
    if says_nothing && events.is_empty() {
        return Err(source.error(span, ScenarioErrorKind::NoExpectation));
    }
    Ok(((!says_nothing).then_some(expectation), events))
}
