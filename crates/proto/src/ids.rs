//! The ids of nodes and rings, and the state of a node.
//!
//! A *ring* is a set of nodes that corosync's membership protocol, totem, has joined together. Each
//! membership change forms a new ring.

use std::cmp::Ordering;
use std::fmt;

/// The id of a cluster node, which is `nodelist.node.N.nodeid` in corosync.conf.
///
/// Ids are ordered as *signed* 32-bit numbers, as in votequorum (observed on corosync 3.1.7).
/// Corosync generates ids of 2³¹ and above if `clear_node_high_bit` is off. Such ids therefore come
/// before id 1 in quorum notifications, and count as lower for `auto_tie_breaker`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct NodeId(pub u32);

impl NodeId {
    /// The id 0, which stands for the quorum device in votequorum's requests and notifications.
    pub const QDEVICE: NodeId = NodeId(0);
}

impl Ord for NodeId {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.0 as i32).cmp(&(other.0 as i32))
    }
}

impl PartialOrd for NodeId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl From<u32> for NodeId {
    fn from(id: u32) -> Self {
        NodeId(id)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The id of a ring, which is one membership of the cluster. Corosync forms a ring with a new id
/// whenever nodes join or leave.
///
/// The id is displayed with its sequence number in hexadecimal, as in `1.2c`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct RingId {
    /// The node that represents the ring. This is normally the member with the lowest id.
    pub node: NodeId,
    /// The ring's sequence number, which grows by at least 4 with every membership change.
    pub seq: u64,
}

impl fmt::Display for RingId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:x}", self.node, self.seq)
    }
}

/// The state of a node as votequorum sees it. The numbers are those of the C API.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[repr(u32)]
pub enum NodeState {
    /// No state is known. Votequorum reports this value for the quorum device (node 0).
    #[default]
    Unset = 0,
    /// The node is in the membership, and its votes have been received (votequorum's NODEINFO
    /// message).
    Member = 1,
    /// The node has left the membership, or has crashed.
    Dead = 2,
    /// The node has announced a clean shutdown, but is still in the membership.
    Leaving = 3,
}

impl NodeState {
    /// Returns the number that stands for this state in the C API.
    #[must_use]
    pub const fn code(self) -> u32 {
        self as u32
    }
}

impl From<u32> for NodeState {
    /// Converts a number of the C API to a state. An unknown number becomes [`Self::Unset`].
    fn from(code: u32) -> Self {
        let known = [Self::Member, Self::Dead, Self::Leaving];
        let state = known.into_iter().find(|state| state.code() == code);
        state.unwrap_or_default()
    }
}
