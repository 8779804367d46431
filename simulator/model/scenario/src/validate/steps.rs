//! Validates the tables `[[setup]]` and `[[step]]`, in the order in which they run.

use std::time::Duration;

use toml::Spanned;

use super::expectations::{conditions, expectation};
use super::faults::FaultValidator;
use super::operations::Situation;
use super::source::Source;
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::event_expectation::EventKey;
use crate::operation::Operation;
use crate::scenario::{Step, When};
use crate::toml_schema::RawStep;

struct StepValidator<'a> {
    source: &'a Source<'a>,
    /// The state of the cluster after the steps that have been validated so far.
    situation: Situation,
    /// A lower bound for the virtual time of the next step: the last `at` so far, plus each `after`
    /// since then. An earlier `at` is refused.
    earliest: Duration,
}

/// Validates the tables `[[setup]]`, which run before the programs start, and `[[step]]`, starting
/// from the cluster's initial `situation`. Returns the operations of the setup, and the steps.
pub(super) fn steps(
    source: &Source<'_>,
    setup: &[Spanned<RawStep>],
    steps: &[Spanned<RawStep>],
    mut situation: Situation,
) -> Result<(Vec<Operation>, Vec<Step>), ScenarioError> {
    let setup = setup.iter();
    let setup = setup.map(|step| situation.only_operation(source, step.get_ref(), step.span()));
    let setup = setup.collect::<Result<_, _>>()?;
    let mut validator = StepValidator {
        source,
        situation,
        earliest: Duration::ZERO,
    };
    let mut all = Vec::new();
    for step in steps {
        let mut step = validator.step(step)?;
        let reaction = split_off_reaction(&mut step);
        all.push(step);
        all.extend(reaction);
    }
    Ok((setup, all))
}

/// Splits a step that both changes the cluster and checks the programs, so that they have time to
/// react to the change. The checks of programs move from `step` into a new step with
/// `pace = "idle"`. Returns the new step, or `None` if there is nothing to move.
///
/// A step with `pace = "idle"` postpones its conditions and all its expected events. A step with a
/// time or a trigger postpones only `callbacks`. For example:
///
/// ```text
/// written:    { after = "1s", kill = 3, expect = { callbacks = [...] } }
/// validated:  { after = "1s", kill = 3 }  { pace = "idle", expect = { callbacks = [...] } }
/// ```
fn split_off_reaction(step: &mut Step) -> Option<Step> {
    // Without an operation, the programs have nothing to react to.
    step.operation.as_ref()?;
    let is_paced = step.when == When::Idle;
    let events = std::mem::take(&mut step.received).into_iter();
    let (later, at_once) = events.partition(|events| is_paced || events.key == EventKey::Callbacks);
    step.received = at_once;
    let mut reaction = Step {
        received: later,
        ..Step::new(step.line, When::Idle, None)
    };
    if is_paced {
        reaction.conditions = std::mem::take(&mut step.conditions);
    }
    let is_empty = reaction.received.is_empty() && reaction.conditions.is_empty();
    (!is_empty).then_some(reaction)
}

impl StepValidator<'_> {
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
        let has_checks = !(expect.is_empty() && received.is_empty() && conditions.is_empty());
        if operation.is_none() && !has_checks {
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

    /// Validates the key that says when a step runs. A step has at most one of `at`, `after`,
    /// `pace`, `on_call` and `on_event`, and the default is `pace = "idle"`.
    fn when(&mut self, raw: &Spanned<RawStep>) -> Result<When, ScenarioError> {
        let step = raw.get_ref();
        let timed = step.at.is_some() || step.after.is_some() || step.pace.is_some();
        let (source, nodes) = (self.source, &self.situation.nodes);
        let validator = FaultValidator { source, nodes };
        // A step that waits for a call or an event must have no other key about its time.
        match (&step.on_call, &step.on_event, timed) {
            (None, None, _) => {}
            (Some(call), None, false) => return validator.trigger(call.get_ref()).map(When::Call),
            (None, Some(event), false) => {
                return validator.event_trigger(event.get_ref()).map(When::Event);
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
