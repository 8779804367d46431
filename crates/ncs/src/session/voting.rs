//! Reads from corosync against which votes its rings are counted.
//!
//! The [`Electorate`] follows from the keys of corosync.conf, and not from the options that are in
//! effect. A reload leaves most of those as they were, so that they can differ between nodes.
//!
//! # Overrides
//!
//! The expected votes do not show whether an administrator has run `corosync-quorumtool -e`,
//! because `last_man_standing` lowers them too, and a node adopts them from the ring that it joins.
//! The key [`BARRIER`] does: only that command and corosync.conf set it. But the key keeps its value
//! when the absent nodes return, and would revive the override at their next loss. So a process
//! that sees the end of an override resets the key, which corosync never reads.

use std::collections::BTreeMap;

use quorate_client::votequorum::{Info, InfoFlags};
use quorate_client::{Cmap, CsError, Error, ReplyError, Value, VoteQuorum};

use super::configuration::{configured_nodes, get_text, get_u32};
use super::survey::join_counts;
use crate::{Electorate, Tie};

/// The prefixes of the keys that [`Voting::read`] takes from corosync.conf.
pub(super) const VOTING_KEYS: [&str; 2] = ["quorum.", "nodelist."];

const BARRIER: &str = "runtime.votequorum.ev_barrier";

/// Exists with `expected_votes_tracking` and `allow_downscale`.
const TRACKING_BARRIER: &str = "runtime.votequorum.ev_tracking_barrier";

/// What corosync.conf and an administrator have said about votes.
#[derive(Debug, Default)]
pub(crate) struct Voting {
    /// The votes of each listed node. Without a node list, those of the nodes that have joined.
    votes: BTreeMap<u32, u32>,
    pub(super) has_node_list: bool,
    /// `quorum.expected_votes`.
    pub(crate) expected_in_file: Option<u32>,
    has_two_node: bool,
    /// The node that `auto_tie_breaker` prefers.
    tie_breaker: Option<u32>,
    device: Option<Device>,
    /// The value of [`BARRIER`]. `None` if corosync tracks the expected votes, because it then
    /// takes no lower number from an administrator.
    barrier: Option<u32>,
}

#[derive(Debug)]
struct Device {
    has_votes_in_file: bool,
    /// Whether its algorithm is lms, which can vote for two sides of more than two nodes.
    has_lms: bool,
    tie_breaker: Option<u32>,
}

impl Voting {
    pub(crate) fn read(cmap: &Cmap, votequorum: &VoteQuorum) -> Result<Self, Error> {
        let listed = configured_nodes(cmap)?;
        let mut votes = BTreeMap::from_iter(listed.iter().map(|it| (it.node, it.votes)));
        if listed.is_empty() {
            votes = announced_votes(cmap, votequorum)?;
        }
        let is_on = |key| Ok::<_, Error>(matches!(cmap.get(key)?, Some(Value::U8(1..))));
        let deciding_node = |key| {
            let ids = Vec::from_iter(listed.iter().map(|it| it.node));
            Ok::<_, Error>(deciding_node(get_text(cmap, key)?.as_deref(), &ids))
        };
        let mut voting = Self {
            votes,
            has_node_list: !listed.is_empty(),
            expected_in_file: get_u32(cmap, "quorum.expected_votes")?.filter(|votes| *votes > 0),
            has_two_node: is_on("quorum.two_node")?,
            ..Self::default()
        };
        if is_on("quorum.auto_tie_breaker")? {
            voting.tie_breaker = deciding_node("quorum.auto_tie_breaker_node")?;
        }
        if get_text(cmap, "quorum.device.model")?.is_some_and(|model| !model.is_empty()) {
            let algorithm = get_text(cmap, "quorum.device.net.algorithm")?;
            voting.device = Some(Device {
                has_votes_in_file: get_u32(cmap, "quorum.device.votes")?.is_some(),
                has_lms: algorithm.is_some_and(|name| name.ends_with("lms")),
                tie_breaker: deciding_node("quorum.device.net.tie_breaker")?,
            });
        }
        if cmap.get(TRACKING_BARRIER)?.is_none() {
            voting.barrier = get_u32(cmap, BARRIER)?;
        }
        Ok(voting)
    }

    /// `local` is what votequorum says about the local node now.
    pub(crate) fn electorate(&self, local: &Info) -> Electorate {
        let (votes, total) = self.node_votes(local);
        let tie = self.tie(local);
        let mut electorate = match tie {
            // Neither node of a pair may go on by its votes, even if they are unequal.
            Tie::Fencing { .. } => Electorate {
                total: 2,
                ..Electorate::of(votes.into_keys(), tie)
            },
            _ => Electorate {
                votes,
                total,
                tie,
                is_overridden: false,
            },
        };
        if self.is_overridden(local) {
            electorate.is_overridden = true;
            electorate.total = local.highest_expected.into();
        }
        electorate
    }

    /// Returns the votes of each node, and those of the whole cluster without a quorum device.
    fn node_votes(&self, local: &Info) -> (BTreeMap<u32, u32>, u64) {
        let mut votes = self.votes.clone();
        // Only `corosync-quorumtool -v` gives this node more votes than its file does. Another node
        // may simply have another file.
        if let Some(own) = votes.get_mut(&local.node.0)
            && self.is_applied(local)
        {
            *own = local.votes.max(*own);
        }
        let mut total = votes.values().copied().map(u64::from).sum();
        if !self.has_node_list {
            let expected = self.expected_in_file.unwrap_or(local.highest_expected);
            total = u64::max(total, expected.saturating_sub(local.qdevice_votes).into());
        }
        (votes, total)
    }

    fn tie(&self, local: &Info) -> Tie {
        let (votes, total) = self.node_votes(local);
        let has = |flag| local.flags.contains(flag);
        let has_two_voters = if self.has_node_list {
            votes.len() == 2 && !votes.values().any(|votes| *votes == 0)
        } else {
            total == 2 * u64::from(local.votes)
        };
        match (self.tie_breaker, &self.device) {
            (Some(node), _) => Tie::Node(node),
            _ if self.has_two_node && has_two_voters => Tie::Fencing {
                waits_for_all: has(InfoFlags::WAIT_FOR_ALL),
            },
            (_, Some(device)) if device.has_lms && !has_two_voters => {
                device.tie_breaker.map_or(Tie::Nobody, Tie::Node)
            }
            (_, Some(_)) => Tie::Device {
                needs_vote: 2 * u64::from(local.quorum) > total
                    && !has(InfoFlags::AUTO_TIE_BREAKER),
            },
            (None, None) => Tie::Nobody,
        }
    }

    /// Adds the nodes' votes as corosync does.
    fn sum(&self) -> u32 {
        self.votes.values().copied().fold(0, u32::wrapping_add)
    }

    /// Returns the expected votes that corosync derives from its file, and writes to [`BARRIER`].
    pub(crate) fn configured_votes(&self) -> u32 {
        let sum = self.sum();
        let has_default_device = self.device.as_ref().is_some_and(|it| !it.has_votes_in_file);
        match self.expected_in_file {
            Some(votes) => votes,
            None if has_default_device && sum as usize == self.votes.len() => {
                sum + sum.saturating_sub(1)
            }
            None => sum,
        }
    }

    /// Whether votequorum has applied this file. It keeps its old votes and [`BARRIER`] after a reload
    /// that removes the node, or that gives an odd sum of votes to options that need an even one.
    fn is_applied(&self, local: &Info) -> bool {
        let has = |flag| local.flags.contains(flag);
        let needs_even_sum = has(InfoFlags::AUTO_TIE_BREAKER)
            && has(InfoFlags::LAST_MAN_STANDING)
            && !has(InfoFlags::WAIT_FOR_ALL);
        let is_refused = self.has_node_list && needs_even_sum && !self.sum().is_multiple_of(2);
        self.votes.contains_key(&local.node.0) && !is_refused
    }

    /// Whether an administrator's number would take effect, and could be told from the file's.
    pub(crate) fn takes_override(&self, local: &Info) -> bool {
        self.barrier.is_some() && self.is_applied(local)
    }

    /// Returns the expected votes that an administrator has last set, if any.
    fn requested_votes(&self) -> Option<u32> {
        let configured = self.configured_votes();
        self.barrier.filter(|votes| *votes != configured)
    }

    /// An override lasts until returning nodes have made a majority. Corosync raises its expected
    /// votes as they return.
    fn is_overridden(&self, local: &Info) -> bool {
        let (_, total) = self.node_votes(local);
        let of_nodes = u64::from(local.highest_expected.saturating_sub(local.qdevice_votes));
        let lasts = |requested| local.highest_expected <= requested || 2 * of_nodes <= total;
        self.takes_override(local) && of_nodes < total && self.requested_votes().is_some_and(lasts)
    }

    pub(super) fn forget_ended_override(&mut self, local: &Info, cmap: &Cmap) -> Result<(), Error> {
        if self.requested_votes().is_some() && !self.is_overridden(local) {
            let configured = self.configured_votes();
            match cmap.set(BARRIER, configured) {
                // A corosync that protects the key must not keep this process from its locks.
                Ok(()) | Err(Error::Reply(ReplyError::Rejected(CsError::CS_ERR_ACCESS))) => {}
                Err(error) => return Err(error),
            }
            self.barrier = Some(configured);
        }
        Ok(())
    }
}

/// Asks votequorum for the votes of all nodes that have ever joined this node's ring.
fn announced_votes(cmap: &Cmap, votequorum: &VoteQuorum) -> Result<BTreeMap<u32, u32>, Error> {
    let mut votes = BTreeMap::new();
    for node in join_counts(cmap)?.into_keys() {
        match votequorum.info(node) {
            Ok(info) => _ = votes.insert(node, info.votes),
            // The node has left before votequorum heard of it.
            Err(Error::Reply(ReplyError::Rejected(CsError::CS_ERR_NOT_EXIST))) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(votes)
}

/// Returns the one node that the setting of a tie breaker prefers. Of a list, that is the first.
/// Without `listed` nodes, only node 1 is sure to be the lowest.
fn deciding_node(setting: Option<&str>, listed: &[u32]) -> Option<u32> {
    match setting {
        None | Some("lowest") => listed.iter().copied().min().or(Some(1)),
        Some("highest") => listed.iter().copied().max(),
        Some(list) => {
            let first = list
                .trim_start()
                .split(|c: char| !c.is_ascii_digit())
                .next();
            first?.parse().ok().filter(|node| *node != 0)
        }
    }
}

#[cfg(test)]
mod tests;
