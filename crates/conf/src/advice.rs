//! Settings that corosync accepts and that are dangerous.

use quorate_engine::{Compat, Effect, Engine, NodeId, QuorumConfig};
use serde::Serialize;

use super::ClusterConfig;
use super::derive::quorum_config;

/// A dangerous setting.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Advice {
    /// The key to change.
    pub key: &'static str,
    /// What can happen.
    pub reason: String,
    /// What to do.
    pub change: String,
}

/// The highest quorum that corosync 3.1 keeps; it uses 8 bits.
const QUORUM_MAX: u64 = 255;

impl ClusterConfig {
    /// Whether corosync counts votes.
    #[must_use]
    pub fn has_votequorum(&self) -> bool {
        self.keys.str("quorum.provider") == Some("corosync_votequorum")
    }

    /// The dangerous settings.
    #[must_use]
    pub fn advice(&self) -> Vec<Advice> {
        let mut advice = Vec::new();
        let mut add = |key, reason: &str, change: &str| {
            advice.push(Advice {
                key,
                reason: reason.to_owned(),
                change: change.to_owned(),
            });
        };
        let nodes = self.nodes.len();
        if !self.has_votequorum() {
            add(
                "quorum.provider",
                "without it there is no quorum, and every part of a split cluster continues",
                "set it to corosync_votequorum",
            );
        } else {
            self.advise_on_votes(&mut add);
            self.advise_on_device(&mut add);
        }
        if nodes > 1 && self.nodes.iter().all(|node| node.links().count() == 1) {
            add(
                "nodelist.node.ring1_addr",
                "with a single link, one switch or cable can split the cluster",
                "add a second network, unless the first is redundant by itself",
            );
        }
        let timing = self.timing();
        if nodes > 2 && timing.consensus < timing.token {
            add(
                "totem.consensus",
                "a consensus timeout below the token timeout lets nodes form separate rings for a \
                 moment, and fence each other",
                "remove it, or set it to 1.2 times the token timeout",
            );
        }
        advice
    }

    fn advise_on_votes(&self, add: &mut impl FnMut(&'static str, &str, &str)) {
        let quorum = quorum_config(&self.keys);
        let nodes = quorum.nodelist.len();
        let votes = quorum
            .nodelist
            .iter()
            .map(|node| node.quorum_votes.unwrap_or(1));
        let sum: u64 = votes.map(u64::from).sum();
        let expected = quorum.expected_votes.filter(|votes| *votes > 0);
        let waits = quorum.wait_for_all.unwrap_or(quorum.two_node);
        for text in self.ignored_options(&quorum) {
            let (key, reason) = text.split_once(": ").unwrap_or(("quorum", &text));
            let key = QUORUM_KEYS.iter().find(|known| **known == key);
            add(
                key.copied().unwrap_or("quorum"),
                reason,
                "correct or remove it",
            );
        }
        // Two parts can have as many votes.
        let is_too_low = |expected: u32| 2 * (u64::from(expected) / 2 + 1) <= sum;
        if expected.is_some_and(is_too_low) {
            add(
                "quorum.expected_votes",
                "lower than the sum of the nodes' votes: nodes that start in two separate parts are \
                 quorate in both",
                "remove it; corosync adds up the votes of the node list",
            );
        }
        let has_tie_breaker = quorum.auto_tie_breaker || quorum.device.is_some();
        if nodes == 2 && sum == 2 && !quorum.two_node && !has_tie_breaker {
            add(
                "quorum.two_node",
                "without it, the loss of either node stops the other",
                "set it to 1, or add a quorum device",
            );
        } else if nodes > 2 && sum % 2 == 0 && !has_tie_breaker {
            add(
                "quorum.device",
                "with an even number of votes and no tie-breaker, a split into halves stops both",
                "add a quorum device, or set quorum.auto_tie_breaker: 1",
            );
        }
        if quorum.two_node && nodes == 2 && !waits {
            add(
                "quorum.wait_for_all",
                "with two_node, a node that starts while it can't reach the other becomes quorate, \
                 fences it, and both may run the same services",
                "remove it or set it to 1",
            );
        }
        let remaining = if quorum.auto_tie_breaker { 1 } else { 2 };
        if quorum.last_man_standing && !waits && nodes > remaining + nodes / 2 {
            add(
                "quorum.wait_for_all",
                "last_man_standing lowers quorum as nodes fail; when these start again without a \
                 connection to the others, they can be quorate as well",
                "set it to 1",
            );
        }
        if expected.map_or(sum, u64::from).max(sum) / 2 + 1 > QUORUM_MAX {
            add(
                "nodelist.node.quorum_votes",
                "corosync 3.1 keeps quorum in 8 bits: above 255 it starts again from 0, and several \
                 parts are quorate at once",
                "lower the votes until their sum is below 510",
            );
        }
    }

    /// What votequorum logs about options that it ignores.
    fn ignored_options(&self, quorum: &QuorumConfig) -> Vec<String> {
        let node = self.nodes.first().map_or(NodeId(1), |node| node.id);
        let started = Engine::start(node, quorum.clone(), Compat::COROSYNC_3_1, 0);
        let effects = started.map_or(Vec::new(), |(_, effects)| effects);
        let lines = effects.into_iter().filter_map(|effect| match effect {
            Effect::Log(line) => Some(line.text),
            _ => None,
        });
        lines.filter(|text| text.starts_with("quorum.")).collect()
    }

    fn advise_on_device(&self, add: &mut impl FnMut(&'static str, &str, &str)) {
        let quorum = quorum_config(&self.keys);
        let Some(device) = quorum.device.filter(|device| device.model == "net") else {
            return;
        };
        let timing = self.timing();
        let detected = (timing.token + timing.consensus).as_millis();
        // corosync-qnetd gives a silent node up after 1.5 intervals of 80 % of the timeout.
        let given_up = u128::from(device.timeout) * 6 / 5;
        if detected + u128::from(device.sync_timeout) < given_up {
            add(
                "quorum.device.sync_timeout",
                "too short: when a node loses power, the others stop waiting for the device before \
                 corosync-qnetd notices, lose quorum, and may be fenced as well",
                &format!("set it to at least {}", given_up - detected),
            );
        }
        let nodes = quorum.nodelist.len();
        let all_one = quorum
            .nodelist
            .iter()
            .all(|node| node.quorum_votes.unwrap_or(1) == 1);
        if quorum.wait_for_all == Some(true) {
            add(
                "quorum.wait_for_all",
                "with a quorum device, a short loss of the device while a node is down stops the \
                 others until every node is back",
                "remove it",
            );
        }
        if self.keys.str("quorum.device.net.host").is_none() {
            add(
                "quorum.device.net.host",
                "missing: corosync-qdevice does not start",
                "set it to the host of corosync-qnetd",
            );
        }
        match self.keys.str("quorum.device.net.algorithm") {
            None | Some("ffsplit") if device.votes != Some(1) => add(
                "quorum.device.votes",
                "corosync-qdevice does not start: ffsplit requires one vote of the device",
                "set it to 1",
            ),
            None | Some("ffsplit") if !all_one => add(
                "nodelist.node.quorum_votes",
                "corosync-qdevice does not start: ffsplit requires one vote of every node",
                "remove it",
            ),
            None | Some("ffsplit") if nodes % 2 == 1 => add(
                "quorum.device.net.algorithm",
                "ffsplit only helps an even number of nodes; here its vote raises quorum, and \
                 without the device fewer failures are survived",
                "set it to lms and remove quorum.device.votes",
            ),
            Some("lms") if device.votes.is_some_and(|votes| votes as usize + 1 < nodes) => add(
                "quorum.device.votes",
                "too low for lms: the last node is not quorate with the device's votes",
                "remove it; the default is one less than the number of nodes",
            ),
            None | Some("ffsplit" | "lms") => {}
            Some(_) => add(
                "quorum.device.net.algorithm",
                "not an algorithm for production",
                "set it to ffsplit or lms",
            ),
        }
    }
}

/// The keys of the options that votequorum can ignore.
const QUORUM_KEYS: [&str; 4] = [
    "quorum.auto_tie_breaker",
    "quorum.auto_tie_breaker_node",
    "quorum.last_man_standing",
    "quorum.two_node",
];
