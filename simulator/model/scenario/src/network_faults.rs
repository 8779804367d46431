//! The arguments of operations that concern only some nodes or one direction.

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize};

use crate::toml_values::{node, nodes};

/// Packets that are dropped until the network heals.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { from = 3, to = [1, 2] }"
)]
pub struct Cut {
    /// The senders.
    #[serde(with = "nodes")]
    pub from: Vec<NodeId>,
    /// The receivers.
    #[serde(with = "nodes")]
    pub to: Vec<NodeId>,
    /// Whether the other direction is cut too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub both_ways: bool,
}

/// A node that loses a share of its packets until the network heals.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, percent = 10 }"
)]
pub struct PacketLoss {
    /// The node.
    #[serde(with = "node")]
    pub node: NodeId,
    /// From 0 to 100.
    pub percent: u8,
}

/// A link of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table like { node = 2, link = 1 }")]
pub struct Link {
    /// The node.
    #[serde(with = "node")]
    pub node: NodeId,
    /// The link's number.
    pub link: u8,
}
