//! Describes why a run has failed, as a value that can be compared between runs.
//!
//! A search has to tell whether two runs with different steps have hit the same bug, and their
//! messages are too detailed for that. A [`Failure`] leaves out times, line numbers and output, so
//! one bug gives the same value in both runs. This file also has the message for each failure.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Allowed;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Failure {
    /// The named program has failed. The node is left out, because one bug can strike on any node.
    Program { name: String, end: ProgramEnd },
    /// The named program has used corosync wrongly, for example by not reconnecting.
    Misuse {
        name: String,
        node: u32,
        misuse: Misuse,
    },
    /// The named program has exited with 0 before the last step.
    EarlyExit { name: String },
    /// A property has failed. `key` is `invariant`, `progress` or `eventually`.
    Property { key: String, command: String },
    /// The main program has not ended with the scenario's `exit_code`.
    ExitStatus { expected: i32, found: i32 },
    /// The run has exceeded its timeout, which is given in real time.
    Timeout(Duration),
    /// The cluster, and not a program, has broken one of its guarantees, as when two partitions are
    /// quorate at once.
    ClusterInvariant,
    /// Any other failed check, such as a scenario's expectation that a node is quorate. `name` says
    /// what was expected, and `difference` what was found instead.
    Check { name: String, difference: String },
}

/// The way in which a program has failed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum ProgramEnd {
    /// The program's exit status as a shell shows it, and the name of the signal if the status
    /// stands for one.
    Status(i32, Option<String>),
    /// The summary line of a sanitizer's report.
    Sanitizer(String),
}

/// A mistake that a program makes as a client of corosync. The string in a variant is the name of
/// the service concerned, such as `cpg`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Misuse {
    NeverConnected,
    /// The program has not connected since corosync restarted.
    NotReconnected,
    /// The program has connected again, but has not asked for the service's events again.
    NotResubscribed(String),
    IgnoresEvents(String),
    /// The program has stopped reading its events with calls such as `cpg_dispatch`: unread events
    /// are waiting on every service that has sent the program any.
    StoppedReading,
    /// libncssdk has told the program that its node has left the cluster, and the program has not
    /// registered again although the node has quorum.
    NotRegistered,
}

impl Failure {
    /// Returns whether two runs have failed in the same way, and so probably from the same bug.
    /// This is equality, except that a misuse matches on any node, and all timeouts match each
    /// other.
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
    /// Returns the entry of a scenario's list `allow`, such as `no-connection`, that keeps this
    /// mistake from failing the run.
    #[must_use]
    pub fn allowed_by(&self) -> Allowed {
        match self {
            Self::NeverConnected => Allowed::NoConnection,
            Self::NotReconnected | Self::NotResubscribed(_) | Self::NotRegistered => {
                Allowed::LostConnection
            }
            Self::IgnoresEvents(_) | Self::StoppedReading => Allowed::UnreadEvents,
        }
    }

    /// Returns the name of the check that this mistake fails, which says what a correct program
    /// does.
    #[must_use]
    pub fn rule(&self) -> &'static str {
        match self {
            Self::NeverConnected => "connects to corosync",
            Self::NotReconnected => "reconnects to corosync",
            Self::NotRegistered => "registers again after Members == 0",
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
            Self::EarlyExit { name } => write!(
                f,
                "{name} ended with 0 before the last step; if that is intended, add `exit_code = 0` to `[expect]`"
            ),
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

/// Formats the end of a program as a sentence without its subject, like `ended with 1`.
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
            Self::NotRegistered => f.write_str(
                "has not registered again although the node has quorum; call NCS_Deregister, and poll NCS_Register",
            ),
            Self::StoppedReading => f.write_str("has stopped reading its events"),
        }?;
        if self.allowed_by() == Allowed::LostConnection {
            f.write_str("; if it only retries slowly, raise `settle`")?;
        } else if *self == Self::StoppedReading {
            f.write_str("; if it is only slow, raise `settle`")?;
        }
        write!(f, "; if that is intended, {}", self.allowed_by().advice())
    }
}
