//! Compares the state of nodes with an expectation.

use std::fmt;

use quorate_engine::NodeId;
use quorate_scenario::{DaemonState, Nodes};
use quorate_scenario::{Expectation, expected_text};

/// Returns the nodes that an expectation names, or all nodes that are up if it names none.
pub(super) fn nodes_in(expectation: &Expectation, cluster: &dyn Nodes) -> Vec<NodeId> {
    if expectation.nodes.is_empty() {
        let is_up = |node: &NodeId| cluster.daemon_state(*node) == Some(DaemonState::Up);
        cluster.ids().into_iter().filter(is_up).collect()
    } else {
        expectation.nodes.clone()
    }
}

/// Describes each value in which a node differs from an expectation. The list is empty if the
/// expectation holds.
pub(super) fn differences(
    expectation: &Expectation,
    cluster: &dyn Nodes,
    node: NodeId,
) -> Vec<String> {
    let state = cluster.daemon_state(node).unwrap_or(DaemonState::Down);
    let mut differences = Vec::from_iter(differ("state", expectation.state, state));
    // A node that is down has no votequorum, which matters only if more than its state is expected.
    // That is so if the expectation is not empty without its line, its nodes and its state.
    let expects_more = Expectation {
        line: 0,
        nodes: Vec::new(),
        state: None,
        ..expectation.clone()
    } != Expectation::default();
    let Some(info) = cluster.votequorum(node) else {
        if expects_more {
            differences.push("the node is down".to_owned());
        }
        return differences;
    };
    let sorted = |mut nodes: Vec<NodeId>| {
        nodes.sort_by_key(|node| node.0);
        nodes
    };
    let members = sorted(info.members.into_iter().map(NodeId).collect());
    let values = [
        differ("quorate", expectation.quorate, info.quorate),
        differ("votes", expectation.votes, info.total_votes),
        differ("expected", expectation.expected, info.expected_votes),
        differ("quorum", expectation.quorum, info.quorum),
        differ("members", expectation.members.clone().map(sorted), members),
    ];
    differences.extend(values.into_iter().flatten());
    differences
}

/// Describes how the value `name` differs from its expectation. Returns `None` if the value is as
/// expected, or if nothing is expected of it.
fn differ<T: PartialEq + fmt::Debug>(name: &str, expected: Option<T>, found: T) -> Option<String> {
    let expected = expected.filter(|expected| *expected != found)?;
    Some(format!(
        "{name}: expected {}, found {}",
        expected_text(&expected),
        expected_text(&found)
    ))
}
