//! Asks corosync for the join counts, votes and addresses that the machine needs in each quorate
//! ring.

use std::collections::BTreeMap;
use std::net::IpAddr;

use quorate_client::votequorum::InfoFlags;
use quorate_client::{Cmap, CsError, Error, ReplyError, VoteQuorum};

use super::configuration::{ConfiguredNode, configured_nodes, get_u32};
use crate::{Half, JoinCounts, Survey, node_bit};

/// Where corosync 3 and corosync 2 keep `N.join_count`.
const MEMBER_KEYS: [&str; 2] = ["runtime.members.", "runtime.totem.pg.mrp.srp.members."];

/// The node id with which votequorum is asked about the local node.
pub(super) const LOCAL_NODE: u32 = 0;

/// Takes the survey of the ring `ring`.
pub(super) fn survey(ring: u64, cmap: &Cmap, votequorum: &VoteQuorum) -> Result<Survey, Error> {
    // Give up early if corosync is busy: while the reader waits for a reply, it can report neither
    // a verdict nor a loss of quorum.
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

/// The join counts of all nodes that have been in a ring with this node since its corosync started.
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

/// The node whose joins `key` counts, if the SDK has a bit for that node.
fn counted_node(key: &str, prefix: &str) -> Option<u32> {
    let id = key.strip_prefix(prefix)?.strip_suffix(".join_count")?;
    id.parse().ok().filter(|node| node_bit(*node) != 0)
}

/// Follows the addresses in corosync's node list, which a reload can change.
#[derive(Default)]
pub(super) struct Addresses {
    nodes: Vec<ConfiguredNode>,
    /// The join counts when `nodes` was read.
    joins: Option<JoinCounts>,
}

impl Addresses {
    /// Returns the addresses that are new. A new address matters only once its node joins, and only
    /// new names are resolved, so that a failover never waits for a name server.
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
        self.nodes = nodes;
        self.joins = Some(joins.clone());
        Ok(addresses)
    }
}
