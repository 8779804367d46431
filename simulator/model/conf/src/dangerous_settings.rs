//! Warns about settings that corosync accepts, but with which a cluster can lose quorum needlessly.
//! The settings that cause a split brain take a simulation, and so are left to `quorate-check`.
//!
//! This module covers votes, ties, restarts, links and timeouts. It also collects the warnings of
//! `addresses` and `qdevice`.

use std::collections::BTreeMap;
use std::net::IpAddr;

use quorate_engine::{Compat, Effect, Engine, KeyValue, NodeId, QuorumConfig};

use crate::advice::Advice;
use crate::quorum_config::quorum_config;
use crate::{ClusterConfig, Transport};

/// The most partial sums of votes that `closest_to_half` remembers, which bounds its work. A
/// cluster with very many unequal votes may then get a less even division.
const SUMS_MAX: usize = 4096;

const TWO_NODE: &str = "quorum.two_node";
const WAIT_FOR_ALL: &str = "quorum.wait_for_all";
const TIE_BREAKER: &str = "quorum.auto_tie_breaker";
const EXPECTED: &str = "quorum.expected_votes";

/// Divides the nodes into two groups whose votes are as equal as possible, to find the most even
/// split of the network. `votes` has each node's votes. Returns the indices of the group that has
/// at most half of all votes.
///
/// This is the subset-sum problem. The function collects the sums that the first votes can reach,
/// and then follows the highest sum back. For the votes 4, 3, 3, 2, of which half is 6:
///
/// ```text
/// index 0 (4 votes) reaches the new sum   4
/// index 1 (3 votes) reaches the new sum   3
/// index 2 (3 votes) reaches the new sum   6
/// index 3 (2 votes) reaches the new sums  2 and 5
/// 6 came from index 2, and 6 - 3 from index 1: the result is [1, 2]
/// ```
///
/// If there are thousands of different sums, the result may be lower than the best sum.
#[must_use]
pub fn closest_to_half(votes: &[u32]) -> Vec<usize> {
    let half = votes.iter().copied().map(u64::from).sum::<u64>() / 2;
    // Maps each reachable sum to the index of the vote that first completed the sum.
    let mut sums = BTreeMap::from([(0, None)]);
    for (index, &more) in votes.iter().enumerate() {
        let higher = sums.keys().map(|sum| sum + u64::from(more));
        let higher = Vec::from_iter(higher.filter(|sum| *sum <= half));
        for sum in higher.into_iter().rev() {
            // Once the map is full, a sum is added only if it is the highest so far.
            if sums.len() < SUMS_MAX || sums.keys().next_back() < Some(&sum) {
                sums.entry(sum).or_insert(Some(index));
            }
        }
    }
    // Walk back from the highest sum, and collect the votes that it consists of.
    let mut sum = sums.keys().next_back().copied().unwrap_or(0);
    let mut indices = Vec::new();
    while let Some(index) = sums[&sum] {
        indices.insert(0, index);
        sum -= u64::from(votes[index]);
    }
    indices
}

/// The options of votequorum that are in effect after votequorum has disabled conflicting options.
struct VoteOptions {
    two_node: bool,
    has_tie_breaker: bool,
    /// The lines that votequorum logs about the options that it ignores, in the form `key: reason`.
    ignored: Vec<String>,
}

impl ClusterConfig {
    /// Returns whether `quorum.provider` selects votequorum.
    #[must_use]
    pub fn has_votequorum(&self) -> bool {
        self.keys.str("quorum.provider") == Some("corosync_votequorum")
    }

    /// Returns a warning for each setting that corosync accepts but that endangers the cluster.
    #[must_use]
    pub fn advice(&self) -> Vec<Advice> {
        let mut advice = self.addresses().advice;
        let nodes = self.nodes.len();
        // The options of the section `quorum` matter only with votequorum. Without it, the lack of
        // any quorum is itself the danger.
        if self.has_votequorum() {
            let quorum = quorum_config(&self.keys);
            let options = self.effective_options(&quorum);
            for logged in &options.ignored {
                advice.push(self.advise_on_ignored(logged));
            }
            advice.extend(self.advise_on_votes(&quorum));
            advice.extend(self.advise_on_ties(&quorum, &options));
            advice.extend(self.advise_on_restarts(&quorum, &options));
            self.advise_on_device(&mut advice);
        } else {
            let key = "quorum.provider";
            let reason =
                "without it there is no quorum, and every part of a split cluster continues";
            let provider = Advice::new(key, reason, "set it to corosync_votequorum");
            advice.push(provider.sets(key, "corosync_votequorum").splitting());
        }
        // No node has a second link, so the network is a single point of failure.
        if nodes > 1 && self.nodes.iter().all(|node| node.links().count() <= 1) {
            advice.push(self.advise_on_single_link());
        }
        // The default of `consensus` is above the token timeout, so a lower value comes from the
        // file, and removing the key cures it.
        let timing = self.timing();
        if nodes > 2 && timing.consensus < timing.token {
            advice.push(Advice::removal(
                "totem.consensus",
                "a consensus timeout below the token timeout lets nodes form separate rings for a \
                 moment, and fence each other",
                "remove it, or set it to 1.2 times the token timeout",
            ));
        }
        advice
    }

    fn advise_on_single_link(&self) -> Advice {
        let (key, change) = match self.transport() {
            Transport::Knet => (
                "nodelist.node.ring1_addr",
                "add a second network, unless the first is redundant by itself",
            ),
            _ => (
                "totem.transport",
                "make the network redundant by itself, or change to knet, the only transport \
                 with several links in corosync 3",
            ),
        };
        let reason = "with a single link, one switch or cable can split the cluster";
        Advice::new(key, reason, change)
    }

    /// Turns a line that votequorum logs about an ignored option into advice to remove the option.
    fn advise_on_ignored(&self, logged: &str) -> Advice {
        let (key, reason) = logged.split_once(": ").unwrap_or(("quorum", logged));
        // Either key of the tie breaker alone would have no effect, or turn the tie breaker on.
        if key.starts_with(TIE_BREAKER) {
            let change = format!("remove {TIE_BREAKER} and {TIE_BREAKER}_node");
            let removal = Advice::new(key, reason, change).removes(TIE_BREAKER);
            return removal.removes(&format!("{TIE_BREAKER}_node"));
        }
        let removal = Advice::removal(key, reason, "remove it");
        // Even a disabled two_node implies wait_for_all, which other options may require.
        if key == TWO_NODE && self.fixed(&removal).is_err() {
            let change = "replace it with wait_for_all: 1, which it implies";
            return Advice::removal(key, reason, change).sets(WAIT_FOR_ALL, 1);
        }
        removal
    }

    /// Returns the votes of all nodes in the node list.
    #[must_use]
    pub fn sum_of_votes(&self) -> u64 {
        self.nodes
            .iter()
            .map(|node| u64::from(self.votes(node)))
            .sum()
    }

    /// Returns `quorum.expected_votes`, unless corosync ignores that key.
    #[must_use]
    pub fn expected_votes_in_effect(&self) -> Option<u32> {
        let quorum = quorum_config(&self.keys);
        let is_tracked = quorum.allow_downscale || quorum.expected_votes_tracking;
        quorum
            .expected_votes
            .filter(|votes| *votes > 0 && !is_tracked)
    }

    pub(super) fn note_on_expected_votes(&self) -> Option<Advice> {
        let is_set = self.keys.u32(EXPECTED).is_some_and(|votes| votes > 0);
        let reason = "ignored beside allow_downscale or expected_votes_tracking";
        (is_set && self.expected_votes_in_effect().is_none())
            .then(|| Advice::removal(EXPECTED, reason, "remove it"))
    }

    /// Warns if `expected_votes` gives a higher quorum than the votes that really exist would.
    fn advise_on_votes(&self, quorum: &QuorumConfig) -> Option<Advice> {
        let device = quorum.device.as_ref().and_then(|device| device.votes);
        let all = self.sum_of_votes() + u64::from(device.unwrap_or(0));
        let expected = u64::from(self.expected_votes_in_effect()?);
        let reason = "higher than the sum of all votes: quorum requires votes that do not exist";
        let change = "remove it; corosync adds up the votes of the node list";
        (expected / 2 > all / 2).then(|| Advice::removal(EXPECTED, reason, change))
    }

    /// Extends the fix of `advice` by a quorum device. Returns `None` if a device needs other changes
    /// too: every node must have one vote, the cluster a name, and no option may conflict with it.
    #[must_use]
    pub fn adding_device(&self, advice: Advice) -> Option<Advice> {
        let quorum = quorum_config(&self.keys);
        let suits_device = self.has_single_votes()
            && self.cluster_name().is_some()
            && !(quorum.last_man_standing || quorum.auto_tie_breaker || quorum.allow_downscale)
            && quorum.expected_votes.is_none();
        if !suits_device {
            return None;
        }
        let advice = advice
            .sets("quorum.device.model", "net")
            .sets("quorum.device.votes", 1);
        // The server's address is unknown, so use an address that is reserved for documentation and
        // that no node has.
        let taken = Vec::from_iter(self.nodes.iter().flat_map(|node| &node.addresses));
        let mut examples = (1..=u8::MAX).map(|last| IpAddr::from([192, 0, 2, last]));
        Some(
            match examples.find(|address| !taken.contains(&&Some(*address))) {
                Some(server) => advice.sets("quorum.device.net.host", server),
                None => advice,
            },
        )
    }

    /// Warns if the network can split into two sides with exactly half of the votes each, so that
    /// neither is quorate.
    fn advise_on_ties(&self, quorum: &QuorumConfig, options: &VoteOptions) -> Option<Advice> {
        let nodes = self.nodes.len();
        let votes = Vec::from_iter(self.nodes.iter().map(|node| self.votes(node)));
        let half = closest_to_half(&votes)
            .into_iter()
            .map(|index| u64::from(votes[index]));
        let has_tie = nodes > 1 && half.sum::<u64>() * 2 == self.sum_of_votes();
        // Corosync keeps its quorum in 8 bits, so that more votes need no majority at all.
        let overflows = self.sum_of_votes() / 2 + 1 > u8::MAX.into();
        let is_decided = options.two_node || options.has_tie_breaker || quorum.device.is_some();
        if !has_tie || overflows || is_decided {
            return None;
        }
        let (reason, change) = if nodes == 2 {
            (
                "with two nodes, the loss of either stops the other",
                "add a quorum device or a third node",
            )
        } else {
            (
                "with an even number of votes, a split into halves stops both",
                "add a quorum device or a further node",
            )
        };
        let advice = Advice::new("quorum.device", reason, change);
        Some(self.adding_device(advice.clone()).unwrap_or(advice))
    }

    /// Warns if `two_node` is used without `wait_for_all`.
    fn advise_on_restarts(&self, quorum: &QuorumConfig, options: &VoteOptions) -> Option<Advice> {
        let reason = "with two_node, a node that starts while it can't reach the other becomes \
                      quorate, fences it, and both may run the same services";
        let change = "set it to 1; after a stop of the whole cluster, all nodes must then start \
                      before any is quorate";
        (options.two_node && self.nodes.len() == 2 && quorum.wait_for_all == Some(false))
            .then(|| Advice::new(WAIT_FOR_ALL, reason, change).sets(WAIT_FOR_ALL, 1))
    }

    /// Starts a votequorum engine on the first node, to learn which options of the section `quorum`
    /// stay in effect, because votequorum disables those that conflict.
    fn effective_options(&self, quorum: &QuorumConfig) -> VoteOptions {
        let node = self.nodes.first().map_or(NodeId(1), |node| node.id);
        let (engine, effects) = Engine::start(node, quorum.clone(), Compat::default())
            .ok()
            .unzip();
        let is_on = |name| {
            let value = engine
                .as_ref()
                .and_then(|engine| engine.runtime_keys().get(name));
            matches!(value, Some(KeyValue::U8(1..) | KeyValue::U32(1..)))
        };
        let lines = effects
            .into_iter()
            .flatten()
            .filter_map(|effect| match effect {
                Effect::Log(line) => Some(line.text),
                _ => None,
            });
        VoteOptions {
            two_node: is_on("two_node"),
            has_tie_breaker: is_on("atb_type"),
            ignored: lines.filter(|text| text.starts_with("quorum.")).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closest_to_half_finds_what_a_greedy_choice_misses() {
        let sum = |votes: &[u32]| {
            closest_to_half(votes)
                .iter()
                .map(|&at| votes[at])
                .sum::<u32>()
        };
        assert_eq!(sum(&[5, 4, 3, 3, 3]), 9);
        assert_eq!(sum(&[4, 1, 1]), 2);
        assert_eq!(sum(&[0, 0]), 0);
        assert_eq!(sum(&Vec::from_iter(1..=100)), 2525);
    }
}
