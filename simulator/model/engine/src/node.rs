//! The record that a node keeps of each known node.

use crate::ids::NodeId;
pub use quorate_proto::NodeState;
use std::ops::BitOr;

/// A record in the node table.
///
/// The record of a dead node is kept with its last votes and flags (observed on corosync 3.1.7).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Node {
    /// The node's id.
    pub id: NodeId,
    /// Its state.
    pub state: NodeState,
    /// Its votes.
    pub votes: u32,
    /// Its expected votes.
    pub expected_votes: u32,
    /// Its flags in its last NODEINFO.
    pub flags: NodeFlags,
    /// Set by its qdevice with `votequorum_set_qdevice_extra_info` (8.1).
    pub extra_info: Vec<u8>,
}

impl Node {
    pub(crate) fn new(id: NodeId) -> Self {
        Node {
            id,
            ..Node::default()
        }
    }

    /// Whether the node is in the membership.
    #[must_use]
    pub fn is_member(&self) -> bool {
        self.state == NodeState::Member
    }

    /// The extra info, empty unless the node's flags say that there is any.
    #[must_use]
    pub fn stored_extra_info(&self) -> &[u8] {
        if self.flags.contains(NodeFlags::QDEVICE_EXTRA_INFO) {
            &self.extra_info
        } else {
            &[]
        }
    }
}

/// The flags of a node in its NODEINFO, with corosync's numbers.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct NodeFlags(pub u32);

impl NodeFlags {
    /// The node is quorate.
    pub const QUORATE: NodeFlags = NodeFlags(1);
    /// The node is stopping cleanly; only sent with `allow_downscale`.
    pub const LEAVING: NodeFlags = NodeFlags(2);
    /// `wait_for_all` keeps the node from becoming quorate.
    pub const WFA_STATUS: NodeFlags = NodeFlags(4);
    /// The node has been alone since it started.
    pub const FIRST: NodeFlags = NodeFlags(8);
    /// A qdevice is registered on the node.
    pub const QDEVICE_REGISTERED: NodeFlags = NodeFlags(16);
    /// The node's qdevice polls in time.
    pub const QDEVICE_ALIVE: NodeFlags = NodeFlags(32);
    /// The node's qdevice votes for it.
    pub const QDEVICE_CAST_VOTE: NodeFlags = NodeFlags(64);
    /// `master_wins` is on for the node's qdevice.
    pub const QDEVICE_MASTER_WINS: NodeFlags = NodeFlags(128);
    /// The node's qdevice has stored extra info (8.1).
    pub const QDEVICE_EXTRA_INFO: NodeFlags = NodeFlags(256);

    /// Whether all bits of `other` are set.
    #[must_use]
    pub const fn contains(self, other: NodeFlags) -> bool {
        self.0 & other.0 == other.0
    }

    /// Sets or clears the bits of `other`.
    pub(crate) fn assign(&mut self, other: NodeFlags, on: bool) {
        if on {
            self.0 |= other.0;
        } else {
            self.0 &= !other.0;
        }
    }
}

impl BitOr for NodeFlags {
    type Output = NodeFlags;

    fn bitor(self, other: NodeFlags) -> NodeFlags {
        NodeFlags(self.0 | other.0)
    }
}
