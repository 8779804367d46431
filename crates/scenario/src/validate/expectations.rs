//! Validates the expectations of steps.

use std::ops::Range;

use toml::Spanned;

use super::event_expectation::event_expectations;
use super::steps::Checker;
use crate::condition::WITHIN;
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::operation::DaemonState;
use crate::raw::{RawExpectation, RawStep};
use crate::values::{Ids, ids};
use crate::{CheckCommand, Condition, ConditionKind, EventExpectation, Expectation, time};

impl Checker<'_> {
    /// The conditions that the step waits for.
    pub(super) fn conditions(&self, step: &RawStep) -> Result<Vec<Condition>, ScenarioError> {
        let within = match &step.within {
            None => WITHIN,
            Some(text) => match time::parse(text.get_ref()) {
                Some(time) => time,
                None => return self.error(text.span(), ScenarioErrorKind::Time),
            },
        };
        let mut conditions = Vec::new();
        let mut add = |span: Range<usize>, kind| {
            let line = self.source.line(&span);
            conditions.push(Condition { line, kind, within });
        };
        if let Some(value) = &step.connected {
            let nodes = match ids(value.get_ref()) {
                Some(ids) if !ids.is_empty() => ids,
                _ => return self.error(value.span(), ScenarioErrorKind::Ids),
            };
            for &node in &nodes {
                self.known(node, &value.span())?;
            }
            add(value.span(), ConditionKind::Connected(nodes));
        }
        if let Some(command) = &step.check {
            let node = step
                .node
                .as_ref()
                .map(|node| (node.get_ref().0, node.span()));
            if let Some((node, span)) = &node {
                self.known(*node, span)?;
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
            return self.error(node.span(), ScenarioErrorKind::OnlyWith("check"));
        }
        match &step.within {
            Some(text) if conditions.is_empty() => self.error(
                text.span(),
                ScenarioErrorKind::OnlyWith("connected or check"),
            ),
            _ => Ok(conditions),
        }
    }

    pub(super) fn expectation(
        &self,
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
                _ => return self.error(value.span(), ScenarioErrorKind::Ids),
            },
            None => Vec::new(),
        };
        let members = expect.members.as_ref().map(|Ids(ids)| ids.clone());
        for &node in nodes.iter().chain(members.iter().flatten()) {
            let place = expect.node.as_ref().map_or(span.clone(), Spanned::span);
            self.known(node, &place)?;
        }
        let state = match &expect.state {
            None => None,
            Some(word) => Some(match &**word.get_ref() {
                "up" => DaemonState::Up,
                "down" => DaemonState::Down,
                "paused" => DaemonState::Paused,
                _ => return self.error(word.span(), ScenarioErrorKind::DaemonState),
            }),
        };
        let place = expect.node.as_ref().map_or(span.clone(), Spanned::span);
        let expectation = Expectation {
            line: self.source.line(&place),
            nodes,
            quorate: expect.quorate,
            votes: expect.votes,
            expected: expect.expected,
            quorum: expect.quorum,
            members,
            state,
        };
        let lists = [(&expect.received, false), (&expect.received_exactly, true)];
        let events = event_expectations(self.source, self.states(), &expectation.nodes, lists)?;
        let says_nothing = expectation.to_string().is_empty();
        if says_nothing && events.is_empty() {
            return self.error(span, ScenarioErrorKind::NoExpectation);
        }
        Ok(((!says_nothing).then_some(expectation), events))
    }
}
