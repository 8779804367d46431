//! Validates the tables `[[fault]]` and the keys `on_call` and `on_event`.

use quorate_proto::CsError;
use std::ops::Range;
use std::time::Duration;

use quorate_engine::NodeId;
use toml::{Spanned, Value};

use super::situation::States;
use super::source::Source;
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::fault::{Action, CallFilter, Fault, Function, connect_errno, service_named};
use crate::raw::{RawCall, RawEventTrigger, RawFault};
use crate::trigger::{ClusterEvent, EventTrigger, Trigger};
use crate::values::{Word, ids};

/// More events would exceed any queue.
const BURST_MAX: u32 = 10_000;

#[derive(Clone, Copy)]
pub(super) struct FaultChecker<'a> {
    pub(super) source: &'a Source<'a>,
    pub(super) nodes: &'a States,
}

impl FaultChecker<'_> {
    fn error<T>(&self, span: Range<usize>, kind: ScenarioErrorKind) -> Result<T, ScenarioError> {
        Err(self.source.error(span, kind))
    }

    pub(super) fn fault(&self, raw: &Spanned<RawFault>) -> Result<Fault, ScenarioError> {
        let fault = raw.get_ref();
        let function = fault.function.as_ref();
        let function = function.map(|name| self.function(name)).transpose()?;
        let service = match &fault.service {
            None => None,
            Some(name) => match service_named(name.get_ref()) {
                None => return self.error(name.span(), ScenarioErrorKind::Service),
                Some(service) => match function.filter(|f| f.service != service) {
                    None => Some(service),
                    Some(function) => {
                        let kind = ScenarioErrorKind::ServiceOfFunction(function.service.name());
                        return self.error(name.span(), kind);
                    }
                },
            },
        };
        let on = fault.on.as_ref().is_none_or(|on| *on.get_ref());
        if let (false, None, Some(place)) = (on, &fault.name, &fault.on) {
            return self.error(place.span(), ScenarioErrorKind::NamelessFault);
        }
        let action = self.action(raw)?;
        self.fits(raw, function, action)?;
        Ok(Fault {
            name: fault.name.clone().unwrap_or_default(),
            nodes: self.nodes(fault.node.as_ref())?,
            service,
            function,
            calls: self.call_filter(raw)?,
            on,
            action,
        })
    }

    fn function(&self, name: &Spanned<Word>) -> Result<Function, ScenarioError> {
        let known = Function::named(name.get_ref());
        let unknown = || self.source.error(name.span(), ScenarioErrorKind::Function);
        known.ok_or_else(unknown)
    }

    fn nodes(&self, value: Option<&Spanned<Value>>) -> Result<Vec<NodeId>, ScenarioError> {
        let Some(value) = value else {
            return Ok(Vec::new());
        };
        let Some(ids) = ids(value.get_ref()).filter(|ids| !ids.is_empty()) else {
            return self.error(value.span(), ScenarioErrorKind::Ids);
        };
        match ids.iter().find(|id| !self.nodes.contains_key(id)) {
            Some(id) => self.error(value.span(), ScenarioErrorKind::UnknownNode(*id)),
            None => Ok(ids),
        }
    }

    fn call_filter(&self, raw: &Spanned<RawFault>) -> Result<CallFilter, ScenarioError> {
        let fault = raw.get_ref();
        match (&fault.nth, &fault.every, &fault.probability) {
            (None, None, None) => Ok(CallFilter::Range(1, u64::MAX)),
            (Some(nth), None, None) => match range(nth.get_ref()) {
                Some((first, last)) => Ok(CallFilter::Range(first, last)),
                None => self.error(nth.span(), ScenarioErrorKind::Nth),
            },
            (None, Some(every), None) if *every.get_ref() > 0 => {
                Ok(CallFilter::Every(*every.get_ref()))
            }
            (None, Some(every), None) => self.error(every.span(), ScenarioErrorKind::Zero),
            (None, None, Some(chance)) if (0.0..=1.0).contains(chance.get_ref()) => Ok(
                CallFilter::Probability((*chance.get_ref() * 1e6).round() as u32),
            ),
            (None, None, Some(chance)) => self.error(chance.span(), ScenarioErrorKind::Probability),
            _ => self.error(raw.span(), ScenarioErrorKind::CallSelection),
        }
    }

    fn action(&self, raw: &Spanned<RawFault>) -> Result<Action, ScenarioError> {
        let fault = raw.get_ref();
        let mut actions = Vec::new();
        if let Some(name) = &fault.error {
            let error = CsError::from_name(name.get_ref()).filter(|error| *error != CsError::CS_OK);
            let Some(error) = error else {
                return self.error(name.span(), ScenarioErrorKind::ErrorName);
            };
            actions.push(Action::Error(error));
        }
        if let Some(text) = &fault.delay {
            actions.push(Action::Delay(self.source.time(text)?));
        }
        if let Some(what) = &fault.drop {
            actions.push(match &**what.get_ref() {
                "request" => Action::DropRequest,
                "reply" => Action::DropReply,
                _ => return self.error(what.span(), ScenarioErrorKind::Drop),
            });
        }
        for (value, action) in [
            (&fault.stall, Action::Stall),
            (&fault.hold_events, Action::HoldEvents),
        ] {
            match value {
                Some(on) if !on.get_ref() => {
                    return self.error(on.span(), ScenarioErrorKind::OnlyTrue);
                }
                Some(_) => actions.push(action),
                None => {}
            }
        }
        if let Some(times) = &fault.burst {
            if !(1..=BURST_MAX).contains(times.get_ref()) {
                return self.error(times.span(), ScenarioErrorKind::Burst);
            }
            actions.push(Action::Burst(*times.get_ref()));
        }
        match actions[..] {
            [action] => Ok(action),
            _ => self.error(raw.span(), ScenarioErrorKind::FaultAction),
        }
    }

    /// Checks that the fault can apply to its function.
    fn fits(
        &self,
        raw: &Spanned<RawFault>,
        function: Option<Function>,
        action: Action,
    ) -> Result<(), ScenarioError> {
        let fault = raw.get_ref();
        let counted = fault.nth.is_some() || fault.every.is_some() || fault.probability.is_some();
        if action == Action::HoldEvents && (counted || function.is_some()) {
            return self.error(raw.span(), ScenarioErrorKind::HoldsCalls);
        }
        let Some((function, name)) = function.zip(fault.function.as_ref()) else {
            return Ok(());
        };
        let wrong = match action {
            Action::Error(error) if function.connects() && connect_errno(error).is_none() => {
                Some(ScenarioErrorKind::Refusal)
            }
            Action::Error(_) => (!function.has_reply()).then_some(ScenarioErrorKind::Unanswered),
            _ if function.connects() => Some(ScenarioErrorKind::Connecting),
            Action::DropReply | Action::Stall if !function.has_reply() => {
                Some(ScenarioErrorKind::Unanswered)
            }
            _ => None,
        };
        wrong.map_or(Ok(()), |kind| self.error(name.span(), kind))
    }

    /// Validates `on_call`.
    pub(super) fn trigger(&self, raw: &Spanned<RawCall>) -> Result<Trigger, ScenarioError> {
        let call = raw.get_ref();
        Ok(Trigger {
            function: self.function(&call.function)?,
            nth: self.nth(call.nth.as_ref())?,
            nodes: self.nodes(call.node.as_ref())?,
            or_after: self.time(call.or_after.as_ref())?,
        })
    }

    /// Validates `on_event`.
    pub(super) fn event_trigger(
        &self,
        raw: &RawEventTrigger,
    ) -> Result<EventTrigger, ScenarioError> {
        let mut events = ClusterEvent::ALL.into_iter();
        let Some(event) = events.find(|event| event.to_string() == **raw.event.get_ref()) else {
            return self.error(raw.event.span(), ScenarioErrorKind::ClusterEvent);
        };
        Ok(EventTrigger {
            event,
            nth: self.nth(raw.nth.as_ref())?,
            nodes: self.nodes(raw.node.as_ref())?,
            delay: self.time(raw.delay.as_ref())?.unwrap_or_default(),
            or_after: self.time(raw.or_after.as_ref())?,
        })
    }

    fn nth(&self, nth: Option<&Spanned<u64>>) -> Result<u64, ScenarioError> {
        match nth {
            Some(nth) if *nth.get_ref() == 0 => self.error(nth.span(), ScenarioErrorKind::Zero),
            nth => Ok(nth.map_or(1, |nth| *nth.get_ref())),
        }
    }

    fn time(&self, text: Option<&Spanned<Word>>) -> Result<Option<Duration>, ScenarioError> {
        text.map(|text| self.source.time(text)).transpose()
    }
}

/// `3`, `"2-5"` or `"3-"`.
fn range(value: &Value) -> Option<(u64, u64)> {
    let number = |text: &str| text.trim().parse::<u64>().ok();
    let (first, last) = match value {
        Value::Integer(nth) => {
            let nth = u64::try_from(*nth).ok()?;
            (nth, nth)
        }
        Value::String(text) => match text.split_once('-')? {
            (first, "") => (number(first)?, u64::MAX),
            (first, last) => (number(first)?, number(last)?),
        },
        _ => return None,
    };
    (1..=last).contains(&first).then_some((first, last))
}
