//! Validates what a scenario expects: the keys `expect`, `connected` and `check` of a step, and the
//! final table `[expect]`.

use std::ops::Range;

use toml::Spanned;

use super::event_expectation::event_expectations;
use super::operations::Situation;
use super::source::{NodeStates, Source};
use crate::condition::{CheckCommand, Condition, ConditionKind, WITHIN, is_empty_command};
use crate::daemon_state::DaemonState;
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::event_expectation::{EventExpectation, EventKey};
use crate::expectation::Expectation;
use crate::scenario::{Allowed, Scenario};
use crate::toml_schema::{RawExpectation, RawFinalExpectations, RawStep};
use crate::toml_values::Ids;

/// Validates a step's keys `connected` and `check`, with their `node` and `within`.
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
    // The order matters: the step waits for the connections before it runs its shell command.
    if let Some(value) = &step.connected {
        let nodes = source.nodes(Some(value), &situation.nodes)?;
        add(value.span(), ConditionKind::Connected(nodes));
    }
    if let Some(command) = &step.check {
        if is_empty_command(command.get_ref()) {
            let reason = "is empty, and would always hold; expected a shell command";
            return source.fail(command, reason);
        }
        // The state is looked up only to check that the node exists.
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
    // A time limit without anything to wait for is probably a mistake.
    match &step.within {
        Some(text) if conditions.is_empty() => {
            source.fail(text, "only permitted in a step with connected or check")
        }
        _ => Ok(conditions),
    }
}

/// Validates one table of a step's `expect`, such as `{ node = 1, quorate = true }`. Returns the
/// expected state of the nodes, if the table has one, and its expected events. `outer` is the byte
/// range of the whole value of `expect`. Errors point there if the table has no range of its own.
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
    // The text of an expectation is empty if it checks nothing about the nodes' state.
    let says_nothing = expectation.to_string().is_empty();
    if says_nothing && events.is_empty() {
        return Err(source.error(span, ScenarioErrorKind::NoExpectation));
    }
    Ok(((!says_nothing).then_some(expectation), events))
}

/// Validates the table `[expect]`, which applies at the end of a run, and adds it to the scenario.
pub(super) fn add_final(
    source: &Source<'_>,
    raw: &RawFinalExpectations,
    known: &NodeStates,
    scenario: &mut Scenario,
) -> Result<(), ScenarioError> {
    let lists = [
        (&raw.callbacks, EventKey::Callbacks),
        (&raw.received, EventKey::Received),
        (&raw.received_exactly, EventKey::ReceivedExactly),
    ];
    scenario.received = event_expectations(source, known, &[], lists)?;
    if let Some(value) = &raw.violations {
        scenario.names_violations = true;
        scenario.violations = match value.get_ref().as_integer().map(usize::try_from) {
            Some(Ok(number)) => Some(number),
            _ if value.get_ref().as_str() == Some("any") => None,
            _ => return source.fail(value, "expected a number or \"any\""),
        };
    }
    for word in &raw.allow {
        match word.get_ref().parse::<Allowed>() {
            Ok(allowed) => scenario.allow.push(allowed),
            Err(reason) => return source.fail(word, reason),
        }
    }
    scenario.exit_code = raw.exit_code;
    Ok(())
}
