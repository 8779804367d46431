//! The result of a scenario.

use std::fmt;
use std::time::Duration;

use super::{CommandResult, Failure};

/// A checked expectation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Check {
    /// The expectation.
    pub name: String,
    /// Its line in the scenario, if it has one.
    pub place: Option<Place>,
    /// The virtual time.
    pub at: Duration,
    /// The difference, or `None` if the expectation held.
    pub failure: Option<String>,
    /// Why nothing was examined, if that is so. The check has then neither held nor failed.
    pub skipped: Option<String>,
    /// If a limit of the simulation is the reason: where the run has first met that limit. This varies
    /// between runs, so a search leaves it out.
    pub occasion: Option<String>,
    /// The result of the command, if the check is one.
    pub command: Option<CommandResult>,
    /// What the check fails as, unless that is [`Failure::Check`].
    pub cause: Option<Failure>,
}

/// A line of a file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Place {
    /// The file's name as given by the user.
    pub file: String,
    /// The line, from 1.
    pub line: usize,
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

/// The results of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Report {
    /// The scenario's name.
    pub name: String,
    /// The seed that reproduces the run.
    pub seed: u64,
    /// The checks in chronological order.
    pub checks: Vec<Check>,
    /// The last output of the programs, which explains failures.
    pub output: String,
}

impl Check {
    /// A check without a place and a command.
    #[must_use]
    pub fn new(name: impl Into<String>, at: Duration, failure: Option<String>) -> Self {
        Self {
            name: name.into(),
            place: None,
            at,
            failure,
            skipped: None,
            occasion: None,
            command: None,
            cause: None,
        }
    }

    /// A check that has examined nothing, for this reason.
    #[must_use]
    pub fn skipped(name: impl Into<String>, at: Duration, reason: impl Into<String>) -> Self {
        Self {
            skipped: Some(reason.into()),
            ..Self::new(name, at, None)
        }
    }

    /// A check that a limit of the simulation has prevented.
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

    /// A skipped check, as text for people.
    #[must_use]
    pub fn warning(&self) -> String {
        format!("not examined: {self}")
    }

    /// The failure as a value; `None` if the check has not failed.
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

    /// The name, after its place.
    #[must_use]
    pub fn title(&self) -> String {
        match &self.place {
            Some(place) => format!("{place}: {}", self.name),
            None => self.name.clone(),
        }
    }
}

/// The check and its failure.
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

impl Report {
    /// Whether every expectation held.
    #[must_use]
    pub fn is_success(&self) -> bool {
        self.failures().next().is_none()
    }

    /// The checks that have examined nothing.
    pub fn skipped(&self) -> impl Iterator<Item = &Check> {
        self.checks.iter().filter(|check| check.skipped.is_some())
    }

    /// The [skipped](Self::skipped) checks, as text for people.
    pub fn warnings(&self) -> impl Iterator<Item = String> {
        self.skipped().map(Check::warning)
    }

    /// Those of the [warnings](Self::warnings) that are about limits of the simulation.
    pub fn limits(&self) -> impl Iterator<Item = String> {
        self.skipped()
            .filter(|check| check.occasion.is_some())
            .map(Check::warning)
    }

    /// The checks that failed.
    pub fn failures(&self) -> impl Iterator<Item = &Check> {
        self.checks.iter().filter(|check| check.failure.is_some())
    }
}
