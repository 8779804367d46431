//! Defines the handle by which the parts of a cluster refer to a node, and a table that stores a
//! value for each node.

use std::ops::{Index, IndexMut};

use quorate_engine::NodeId;

/// A handle to a node that exists in the cluster, which can index any [`PerNode`] table.
///
/// Handles are ordered by unsigned id, as totem orders a ring's members. [`NodeId`] has
/// votequorum's signed order instead.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Node {
    id: u32,
    /// The node's position in every [`PerNode`] table.
    index: usize,
}

impl Node {
    pub(crate) fn id(self) -> NodeId {
        NodeId(self.id)
    }
}

/// A table with one value for each node. All tables of a cluster must add their nodes in the same
/// order, so that one [`Node`] handle is valid for all tables.
#[derive(Clone, Debug)]
pub(crate) struct PerNode<T>(Vec<T>);

impl<T> PerNode<T> {
    /// Appends the value of a new node, and returns the node's handle.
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

/// Converts plain node numbers into [`NodeId`]s.
pub(crate) fn ids<'a>(nodes: impl IntoIterator<Item = &'a u32>) -> Vec<NodeId> {
    nodes.into_iter().copied().map(NodeId).collect()
}
