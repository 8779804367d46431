//! Lists the operations that could have caused what the recorded node has observed: lost nodes,
//! changed votes, and changes of quorum devices.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::NodeId;
use quorate_proto::votequorum::{
    VOTEQUORUM_INFO_QDEVICE_ALIVE as ALIVE, VOTEQUORUM_INFO_QDEVICE_CAST_VOTE as VOTES,
    VOTEQUORUM_INFO_QDEVICE_REGISTERED as REGISTERED,
};
use quorate_scenario::log::View;
use quorate_scenario::{Device, DeviceAction, ExpectedVotes, Operation, Votes};

use super::events::{EventKind, Observation, RecordedEvent};

/// Limits how many guesses a replay makes at why nodes have left the ring.
///
/// Lost nodes that later return together form a group, which was either killed or cut off. Each
/// group doubles the guesses, so groups beyond this number are merged into the last one.
const MAX_GROUPS: usize = 3;

/// One explanation of why some nodes have left the recorded node's ring.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct NodeLoss {
    pub(super) killed: Vec<u32>,
    /// The nodes that kept running, but were cut off from the recorded node. The nodes of each
    /// inner list form one partition.
    pub(super) cut: Vec<Vec<u32>>,
}

/// Returns all guesses at why `nodes` have left the ring. `rest` is the remaining recording, which
/// shows whether and when they return.
///
/// Nodes that never return were killed. The result contains each combination of killing and cutting
/// off the groups that do return.
pub(super) fn node_losses(nodes: &BTreeSet<u32>, rest: &[RecordedEvent]) -> Vec<NodeLoss> {
    let mut returns: BTreeMap<Option<usize>, Vec<u32>> = BTreeMap::new();
    for &node in nodes {
        let back = rest.iter().position(|event| match &event.event {
            EventKind::Up(observation) | EventKind::Observation(observation) => {
                observation.members.contains(&node)
            }
            _ => false,
        });
        returns.entry(back).or_default().push(node);
    }
    let lost = returns.remove(&None).unwrap_or_default();
    let mut groups: Vec<Vec<u32>> = returns.into_values().collect();
    while groups.len() > MAX_GROUPS {
        let more = groups.pop().unwrap_or_default();
        groups[MAX_GROUPS - 1].extend(more);
    }
    // Bit N of `killed_groups` says that group N was killed.
    let loss = |killed_groups: usize| {
        let mut loss = NodeLoss {
            killed: lost.clone(),
            cut: Vec::new(),
        };
        for (number, group) in groups.iter().enumerate() {
            match killed_groups >> number & 1 {
                0 => loss.cut.push(group.clone()),
                _ => loss.killed.extend(group),
            }
        }
        loss
    };
    (0..1 << groups.len()).map(loss).collect()
}

/// Returns a `SetVotes`, requested on the node `here`, for each node whose observed votes differ
/// from those in `before`, the simulated state of votequorum.
pub(super) fn set_votes(here: NodeId, before: &View, observation: &Observation) -> Vec<Operation> {
    let changed = observation.nodes().iter().filter(|node| {
        let old = before.nodes.iter().find(|old| old.id == node.id);
        old.is_some_and(|old| old.votes != node.votes)
    });
    let set = changed.map(|node| {
        Operation::SetVotes(Votes {
            on: Some(here),
            node: NodeId(node.id),
            votes: node.votes,
        })
    });
    set.collect()
}

/// Returns the alternative lists of operations, requested on the node `here`, that can lead from
/// `before` to the observed state of votequorum: none, setting the nodes' votes, setting the
/// expected votes, or both. The simplest comes first.
pub(super) fn votes(here: NodeId, before: &View, observation: &Observation) -> Vec<Vec<Operation>> {
    let Some((_, now)) = &observation.view else {
        return vec![Vec::new()];
    };
    let votes = set_votes(here, before, observation);
    let expected =
        (now.expected != before.expected).then_some(Operation::SetExpected(ExpectedVotes {
            node: here,
            votes: now.expected,
        }));
    let expected: Vec<_> = expected.into_iter().collect();
    let both = [votes.clone(), expected.clone()].concat();
    let mut options = vec![Vec::new()];
    for option in [votes, expected, both] {
        if !options.contains(&option) {
            options.push(option);
        }
    }
    options
}

/// Returns the operations that take the members' quorum devices from their state in `before` to the
/// observed state, by starting, stopping or unregistering them, or changing their votes.
pub(super) fn devices(before: &View, observation: &Observation) -> Vec<Operation> {
    let Some((_, now)) = &observation.view else {
        return Vec::new();
    };
    let mut operations = Vec::new();
    for node in now
        .nodes
        .iter()
        .filter(|node| now.members.contains(&node.id))
    {
        let old = before.nodes.iter().find(|old| old.id == node.id);
        let old = old.map_or(0, |old| old.device);
        let has = |flags: u32, bit: u32| flags & bit != 0;
        let vote = has(node.device, VOTES);
        let action = if has(node.device, ALIVE) && (!has(old, ALIVE) || vote != has(old, VOTES)) {
            DeviceAction::Start { vote }
        } else if has(old, REGISTERED) && !has(node.device, REGISTERED) {
            DeviceAction::Unregister
        } else if has(old, ALIVE) && !has(node.device, ALIVE) {
            DeviceAction::Stop
        } else {
            continue;
        };
        operations.push(Operation::Qdevice(Device {
            node: NodeId(node.id),
            action,
        }));
    }
    operations
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn observation(members: &[u32]) -> RecordedEvent {
        let observation = Observation {
            notifications: Vec::new(),
            members: members.to_vec(),
            ring_seq: None,
            restarted: Vec::new(),
            view: None,
        };
        RecordedEvent {
            line: 1,
            at: Duration::ZERO,
            event: EventKind::Observation(observation),
        }
    }

    #[test]
    fn nodes_returning_together_were_lost_together() {
        let nodes = BTreeSet::from([2, 3, 4]);
        let rest = [observation(&[1]), observation(&[1, 3, 4])];
        let node_losses = node_losses(&nodes, &rest);
        assert_eq!(node_losses.len(), 2);
        assert_eq!(
            node_losses[0],
            NodeLoss {
                killed: vec![2],
                cut: vec![vec![3, 4]]
            }
        );
        assert_eq!(
            node_losses[1],
            NodeLoss {
                killed: vec![2, 3, 4],
                cut: vec![]
            }
        );
    }

    #[test]
    fn node_losses_are_limited() {
        let nodes: BTreeSet<u32> = (2..=32).collect();
        let rest: Vec<RecordedEvent> = (2..=32)
            .map(|n| observation(&(1..=n).collect::<Vec<_>>()))
            .collect();
        let node_losses = node_losses(&nodes, &rest);
        assert_eq!(node_losses.len(), 8);
        assert_eq!(node_losses[0].cut.concat().len(), 31);
    }
}
