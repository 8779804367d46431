//! Counts the calls of clients, and the errors and events that they receive.

use std::collections::BTreeMap;

use quorate_ipc::Service;
use quorate_proto::CsError;
use quorate_scenario::client_event::{ClientEvent, events_of};
use quorate_scenario::fault::Function;
use quorate_scenario::{Counts, Coverage};

use super::SimDaemons;

/// The counts of all nodes.
#[derive(Debug, Default)]
pub(super) struct Counters {
    calls: BTreeMap<&'static str, u64>,
    /// By service and callback.
    events: BTreeMap<(&'static str, &'static str), u64>,
    errors: Counts,
}

impl Counters {
    pub(super) fn call(&mut self, function: Function) {
        *self.calls.entry(function.name).or_default() += 1;
        if function.connects() {
            for event in events_of(Some(function.service)) {
                self.events
                    .entry((function.service.name(), event))
                    .or_default();
            }
        }
    }

    pub(super) fn event(&mut self, event: &ClientEvent) {
        *self
            .events
            .entry((event.service.name(), event.name))
            .or_default() += 1;
    }

    pub(super) fn reply(&mut self, error: CsError) {
        if error != CsError::CS_OK {
            self.errors.add(error.to_string(), 1);
        }
    }

    /// The client library returns the error without a request, so the calls cannot be counted.
    pub(super) fn connection_lost(&mut self) {
        self.errors.add("lost connection (CS_ERR_LIBRARY)", 1);
    }
}

impl SimDaemons {
    /// The calls, errors and events of all clients so far.
    #[must_use]
    pub fn coverage(&self) -> Coverage {
        let counters = &self.trace.counters;
        let mut coverage = Coverage {
            errors: counters.errors.clone(),
            ..Coverage::default()
        };
        if counters
            .calls
            .contains_key(Function::connecting(Service::Cpg).name)
        {
            // The client library refuses these multicasts itself, so only the periods can be counted.
            let name = "period of flow control (CS_ERR_TRY_AGAIN)";
            coverage.errors.add(name, self.flow_control.periods);
        }
        for (function, times) in &counters.calls {
            coverage.calls.add(*function, *times);
        }
        for ((service, event), times) in &counters.events {
            coverage.events.add(format!("{service} {event}"), *times);
        }
        coverage
    }
}
