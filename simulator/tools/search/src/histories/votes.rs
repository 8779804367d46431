//! The changes of votes that a correct service survives.
//!
//! While no node has more votes than configured, and no fewer votes are expected, every quorate set is a quorum of the
//! configuration. So any two have a node in common, also at different times. The whole cluster has to stay quorate as well,
//! whichever of the changes restarts and partitions have undone.

use std::collections::BTreeMap;

use quorate_conf::{ClusterConfig, quorum_config};
use quorate_engine::NodeId;
use quorate_scenario::Operation;

#[derive(Clone, Debug)]
pub(super) struct SafeVotes {
    /// For each node: its configured votes, and the fewest that it has had.
    votes: BTreeMap<NodeId, [u32; 2]>,
    /// The configured expected votes, and the most that there have been.
    expected: [u64; 2],
}

impl SafeVotes {
    pub(super) fn new(config: &ClusterConfig) -> Self {
        let nodes = config.nodes().iter();
        let votes = BTreeMap::from_iter(nodes.map(|node| (node.id, [config.votes(node); 2])));
        let device = quorum_config(config.keys()).device;
        // A device has one vote less than all nodes, unless it says otherwise.
        let of_device = device.map_or(0, |it| it.votes.map_or(votes.len() as u64 - 1, u64::from));
        let sum = of_device + votes.values().map(|own| u64::from(own[0])).sum::<u64>();
        let configured = config.keys().u32("quorum.expected_votes").unwrap_or(0);
        let expected = [sum.max(configured.into()); 2];
        Self { votes, expected }
    }

    /// Takes a further node with one vote.
    pub(super) fn add(&mut self, node: NodeId) {
        self.votes.insert(node, [1; 2]);
        self.expected = self.expected.map(|votes| votes + 1);
    }

    /// The state after an operation; `None` if that is not safe.
    pub(super) fn after(&self, operation: &Operation) -> Option<Self> {
        let mut next = self.clone();
        match operation {
            Operation::SetVotes(set) => {
                let own = next
                    .votes
                    .get_mut(&set.node)
                    .filter(|own| set.votes <= own[0])?;
                own[1] = own[1].min(set.votes);
            }
            Operation::SetExpected(set) if u64::from(set.votes) < self.expected[0] => return None,
            Operation::SetExpected(set) => {
                next.expected[1] = self.expected[1].max(set.votes.into())
            }
            _ => return Some(next),
        }
        let fewest: u64 = next.votes.values().map(|own| u64::from(own[1])).sum();
        (2 * fewest > next.expected[1]).then_some(next)
    }
}
