//! A node's view of its cluster at one moment.

use std::fmt;

use quorate_engine::{Engine, NodeId, NodeInfo};
use serde::{Deserialize, Serialize};

use super::Spaced;

/// What a client of votequorum can query on one node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct View {
    /// The ring's id, as corosync prints it.
    pub ring: String,
    /// The ring's members, ascending.
    pub members: Vec<u32>,
    /// Whether they are quorate.
    pub quorate: bool,
    /// Total votes.
    pub votes: u32,
    /// Expected votes.
    pub expected: u32,
    /// Highest expected votes among the members.
    pub highest_expected: u32,
    /// Votes required for quorum.
    pub quorum: u32,
    /// `votequorum_info.flags` of the node itself, masked with [`OWN_FLAGS`].
    pub flags: u32,
    /// All nodes that votequorum knows, ascending.
    pub nodes: Vec<NodeView>,
}

/// What votequorum knows of one node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NodeView {
    /// The node's id.
    pub id: u32,
    /// 1 member, 2 dead, 3 leaving (`votequorum_info.node_state`).
    pub state: u32,
    /// Its votes.
    pub votes: u32,
    /// Its expected votes.
    pub expected: u32,
    /// `votequorum_info.flags` of its quorum device; 0 without one.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub device: u32,
}

/// The bits of `votequorum_info.flags` that describe the local node, whichever node is queried. The
/// others describe the queried node's quorum device.
pub const OWN_FLAGS: u32 = 63;

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
fn is_zero(flags: &u32) -> bool {
    *flags == 0
}

impl View {
    /// The view of a simulated node.
    #[must_use]
    pub fn of(engine: &Engine) -> Self {
        let own = engine.node_info(NodeId::QDEVICE);
        let own = |field: fn(&NodeInfo) -> u32| own.as_ref().map_or(0, field);
        let known = engine.nodes().filter(|node| node.id != NodeId::QDEVICE);
        let known = known.filter_map(|node| engine.node_info(node.id));
        let mut nodes: Vec<_> = known
            .map(|info| NodeView {
                id: info.node.0,
                state: info.state.code(),
                votes: info.votes,
                expected: info.expected_votes,
                device: info.flags & !OWN_FLAGS,
            })
            .collect();
        nodes.sort_unstable_by_key(|node| node.id);
        let mut members: Vec<_> = engine.members().iter().map(|node| node.0).collect();
        members.sort_unstable();
        Self {
            ring: engine.ring().to_string(),
            members,
            quorate: engine.is_quorate(),
            votes: own(|info| info.total_votes),
            expected: own(|info| info.expected_votes),
            highest_expected: own(|info| info.highest_expected),
            quorum: own(|info| info.quorum),
            flags: own(|info| info.flags & OWN_FLAGS),
            nodes,
        }
    }
}

/// `ring 1.10 of 1 2 3, quorate: 3 of 3 votes, quorum 2`
impl fmt::Display for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = if self.quorate {
            "quorate"
        } else {
            "not quorate"
        };
        let members = Spaced(&self.members);
        write!(
            f,
            "ring {} of {members}, {word}: {} of {} votes, quorum {}",
            self.ring, self.votes, self.expected, self.quorum
        )
    }
}
