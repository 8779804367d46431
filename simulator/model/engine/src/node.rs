//! The record that votequorum keeps of each known node, and the flags that nodes announce to each
//! other.

use crate::ids::NodeId;
pub use quorate_proto::NodeState;
use std::ops::BitOr;

/// What votequorum on one node knows about a node of the cluster.
///
/// The record of a dead node is kept, with the node's last votes and flags (observed on corosync
/// 3.1.7).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Node {
    pub id: NodeId,
    pub state: NodeState,
    pub votes: u32,
    /// The total of votes that the node is taken to expect in the whole cluster.
    pub expected_votes: u32,
    /// For another node, these are the flags that the node has last announced.
    pub flags: NodeFlags,
    /// The opaque data that the node's quorum device has set with
    /// `votequorum_set_qdevice_extra_info`.
    pub extra_info: Vec<u8>,
}

impl Node {
    pub(crate) fn new(id: NodeId) -> Self {
        Node {
            id,
            ..Node::default()
        }
    }

    #[must_use]
    pub fn is_member(&self) -> bool {
        self.state == NodeState::Member
    }

    /// Returns `extra_info`, or nothing unless the node has the flag `QDEVICE_EXTRA_INFO`.
    #[must_use]
    pub fn stored_extra_info(&self) -> &[u8] {
        if self.flags.contains(NodeFlags::QDEVICE_EXTRA_INFO) {
            &self.extra_info
        } else {
            &[]
        }
    }
}

/// The status bits that a node announces in [`Message::NodeInfo`](crate::Message::NodeInfo). The
/// bits have the same values as in corosync.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct NodeFlags(pub u32);

impl NodeFlags {
    /// The node considers its partition quorate.
    pub const QUORATE: NodeFlags = NodeFlags(1);
    /// The node is stopping cleanly. A node announces this flag only with `allow_downscale`.
    pub const LEAVING: NodeFlags = NodeFlags(2);
    /// The node is waiting for absent nodes, and `wait_for_all` keeps it from becoming quorate.
    pub const WFA_STATUS: NodeFlags = NodeFlags(4);
    /// The node has not been in a ring with another node since it started.
    pub const FIRST: NodeFlags = NodeFlags(8);
    pub const QDEVICE_REGISTERED: NodeFlags = NodeFlags(16);
    /// The node's quorum device has polled, and its next poll is not overdue.
    pub const QDEVICE_ALIVE: NodeFlags = NodeFlags(32);
    /// The node's quorum device gives its votes to the node's partition.
    pub const QDEVICE_CAST_VOTE: NodeFlags = NodeFlags(64);
    /// The node's quorum device has turned on `master_wins`, with which the device's vote alone
    /// makes a partition quorate.
    pub const QDEVICE_MASTER_WINS: NodeFlags = NodeFlags(128);
    /// The node's quorum device has attached extra info to the node (since votequorum 8.1).
    pub const QDEVICE_EXTRA_INFO: NodeFlags = NodeFlags(256);

    #[must_use]
    pub const fn contains(self, other: NodeFlags) -> bool {
        self.0 & other.0 == other.0
    }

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
