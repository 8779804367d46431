//! Defines the counts that the stages of a search report to the user.

use std::collections::BTreeSet;
use std::fmt;

use quorate_scenario::{Coverage, Errno};

use crate::error::SearchError;
use crate::histories::Novelty;

/// The error message for a search whose runs have all passed, but prove nothing.
const NOTHING_TESTED: &str = "the search has tested nothing, because no step or fault has \
    reached a living program; keep your program running, or give the search a property";

const NO_DISK_ERROR: &str = "not examined: disk_error: it has failed no call in any run; keep your \
    program's files in $QUORATE_NODE_DIR or a private path, or raise --runs";

/// The statistics of all random histories of a search.
#[derive(Default)]
pub struct Explored {
    pub runs: u64,
    /// The number of runs that have ended per second of real time.
    pub rate: f64,
    pub failures: u64,
    /// Whether any run has put the programs to a test: a step or a fault has reached a living
    /// program, or the command of a check or property has run.
    pub(crate) has_tested_programs: bool,
    /// Whether a `disk_error` must have failed a call.
    pub(crate) needs_disk_error: bool,
    /// Whether no signal or error has cut the histories short.
    pub(crate) is_complete: bool,
    /// The number of histories that were derived from a passing run by inserting a failure.
    pub derived: u64,
    /// The number of runs that have timed out while parallel runs loaded the machine, and have
    /// passed when repeated alone.
    pub(crate) slow: usize,
    /// The operations, errors and events to which the programs were exposed, summed over all runs.
    pub coverage: Coverage,
    /// How many distinct sequences of calls and events the programs have shown, and when the last
    /// new one appeared.
    pub novelty: Novelty,
    /// The name and the reason of each warning of a run.
    pub warnings: BTreeSet<(String, String)>,
    /// What all runs have left untested, or `None` before the first run.
    pub(crate) untested: Option<BTreeSet<String>>,
    /// The error that has ended the random histories early.
    pub(crate) error: Option<SearchError>,
}

impl Explored {
    /// Says why the search has no verdict, if all its runs have passed without testing the programs
    /// or a part of the scenario.
    #[must_use]
    pub fn doubt(&self) -> Option<&str> {
        if !self.is_complete || self.runs == 0 || self.failures > 0 {
            return None;
        }
        let untested = self.untested.as_ref()?.first().map(String::as_str);
        let has_met = |error: Errno| self.coverage.errors.0.contains_key(&error.to_string());
        let lacks_disk_error =
            self.needs_disk_error && !has_met(Errno::NoSpace) && !has_met(Errno::Io);
        untested
            .or((!self.has_tested_programs).then_some(NOTHING_TESTED))
            .or(lacks_disk_error.then_some(NO_DISK_ERROR))
    }
}

/// Says in how many of its replays a history has shown the same failure again.
#[derive(Clone, Copy, Debug)]
pub struct Replays {
    pub failed: usize,
    pub runs: usize,
}

impl fmt::Display for Replays {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} replays failed", self.failed, self.runs)
    }
}
