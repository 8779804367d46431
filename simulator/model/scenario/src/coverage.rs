//! Counts what runs have exercised, so that a search that finds no failure can say what it has
//! tried.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// A set of named counters, such as the number of calls of each function.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Counts(pub BTreeMap<String, u64>);

impl Counts {
    pub fn add(&mut self, name: impl Into<String>, times: u64) {
        *self.0.entry(name.into()).or_default() += times;
    }

    pub fn merge(&mut self, other: Self) {
        for (name, times) in other.0 {
            self.add(name, times);
        }
    }
}

/// Counts of the operations, calls, errors and events that the programs have met in one run or in
/// many.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Coverage {
    /// How often steps have run each kind of operation.
    pub operations: Counts,
    /// How often each kind of call (`on_call`) or event (`on_event`) has triggered a step.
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
    /// The files in which a power cut has discarded unsynced writes, each named by its node and its
    /// path, like `node1/log`.
    pub losses: BTreeSet<String>,
}

impl Coverage {
    /// Adds another run's counts. `losses`, the set of files that have lost writes, stays
    /// unchanged.
    pub fn merge(&mut self, other: Self) {
        self.operations.merge(other.operations);
        self.triggers.merge(other.triggers);
        self.calls.merge(other.calls);
        self.internal_calls.merge(other.internal_calls);
        self.errors.merge(other.errors);
        self.events.merge(other.events);
    }
}
