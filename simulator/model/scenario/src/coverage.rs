//! Counts what runs have exercised, so that a search that finds no failure can say what it has
//! tried.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// A set of named counters, such as the number of calls of each function.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Counts(pub BTreeMap<String, u64>);

impl Counts {
    /// Adds `times` to the counter with this name, which starts at 0.
    pub fn add(&mut self, name: impl Into<String>, times: u64) {
        *self.0.entry(name.into()).or_default() += times;
    }

    /// Adds each counter of `other` to the counter with the same name.
    pub fn merge(&mut self, other: Self) {
        for (name, times) in other.0 {
            self.add(name, times);
        }
    }
}

/// Counts of the operations, calls, errors and events that the programs under test have met in one
/// run or in many. `quorate search` uses them to report what it has tried.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Coverage {
    /// How often steps have run each kind of operation.
    pub operations: Counts,
    /// Counts the scenario steps that were set off by a program's call (`on_call`) or by an event
    /// on a node (`on_event`), for each kind of call or event.
    pub triggers: Counts,
    /// How often programs have called each function of the C API.
    pub calls: Counts,
    /// How often libncssdk has called each of corosync's functions to implement its own API. A
    /// search may inject faults into these calls too.
    pub internal_calls: Counts,
    /// How often the programs have met each error, such as `CS_ERR_TRY_AGAIN` or lost writes.
    pub errors: Counts,
    /// How often programs were sent each kind of event, such as `cpg deliver`. All events of a
    /// service that a program uses are listed, even with a count of 0.
    pub events: Counts,
    /// The files in which a simulated power cut has discarded unsynced writes. Each is named by its
    /// node and its path, like `node1/log`.
    pub losses: BTreeSet<String>,
}

impl Coverage {
    /// Adds another run's counts of operations, calls, errors and events to these, to get totals
    /// over many runs. `losses`, the set of files that have lost writes, stays unchanged.
    pub fn merge(&mut self, other: Self) {
        self.operations.merge(other.operations);
        self.triggers.merge(other.triggers);
        self.calls.merge(other.calls);
        self.internal_calls.merge(other.internal_calls);
        self.errors.merge(other.errors);
        self.events.merge(other.events);
    }
}
