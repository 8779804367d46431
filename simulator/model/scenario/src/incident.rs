//! The arguments of operations that concern only some nodes or one direction.

use quorate_conf::ClusterConfig;
use quorate_engine::NodeId;
use serde::{Deserialize, Serialize};

use crate::values::{node, nodes};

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

/// The result of the heuristics of a node's quorum device.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, pass = false }"
)]
pub struct Heuristics {
    /// The node.
    #[serde(with = "node")]
    pub node: NodeId,
    /// Whether they pass from now on.
    pub pass: bool,
}

/// A corosync.conf on the disk of one node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 3, file = \"old.conf\" }"
)]
pub struct OwnConfig {
    /// The node.
    #[serde(with = "node")]
    pub node: NodeId,
    /// The file's name.
    pub file: String,
    /// Its content, once it is validated.
    #[serde(skip)]
    pub loaded: Option<Box<ClusterConfig>>,
}
