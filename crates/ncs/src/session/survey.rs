//! Asks corosync for the facts from which this process decides whether it may keep its locks in a
//! new ring.
//!
//! In each quorate ring, the machine needs a *survey*: the votes (`voting.rs`) and *join counts*.
//! A join count says how often a node has joined the local node's ring. It also counts rings that broke
//! before corosync reported them, and so reveals a node that has left and returned unnoticed.
//! `continuity.rs` draws the conclusions.
//!
//! The nodes' IP addresses, by which the master is elected, are read at the same time.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::OnceLock;

use quorate_client::{Cfg, Cmap, CsError, Error, Options, ReplyError};

use super::configuration::{configured_nodes, get_u32};
use crate::join::connect_with_retry;
use crate::{JoinCounts, node_bit};

/// The prefixes of the cmap keys `N.join_count`, in corosync 3 and corosync 2.
pub(super) const MEMBER_KEYS: [&str; 2] = ["runtime.members.", "runtime.totem.pg.mrp.srp.members."];

/// The node id with which votequorum is asked about the local node.
pub(crate) const LOCAL_NODE: u32 = 0;

/// Reads how often each node has joined since the local corosync started. Nodes that have never
/// joined are absent.
pub(crate) fn join_counts(cmap: &Cmap) -> Result<JoinCounts, Error> {
    let mut joins = JoinCounts::new();
    for prefix in MEMBER_KEYS {
        for key in cmap.keys(prefix)? {
            if let Some(node) = counted_node(&key, prefix) {
                joins.insert(node, get_u32(cmap, &key)?.unwrap_or(0));
            }
        }
        if !joins.is_empty() {
            break;
        }
    }
    Ok(joins)
}

/// Extracts the node id N from the key `{prefix}N.join_count`. Returns `None` for other keys, and
/// for ids outside 1 to 32, which the SDK's node masks cannot hold.
fn counted_node(key: &str, prefix: &str) -> Option<u32> {
    let id = key.strip_circumfix(prefix, ".join_count")?;
    id.parse().ok().filter(|node| node_bit(*node) != 0)
}

/// Returns the IP addresses of the nodes, without asking a name server, which could be silent or
/// give two processes different answers.
///
/// For a host name, the cfg service has the address that corosync uses now; cmap keeps that of the
/// node's first join. `cfg` stays open, because the program may drop its privileges later.
pub(super) fn addresses(
    cmap: &Cmap,
    cfg: &OnceLock<Cfg>,
    options: &Options,
    joins: &JoinCounts,
) -> Result<BTreeMap<u32, IpAddr>, Error> {
    let configured = configured_nodes(cmap)?;
    let literal = configured
        .iter()
        .filter_map(|it| Some((it.node, it.address?)));
    let mut addresses = BTreeMap::from_iter(literal);
    if !configured.is_empty() && addresses.len() == configured.len() {
        return Ok(addresses);
    }
    let cfg = match cfg.get() {
        Some(cfg) => cfg,
        None => {
            let connected = connect_with_retry(options, Cfg::connect)?;
            cfg.get_or_init(|| connected)
        }
    };
    for &node in joins.keys() {
        match cfg.node_addresses(node) {
            Ok(links) => addresses.extend(links.first().map(|first| (node, *first))),
            // The node has been removed from the cluster.
            Err(Error::Reply(ReplyError::Rejected(CsError::CS_ERR_NOT_EXIST))) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(addresses)
}
