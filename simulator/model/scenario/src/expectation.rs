//! The expected state of nodes.

use std::fmt;

use quorate_engine::NodeId;

use crate::daemon_state::DaemonState;

/// The expected state of some nodes; `None` fields are not checked.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Expectation {
    /// The line in the scenario.
    pub line: usize,
    /// The nodes; empty for all nodes that are up.
    pub nodes: Vec<NodeId>,
    /// Whether the node is quorate.
    pub quorate: Option<bool>,
    /// The total votes, as shown by `corosync-quorumtool`.
    pub votes: Option<u32>,
    /// Its expected votes.
    pub expected: Option<u32>,
    /// Its quorum.
    pub quorum: Option<u32>,
    /// The members of the node's ring.
    pub members: Option<Vec<NodeId>>,
    /// The state of the node's corosync.
    pub state: Option<DaemonState>,
}

/// `Debug` output without type names.
pub fn text(value: &dyn fmt::Debug) -> String {
    format!("{value:?}")
        .replace("NodeId(", "")
        .replace(')', "")
        .to_lowercase()
}

/// The expectation as the name of a check.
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
        parts.extend(
            self.members
                .as_ref()
                .map(|members| format!("members {}", text(members))),
        );
        parts.extend(self.state.map(|state| text(&state)));
        f.write_str(&parts.join(", "))
    }
}
