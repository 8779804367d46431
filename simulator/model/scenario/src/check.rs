//! Defines the check: the result of testing one thing in a run of a scenario, such as "node 1 is
//! quorate".

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{CommandResult, Failure};

/// The result of examining an expectation, a property or the behaviour of a program. A check has
/// held, has failed, or was skipped.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Check {
    /// What was expected, as in `node 1: quorate, votes 2`.
    pub name: String,
    /// The line of the scenario that states the expectation, if there is one.
    pub place: Option<Place>,
    /// The virtual time at which the check was made.
    pub at: Duration,
    /// What the run has found in place of the expected result, or `None` if the check has not
    /// failed.
    pub failure: Option<String>,
    /// The reason for which the check was skipped.
    pub skipped: Option<String>,
    /// The details of the first time that a program did what the simulation cannot model, such as
    /// `on node 1, at 5s` or the cmap key that the program has read. It is `None` unless the check
    /// was skipped for such a limit. It is no part of the reason in `skipped`, so that a search can
    /// count equal reasons over many runs.
    pub occasion: Option<String>,
    /// The result of the run that a skipped check takes away.
    pub voids: Voids,
    /// The exit status and the output, if the check has run a shell command.
    pub command: Option<CommandResult>,
    /// The kind of failure, such as a timeout or a crashed program, by which the failures of
    /// different runs are compared. `None` stands for the general kind [`Failure::Check`].
    pub cause: Option<Failure>,
    /// Whether this check examines how a program has exited, or reports a signal that has ended the
    /// run. If such a check fails, `quorate` passes that exit status on as its own. All other
    /// checks are called *expectations*.
    pub is_of_exit: bool,
}

/// Says which result of a run is no verdict because a check was skipped.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Voids {
    Nothing,
    /// Something that the user has asked for was not tested.
    Pass,
    /// A fault has hit nothing. That is no flaw if a search has generated the fault.
    PassOfOwnFault,
    /// A limit of the simulation can make a correct program fail.
    Failure,
    /// Such a limit can also make a broken program pass.
    PassAndFailure,
    /// The same, for a fault that has hit only the programs' traffic, or only corosync's.
    UncutTraffic,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Place {
    /// The file's name as given by the user.
    pub file: String,
    /// The line number, counted from 1. It is `None` if a search has generated the text that ran.
    pub line: Option<usize>,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "{}:{line}", self.file),
            None => f.write_str(&self.file),
        }
    }
}

impl Check {
    /// Creates a check that has failed if `failure` is given, and has held otherwise.
    #[must_use]
    pub fn new(name: impl Into<String>, at: Duration, failure: Option<String>) -> Self {
        Self {
            name: name.into(),
            place: None,
            at,
            failure,
            skipped: None,
            occasion: None,
            voids: Voids::Nothing,
            command: None,
            cause: None,
            is_of_exit: false,
        }
    }

    #[must_use]
    pub fn skipped(name: impl Into<String>, at: Duration, reason: impl Into<String>) -> Self {
        Self {
            skipped: Some(reason.into()),
            ..Self::new(name, at, None)
        }
    }

    /// Creates a skipped check that warns of a limit of the simulation: a program has done
    /// something that cannot be modelled, such as reading packet counters. `occasion` says where or
    /// when it first did so.
    #[must_use]
    pub fn limit(
        name: impl Into<String>,
        at: Duration,
        occasion: impl Into<String>,
        reason: &str,
    ) -> Self {
        Self {
            occasion: Some(occasion.into()),
            ..Self::skipped(name, at, reason)
        }
    }

    /// Creates a skipped check for which the run cannot pass.
    #[must_use]
    pub fn untested(name: impl Into<String>, at: Duration, reason: impl Into<String>) -> Self {
        Self::skipped(name, at, reason).voiding(Voids::Pass)
    }

    #[must_use]
    pub fn voiding(self, voids: Voids) -> Self {
        Self { voids, ..self }
    }

    #[must_use]
    pub fn warning(&self) -> String {
        format!("not examined: {self}")
    }

    /// Returns why this check has failed, without details such as the time, or `None` if it has not
    /// failed.
    #[must_use]
    pub fn as_failure(&self) -> Option<Failure> {
        let difference = self.failure.clone()?;
        let name = self.name.clone();
        Some(
            self.cause
                .clone()
                .unwrap_or(Failure::Check { name, difference }),
        )
    }

    /// Returns the check's name, preceded by `FILE:LINE: ` if the check comes from a scenario's
    /// line.
    #[must_use]
    pub fn title(&self) -> String {
        match &self.place {
            Some(place) => format!("{place}: {}", self.name),
            None => self.name.clone(),
        }
    }
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.title())?;
        if let Some(occasion) = &self.occasion {
            write!(f, " ({occasion})")?;
        }
        if let Some(found) = self.failure.as_ref().or(self.skipped.as_ref()) {
            write!(f, ": {found}")?;
        }
        let output = self
            .command
            .as_ref()
            .map_or("", |command| command.output.trim_end());
        match &self.failure {
            Some(_) if !output.is_empty() => write!(f, "\n{output}"),
            _ => Ok(()),
        }
    }
}
