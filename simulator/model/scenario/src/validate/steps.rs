//! Validates the steps.

use std::time::Duration;

use toml::Spanned;

use super::expectations::{conditions, expectation};
use super::faults::FaultChecker;
use super::operations::Situation;
use super::source::Source;
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::event_expectation::EventKey;
use crate::operation::Operation;
use crate::toml_schema::RawStep;
use crate::scenario::{Step, When};

struct Checker<'a> {
    source: &'a Source<'a>,
    /// The cluster after the steps checked so far.
    situation: Situation,
    /// The earliest possible time of the next step.
    earliest: Duration,
}

/// Validates the setup and the steps.
pub(super) fn steps(
    source: &Source<'_>,
    (setup, steps): (&[Spanned<RawStep>], &[Spanned<RawStep>]),
    mut situation: Situation,
) -> Result<(Vec<Operation>, Vec<Step>), ScenarioError> {
    let setup = setup.iter();
    let setup = setup.map(|step| situation.only_operation(source, step.get_ref(), step.span()));
    let setup = setup.collect::<Result<_, _>>()?;
    let earliest = Duration::ZERO;
    let mut checker = Checker {
        source,
        situation,
        earliest,
    };
    let mut all = Vec::new();
    for step in steps {
        let mut step = checker.step(step)?;
        let reaction = split_off_reaction(&mut step);
        all.push(step);
        all.extend(reaction);
    }
    Ok((setup, all))
}

/// Moves what a step expects of programs into a second step, which waits until they have reacted to
/// the operation. A step with a time or a trigger waits only for `callbacks`.
fn split_off_reaction(step: &mut Step) -> Option<Step> {
    step.operation.as_ref()?;
    let is_paced = step.when == When::Idle;
    let events = std::mem::take(&mut step.received).into_iter();
    let (later, at_once) = events.partition(|events| is_paced || events.key == EventKey::Callbacks);
    step.received = at_once;
    let mut reaction = Step {
        line: step.line,
        when: When::Idle,
        operation: None,
        expect: Vec::new(),
        received: later,
        conditions: Vec::new(),
    };
    if is_paced {
        reaction.conditions = std::mem::take(&mut step.conditions);
    }
    let is_empty = reaction.received.is_empty() && reaction.conditions.is_empty();
    (!is_empty).then_some(reaction)
}

impl Checker<'_> {
    fn step(&mut self, raw: &Spanned<RawStep>) -> Result<Step, ScenarioError> {
        let step = raw.get_ref();
        let when = self.when(raw)?;
        let operation = self.situation.operation(self.source, step)?;
        let (mut expect, mut received) = (Vec::new(), Vec::new());
        if let Some(raw) = &step.expect {
            for one in &raw.get_ref().0 {
                let (state, events) = expectation(self.source, &self.situation, one, raw.span())?;
                expect.extend(state);
                received.extend(events);
            }
        }
        let conditions = conditions(self.source, &self.situation, step)?;
        let checks = !(expect.is_empty() && received.is_empty() && conditions.is_empty());
        if operation.is_none() && !checks {
            return self.source.fail(raw, ScenarioErrorKind::Empty);
        }
        let line = self.source.line(&raw.span());
        Ok(Step {
            line,
            when,
            operation,
            expect,
            received,
            conditions,
        })
    }

    fn when(&mut self, raw: &Spanned<RawStep>) -> Result<When, ScenarioError> {
        let step = raw.get_ref();
        let timed = step.at.is_some() || step.after.is_some() || step.pace.is_some();
        let (source, nodes) = (self.source, &self.situation.nodes);
        let checker = FaultChecker { source, nodes };
        match (&step.on_call, &step.on_event, timed) {
            (None, None, _) => {}
            (Some(call), None, false) => return checker.trigger(call).map(When::Call),
            (None, Some(event), false) => {
                return checker.event_trigger(event.get_ref()).map(When::Event);
            }
            _ => return source.fail(raw, ScenarioErrorKind::When),
        }
        match (&step.at, &step.after, &step.pace) {
            (Some(at), None, None) => {
                let time = self.source.time(at)?;
                if time < self.earliest {
                    let reason = "earlier than the previous step; expected a later time";
                    return self.source.fail(at, reason);
                }
                self.earliest = time;
                Ok(When::At(time))
            }
            (None, Some(after), None) => {
                let wait = self.source.time(after)?;
                self.earliest = self.earliest.saturating_add(wait);
                Ok(When::After(wait))
            }
            (None, None, None) => Ok(When::Idle),
            (None, None, Some(pace)) if &**pace.get_ref() == "idle" => Ok(When::Idle),
            (None, None, Some(pace)) => self.source.fail(pace, "expected \"idle\""),
            _ => self.source.fail(raw, ScenarioErrorKind::When),
        }
    }
}
