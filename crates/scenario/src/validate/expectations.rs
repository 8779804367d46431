//! Validates the expectations of steps.

use std::ops::Range;

use toml::Spanned;

use super::event_expectation::event_expectations;
use super::situation::Situation;
use super::source::Source;
use crate::condition::{CheckCommand, Condition, ConditionKind, WITHIN, is_empty_command};
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::event_expectation::EventExpectation;
use crate::expectation::Expectation;
use crate::raw::{RawExpectation, RawStep};
use crate::state::DaemonState;
use crate::values::{Ids, ids};

/// The conditions that the step waits for.
pub(super) fn conditions(
    source: &Source<'_>,
    situation: &Situation,
    step: &RawStep,
) -> Result<Vec<Condition>, ScenarioError> {
    let within = step
        .within
        .as_ref()
        .map_or(Ok(WITHIN), |text| source.time(text))?;
    let mut conditions = Vec::new();
    let mut add = |span: Range<usize>, kind| {
        let line = source.line(&span);
        conditions.push(Condition { line, kind, within });
    };
    if let Some(value) = &step.connected {
        let nodes = match ids(value.get_ref()) {
            Some(ids) if !ids.is_empty() => ids,
            _ => return Err(source.error(value.span(), ScenarioErrorKind::Ids)),
        };
        for &node in &nodes {
            situation
                .state(node)
                .map_err(|kind| source.error(value.span(), kind))?;
        }
        add(value.span(), ConditionKind::Connected(nodes));
    }
    if let Some(command) = &step.check {
        if is_empty_command(command.get_ref()) {
            return Err(source.error(command.span(), ScenarioErrorKind::EmptyCheck));
        }
        let node = step
            .node
            .as_ref()
            .map(|node| (node.get_ref().0, node.span()));
        if let Some((node, span)) = &node {
            situation
                .state(*node)
                .map_err(|kind| source.error(span.clone(), kind))?;
        }
        let command = CheckCommand {
            node: node.map(|(node, _)| node),
            command: command.get_ref().clone(),
        };
        add(
            step.check.as_ref().map_or(0..0, Spanned::span),
            ConditionKind::Command(command),
        );
    } else if let Some(node) = &step.node {
        return Err(source.error(node.span(), ScenarioErrorKind::OnlyWith("check")));
    }
    match &step.within {
        Some(text) if conditions.is_empty() => Err(source.error(
            text.span(),
            ScenarioErrorKind::OnlyWith("connected or check"),
        )),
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
    let nodes = match &expect.node {
        Some(value) => match ids(value.get_ref()) {
            Some(ids) if !ids.is_empty() => ids,
            _ => return Err(source.error(value.span(), ScenarioErrorKind::Ids)),
        },
        None => Vec::new(),
    };
    let members = expect.members.as_ref().map(|Ids(ids)| ids.clone());
    for &node in nodes.iter().chain(members.iter().flatten()) {
        let place = expect.node.as_ref().map_or(span.clone(), Spanned::span);
        situation
            .state(node)
            .map_err(|kind| source.error(place.clone(), kind))?;
    }
    let state = match &expect.state {
        None => None,
        Some(word) => match DaemonState::named(word.get_ref()) {
            Some(DaemonState::Leaving) | None => {
                return Err(source.error(word.span(), ScenarioErrorKind::DaemonState));
            }
            state => state,
        },
    };
    let place = expect.node.as_ref().map_or(span.clone(), Spanned::span);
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
    let lists = [(&expect.received, false), (&expect.received_exactly, true)];
    let events = event_expectations(source, &situation.nodes, &expectation.nodes, lists)?;
    let says_nothing = expectation.to_string().is_empty();
    if says_nothing && events.is_empty() {
        return Err(source.error(span, ScenarioErrorKind::NoExpectation));
    }
    Ok(((!says_nothing).then_some(expectation), events))
}
