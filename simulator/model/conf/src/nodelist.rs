//! Reads the section `nodelist` from cmap keys, and generates a node list for clusters that have no
//! file.

use std::collections::BTreeSet;
use std::net::IpAddr;

use quorate_engine::NodeId;

use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::keys::{Keys, Value, node_key};
use crate::machine::is_host_name;
use crate::totem::Totem;

/// One node of the section `nodelist`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NodeConfig {
    /// The node's index in the node list, counted from 0: the `N` of the cmap keys
    /// `nodelist.node.N.…`.
    pub position: usize,
    /// The node's `nodeid`, or the id that corosync derives from the node's address.
    pub id: NodeId,
    /// The name by which messages refer to the node: its `name`, else its `ring0_addr`, else its
    /// id.
    pub name: String,
    /// The node's address on each link, indexed by link number, or `None` where the node lacks the
    /// link. The address of an unresolved host name is made up.
    pub addresses: Vec<Option<IpAddr>>,
}

impl NodeConfig {
    /// Returns the host name of the node in a test cluster: its name, unless that is an address or
    /// a number.
    #[must_use]
    pub fn host_name(&self) -> String {
        if is_host_name(&self.name) {
            return self.name.clone();
        }
        format!("node{}", self.id)
    }

    /// Returns the number and the address of each link that the node has.
    pub fn links(&self) -> impl Iterator<Item = (usize, IpAddr)> {
        let links = self.addresses.iter().enumerate();
        links.filter_map(|(number, address)| Some((number, (*address)?)))
    }
}

/// Returns the nodes of the node list in their order, and skips nodes without an id. Fails if two
/// nodes have the same id, or if no node remains.
pub(super) fn nodes(keys: &Keys, totem: &Totem) -> Result<Vec<NodeConfig>, Rejection> {
    let mut nodes = Vec::new();
    let mut known = BTreeSet::new();
    for position in keys.node_positions() {
        let key = |name: &str| node_key(position, name);
        let Some(id) = keys.u32(&key("nodeid")).filter(|&id| id != 0) else {
            continue;
        };
        if !known.insert(id) {
            // corosync's own check overlooks some duplicates in a list of more than ten nodes.
            return Err(Rejection::new(Problem::DuplicateId, [id.to_string()]).at(key("nodeid")));
        }
        let name = keys.get(&key("name")).or(keys.get(&key("ring0_addr")));
        nodes.push(NodeConfig {
            position,
            id: NodeId(id),
            name: name.map_or_else(|| id.to_string(), ToString::to_string),
            addresses: totem.addresses(id),
        });
    }
    if nodes.is_empty() {
        return Err(Rejection::new(Problem::NoLocalNode, []).at("nodelist"));
    }
    Ok(nodes)
}

/// Sets the keys of a minimal configuration that uses votequorum and has nodes with these ids. The
/// node with id 5, for example, gets the name `node5` and the address 192.0.0.5.
pub(super) fn write_nodes(keys: &mut Keys, nodes: impl IntoIterator<Item = u32>) {
    let mut set = |key: &str, value| {
        // The names are valid.
        let _ = keys.set(key, value);
    };
    set("totem.version", Value::U32(2));
    set("totem.cluster_name", Value::from("quorate"));
    set("quorum.provider", Value::from("corosync_votequorum"));
    for (position, id) in nodes.into_iter().enumerate() {
        let [_, _, c, d] = id.to_be_bytes();
        let key = |name: &str| node_key(position, name);
        set(&key("nodeid"), Value::U32(id));
        set(&key("name"), Value::Str(format!("node{id}")));
        set(&key("ring0_addr"), Value::Str(format!("192.0.{c}.{d}")));
    }
}
