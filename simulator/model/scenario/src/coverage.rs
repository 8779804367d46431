//! What runs have covered, so that a search without a failure says what it has tried.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// How often each thing has happened, by its name.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Counts(pub BTreeMap<String, u64>);

impl Counts {
    /// Raises a count.
    pub fn add(&mut self, name: impl Into<String>, times: u64) {
        *self.0.entry(name.into()).or_default() += times;
    }

    /// Adds other counts.
    pub fn merge(&mut self, other: Self) {
        for (name, times) in other.0 {
            self.add(name, times);
        }
    }
}

/// What has reached the programs of one run or of many.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Coverage {
    /// The operations of steps.
    pub operations: Counts,
    /// Steps that ran at the call or event that they waited for.
    pub triggers: Counts,
    /// Calls of programs, by the function's name.
    pub calls: Counts,
    /// Calls that libncssdk has made for itself, which a search may also disturb.
    pub internal_calls: Counts,
    /// Errors that programs received.
    pub errors: Counts,
    /// Events that programs were sent: `cpg deliver`. Those of a service that they use are listed even with 0.
    pub events: Counts,
    /// The files that have lost writes, as the key `lose_writes` names them.
    pub losses: BTreeSet<String>,
}

impl Coverage {
    /// Adds the counts of another run, without its files.
    pub fn merge(&mut self, other: Self) {
        self.operations.merge(other.operations);
        self.triggers.merge(other.triggers);
        self.calls.merge(other.calls);
        self.internal_calls.merge(other.internal_calls);
        self.errors.merge(other.errors);
        self.events.merge(other.events);
    }
}
