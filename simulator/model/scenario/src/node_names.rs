//! Parses the ways in which a command line can name nodes: ids, names, ranges and lists of them.

use std::collections::BTreeSet;

use quorate_conf::ClusterConfig;
use quorate_engine::NodeId;

use crate::message::Status;

/// The maximum number of nodes in a cluster, and therefore in a range of ids.
pub(crate) const MAX_NODES: u32 = 2000;

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum NodeNameError {
    #[error("'{0}': expected the id or the name of a node")]
    Node(String),
    #[error("'{0}': expected ids or names of nodes, as in 1,2 or 2-4")]
    List(String),
    #[error("node 0 is not in the cluster")]
    Zero,
}

/// The ids and names of a cluster's nodes, for resolving the nodes that a command line names.
#[derive(Debug, Default)]
pub struct NodeNames(Vec<(u32, String)>);

impl NodeNames {
    #[must_use]
    pub fn of_config(config: &ClusterConfig) -> Self {
        let nodes = config.nodes().iter();
        Self(nodes.map(|node| (node.id.0, node.name.clone())).collect())
    }

    #[must_use]
    pub fn of_status(status: Status) -> Self {
        let nodes = status.nodes.into_iter();
        Self(nodes.map(|node| (node.id, node.name)).collect())
    }

    /// Parses a node id, or looks up the id of a node's name. A number is accepted even if the
    /// cluster has no such node, so the caller has to check that.
    pub fn node(&self, word: &str) -> Result<u32, NodeNameError> {
        let named = self.0.iter().find(|(_, name)| name == word);
        let id = word.parse().ok().or(named.map(|(id, _)| *id));
        id.ok_or_else(|| NodeNameError::Node(word.to_owned()))
    }

    /// Parses one side of a partition, such as `1,2,qnetd`. That is a [list](Self::list) of nodes
    /// in which the word `qnetd` stands for the server of the quorum device, and becomes
    /// [`NodeId::QDEVICE`].
    pub fn group(&self, word: &str) -> Result<Vec<NodeId>, NodeNameError> {
        let mut nodes = Vec::new();
        for item in word.split(',') {
            if item == crate::toml_values::QNETD {
                nodes.push(NodeId::QDEVICE);
                continue;
            }
            let ids = self.parse_item(item, word)?;
            // The id 0 would be mistaken for the server.
            if ids.contains(&0) {
                return Err(NodeNameError::Zero);
            }
            nodes.extend(ids.into_iter().map(NodeId));
        }
        Ok(nodes)
    }

    /// Parses a comma-separated list of ids, ranges and names, such as `1,3-5,alpha`.
    pub fn list(&self, word: &str) -> Result<Vec<u32>, NodeNameError> {
        let mut ids = Vec::new();
        for item in word.split(',') {
            ids.extend(self.parse_item(item, word)?);
        }
        Ok(ids)
    }

    /// Parses one id, range or name in a comma-separated list. The error quotes the whole `list`.
    fn parse_item(&self, item: &str, list: &str) -> Result<Vec<u32>, NodeNameError> {
        let ids = parse_range(item).or_else(|| self.node(item).ok().map(|id| vec![id]));
        ids.ok_or_else(|| NodeNameError::List(list.to_owned()))
    }

    /// Parses a [list](Self::list) of nodes and removes duplicates. Returns the nodes in `all` if
    /// the word is "all" and no node has that name.
    pub fn list_or_all(&self, word: &str, all: &[NodeId]) -> Result<Vec<NodeId>, NodeNameError> {
        let mut ids = match self.list(word) {
            Err(_) if word == "all" => return Ok(all.to_vec()),
            list => list?,
        };
        let mut seen = BTreeSet::new();
        ids.retain(|id| seen.insert(*id));
        Ok(ids.into_iter().map(NodeId).collect())
    }
}

/// Expands a range such as `3-5` to its ids. Returns `None` for any other text, and for a range
/// that is descending or has more ids than a cluster can.
fn parse_range(text: &str) -> Option<Vec<u32>> {
    let (first, last) = text.split_once('-')?;
    let first: u32 = first.parse().ok()?;
    let last: u32 = last.parse().ok()?;
    let is_valid = first <= last && last - first < MAX_NODES;
    is_valid.then(|| (first..=last).collect())
}
