//! The messages that votequorum multicasts.

use crate::ids::NodeId;
use crate::node::NodeFlags;

/// A message to all members of the sender's ring, including the sender, in total order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Message {
    /// The sender's votes and flags, or for node 0 the quorum device's votes.
    NodeInfo {
        /// The sender, or 0.
        node: NodeId,
        /// Its votes.
        votes: u32,
        /// Its expected votes.
        expected_votes: u32,
        /// Its flags.
        flags: NodeFlags,
    },
    /// A change by an administrator that every node applies.
    Reconfigure(Reconfigure),
    /// A quorum device registers; repeated with every membership change.
    QdeviceRegister {
        /// The device's name.
        name: Vec<u8>,
    },
    /// A quorum device unregistered on the sender.
    QdeviceUnregister {
        /// The device's name.
        name: Vec<u8>,
    },
    /// The quorum device changed its name.
    QdeviceRename {
        /// The old name.
        old: Vec<u8>,
        /// The new name.
        new: Vec<u8>,
    },
    /// The extra info of a node's qdevice (8.1).
    ExtraInfo {
        /// The node.
        node: NodeId,
        /// At most [`EXTRA_INFO_MAX`](crate::EXTRA_INFO_MAX) bytes; empty if none is set.
        data: Vec<u8>,
    },
}

/// A cluster-wide change by an administrator.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reconfigure {
    /// Sets the expected votes of all nodes.
    ExpectedVotes(u32),
    /// Sets the votes of a node; node 0 is the quorum device.
    NodeVotes {
        /// The node.
        node: NodeId,
        /// Its new votes.
        votes: u32,
    },
    /// Ends `wait_for_all` until quorum is lost again.
    CancelWaitForAll {
        /// The node on which `quorum.cancel_wait_for_all` was set.
        node: NodeId,
    },
}
