//! Defines the errors for which a scenario is rejected, and how they are shown to the user.

use std::fmt;

use quorate_engine::NodeId;
use thiserror::Error;

use quorate_conf::ConfigError;
use quorate_conf::SourceSpan;

use crate::daemon_state::DaemonState;

/// The error for a scenario that is invalid or unreadable. `Display` writes one line,
/// `FILE:LINE:COLUMN: KEY: REASON`, and [`render`](Self::render) adds the offending source line.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ScenarioError {
    /// An error in the scenario itself.
    #[error("{place}: {}", Reason(.key, .kind))]
    Scenario {
        /// The file, line and column of the error.
        place: Box<SourceSpan>,
        /// The key or table that is wrong. It is `None` if the reason already names the key.
        key: Option<Box<str>>,
        /// What is wrong with the key or its value.
        kind: ScenarioErrorKind,
    },
    /// An error in a corosync.conf that the scenario names.
    #[error("{0}")]
    Config(#[from] ConfigError),
    /// The scenario's file can't be read.
    #[error("{file}: {reason}")]
    Unreadable {
        /// The path of the scenario's file.
        file: String,
        /// Why the file can't be read.
        reason: String,
    },
}

/// Formats `KEY: REASON`, or only `REASON` if there is no key.
struct Reason<'a>(&'a Option<Box<str>>, &'a ScenarioErrorKind);

impl fmt::Display for Reason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(key) = self.0 {
            write!(f, "{key}: ")?;
        }
        self.1.fmt(f)
    }
}

impl ScenarioError {
    /// Returns only what is wrong with the scenario, without the message's prefix
    /// `FILE:LINE:COLUMN: KEY:`. An error in corosync.conf or an unreadable file keeps its whole
    /// message.
    #[must_use]
    pub fn reason(&self) -> String {
        match self {
            ScenarioError::Scenario { kind, .. } => kind.to_string(),
            ScenarioError::Config(_) | ScenarioError::Unreadable { .. } => self.to_string(),
        }
    }

    /// Returns the message together with the offending source line and a marker below the error.
    #[must_use]
    pub fn render(&self) -> String {
        match self {
            ScenarioError::Scenario { place, key, kind } => place.render(&Reason(key, kind)),
            ScenarioError::Config(error) => error.render(),
            ScenarioError::Unreadable { .. } => self.to_string(),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ScenarioErrorKind {
    /// A mistake that only one place in the code reports, and that therefore needs no variant of
    /// its own.
    #[error("{0}")]
    Other(String),
    #[error("expected a number from 1 to 2000, or a list of unique node ids above 0")]
    Nodes,
    /// A word in the list `compat`, which selects the behaviours of corosync to simulate, is
    /// unknown.
    #[error("unknown behaviour; expected corosync-3.2, dead-members or corosync-3.1")]
    Compat,
    /// A message that names the key itself, such as "foo: unknown key", and so is not prefixed with
    /// `KEY: `.
    #[error("{0}")]
    Key(String),
    /// A step has more than one of `at`, `after`, `pace`, `on_call` and `on_event`.
    #[error("only one of at, after, pace, on_call and on_event is permitted")]
    When,
    #[error("expected a time such as \"500ms\", \"1.5s\" or \"2m\"")]
    Time,
    /// A step does nothing.
    #[error("does nothing; add an operation, expect, connected or check")]
    Empty,
    #[error("expected a node id or a list of node ids")]
    Ids,
    #[error("expected a node id")]
    Id,
    /// The value of `partition` is not a list of lists of node ids.
    #[error("expected lists of node ids such as [[1], [2, 3]]")]
    Groups,
    #[error("node {0} is not in the cluster")]
    UnknownNode(NodeId),
    #[error("node {0} is listed twice")]
    Twice(NodeId),
    /// An operation is impossible in the state in which the previous steps have left a node, as
    /// when a step starts a running node.
    #[error("node {node} is {state} at this point")]
    State { node: NodeId, state: DaemonState },
    /// A step has `power_on` for a node that no earlier step has powered off.
    #[error(
        "node {0} is up at this point; if a program fences it, add a step `power_off = {0}` before this one"
    )]
    HasPower(NodeId),
    /// A key that only permits `true`, such as `heal`, is `false`.
    #[error("expected true; remove the key otherwise")]
    OnlyTrue,
    /// A table in `expect` has no key to check, or its list `received` or `callbacks` is empty.
    #[error("expects nothing; add a condition")]
    NoExpectation,
    #[error("expected \"votequorum\", \"quorum\", \"cmap\", \"cfg\", \"cpg\" or \"ncssdk\"")]
    Service,
    /// A number that is counted from 1, such as `nth`, is 0.
    #[error("expected a number above 0")]
    Zero,
}

impl From<String> for ScenarioErrorKind {
    fn from(reason: String) -> Self {
        Self::Other(reason)
    }
}

impl From<&str> for ScenarioErrorKind {
    fn from(reason: &str) -> Self {
        Self::Other(reason.to_owned())
    }
}
