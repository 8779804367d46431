//! Defines the conditions that a step can wait for, with the keys `connected` and `check`.

use std::fmt;
use std::time::Duration;

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize};

use crate::event_expectation::comma_separated;

/// How long a step waits for its `connected` or `check` to hold, if the step has no key `within`.
pub(super) const WITHIN: Duration = Duration::from_secs(10);

/// The virtual time after which a step's failed `check` is retried, if anything has happened that
/// could change its result.
pub const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// The virtual time that one attempt of a property may take. A step's `check` gets at least as
/// much, and more if the step's `within` lasts longer.
pub const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);

/// Something that a step waits for. The run fails if the condition does not come to hold in time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Condition {
    pub line: usize,
    pub kind: ConditionKind,
    /// The virtual time after the step within which the condition must come to hold.
    pub within: Duration,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ConditionKind {
    /// The key `connected`: a program is connected to corosync on each of these nodes.
    Connected(Vec<NodeId>),
    /// The key `check`: a shell command exits with 0.
    Command(CheckCommand),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CheckCommand {
    /// The node on which the command runs, or `None` for the node of the main program.
    pub node: Option<NodeId>,
    /// The command line, which is passed to `sh -c`.
    pub command: String,
}

/// Returns whether a shell command consists only of blanks and comments, and so always succeeds.
#[must_use]
pub fn is_empty_command(command: &str) -> bool {
    let mut lines = command.lines().map(str::trim);
    lines.all(|line| line.is_empty() || line.starts_with('#'))
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CommandResult {
    /// The exit status as a shell shows it, which is 128 + N if signal N has killed the command.
    pub status: i32,
    pub output: String,
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.kind {
            ConditionKind::Connected(nodes) => {
                write!(f, "a program connects to node {}", comma_separated(nodes))
            }
            ConditionKind::Command(check) => {
                if let Some(node) = check.node {
                    write!(f, "node {node}: ")?;
                }
                write!(f, "{}", check.command)
            }
        }
    }
}
