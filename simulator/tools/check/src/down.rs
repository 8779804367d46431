//! Interprets `--down`, which names the nodes, links and quorum device that have already failed.
//!
//! The names refer to the running cluster. With `--from`, the edit may end some of these failures,
//! so this module also decides which failures remain with the new file.

use quorate_conf::{ClusterConfig, escape};
use quorate_engine::NodeId;

use crate::failures::SimulatedFailure;

#[derive(Debug, thiserror::Error)]
pub enum DownError {
    /// An argument names no part of the cluster. The message lists the valid names.
    #[error("{0}")]
    Unknown(String),
    #[error("no node is left; at least one node must run")]
    NoNodeLeft,
    #[error("the cluster does not use votequorum, so its failures are not simulated")]
    NoVotequorum,
    #[error(transparent)]
    Simulation(#[from] quorate_cluster::OperationError),
}

/// Turns the arguments of `--down` into a sorted list of failures without duplicates. Fails if an
/// argument names no part of the cluster, if no node would be left, or if the cluster does not use
/// votequorum.
pub(crate) fn parse(
    config: &ClusterConfig,
    words: &[String],
) -> Result<Vec<SimulatedFailure>, DownError> {
    let mut failures = Vec::new();
    for word in words {
        let failure = resolve(config, word.trim()).filter(|failure| exists(config, failure));
        failures
            .push(failure.ok_or_else(|| DownError::Unknown(unknown_name_message(config, word)))?);
    }
    failures.sort();
    failures.dedup();
    let nodes = failures.iter().filter(|failure| failure.is_node());
    if nodes.count() == config.nodes().len() {
        return Err(DownError::NoNodeLeft);
    }
    if !failures.is_empty() && !config.has_votequorum() {
        return Err(DownError::NoVotequorum);
    }
    Ok(failures)
}

/// Interprets one argument of `--down` as a node's name, a word for the quorum device, a link such
/// as `link1`, or a node id, in this order of precedence.
fn resolve(config: &ClusterConfig, word: &str) -> Option<SimulatedFailure> {
    let mut nodes = config.nodes().iter();
    if let Some(node) = nodes.find(|node| node.name.eq_ignore_ascii_case(word)) {
        return Some(SimulatedFailure::Node(node.id.0));
    }
    if ["device", "qdevice", "qnetd"].contains(&word) {
        return Some(SimulatedFailure::Device);
    }
    match word.strip_prefix("link") {
        Some(number) => number.trim_start().parse().ok().map(SimulatedFailure::Link),
        None => word.parse().ok().map(SimulatedFailure::Node),
    }
}

/// Returns whether the cluster has the node, link or quorum device that a failure concerns.
fn exists(config: &ClusterConfig, failure: &SimulatedFailure) -> bool {
    match failure {
        SimulatedFailure::Node(node) => config.node(NodeId(*node)).is_some(),
        SimulatedFailure::Link(link) => config.links().contains(&usize::from(*link)),
        _ => config.has_device(),
    }
}

fn unknown_name_message(config: &ClusterConfig, word: &str) -> String {
    let nodes = config.nodes().iter().map(|node| node.name.clone());
    let links = config.links().into_iter().map(|link| format!("link{link}"));
    let device = config.has_device().then(|| "device".to_owned());
    let known = Vec::from_iter(nodes.chain(links).chain(device)).join(", ");
    escape(&format!(
        "the cluster has no '{word}'; expected a node id or one of {known}"
    ))
    .to_string()
}

/// Returns the failures of `down` that remain after an edit from `old` to `new`. An edit ends a
/// failure if it removes the failed part, names another server for the quorum device, or follows
/// [machines that have moved](moved_links) to new addresses.
pub(crate) fn after_edit(
    down: &[SimulatedFailure],
    old: &ClusterConfig,
    new: &ClusterConfig,
) -> Vec<SimulatedFailure> {
    let is_replaced = |failure: &SimulatedFailure| match failure {
        SimulatedFailure::Device => !has_same_server(old, new),
        SimulatedFailure::Link(link) => moved_links(down, old, new).contains(link),
        _ => false,
    };
    let remains = |failure: &&SimulatedFailure| exists(new, failure) && !is_replaced(failure);
    down.iter().filter(remains).cloned().collect()
}

/// Returns whether `down` includes every link of the cluster.
pub(crate) fn has_no_network(down: &[SimulatedFailure], config: &ClusterConfig) -> bool {
    let mut links = config.links().into_iter();
    !down.is_empty() && links.all(|link| down.contains(&SimulatedFailure::Link(link as u8)))
}

/// Returns the links that an edit repairs by changing their addresses. This applies only if all
/// links are down. The machines are then assumed to have moved to the new addresses already.
pub(crate) fn moved_links(
    down: &[SimulatedFailure],
    old: &ClusterConfig,
    new: &ClusterConfig,
) -> Vec<u8> {
    if !has_no_network(down, old) {
        return Vec::new();
    }
    let has_moved = |link: &usize| {
        let mut nodes = old.nodes().iter();
        nodes.any(|node| {
            new.node(node.id)
                .is_some_and(|same| old.address(node, *link) != new.address(same, *link))
        })
    };
    let links = (&old.links() & &new.links()).into_iter();
    links.filter(has_moved).map(|link| link as u8).collect()
}

/// Returns whether two configurations name the same host and port for the quorum device's server.
pub(crate) fn has_same_server(one: &ClusterConfig, other: &ClusterConfig) -> bool {
    let keys = ["quorum.device.net.host", "quorum.device.net.port"];
    keys.iter()
        .all(|key| one.keys().get(key) == other.keys().get(key))
}

/// Lists the failed parts of a cluster for a message, such as `pve3, link 1`.
pub(crate) fn describe(config: &ClusterConfig, down: &[SimulatedFailure]) -> String {
    let words = down.iter().filter_map(|failure| match failure {
        SimulatedFailure::Node(node) => Some(escape(&config.node(NodeId(*node))?.name).to_string()),
        SimulatedFailure::Link(link) => Some(format!("link {link}")),
        _ => Some("the quorum device".to_owned()),
    });
    Vec::from_iter(words).join(", ")
}
