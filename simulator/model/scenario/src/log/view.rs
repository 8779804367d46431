//! Defines the snapshot of a node's quorum state that the event log can contain.
//!
//! The same snapshot can be taken on a real node and on a simulated one, so that a recording can be
//! compared with the simulation.

use std::fmt;

use quorate_engine::{Engine, NodeId, NodeInfo};
use serde::{Deserialize, Serialize};

use super::Spaced;

/// Everything that a client of votequorum can query on one node at one moment.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct View {
    /// The id of the node's ring as corosync prints it, such as `1.10`.
    pub ring: String,
    /// The ids of the ring's members, in ascending order.
    pub members: Vec<u32>,
    /// Whether the node considers its partition quorate.
    pub quorate: bool,
    /// The sum of the votes that are present in the node's partition.
    pub votes: u32,
    /// The number of votes that the node expects the whole cluster to have.
    pub expected: u32,
    /// The highest expected votes of any member.
    pub highest_expected: u32,
    /// The number of votes that a partition requires to be quorate.
    pub quorum: u32,
    /// The bits of `votequorum_info.flags` that describe the node itself, and not its quorum
    /// device; see [`OWN_FLAGS`].
    pub flags: u32,
    /// All nodes that votequorum knows, in ascending order of ids.
    pub nodes: Vec<NodeView>,
}

/// What one node's votequorum knows about a node of the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct NodeView {
    pub id: u32,
    /// The node's `votequorum_info.node_state`: 1 for a member, 2 if it is dead, 3 if it is
    /// leaving.
    pub state: u32,
    pub votes: u32,
    /// The number of votes that the node expects the whole cluster to have.
    pub expected: u32,
    /// The bits of `votequorum_info.flags` that describe the node's quorum device, or 0 if the node
    /// has no device.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub device: u32,
}

/// The mask for the bits of `votequorum_info.flags` that always describe the answering node, such
/// as `VOTEQUORUM_INFO_QUORATE`. The bits outside the mask describe the quorum device of the node
/// that `votequorum_getinfo` was asked about.
pub const OWN_FLAGS: u32 = 63;

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
fn is_zero(flags: &u32) -> bool {
    *flags == 0
}

impl View {
    #[must_use]
    pub fn of(engine: &Engine) -> Self {
        // As in `votequorum_getinfo`, the id 0 stands for the local node here.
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

/// Formats a view like `ring 1.10 of 1 2 3, quorate: 3 of 3 votes, quorum 2`.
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
