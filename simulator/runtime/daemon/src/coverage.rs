//! Counts the calls of clients, and the errors and events that they receive.

use std::collections::BTreeMap;

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_proto::CsError;
use quorate_scenario::client_event::{ClientEvent, NCSSDK, events_of};
use quorate_scenario::fault::Function;
use quorate_scenario::log::Epoch;
use quorate_scenario::{Behaviour, Counts, Coverage};

use crate::coverage_feedback::Behaviours;
use crate::{Connection, SimDaemons};

const EPOCH: (&str, &str) = (NCSSDK, "epoch");
const EVICTION: (&str, &str) = (NCSSDK, "epoch (Members == 0)");

/// The counts of all nodes. What libncssdk does for itself guides a search, but is not counted as the program's.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    calls: BTreeMap<&'static str, u64>,
    internal_calls: Counts,
    ncs_calls: Counts,
    /// By service and callback.
    events: BTreeMap<(&'static str, &'static str), u64>,
    errors: Counts,
    /// Present if a search needs them.
    behaviours: Option<Behaviours>,
    pub(crate) is_check: Option<fn(u32) -> bool>,
}

impl Counters {
    pub(crate) fn call(&mut self, client: Connection, function: Function) {
        let node = client.node;
        match &mut self.behaviours {
            Some(all) if function.subscribes().is_some() => all.change(node, function.name),
            Some(all) => all.add(node, function.name),
            None => {}
        }
        if client.is_internal {
            return self.internal_calls.add(function.name, 1);
        }
        *self.calls.entry(function.name).or_default() += 1;
        if function.connects() {
            for event in events_of(Some(client.service.name())) {
                self.events
                    .entry((client.service.name(), event))
                    .or_default();
            }
        }
    }

    pub(crate) fn event(&mut self, client: Connection, event: &ClientEvent) {
        if let Some(behaviours) = &mut self.behaviours {
            behaviours.event(client.node, event);
        }
        if !client.is_internal {
            *self.events.entry((event.service, event.name)).or_default() += 1;
        }
    }

    pub(crate) fn reply(&mut self, client: Connection, error: CsError) {
        if error != CsError::CS_OK {
            self.error(client, &error.to_string());
        }
    }

    fn error(&mut self, client: Connection, name: &str) {
        if !client.is_internal {
            self.errors.add(name, 1);
        }
        if let Some(behaviours) = &mut self.behaviours {
            behaviours.add(client.node, name);
        }
    }

    /// The client library returns the error without a request, so the calls cannot be counted.
    pub(crate) fn connection_lost(&mut self, client: Connection) {
        self.error(client, "lost connection (CS_ERR_LIBRARY)");
    }

    pub(crate) fn ncs_call(&mut self, function: &str) {
        self.ncs_calls.add(function, 1);
        for event in [EPOCH, EVICTION] {
            self.events.entry(event).or_default();
        }
    }

    pub(crate) fn ncs_return(&mut self, node: NodeId, result: &str) {
        if result != "NCS_SUCCESS" {
            self.errors.add(result, 1);
            if let Some(behaviours) = &mut self.behaviours {
                behaviours.add(node, result);
            }
        }
    }

    pub(crate) fn epoch(&mut self, epoch: &Epoch) {
        let event = if epoch.members.is_empty() {
            EVICTION
        } else {
            EPOCH
        };
        *self.events.entry(event).or_default() += 1;
    }
}

impl SimDaemons {
    /// Counts something of a connection, unless that is a check's.
    pub(crate) fn count(
        &mut self,
        connection: Connection,
        count: impl FnOnce(&mut Counters, Connection),
    ) {
        if !connection.is_check {
            count(&mut self.counters, connection);
        }
    }

    /// Leaves the processes for which this holds out of [`Self::coverage`] and [`Self::behaviours`].
    pub fn ignore_checks(&mut self, is_check: fn(u32) -> bool) {
        self.counters.is_check = Some(is_check);
    }

    /// Records [`Self::behaviours`] from now on.
    pub fn record_behaviours(&mut self) {
        self.counters.behaviours.get_or_insert_default();
    }

    /// What the clients have done and received.
    pub fn behaviours(&self) -> impl Iterator<Item = Behaviour> {
        let seen = self.counters.behaviours.iter().flat_map(|all| &all.seen);
        seen.copied()
    }

    /// The calls, errors and events of all clients so far.
    #[must_use]
    pub fn coverage(&self) -> Coverage {
        let counters = &self.counters;
        let mut coverage = Coverage {
            calls: counters.ncs_calls.clone(),
            internal_calls: counters.internal_calls.clone(),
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
