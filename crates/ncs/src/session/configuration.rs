//! Reads the nodes and votes of corosync.conf from cmap.
//!
//! The node list has every configured node, whether it is up or not. Its addresses decide which
//! node is elected master: the highest IP address wins. Its votes serve to recognize a majority
//! under the rules of version 0.1.0 of this library.

use std::net::IpAddr;

use quorate_client::{Cmap, Error, Value};

/// The number of links that corosync supports.
const LINKS: usize = 8;

pub(super) struct ConfiguredNode {
    pub(super) node: u32,
    /// The address of the node's first link, or `None` if the file has a host name for it.
    pub(super) address: Option<IpAddr>,
    pub(super) votes: u32,
}

/// Returns the value of a cmap key, or `None` if the key is missing or has another type than `u32`.
pub(super) fn get_u32(cmap: &Cmap, key: &str) -> Result<Option<u32>, Error> {
    Ok(match cmap.get(key)? {
        Some(Value::U32(number)) => Some(number),
        _ => None,
    })
}

/// Returns the number of votes that the cluster has when everything is up: those of all `nodes` and
/// of the quorum device, or `quorum.expected_votes` if that is higher. A quorum device without
/// configured votes counts with its maximum, the number of nodes minus one.
pub(super) fn expected_votes(cmap: &Cmap, nodes: &[ConfiguredNode]) -> Result<u32, Error> {
    let device = match cmap.get("quorum.device.model")? {
        Some(_) => {
            get_u32(cmap, "quorum.device.votes")?.unwrap_or(nodes.len().saturating_sub(1) as u32)
        }
        None => 0,
    };
    let sum = nodes
        .iter()
        .fold(device, |sum, it| sum.saturating_add(it.votes));
    Ok(sum.max(get_u32(cmap, "quorum.expected_votes")?.unwrap_or(0)))
}

/// Reads the node list from the keys `nodelist.node.N.*`. An entry without a `nodeid` is left out,
/// and one without `quorum_votes` has one vote.
pub(super) fn configured_nodes(cmap: &Cmap) -> Result<Vec<ConfiguredNode>, Error> {
    let mut nodes = Vec::new();
    for key in cmap.keys("nodelist.node.")? {
        let Some(prefix) = key.strip_suffix(".nodeid") else {
            continue;
        };
        let Some(node) = get_u32(cmap, &key)? else {
            continue;
        };
        let address = first_address(cmap, prefix)?;
        let votes = get_u32(cmap, &format!("{prefix}.quorum_votes"))?.unwrap_or(1);
        nodes.push(ConfiguredNode {
            node,
            address,
            votes,
        });
    }
    Ok(nodes)
}

fn first_address(cmap: &Cmap, prefix: &str) -> Result<Option<IpAddr>, Error> {
    for link in 0..LINKS {
        if let Some(Value::Text(text)) = cmap.get(format!("{prefix}.ring{link}_addr"))? {
            return Ok(text.parse().ok());
        }
    }
    Ok(None)
}
