//! Why a run fails, as a value. The words for each failure are here too.
//!
//! A [`Failure`] leaves out times, line numbers and output, so the same bug has the same value in another history.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Allowed;

/// Why a run fails.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Failure {
    /// A program has failed, on any of its nodes.
    Program { name: String, end: ProgramEnd },
    /// A program has not used corosync as a cluster's daemon must.
    Misuse {
        name: String,
        node: u32,
        misuse: Misuse,
    },
    /// The command of a property has not succeeded. The key is `invariant`, `progress` or `eventually`.
    Property { key: String, command: String },
    /// The main program has not ended with the scenario's `exit_code`.
    ExitStatus { expected: i32, found: i32 },
    /// The run has taken longer than this real time.
    Timeout(Duration),
    /// The cluster itself has violated an invariant, as when two partitions are quorate.
    ClusterInvariant,
    /// Any other check has found this difference.
    Check { name: String, difference: String },
}

/// How a program has failed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum ProgramEnd {
    /// The status as a shell shows it, and the name of the signal that it stands for.
    Status(i32, Option<String>),
    /// The summary line of a sanitizer's report.
    Sanitizer(String),
}

/// A mistake in the use of corosync. The strings are names of services.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Misuse {
    /// No process of the program has connected.
    NeverConnected,
    /// The program has not connected since corosync restarted.
    NotReconnected,
    /// The program has connected again, but has not asked for the service's events again.
    NotResubscribed(String),
    /// The program has read none of the service's events.
    IgnoresEvents(String),
    /// Events wait on all of the program's connections.
    StoppedReading,
}

impl Failure {
    /// Whether two failures can come from one bug. The node of a misuse and the length of a timeout do not matter.
    #[must_use]
    pub fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (
                Self::Misuse { name, misuse, .. },
                Self::Misuse {
                    name: other_name,
                    misuse: other_misuse,
                    ..
                },
            ) => name == other_name && misuse == other_misuse,
            (Self::Timeout(_), Self::Timeout(_)) => true,
            _ => self == other,
        }
    }
}

impl Misuse {
    /// The word by which a scenario permits the mistake.
    #[must_use]
    pub fn allowed_by(&self) -> Allowed {
        match self {
            Self::NeverConnected => Allowed::NoConnection,
            Self::NotReconnected | Self::NotResubscribed(_) => Allowed::LostConnection,
            Self::IgnoresEvents(_) | Self::StoppedReading => Allowed::UnreadEvents,
        }
    }

    /// What a correct program does, as the name of a check.
    #[must_use]
    pub fn rule(&self) -> &'static str {
        match self {
            Self::NeverConnected => "connects to corosync",
            Self::NotReconnected => "reconnects to corosync",
            Self::NotResubscribed(_) => "subscribes to events again",
            Self::IgnoresEvents(_) | Self::StoppedReading => "reads its events",
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Program { name, end } => write!(f, "expected {name} to succeed, but it {end}"),
            Self::Misuse { name, node, misuse } => {
                write!(f, "node {node}: {name}: {}: {misuse}", misuse.rule())
            }
            Self::Property { key, command } => write!(f, "{key} {command} does not hold"),
            Self::ExitStatus { expected, found } => {
                write!(
                    f,
                    "expected the exit status {expected}, but the program ended with {found}"
                )
            }
            Self::Timeout(limit) => write!(
                f,
                "the program ends within {limit:?} of real time: it was still running"
            ),
            Self::ClusterInvariant => f.write_str("the invariants are violated"),
            Self::Check { name, difference } => write!(f, "{name}: {difference}"),
        }
    }
}

/// A sentence without its subject.
impl fmt::Display for ProgramEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(status, None) => write!(f, "ended with {status}"),
            Self::Status(status, Some(signal)) => write!(f, "ended with {status} ({signal})"),
            Self::Sanitizer(summary) => write!(f, "has a sanitizer's report: {summary}"),
        }
    }
}

impl fmt::Display for Misuse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the program ")?;
        match self {
            Self::NeverConnected => f.write_str("never connected to corosync"),
            Self::NotReconnected => f.write_str("lost corosync and did not connect again"),
            Self::NotResubscribed(service) => {
                write!(f, "lost corosync and did not subscribe to {service} again")
            }
            Self::IgnoresEvents(service) => write!(f, "read none of the events from {service}"),
            Self::StoppedReading => f.write_str("has stopped reading its events"),
        }?;
        if self.allowed_by() == Allowed::LostConnection {
            f.write_str("; if it only retries slowly, raise `settle`")?;
        }
        write!(f, "; if that is intended, {}", self.allowed_by().advice())
    }
}
