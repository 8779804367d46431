//! Defines what a step's key `expect` can require of the quorum, membership and state of nodes.

use std::fmt;

use quorate_engine::NodeId;

use crate::daemon_state::DaemonState;

/// The state that a step expects some nodes to be in. A field that is `None` is not checked.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Expectation {
    pub line: usize,
    /// The nodes that are checked. An empty list means all nodes that are up.
    pub nodes: Vec<NodeId>,
    pub quorate: Option<bool>,
    /// The total votes of the members, as `corosync-quorumtool` shows them.
    pub votes: Option<u32>,
    /// The `expected_votes` that each checked node must report.
    pub expected: Option<u32>,
    /// The number of votes that each checked node requires to be quorate.
    pub quorum: Option<u32>,
    pub members: Option<Vec<NodeId>>,
    pub state: Option<DaemonState>,
}

/// Formats an expected or actual value for a message, as its `Debug` output in lower case and
/// without the wrapper `NodeId(..)`. A list of nodes becomes `[1, 2]`.
pub fn text(value: &dyn fmt::Debug) -> String {
    format!("{value:?}")
        .replace("NodeId(", "")
        .replace(')', "")
        .to_lowercase()
}

/// Formats the expectation as the name of its check, like `quorate, votes 2`. The text is empty if
/// nothing is expected.
impl fmt::Display for Expectation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if let Some(quorate) = self.quorate {
            parts.push(if quorate { "quorate" } else { "not quorate" }.to_owned());
        }
        for (name, number) in [
            ("votes", self.votes),
            ("expected", self.expected),
            ("quorum", self.quorum),
        ] {
            parts.extend(number.map(|number| format!("{name} {number}")));
        }
        if let Some(members) = &self.members {
            parts.push(format!("members {}", text(members)));
        }
        parts.extend(self.state.map(|state| text(&state)));
        f.write_str(&parts.join(", "))
    }
}
