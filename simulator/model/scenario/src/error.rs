//! Errors in scenarios.

use std::fmt;

use quorate_engine::NodeId;
use thiserror::Error;

use quorate_conf::ConfigError;
use quorate_conf::SourceSpan;

use crate::daemon_state::DaemonState;

/// An invalid scenario. `Display` is one line, `FILE:LINE:COLUMN: KEY: REASON`;
/// [`render`](Self::render) adds the source line.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ScenarioError {
    /// An error in the scenario itself.
    #[error("{place}: {}", Reason(.key, .kind))]
    Scenario {
        /// Its place.
        place: Box<SourceSpan>,
        /// The key or table, if the reason does not name it.
        key: Option<Box<str>>,
        /// The reason.
        kind: ScenarioErrorKind,
    },
    /// An error in a corosync.conf that the scenario names.
    #[error("{0}")]
    Config(#[from] ConfigError),
    /// The scenario can't be read.
    #[error("{file}: {reason}")]
    Unreadable {
        /// The file.
        file: String,
        /// The cause.
        reason: String,
    },
}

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
    /// The reason without place and key, for a caller who knows them.
    #[must_use]
    pub fn reason(&self) -> String {
        match self {
            ScenarioError::Scenario { kind, .. } => kind.to_string(),
            ScenarioError::Config(_) | ScenarioError::Unreadable { .. } => self.to_string(),
        }
    }

    /// The error with the source line and a marker.
    #[must_use]
    pub fn render(&self) -> String {
        match self {
            ScenarioError::Scenario { place, key, kind } => place.render(&Reason(key, kind)),
            ScenarioError::Config(error) => error.render(),
            ScenarioError::Unreadable { .. } => self.to_string(),
        }
    }
}

/// The reasons for rejecting a scenario.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum ScenarioErrorKind {
    /// A reason that only one place gives.
    #[error("{0}")]
    Other(String),
    /// Neither a number of nodes nor a list of unique ids.
    #[error("expected a number from 1 to 2000, or a list of unique node ids above 0")]
    Nodes,
    /// Not a name of [`Compat`](quorate_engine::Compat).
    #[error(
        "unknown behaviour; expected uint8-quorum, lost-tracking, wrapping-votes, no-extra-info, \
         dead-members or corosync-3.1"
    )]
    Compat,
    /// An invalid corosync key or value; the text names the key.
    #[error("{0}")]
    Key(String),
    /// More than one of `at`, `after`, `pace`, `on_call` and `on_event`.
    #[error("only one of at, after, pace, on_call and on_event is permitted")]
    When,
    /// An invalid time.
    #[error("expected a time such as \"500ms\", \"1.5s\" or \"2m\"")]
    Time,
    /// A step without operation, expectation and condition.
    #[error("does nothing; add an operation, expect, connected or check")]
    Empty,
    /// Neither an id nor a list of ids.
    #[error("expected a node id or a list of node ids")]
    Ids,
    /// Not an id.
    #[error("expected a node id")]
    Id,
    /// Not a list of lists of ids.
    #[error("expected lists of node ids such as [[1], [2, 3]]")]
    Groups,
    /// A node that is not in the node list.
    #[error("node {0} is not in the cluster")]
    UnknownNode(NodeId),
    /// A node that is listed twice.
    #[error("node {0} is listed twice")]
    Twice(NodeId),
    /// An operation that is not possible in the node's state after the previous steps.
    #[error("node {node} is {state} at this point")]
    State {
        /// The node.
        node: NodeId,
        /// Its state.
        state: DaemonState,
    },
    /// `power_on` for a node that no step has powered off.
    #[error(
        "node {0} is up at this point; if a program fences it, add a step `power_off = {0}` before this one"
    )]
    HasPower(NodeId),
    /// `false` for a key that only permits `true`.
    #[error("expected true; remove the key otherwise")]
    OnlyTrue,
    /// An empty expectation.
    #[error("expects nothing; add a condition")]
    NoExpectation,
    /// An unknown service.
    #[error("expected \"votequorum\", \"quorum\", \"cmap\", \"cfg\", \"cpg\" or \"ncssdk\"")]
    Service,
    /// 0 for a number that starts at 1.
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
