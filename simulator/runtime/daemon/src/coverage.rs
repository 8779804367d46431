//! Counts the functions that programs call, and the errors and events that they receive.
//!
//! The counts become a run's [`Coverage`], which tells the user what the run has exercised. During
//! a search, each call, error and event is also passed to [`Behaviours`].

use std::collections::BTreeMap;

use quorate_engine::NodeId;
use quorate_ipc::Service;
use quorate_proto::CsError;
use quorate_scenario::client_event::{ClientEvent, NCSSDK, events_of};
use quorate_scenario::fault::Function;
use quorate_scenario::log::Epoch;
use quorate_scenario::{Behaviour, Counts, Coverage};

use crate::coverage_feedback::Behaviours;
use crate::{Caller, Connection, SimDaemons};

/// The library and the event name under which libncssdk's membership callbacks (epochs) are
/// counted.
const EPOCH: (&str, &str) = (NCSSDK, "epoch");
/// The library and the event name under which evictions are counted. An eviction is a membership
/// callback with no members, which tells a program that it is out of the cluster.
const EVICTION: (&str, &str) = (NCSSDK, "epoch (Members == 0)");

/// Counts the calls, errors and events of the programs on all nodes. Traffic on the connections
/// that libncssdk opens for itself is not counted as the program's, but still enters `behaviours`.
#[derive(Debug, Default)]
pub(crate) struct CallCounts {
    /// The programs' calls of corosync's functions.
    calls: BTreeMap<&'static str, u64>,
    /// The calls of corosync's functions that libncssdk has made for itself.
    internal_calls: Counts,
    /// The programs' calls of libncssdk's functions.
    ncs_calls: Counts,
    /// The number of events that programs were sent, by the names of the service and the callback.
    events: BTreeMap<(&'static str, &'static str), u64>,
    errors: Counts,
    /// The hashes of the short sequences of calls, errors and events that programs have gone
    /// through, or `None` unless a search has asked for them.
    behaviours: Option<Behaviours>,
    /// Tells from a process id what the process belongs to. [`SimDaemons::ignore_checks`] sets it.
    caller_of: Option<fn(u32) -> Caller>,
}

impl CallCounts {
    pub(crate) fn caller_of(&self, process: u32) -> Caller {
        self.caller_of
            .map_or(Caller::Program, |caller_of| caller_of(process))
    }

    pub(crate) fn call(&mut self, connection: Connection, function: Function) {
        let node = connection.node;
        let is_change = function.subscribes().is_some();
        match &mut self.behaviours {
            Some(behaviours) if is_change => behaviours.add_change(node, function.name),
            Some(behaviours) => behaviours.add(node, function.name),
            None => {}
        }
        if connection.is_internal {
            return self.internal_calls.add(function.name, 1);
        }
        *self.calls.entry(function.name).or_default() += 1;
        if function.connects() {
            // List the service's events even if they never occur, so that the user sees them with a
            // count of 0.
            let service = connection.service.name();
            for event in events_of(Some(service)) {
                self.events.entry((service, event)).or_default();
            }
        }
    }

    pub(crate) fn event(&mut self, connection: Connection, event: &ClientEvent) {
        if let Some(behaviours) = &mut self.behaviours {
            behaviours.add_event(connection.node, event);
        }
        if !connection.is_internal {
            *self.events.entry((event.service, event.name)).or_default() += 1;
        }
    }

    pub(crate) fn reply(&mut self, connection: Connection, error: CsError) {
        if error != CsError::CS_OK {
            self.error(connection, &error.to_string());
        }
    }

    fn error(&mut self, connection: Connection, name: &str) {
        if !connection.is_internal {
            self.errors.add(name, 1);
        }
        if let Some(behaviours) = &mut self.behaviours {
            behaviours.add(connection.node, name);
        }
    }

    /// Counts one error for a connection that a stopping node has closed. The client library
    /// returns `CS_ERR_LIBRARY` without sending a request, so the failed calls themselves cannot be
    /// counted.
    pub(crate) fn connection_lost(&mut self, connection: Connection) {
        self.error(connection, "lost connection (CS_ERR_LIBRARY)");
    }

    pub(crate) fn ncs_call(&mut self, function: &str) {
        self.ncs_calls.add(function, 1);
        // List both callbacks even if they never occur.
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
    /// Runs `count` on the coverage counters, unless the connection belongs to a check or property.
    pub(crate) fn count(&mut self, connection: Connection, count: impl FnOnce(&mut CallCounts)) {
        if connection.caller == Caller::Program {
            count(&mut self.counters);
        }
    }

    /// Sets the test by which the daemons recognize, from a process id, the commands of checks and
    /// properties. Their calls are left out of [`Self::coverage`] and [`Self::behaviours`], and
    /// neither slow starts nor the rate limit of queries hold them up.
    pub fn ignore_checks(&mut self, caller_of: fn(u32) -> Caller) {
        self.counters.caller_of = Some(caller_of);
    }

    pub fn record_behaviours(&mut self) {
        self.counters.behaviours.get_or_insert_default();
    }

    /// Returns the distinct behaviours since [`Self::record_behaviours`].
    pub fn behaviours(&self) -> impl Iterator<Item = Behaviour> {
        let seen = self.counters.behaviours.iter().flat_map(|all| &all.seen);
        seen.copied()
    }

    #[must_use]
    pub fn coverage(&self) -> Coverage {
        let counters = &self.counters;
        let mut coverage = Coverage {
            calls: counters.ncs_calls.clone(),
            internal_calls: counters.internal_calls.clone(),
            errors: counters.errors.clone(),
            ..Coverage::default()
        };
        let cpg_initialize = Function::connecting(Service::Cpg).name;
        if counters.calls.contains_key(cpg_initialize) {
            // The client library refuses multicasts during flow control without asking the daemon,
            // so only the periods of flow control can be counted.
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
