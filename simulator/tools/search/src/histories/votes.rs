//! Decides which changes of quorum votes are safe, meaning that a correct service survives them.
//!
//! While no node has more votes than configured, and the expected votes are no lower than
//! configured, every quorate set of nodes is also a quorum of the original configuration. Any two
//! quorate sets therefore share a node, even at different times. The complete cluster must also
//! stay quorate, even if restarts and partitions undo some of the changes.

use std::collections::BTreeMap;

use quorate_conf::{ClusterConfig, quorum_config};
use quorate_engine::NodeId;
use quorate_scenario::Operation;

/// Tracks the votes of a cluster, in order to reject changes that could allow two disjoint quorums
/// or leave the complete cluster without quorum.
#[derive(Clone, Debug)]
pub(super) struct SafeVotes {
    votes: BTreeMap<NodeId, NodeVotes>,
    /// The expected votes that corosync.conf gives the cluster.
    configured_expected: u64,
    /// The highest expected votes that any step has set so far.
    highest_expected: u64,
}

/// A node's votes in corosync.conf, and the fewest that it has had during the steps so far.
#[derive(Clone, Copy, Debug)]
struct NodeVotes {
    configured: u32,
    lowest: u32,
}

impl NodeVotes {
    fn new(configured: u32) -> Self {
        Self {
            configured,
            lowest: configured,
        }
    }
}

impl SafeVotes {
    pub(super) fn new(config: &ClusterConfig) -> Self {
        let nodes = config.nodes().iter();
        let votes =
            BTreeMap::from_iter(nodes.map(|node| (node.id, NodeVotes::new(config.votes(node)))));
        let device = quorum_config(config.keys()).device;
        // By default, a quorum device has as many votes as there are nodes, minus one.
        let of_device = device.map_or(0, |it| it.votes.map_or(votes.len() as u64 - 1, u64::from));
        let sum = of_device
            + votes
                .values()
                .map(|own| u64::from(own.configured))
                .sum::<u64>();
        let configured = config.keys().u32("quorum.expected_votes").unwrap_or(0);
        let expected = sum.max(configured.into());
        Self {
            votes,
            configured_expected: expected,
            highest_expected: expected,
        }
    }

    /// Records that a node with one vote was added to the cluster.
    pub(super) fn add(&mut self, node: NodeId) {
        self.votes.insert(node, NodeVotes::new(1));
        self.configured_expected += 1;
        self.highest_expected += 1;
    }

    /// Returns the votes as they would be after `operation`, or `None` if the operation is unsafe.
    pub(super) fn after(&self, operation: &Operation) -> Option<Self> {
        let mut next = self.clone();
        match operation {
            Operation::SetVotes(set) => {
                let own = next
                    .votes
                    .get_mut(&set.node)
                    .filter(|own| set.votes <= own.configured)?;
                own.lowest = own.lowest.min(set.votes);
            }
            Operation::SetExpected(set) if u64::from(set.votes) < self.configured_expected => {
                return None;
            }
            Operation::SetExpected(set) => {
                next.highest_expected = self.highest_expected.max(set.votes.into())
            }
            _ => return Some(next),
        }
        // Assume the worst mix of changes: each node has its fewest votes while the highest
        // expected votes apply.
        let fewest: u64 = next.votes.values().map(|own| u64::from(own.lowest)).sum();
        (2 * fewest > next.highest_expected).then_some(next)
    }
}
