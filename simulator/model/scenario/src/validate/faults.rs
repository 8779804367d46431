//! Validates the tables `[[fault]]` and the keys `on_call` and `on_event`.
//!
//! They are together here because they select calls or events in the same way: by function, node
//! and number.

use quorate_ipc::Service;
use quorate_proto::{CsError, ncs_report};
use toml::{Spanned, Value};

use super::source::{NodeStates, Source};
use crate::client_event::NCSSDK;
use crate::error::{ScenarioError, ScenarioErrorKind};
use crate::fault::{Action, CallFilter, Fault, Function, connect_errno, service_named};
use crate::toml_schema::{RawCallTrigger, RawEventTrigger, RawFault};
use crate::toml_values::Word;
use crate::trigger::{ClusterEvent, EventTrigger, Since, Trigger};

/// The largest value of a fault's key `burst`, which says how often programs are sent their last
/// events again. More events would overflow any queue.
const BURST_MAX: u32 = 10_000;

#[derive(Clone, Copy)]
pub(super) struct FaultValidator<'a> {
    pub(super) source: &'a Source<'a>,
    pub(super) nodes: &'a NodeStates,
}

impl FaultValidator<'_> {
    pub(super) fn fault(&self, raw: &Spanned<RawFault>) -> Result<Fault, ScenarioError> {
        let fault = raw.get_ref();
        let function = fault.function.as_ref();
        let function = function.map(|name| self.function(name)).transpose()?;
        let service = match &fault.service {
            Some(name) => self.service(name, function)?,
            None => None,
        };
        let off = fault.on.as_ref().filter(|on| !*on.get_ref());
        // A fault that starts switched off and has no name could never take effect.
        if let Some(off) = off.filter(|_| fault.name.is_none()) {
            let reason = "a fault that is off requires a name, for a step to switch it on";
            return self.source.fail(off, reason);
        }
        let action = self.action(raw)?;
        self.require_one_library(raw, function, action)?;
        self.require_possible(raw, function, action)?;
        Ok(Fault {
            name: fault.name.clone().unwrap_or_default(),
            nodes: self.source.nodes(fault.node.as_ref(), self.nodes)?,
            service,
            function,
            calls: self.call_filter(raw)?,
            on: off.is_none(),
            action,
        })
    }

    /// Looks up the C function with this name. The error suggests what to use instead of a function
    /// that a scenario cannot name.
    fn function(&self, name: &Spanned<Word>) -> Result<Function, ScenarioError> {
        let advice = suggest_function(name.get_ref());
        let reason = format!("not a function that sends a request{advice}");
        let function = Function::named(name.get_ref());
        self.source.require(function, name, reason)
    }

    /// Looks up the service with this name, and checks that `function` belongs to it. Returns
    /// `None` for the name "ncssdk", which stands for Novell's SDK (libncssdk).
    fn service(
        &self,
        name: &Spanned<Word>,
        function: Option<Function>,
    ) -> Result<Option<Service>, ScenarioError> {
        let service = service_named(name.get_ref());
        if service.is_none() && &**name.get_ref() != NCSSDK {
            return self.source.fail(name, ScenarioErrorKind::Service);
        }
        let Some(other) = function.filter(|function| function.service != service) else {
            return Ok(service);
        };
        let expected = other.service.map_or(NCSSDK, Service::name);
        let reason = format!("does not have this function; expected \"{expected}\"");
        self.source.fail(name, reason)
    }

    fn call_filter(&self, raw: &Spanned<RawFault>) -> Result<CallFilter, ScenarioError> {
        let fault = raw.get_ref();
        let source = self.source;
        match (&fault.nth, &fault.every, &fault.probability) {
            // Without any of these keys, the fault affects every call.
            (None, None, None) => Ok(CallFilter::Range(1, u64::MAX)),
            (Some(nth), None, None) => {
                let reason =
                    "expected a call's number such as 3, or a range such as \"2-5\" or \"3-\"";
                source.require(call_range(nth.get_ref()), nth, reason)
            }
            (None, Some(every), None) => match *every.get_ref() {
                0 => source.fail(every, ScenarioErrorKind::Zero),
                period => Ok(CallFilter::Every(period)),
            },
            (None, None, Some(chance)) => {
                if !(0.0..=1.0).contains(chance.get_ref()) {
                    return source.fail(chance, "expected a probability from 0.0 to 1.0");
                }
                let millionths = (*chance.get_ref() * 1e6).round() as u32;
                Ok(CallFilter::Probability(millionths))
            }
            _ => source.fail(raw, "only one of nth, every and probability is permitted"),
        }
    }

    /// Validates the keys that say what a fault does, of which exactly one is required.
    fn action(&self, raw: &Spanned<RawFault>) -> Result<Action, ScenarioError> {
        let fault = raw.get_ref();
        let mut actions = Vec::new();
        if let Some(name) = &fault.error {
            // The name is an error of corosync or of libncssdk.
            let word: &str = name.get_ref();
            let error = CsError::from_name(word).filter(|error| *error != CsError::CS_OK);
            let of_sdk = ncs_report::ERRORS.into_iter().find(|error| *error == word);
            let action = error.map(Action::Error).or(of_sdk.map(Action::SdkError));
            let reason =
                "unknown error; expected a name such as \"CS_ERR_TRY_AGAIN\" or \"NCS_NOT_MEMBER\"";
            actions.push(self.source.require(action, name, reason)?);
        }
        if let Some(text) = &fault.delay {
            actions.push(Action::Delay(self.source.time(text)?));
        }
        if let Some(what) = &fault.drop {
            actions.push(match &**what.get_ref() {
                "request" => Action::DropRequest,
                "reply" => Action::DropReply,
                _ => return self.source.fail(what, "expected \"request\" or \"reply\""),
            });
        }
        for (value, action) in [
            (&fault.stall, Action::Stall),
            (&fault.hold_events, Action::HoldEvents),
        ] {
            match value {
                Some(on) if !on.get_ref() => {
                    return self.source.fail(on, ScenarioErrorKind::OnlyTrue);
                }
                Some(_) => actions.push(action),
                None => {}
            }
        }
        if let Some(times) = &fault.burst {
            if !(1..=BURST_MAX).contains(times.get_ref()) {
                return self.source.fail(times, "expected a number from 1 to 10000");
            }
            actions.push(Action::Burst(*times.get_ref()));
        }
        match actions[..] {
            [action] => Ok(action),
            _ => self.source.fail(
                raw,
                "requires exactly one of error, delay, drop, stall, burst and hold_events",
            ),
        }
    }

    /// Checks that a fault's action suits the library of its function or service. A function of
    /// libncssdk accepts only an `NCS_*` error that it can return, and no other kind of fault.
    /// corosync's functions accept no `NCS_*` error.
    fn require_one_library(
        &self,
        raw: &Spanned<RawFault>,
        function: Option<Function>,
        action: Action,
    ) -> Result<(), ScenarioError> {
        let fault = raw.get_ref();
        let Some(name) = fault.function.as_ref().or(fault.service.as_ref()) else {
            return Ok(());
        };
        let is_of_sdk = function.map_or(&**name.get_ref() == NCSSDK, Function::is_of_sdk);
        let can_return = |error: &str| function.map_or(is_of_sdk, |named| named.can_return(error));
        let reason = match action {
            Action::SdkError(error) if can_return(error) => return Ok(()),
            Action::SdkError(error) => format!("never returns {error}; choose another error"),
            _ if is_of_sdk => {
                "the SDK takes only its own errors, as in error = \"NCS_NOT_MEMBER\"; to \
                delay or disconnect libncssdk, give the fault service = \"cpg\""
                    .to_owned()
            }
            _ => return Ok(()),
        };
        self.source.fail(name, reason)
    }

    /// Checks that a fault's action is possible for its function. For example, a reply cannot be
    /// dropped if the function has no reply.
    fn require_possible(
        &self,
        raw: &Spanned<RawFault>,
        function: Option<Function>,
        action: Action,
    ) -> Result<(), ScenarioError> {
        let fault = raw.get_ref();
        let counted = fault.nth.is_some() || fault.every.is_some() || fault.probability.is_some();
        if action == Action::HoldEvents && (counted || function.is_some()) {
            let reason = "hold_events cannot be combined with function, nth, every or probability";
            return self.source.fail(raw, reason);
        }
        let Some((function, name)) = function.zip(fault.function.as_ref()) else {
            return Ok(());
        };
        let reason = match action {
            Action::Error(error) if function.connects() && connect_errno(error).is_none() => {
                "connect calls only return CS_ERR_TRY_AGAIN, CS_ERR_ACCESS, CS_ERR_NOT_SUPPORTED or \
                 CS_ERR_LIBRARY"
            }
            Action::Error(_) | Action::DropReply | Action::Stall if !function.has_reply() => {
                "corosync does not reply to this call; only delay and drop = \"request\" apply; for \
                 CS_ERR_TRY_AGAIN, use a step such as flow_control = { node = 1, for = \"2s\" }"
            }
            Action::Error(_) => return Ok(()),
            _ if function.connects() => "only error can be injected into a connect call",
            _ => return Ok(()),
        };
        self.source.fail(name, reason)
    }

    /// Validates the value of a step's key `on_call`.
    pub(super) fn trigger(&self, call: &RawCallTrigger) -> Result<Trigger, ScenarioError> {
        let since = call.since.as_ref().map(|word| match &**word.get_ref() {
            "membership" => Ok(Since::Membership),
            "join" => Ok(Since::Join),
            _ => self
                .source
                .fail(word, "expected \"membership\" or \"join\""),
        });
        Ok(Trigger {
            function: self.function(&call.function)?,
            nth: self.nth(call.nth.as_ref())?,
            nodes: self.source.nodes(call.node.as_ref(), self.nodes)?,
            since: since.transpose()?,
            or_after: self.source.optional_time(&call.or_after)?,
        })
    }

    /// Validates the value of a step's key `on_event`.
    pub(super) fn event_trigger(
        &self,
        raw: &RawEventTrigger,
    ) -> Result<EventTrigger, ScenarioError> {
        let mut events = ClusterEvent::ALL.into_iter();
        let event = events.find(|event| event.to_string() == **raw.event.get_ref());
        let reason =
            "expected \"delivery\", \"membership\", \"sync_phase\", \"fsync\" or \"stall\"";
        Ok(EventTrigger {
            event: self.source.require(event, &raw.event, reason)?,
            nth: self.nth(raw.nth.as_ref())?,
            nodes: self.source.nodes(raw.node.as_ref(), self.nodes)?,
            delay: self.source.optional_time(&raw.delay)?.unwrap_or_default(),
            or_after: self.source.optional_time(&raw.or_after)?,
        })
    }

    fn nth(&self, nth: Option<&Spanned<u64>>) -> Result<u64, ScenarioError> {
        match nth {
            Some(nth) if *nth.get_ref() == 0 => self.source.fail(nth, ScenarioErrorKind::Zero),
            nth => Ok(nth.map_or(1, |nth| *nth.get_ref())),
        }
    }
}

/// Returns the end of the error message about a function that a scenario cannot name. It says what
/// to write instead, such as `cmap_get` for `cmap_get_uint32`.
fn suggest_function(name: &str) -> String {
    let same_request = match name {
        "cpg_model_initialize" => "cpg_initialize",
        "cpg_zcb_mcast_joined" => "cpg_mcast_joined",
        "cmap_dec" => "cmap_inc",
        _ if name.starts_with("cmap_get_") => "cmap_get",
        _ if name.starts_with("cmap_set_") => "cmap_set",
        _ if name.ends_with("_dispatch") => {
            return "; to delay its callbacks, use a fault with hold_events = true, and to make it \
                    fail, a step with kill".to_owned();
        }
        _ => return "; expected one such as \"votequorum_getinfo\" or \"NCS_Register\"".to_owned(),
    };
    format!(" of its own; use \"{same_request}\", which also applies to {name}")
}

/// Parses a fault's key `nth`, which is the number of one call (`3`), a range (`"2-5"`) or a range
/// without an end (`"3-"`).
fn call_range(value: &Value) -> Option<CallFilter> {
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
    let is_valid = (1..=last).contains(&first);
    is_valid.then_some(CallFilter::Range(first, last))
}
