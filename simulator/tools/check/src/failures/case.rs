//! The failures that can be simulated, and the outcome of a combination of them.

use quorate_engine::NodeId;
use quorate_scenario::Operation;
use serde::Serialize;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum SimulatedFailure {
    /// The node with this id loses power.
    Node(u32),
    /// The link with this number fails on all nodes.
    Link(u8),
    /// No node reaches the quorum device's server.
    Device,
    /// The network splits into two sides: the nodes with these ids, and all other nodes.
    Split(Vec<u32>),
    /// These nodes, one side of a split, do not reach the quorum device's server, which is located
    /// on the other side.
    CutFromServer(Vec<u32>),
    /// The quorum device's heuristics fail on these nodes, which are one side of a split.
    Heuristics(Vec<u32>),
}

/// A combination of simulated failures, and the state in which it leaves the cluster.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Case {
    /// The failures, in the order in which they happen.
    pub failures: Vec<SimulatedFailure>,
    /// Whether there are several failures that all happen before the cluster has detected the
    /// first.
    pub at_once: bool,
    /// The ids of the quorate nodes, with one list for each part of the network that has any.
    pub quorate: Vec<Vec<u32>>,
    /// The ids of the nodes that run without quorum, with one list for each part of the network
    /// that has any.
    pub inquorate: Vec<Vec<u32>>,
    /// The longest time in which corosync delivers no message, calculated from the timeouts. `None`
    /// if the time is unknown.
    pub stall_ms: Option<u64>,
    /// For each element of `failures`, the operations of a scenario that cause the failure.
    #[serde(skip)]
    pub operations: Vec<Vec<Operation>>,
}

impl SimulatedFailure {
    /// Returns the node that loses power, if the failure is the loss of a node.
    pub(crate) fn node(&self) -> Option<NodeId> {
        match self {
            Self::Node(node) => Some(NodeId(*node)),
            _ => None,
        }
    }

    #[must_use]
    pub fn is_node(&self) -> bool {
        matches!(self, Self::Node(_))
    }

    #[must_use]
    pub fn is_link(&self) -> bool {
        matches!(self, Self::Link(_))
    }
}
