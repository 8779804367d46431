//! Derives nodes and votequorum's configuration from cmap keys.

use std::collections::BTreeSet;
use std::net::IpAddr;

use quorate_engine::NodeId;

use crate::error::Rejection;
use crate::error_messages::Problem;
use crate::keys::{Keys, Value};
use crate::totem::Totem;

/// An entry of the node list.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct NodeConfig {
    /// The `N` of `nodelist.node.N`.
    pub position: usize,
    /// `nodeid`.
    pub id: NodeId,
    /// `name`, `ring0_addr` or the id, whichever is set first.
    pub name: String,
    /// The address on each link that the node has, by the link's number.
    pub addresses: Vec<Option<IpAddr>>,
}

impl NodeConfig {
    /// The numbers and addresses of the node's links.
    pub fn links(&self) -> impl Iterator<Item = (usize, IpAddr)> {
        let links = self.addresses.iter().enumerate();
        links.filter_map(|(number, address)| Some((number, (*address)?)))
    }
}

/// The node list. Nodes without an id are not part of it.
pub(super) fn nodes(keys: &Keys, totem: &Totem) -> Result<Vec<NodeConfig>, Rejection> {
    let mut nodes = Vec::new();
    let mut known = BTreeSet::new();
    for position in keys.node_positions() {
        let key = |name: &str| format!("nodelist.node.{position}.{name}");
        let Some(id) = keys.u32(&key("nodeid")).filter(|&id| id != 0) else {
            continue;
        };
        if !known.insert(id) {
            // In a list of more than ten nodes, corosync overlooks some of these.
            return Err(Rejection::new(Problem::DuplicateId, [id.to_string()]).at(key("nodeid")));
        }
        let names = ["name", "ring0_addr"].into_iter();
        let name = names.filter_map(|name| keys.get(&key(name))).next();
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

/// Sets the keys of a file with these nodes and votequorum.
pub(super) fn write_nodes(keys: &mut Keys, nodes: impl IntoIterator<Item = u32>) {
    let mut set = |key: String, value| {
        // The names are valid.
        let _ = keys.set(&key, value);
    };
    let text = |text: &str| Value::Str(text.to_owned());
    set("totem.version".to_owned(), Value::U32(2));
    set("totem.cluster_name".to_owned(), text("quorate"));
    set("quorum.provider".to_owned(), text("corosync_votequorum"));
    for (position, id) in nodes.into_iter().enumerate() {
        let node = format!("nodelist.node.{position}");
        let [_, _, c, d] = id.to_be_bytes();
        set(format!("{node}.nodeid"), Value::U32(id));
        set(format!("{node}.name"), Value::Str(format!("node{id}")));
        set(
            format!("{node}.ring0_addr"),
            Value::Str(format!("192.0.{c}.{d}")),
        );
    }
}
