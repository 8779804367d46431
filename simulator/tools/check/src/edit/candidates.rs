//! Proposes the intermediate files that could come next on the way to the new corosync.conf.
//!
//! Each proposal differs from the current file in one respect: a link, a node, a group of settings,
//! or a node's votes. A proposal need not be valid or safe, because the planner parses it and
//! simulates its stage. Among procedures of equal length, the earlier proposal wins, so changes of
//! links, which stop no node, come before the removal of nodes.
//!
//! For example, corosync refuses to change an address. If all nodes get new addresses on the
//! cluster's only link, these proposals lead around the refusal:
//!
//! ```text
//! stage 1    add a temporary link 1 with the new addresses, and let it carry the traffic
//! stage 2    remove link 0
//! stage 3    add link 0 with the new addresses, and let it carry the traffic
//! new file   has only link 0
//! ```

use std::collections::BTreeSet;

use quorate_conf::{ClusterConfig, NodeConfig, Transport};
use quorate_engine::NodeId;

use super::EditTask;
use super::changes::Edit;
use super::config_file::ConfigFile;
use super::config_text::ConfigText;
use super::settings::{CLUSTER_NAME, Need, READ_AT_START};

/// The number of links that knet supports.
const MAX_LINKS: usize = 8;
/// The most nodes that an intermediate file may leave out, so that a later file can add them back
/// with new addresses. The limit of two lets two nodes swap their addresses.
const MAX_UNLISTED_NODES: usize = 2;

/// Collects the candidates for the next intermediate file. Each is `current` with one small change.
struct Proposals<'a> {
    task: &'a EditTask<'a>,
    current: &'a ConfigFile,
    /// The changes that remain, from the current file to the new file.
    rest: Edit<'a>,
    texts: Vec<ConfigText>,
}

/// Returns the candidates for the file to install after `current`, the preferred ones first.
pub(super) fn candidates(task: &EditTask<'_>, current: &ConfigFile) -> Vec<ConfigText> {
    let mut proposals = Proposals {
        task,
        current,
        rest: Edit::new(&current.config, &task.new.config),
        texts: Vec::new(),
    };
    if current.config.transport() == Transport::Knet {
        proposals.change_links();
    }
    proposals.add_nodes();
    proposals.remove_nodes();
    proposals.change_settings();
    proposals.change_votes();
    proposals.texts
}

impl Proposals<'_> {
    fn propose(&mut self, change: impl FnOnce(&mut ConfigText)) {
        let mut text = self.current.text.clone();
        change(&mut text);
        self.texts.push(text);
    }

    /// Proposes to move the traffic to another knet link, to remove a link, or to add one.
    fn change_links(&mut self) {
        let Edit { old, new, .. } = self.rest;
        let target = &self.task.new.text;
        // Gives the link `number` the addresses that the link `link` has in the new file.
        let add = |text: &mut ConfigText, link: usize, number: usize| {
            for node in old.nodes() {
                if let Some(address) = target.get(&address_path(node.id, link)) {
                    text.set(&address_path(node.id, number), address);
                }
            }
        };
        let lasting = self.rest.lasting_links();
        // A link can be removed only after another link has taken over its traffic, which
        // `take_over` arranges by a higher priority.
        let leaving = self
            .task
            .link_in_use(old)
            .filter(|link| !lasting.contains(link));
        let take_over = |text: &mut ConfigText, link: usize| {
            if let Some((leaving, pings)) =
                leaving.and_then(|leaving| Some((leaving, old.pings(leaving)?)))
            {
                text.set_link_priority(link, pings.priority.saturating_add(1));
                if pings.priority == u8::MAX {
                    text.set_link_priority(leaving, 1);
                }
            }
        };
        // Move the traffic to a working link that stays as it is.
        if let Some(&link) = lasting.iter().find(|link| !self.task.is_link_down(**link)) {
            self.propose(|text| take_over(text, link));
        }
        // Remove a link that the new file changes or lacks.
        for link in &old.links() - &lasting {
            self.propose(|text| {
                text.remove(&format!("totem.interface.{link}"));
                for node in old.nodes() {
                    text.remove(&address_path(node.id, link));
                }
            });
        }
        for link in &new.links() - &old.links() {
            self.propose(|text| {
                text.copy_from(target, &format!("totem.interface.{link}"));
                add(text, link, link);
                take_over(text, link);
            });
        }
        // If the only working link must change, add its new addresses under a spare link number.
        let used = &self.task.old.config.links() | &new.links();
        let spare = (0..MAX_LINKS).find(|link| !used.contains(link));
        let mut working = old.links();
        working.retain(|link| !self.task.is_link_down(*link));
        if let (Some(spare), &[only]) = (spare, &Vec::from_iter(working)[..])
            && !lasting.contains(&only)
        {
            self.propose(|text| {
                add(text, only, spare);
                take_over(text, spare);
            });
        }
    }

    /// Proposes to add one node of the new file. The node gets only the links that the cluster has
    /// so far.
    fn add_nodes(&mut self) {
        let Edit { old, new, .. } = self.rest;
        let target = &self.task.new.text;
        let nodes = self.representatives(new, self.rest.added());
        let mut additions = Vec::from_iter(nodes.iter().map(|node| (*node, new.votes(node))));
        // The others could lose quorum while they expect all votes of a heavy node.
        let heavy = nodes.iter().filter(|node| new.votes(node) > 1);
        additions.extend(heavy.map(|node| (*node, 1)));
        for (node, votes) in additions {
            self.propose(|text| {
                text.copy_from(target, &node_path(node.id));
                for link in &new.links() - &old.links() {
                    text.remove(&address_path(node.id, link));
                }
                if votes != new.votes(node) {
                    text.set(&format!("{}.quorum_votes", node_path(node.id)), votes);
                }
                adapt_quorum(text, old.nodes().len() + 1, votes.into());
            });
        }
    }

    /// Proposes to remove a node that the new file lacks, or a node that a later file must add back
    /// with a new address.
    fn remove_nodes(&mut self) {
        let old = self.rest.old;
        let mut nodes = self.rest.removed();
        // Nodes of the original file that the current file lacks were removed by an earlier stage,
        // and have yet to return.
        let absent = self.rest.added().into_iter();
        let unlisted = absent.filter(|node| self.task.old.config.node(node.id).is_some());
        if unlisted.count() < MAX_UNLISTED_NODES {
            for change in &self.rest.changes {
                if let Need::NewAddress { node, .. } = change.need {
                    nodes.extend(old.node(node));
                }
            }
        }
        for node in self.representatives(old, nodes) {
            self.propose(|text| {
                text.remove(&node_path(node.id));
                adapt_quorum(text, old.nodes().len() - 1, -i64::from(old.votes(node)));
            });
        }
    }

    /// Thins out `nodes`, which could be added or removed next, so that fewer files are simulated.
    /// Nodes affect quorum alike if they have the same votes, and are both running or both down.
    /// Only one of each such group is kept.
    fn representatives<'a>(
        &self,
        config: &ClusterConfig,
        mut nodes: Vec<&'a NodeConfig>,
    ) -> Vec<&'a NodeConfig> {
        const SHORT_LIST: usize = 2;

        if nodes.len() > SHORT_LIST {
            let mut kinds = BTreeSet::new();
            nodes
                .retain(|node| kinds.insert((config.votes(node), self.task.is_node_down(node.id))));
        }
        nodes
    }

    /// Proposes to take only the section `quorum`, or only the keys that need a restart, from the
    /// new file. If the quorum device or the cluster's name changes, also proposes to remove the
    /// device.
    fn change_settings(&mut self) {
        let Edit { old, new, .. } = self.rest;
        let target = &self.task.new.text;
        let total = |config: &ClusterConfig| -> i64 {
            config
                .nodes()
                .iter()
                .map(|node| i64::from(config.votes(node)))
                .sum()
        };
        if self.rest.changes_key("quorum") {
            self.propose(|text| {
                text.copy_from(target, "quorum");
                adapt_quorum(text, old.nodes().len(), total(old) - total(new));
            });
        }
        if self.rest.needs(Need::Restart) {
            self.propose(|text| {
                READ_AT_START
                    .iter()
                    .for_each(|key| text.copy_from(target, key))
            });
        }
        if self.rest.changes_key("quorum.device") || self.rest.changes_key(CLUSTER_NAME) {
            self.propose(|text| text.remove("quorum.device"));
        }
    }

    /// Proposes to change one node's votes to the number in the new file, or by one towards that
    /// number, or to one before the node is removed.
    fn change_votes(&mut self) {
        let Edit { old, new, .. } = self.rest;
        let common = self.rest.common();
        let mut changes = Vec::new();
        for [node, target] in &common {
            let difference = i64::from(new.votes(target)) - i64::from(old.votes(node));
            changes.extend([(*node, difference), (*node, difference.signum())]);
        }
        // The others could lose quorum when a heavy node stops, unless it has one vote by then.
        // One reload keeps quorum only if it takes away fewer than half of the votes.
        let total = old.nodes().iter().map(|node| i64::from(old.votes(node)));
        let most = (total.sum::<i64>() - 1) / 2;
        for node in self.representatives(old, self.rest.removed()) {
            let surplus = (i64::from(old.votes(node)) - 1).max(0);
            changes.extend([(node, -surplus), (node, -surplus.min(most))]);
        }
        // With a temporary extra vote, one node stays quorate while a second node comes or goes.
        // Unlike two_node, that cannot make both sides of a split quorate.
        if let [[node, _]] = common[..]
            && old.nodes().len() <= 2
            && old.votes(node) == 1
            && self.task.down.is_empty()
        {
            changes.push((node, 1));
        }
        for (node, change) in changes.into_iter().filter(|(_, change)| *change != 0) {
            self.propose(|text| {
                let votes = i64::from(old.votes(node)) + change;
                text.set(&format!("{}.quorum_votes", node_path(node.id)), votes);
                adapt_quorum(text, old.nodes().len(), change);
            });
        }
    }
}

/// Adapts the section `quorum` to a node list that now has `nodes` entries and `added_votes` more
/// votes: drops `two_node` beyond two nodes, and adjusts `expected_votes`.
fn adapt_quorum(text: &mut ConfigText, nodes: usize, added_votes: i64) {
    const EXPECTED: &str = "quorum.expected_votes";

    if nodes > 2 {
        text.remove("quorum.two_node");
    }
    let expected = text
        .get(EXPECTED)
        .and_then(|votes| votes.parse::<i64>().ok());
    if let Some(expected) = expected.filter(|votes| *votes > 0) {
        text.set(EXPECTED, expected + added_votes);
    }
}

fn node_path(node: NodeId) -> String {
    format!("nodelist.node.{}", node.0)
}

fn address_path(node: NodeId, link: usize) -> String {
    format!("{}.ring{link}_addr", node_path(node))
}
