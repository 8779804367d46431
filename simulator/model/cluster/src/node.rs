//! How the parts of a cluster name a node, and store something for each.

use std::ops::{Index, IndexMut};

use quorate_engine::NodeId;

/// A node that the cluster has. Ordered as in totem, by unsigned id; [`NodeId`] has votequorum's
/// signed order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Node {
    id: u32,
    index: usize,
}

impl Node {
    pub(crate) fn id(self) -> NodeId {
        NodeId(self.id)
    }
}

/// A value for each node. All tables of a cluster get their nodes in the same order.
#[derive(Clone, Debug)]
pub(crate) struct PerNode<T>(Vec<T>);

impl<T> PerNode<T> {
    pub(crate) fn add(&mut self, id: NodeId, value: T) -> Node {
        let index = self.0.len();
        self.0.push(value);
        Node { id: id.0, index }
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &T> {
        self.0.iter()
    }
}

impl<T> Default for PerNode<T> {
    fn default() -> Self {
        PerNode(Vec::new())
    }
}

impl<T> Index<Node> for PerNode<T> {
    type Output = T;

    fn index(&self, node: Node) -> &T {
        &self.0[node.index]
    }
}

impl<T> IndexMut<Node> for PerNode<T> {
    fn index_mut(&mut self, node: Node) -> &mut T {
        &mut self.0[node.index]
    }
}

pub(crate) fn ids<'a>(nodes: impl IntoIterator<Item = &'a u32>) -> Vec<NodeId> {
    nodes.into_iter().copied().map(NodeId).collect()
}
