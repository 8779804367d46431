//! Parses the ways in which a command line can name nodes: ids, names, ranges and lists of them.

use std::collections::BTreeSet;

use quorate_conf::ClusterConfig;
use quorate_engine::NodeId;

use crate::message::Status;

/// The maximum number of nodes in a cluster, and therefore in a range of ids.
pub(crate) const MAX_NODES: u32 = 2000;

/// The error for a command-line argument that cannot be read as a node or a list of nodes.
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
    /// Takes the ids and names from the node list of a corosync.conf.
    #[must_use]
    pub fn of_config(config: &ClusterConfig) -> Self {
        let nodes = config.nodes().iter();
        Self(nodes.map(|node| (node.id.0, node.name.clone())).collect())
    }

    /// Takes the ids and names from the status that a served cluster has reported.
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

    /// Parses the argument that names one side of a network partition, such as `1,2,qnetd`. That is
    /// a [list](Self::list) of nodes in which the word `qnetd` stands for the server of the quorum
    /// device, and becomes [`NodeId::QDEVICE`].
    pub fn group(&self, word: &str) -> Result<Vec<NodeId>, NodeNameError> {
        let item = |item| match self.list(item) {
            _ if item == crate::toml_values::QNETD => Ok(vec![NodeId::QDEVICE.0]),
            Ok(ids) if ids.contains(&0) => Err(NodeNameError::Zero),
            Ok(ids) => Ok(ids),
            // Parsing the whole word fails too, and gives an error that quotes all of it.
            Err(_) => self.list(word),
        };
        let ids: Vec<Vec<u32>> = word.split(',').map(item).collect::<Result<_, _>>()?;
        Ok(ids.into_iter().flatten().map(NodeId).collect())
    }

    /// Parses a comma-separated list of ids, ranges and names, such as `1,3-5,alpha`.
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

    /// Parses a [list](Self::list) of nodes and removes duplicates. Returns the nodes in `all` if
    /// the word is "all" and no node has that name.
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
