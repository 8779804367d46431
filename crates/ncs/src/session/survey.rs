//! Asks corosync for the facts from which this process decides whether it may keep its locks in a
//! new ring.
//!
//! In each quorate ring, the machine needs a *survey*: the nodes' votes and *join counts*. A join
//! count says how often a node has joined the local node's ring. It also counts rings that broke
//! before corosync reported them, and so reveals a node that has left and returned unnoticed.
//! `continuity.rs` draws the conclusions.
//!
//! The nodes' IP addresses, by which the master is elected, are read at the same time.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::OnceLock;

use quorate_client::votequorum::InfoFlags;
use quorate_client::{Cfg, Cmap, CsError, Error, Options, ReplyError, VoteQuorum};

use super::configuration::{configured_nodes, get_u32};
use crate::join::connect_with_retry;
use crate::{Half, JoinCounts, Survey, node_bit};

/// The prefixes of the cmap keys `N.join_count`, in corosync 3 and corosync 2.
const MEMBER_KEYS: [&str; 2] = ["runtime.members.", "runtime.totem.pg.mrp.srp.members."];

/// The node id with which votequorum is asked about the local node.
pub(crate) const LOCAL_NODE: u32 = 0;

/// Asks corosync for each node's votes and join count, and whether half of the votes are enough for
/// quorum. The machine needs these to tell whether other nodes may have had quorum without this
/// one.
///
/// `ring`, the present ring's sequence number, only labels the result. corosync answers with its
/// latest values, so the caller must check that no newer ring has formed meanwhile.
pub(super) fn survey(ring: u64, cmap: &Cmap, votequorum: &VoteQuorum) -> Result<Survey, Error> {
    // Give up early if corosync is busy: while the reader waits for a reply, it can process neither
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
        has_two_node: has(InfoFlags::TWO_NODE),
    })
}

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
    let id = key.strip_prefix(prefix)?.strip_suffix(".join_count")?;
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
