//! The arguments of the operations `cut`, `packet_loss`, `link_down` and `link_up`, which break or
//! restore a part of the network.

use quorate_engine::NodeId;
use serde::{Deserialize, Serialize};

use crate::toml_values::{node, nodes};

/// The argument of `cut`, which drops all packets from some nodes to others until the next `heal`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { from = 3, to = [1, 2] }"
)]
pub struct Cut {
    #[serde(with = "nodes")]
    pub from: Vec<NodeId>,
    #[serde(with = "nodes")]
    pub to: Vec<NodeId>,
    /// Whether the packets from `to` to `from` are dropped too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub both_ways: bool,
}

/// The argument of `packet_loss`, which drops a share of a node's packets until the next `heal`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    expecting = "a table like { node = 1, percent = 10 }"
)]
pub struct PacketLoss {
    #[serde(with = "node")]
    pub node: NodeId,
    /// The percentage of the node's packets that are dropped, from 0 to 100.
    pub percent: u8,
}

/// The argument of `link_down` and `link_up`: one of a node's redundant network links.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table like { node = 2, link = 1 }")]
pub struct Link {
    #[serde(with = "node")]
    pub node: NodeId,
    /// The link's number, which is the N of `ringN_addr` in corosync.conf.
    pub link: u8,
}
