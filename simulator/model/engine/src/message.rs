//! The messages that the votequorum services of a ring's members exchange.

use crate::ids::NodeId;
use crate::node::NodeFlags;

/// A message of votequorum. All members of the sender's ring receive it, including the sender, and
/// all receive the ring's messages in the same order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Message {
    /// Announces the sender's votes and flags, or the votes of the quorum device. corosync calls
    /// this message NODEINFO.
    NodeInfo {
        /// The sender's id, or 0 if the message is about the quorum device.
        node: NodeId,
        votes: u32,
        /// The total of votes that the sender expects the whole cluster to have, or 0 for the
        /// quorum device.
        expected_votes: u32,
        flags: NodeFlags,
    },
    Reconfigure(Reconfigure),
    /// Announces that a quorum device with this name is registering on the sender. Each node that
    /// knows the name repeats the message at every membership change.
    QdeviceRegister {
        name: Vec<u8>,
    },
    QdeviceUnregister {
        name: Vec<u8>,
    },
    /// Announces a new name of the quorum device. Only nodes that know the old name apply the
    /// change.
    QdeviceRename {
        old: Vec<u8>,
        new: Vec<u8>,
    },
    /// Announces a node's extra info, the opaque data that its quorum device has attached (since
    /// votequorum 8.1).
    ExtraInfo {
        node: NodeId,
        /// The data, of at most [`EXTRA_INFO_MAX`](crate::EXTRA_INFO_MAX) bytes. It is empty if the
        /// node has no extra info.
        data: Vec<u8>,
    },
}

/// A change that an administrator makes on one node, and that all members apply.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reconfigure {
    /// Sets the expected votes of all members, which may lower quorum.
    ExpectedVotes(u32),
    /// Sets the votes of one node. Node 0 is the quorum device.
    NodeVotes { node: NodeId, votes: u32 },
    /// Makes the members stop waiting for absent nodes under `wait_for_all`. The waiting begins
    /// again at the next loss of quorum.
    CancelWaitForAll {
        /// The node on which `quorum.cancel_wait_for_all` was set.
        node: NodeId,
    },
}
