//! Asks corosync for the facts from which this process decides whether it may keep its locks after
//! a membership change.
//!
//! A *ring* is corosync's numbered set of nodes that reach each other. In each ring that has
//! quorum, the lock protocol needs a *survey*: the nodes' votes and *join counts*. A join count
//! says how often a node has joined the local node's ring. It also counts rings that broke before
//! corosync reported them, and so reveals a node that has left and returned unnoticed.
//! `continuity.rs` draws the conclusions.
//!
//! The nodes' IP addresses, by which the master node is elected, are refreshed at the same time.

use std::collections::BTreeMap;
use std::net::IpAddr;

use quorate_client::votequorum::InfoFlags;
use quorate_client::{Cmap, CsError, Error, ReplyError, VoteQuorum};

use super::configuration::{ConfiguredNode, configured_nodes, get_u32};
use crate::{Half, JoinCounts, Survey, node_bit};

/// The prefixes, in corosync 3 and corosync 2, of the cmap keys `N.join_count`, which count how
/// often node N has joined the local node's membership.
const MEMBER_KEYS: [&str; 2] = ["runtime.members.", "runtime.totem.pg.mrp.srp.members."];

/// The node id with which votequorum is asked about the local node.
pub(super) const LOCAL_NODE: u32 = 0;

/// Asks corosync for the votes of each node, how often each node has joined, and whether half of
/// the votes are enough for quorum. After a membership change, the lock protocol needs these to
/// tell whether other nodes may have had quorum without this one.
///
/// `ring`, the sequence number of the present membership, only labels the result. corosync answers
/// with its latest values, so the caller must check that no newer membership has formed meanwhile.
pub(super) fn survey(ring: u64, cmap: &Cmap, votequorum: &VoteQuorum) -> Result<Survey, Error> {
    // Give up early if corosync is busy: while the reader thread waits for a reply, it can process
    // neither the group's decision about which nodes continue nor a loss of quorum.
    cmap.check_flow_control()?;
    let joins = join_counts(cmap)?;
    let mut votes = BTreeMap::new();
    for node in joins.keys() {
        match votequorum.info(*node) {
            Ok(info) => _ = votes.insert(*node, info.votes),
            // The node has left before votequorum heard of it.
            Err(Error::Reply(ReplyError::Rejected(CsError::CS_ERR_NOT_EXIST))) => {}
            Err(error) => return Err(error),
        }
    }
    let local = votequorum.info(LOCAL_NODE)?;
    let has = |flag| local.flags.contains(flag);
    // These options let exactly half of the votes be a quorum. With `wait_for_all`, one of two
    // nodes can keep quorum alone, but cannot gain it alone after a restart.
    let half = if has(InfoFlags::TWO_NODE) && has(InfoFlags::WAIT_FOR_ALL) {
        Half::QuorateUnlessRestarted
    } else if has(InfoFlags::TWO_NODE) || has(InfoFlags::AUTO_TIE_BREAKER) {
        Half::Quorate
    } else {
        Half::Inquorate
    };
    Ok(Survey {
        ring,
        joins,
        votes,
        expected_votes: local.highest_expected.max(local.total_votes),
        half,
    })
}

/// Reads from cmap how often each node has joined this node's ring (corosync's membership) since
/// the local corosync started. Nodes that have never joined are absent.
fn join_counts(cmap: &Cmap) -> Result<JoinCounts, Error> {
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

/// Extracts the node id N from a cmap key that consists of `prefix` and `N.join_count`. Returns
/// `None` for other keys, and for ids outside 1 to 32, which the SDK's node masks cannot hold.
fn counted_node(key: &str, prefix: &str) -> Option<u32> {
    let id = key.strip_prefix(prefix)?.strip_suffix(".join_count")?;
    id.parse().ok().filter(|node| node_bit(*node) != 0)
}

/// The last reading of corosync's node list, kept to detect the node addresses that a reload of
/// corosync.conf has added or changed.
#[derive(Default)]
pub(super) struct Addresses {
    nodes: Vec<ConfiguredNode>,
    /// For each node, how many times it had joined the cluster when corosync's node list was last
    /// read into `nodes`. The list is read again only when a count changes. `None` before the first
    /// reading.
    joins: Option<JoinCounts>,
}

impl Addresses {
    /// Reads corosync's node list again, and returns the id and IP address of each entry that is
    /// new or has changed. `joins` says how often each node has joined the cluster; if that is as
    /// in the last call, nothing is read, because a new address matters only once its node joins.
    /// Only new entries are resolved, so that a failover never waits for a name server.
    pub(super) fn refresh(
        &mut self,
        cmap: &Cmap,
        joins: &JoinCounts,
    ) -> Result<Vec<(u32, IpAddr)>, Error> {
        if self.joins.as_ref() == Some(joins) {
            return Ok(Vec::new());
        }
        let nodes = configured_nodes(cmap)?;
        let new = nodes.iter().filter(|node| !self.nodes.contains(node));
        let addresses = new
            .filter_map(|it| Some((it.node, it.resolve()?)))
            .collect();
        // An entry whose name could not be resolved counts as known too, and is not tried again.
        self.nodes = nodes;
        self.joins = Some(joins.clone());
        Ok(addresses)
    }
}
