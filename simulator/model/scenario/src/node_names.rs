//! Nodes in arguments: ids, names and ranges.

use std::collections::BTreeSet;

use quorate_conf::ClusterConfig;
use quorate_engine::NodeId;

use crate::message::Status;

/// The most nodes of a cluster, and so of a range.
const MAX_NODES: u32 = 2000;

/// A word of the user that does not name nodes.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum NodeNameError {
    #[error("'{0}': expected the id or the name of a node")]
    Node(String),
    #[error("'{0}': expected ids or names of nodes, as in 1,2 or 2-4")]
    List(String),
    #[error("node 0 is not in the cluster")]
    Zero,
}

/// The ids and names of a cluster's nodes.
#[derive(Debug, Default)]
pub struct NodeNames(Vec<(u32, String)>);

impl NodeNames {
    /// Those of a configuration.
    #[must_use]
    pub fn of_config(config: &ClusterConfig) -> Self {
        let nodes = config.nodes().iter();
        Self(nodes.map(|node| (node.id.0, node.name.clone())).collect())
    }

    /// Those of a served cluster.
    #[must_use]
    pub fn of_status(status: Status) -> Self {
        let nodes = status.nodes.into_iter();
        Self(nodes.map(|node| (node.id, node.name)).collect())
    }

    /// The id that a word is or names. Whether the cluster has an id is for the caller to say.
    pub fn node(&self, word: &str) -> Result<u32, NodeNameError> {
        let named = self.0.iter().find(|(_, name)| name == word);
        let id = word.parse().ok().or(named.map(|(id, _)| *id));
        id.ok_or_else(|| NodeNameError::Node(word.to_owned()))
    }

    /// A group of a partition: a [list](Self::list) in which `qnetd` is the server of the quorum device.
    pub fn group(&self, word: &str) -> Result<Vec<crate::NodeId>, NodeNameError> {
        let item = |item| match self.list(item) {
            _ if item == crate::toml_values::QNETD => Ok(vec![0]),
            Ok(ids) if ids.contains(&0) => Err(NodeNameError::Zero),
            Ok(ids) => Ok(ids),
            Err(_) => self.list(word),
        };
        let ids: Vec<Vec<u32>> = word.split(',').map(item).collect::<Result<_, _>>()?;
        Ok(ids.into_iter().flatten().map(crate::NodeId).collect())
    }

    /// The ids of a list such as `1,3-5,alpha`.
    pub fn list(&self, word: &str) -> Result<Vec<u32>, NodeNameError> {
        let item = |item: &str| {
            let ends = item.split_once('-');
            match ends.map(|(first, last)| (first.parse::<u32>(), last.parse::<u32>())) {
                Some((Ok(first), Ok(last))) if first <= last && last - first < MAX_NODES => {
                    Some((first..=last).collect())
                }
                _ => self.node(item).ok().map(|id| vec![id]),
            }
        };
        let items: Option<Vec<Vec<u32>>> = word.split(',').map(item).collect();

        items
            .map(|items| items.concat())
            .ok_or_else(|| NodeNameError::List(word.to_owned()))
    }

    /// The nodes of a [list](Self::list), each once; `all` if the word is "all" and no node has that name.
    pub fn list_or_all(&self, word: &str, all: &[NodeId]) -> Result<Vec<NodeId>, NodeNameError> {
        let mut seen = BTreeSet::new();
        match self.list(word) {
            Err(_) if word == "all" => Ok(all.to_vec()),
            list => Ok(list?
                .into_iter()
                .filter(|id| seen.insert(*id))
                .map(NodeId)
                .collect()),
        }
    }
}
