//! Proposes the files that could follow a file on the way to the new one. Each differs from it in one respect.
//!
//! A proposal need not be valid or safe: the planner parses it and simulates its stage. Earlier proposals win among
//! procedures of equal length, so those that stop no node come first.

use std::collections::BTreeSet;

use quorate_conf::{ClusterConfig, NodeConfig, Transport};
use quorate_engine::NodeId;

use super::Task;
use super::changes::{Edit, Need};
use super::config_text::Draft;
use super::config_file::File;
use super::settings::{CLUSTER_NAME, READ_AT_START};

/// The number of links that knet supports.
const LINKS: usize = 8;
/// The number of nodes that may be out of the node list for a new address at a time. Two nodes can swap their addresses.
const NODES_ON_THE_MOVE: usize = 2;

struct Proposals<'a> {
    task: &'a Task<'a>,
    current: &'a File,
    /// From the current file to the new one.
    rest: Edit<'a>,
    drafts: Vec<Draft>,
}

pub(super) fn candidates(task: &Task<'_>, current: &File) -> Vec<Draft> {
    let mut proposals = Proposals {
        task,
        current,
        rest: Edit::new(&current.config, &task.new.config),
        drafts: Vec::new(),
    };
    if current.config.transport() == Transport::Knet {
        proposals.change_links();
    }
    proposals.add_nodes();
    proposals.remove_nodes();
    proposals.change_settings();
    proposals.change_votes();
    proposals.drafts
}

impl Proposals<'_> {
    fn propose(&mut self, change: impl FnOnce(&mut Draft)) {
        let mut draft = self.current.draft.clone();
        change(&mut draft);
        self.drafts.push(draft);
    }

    /// Removes a link that must change, or adds one of the new file. A temporary link stands in for the only one.
    fn change_links(&mut self) {
        let Edit { old, new, .. } = self.rest;
        let target = &self.task.new.draft;
        let add = |draft: &mut Draft, link: usize, number: usize| {
            for node in old.nodes() {
                if let Some(address) = target.get(&address_path(node.id, link)) {
                    draft.set(&address_path(node.id, number), address);
                }
            }
        };
        let lasting = self.rest.lasting_links();
        // A link can go only after another link has taken over its traffic.
        let leaving = self
            .task
            .link_in_use(old)
            .filter(|link| !lasting.contains(link));
        let take_over = |draft: &mut Draft, link: usize| {
            if let Some((leaving, pings)) =
                leaving.and_then(|leaving| Some((leaving, old.pings(leaving)?)))
            {
                draft.set_link_priority(link, pings.priority.saturating_add(1));
                if pings.priority == u8::MAX {
                    draft.set_link_priority(leaving, 1);
                }
            }
        };
        if let Some(&link) = lasting.iter().find(|link| !self.task.is_link_down(**link)) {
            self.propose(|draft| take_over(draft, link));
        }
        for link in &old.links() - &lasting {
            self.propose(|draft| {
                draft.remove(&format!("totem.interface.{link}"));
                for node in old.nodes() {
                    draft.remove(&address_path(node.id, link));
                }
            });
        }
        for link in &new.links() - &old.links() {
            self.propose(|draft| {
                draft.take(target, &format!("totem.interface.{link}"));
                add(draft, link, link);
                take_over(draft, link);
            });
        }
        let used = &self.task.old.config.links() | &new.links();
        let spare = (0..LINKS).find(|link| !used.contains(link));
        let mut working = old.links();
        working.retain(|link| !self.task.is_link_down(*link));
        if let (Some(spare), &[only]) = (spare, &Vec::from_iter(working)[..]) {
            if !lasting.contains(&only) {
                self.propose(|draft| {
                    add(draft, only, spare);
                    take_over(draft, spare);
                });
            }
        }
    }

    fn add_nodes(&mut self) {
        let Edit { old, new, .. } = self.rest;
        let target = &self.task.new.draft;
        for node in self.representatives(new, self.rest.added()) {
            self.propose(|draft| {
                draft.take(target, &node_path(node.id));
                for link in &new.links() - &old.links() {
                    draft.remove(&address_path(node.id, link));
                }
                fit_quorum(draft, old.nodes().len() + 1, new.votes(node).into());
            });
        }
    }

    fn remove_nodes(&mut self) {
        let old = self.rest.old;
        let mut nodes = self.rest.removed();
        let absent = self.rest.added().into_iter();
        let on_the_move = absent.filter(|node| self.task.old.config.node(node.id).is_some());
        if on_the_move.count() < NODES_ON_THE_MOVE {
            nodes.extend(
                self.rest
                    .changes
                    .iter()
                    .filter_map(|change| match change.need {
                        Need::NewAddress { node, .. } => old.node(node),
                        _ => None,
                    }),
            );
        }
        for node in self.representatives(old, nodes) {
            self.propose(|draft| {
                draft.remove(&node_path(node.id));
                fit_quorum(draft, old.nodes().len() - 1, -i64::from(old.votes(node)));
            });
        }
    }

    /// In a long list, the first of the nodes that count alike stands for all of them.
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

    /// Applies some settings ahead of the other changes.
    fn change_settings(&mut self) {
        let Edit { old, new, .. } = self.rest;
        let target = &self.task.new.draft;
        let total = |config: &ClusterConfig| -> i64 {
            config
                .nodes()
                .iter()
                .map(|node| i64::from(config.votes(node)))
                .sum()
        };
        if self.rest.changes_key("quorum") {
            self.propose(|draft| {
                draft.take(target, "quorum");
                fit_quorum(draft, old.nodes().len(), total(old) - total(new));
            });
        }
        if self.rest.needs(Need::Restart) {
            self.propose(|draft| READ_AT_START.iter().for_each(|key| draft.take(target, key)));
        }
        if self.rest.changes_key("quorum.device") || self.rest.changes_key(CLUSTER_NAME) {
            self.propose(|draft| draft.remove("quorum.device"));
        }
    }

    /// Moves the votes of a node towards their new value.
    fn change_votes(&mut self) {
        let Edit { old, new, .. } = self.rest;
        let common = self.rest.common();
        let mut changes = Vec::new();
        for [node, target] in &common {
            let difference = i64::from(new.votes(target)) - i64::from(old.votes(node));
            changes.extend([(*node, difference), (*node, difference.signum())]);
        }
        // With a borrowed vote, one node stays quorate while a second node comes or goes. Unlike two_node, that cannot
        // make both sides of a split quorate.
        if let [[node, _]] = common[..] {
            if old.nodes().len() <= 2 && old.votes(node) == 1 && self.task.down.is_empty() {
                changes.push((node, 1));
            }
        }
        for (node, change) in changes.into_iter().filter(|(_, change)| *change != 0) {
            self.propose(|draft| {
                let votes = i64::from(old.votes(node)) + change;
                draft.set(&format!("{}.quorum_votes", node_path(node.id)), votes);
                fit_quorum(draft, old.nodes().len(), change);
            });
        }
    }
}

/// Adapts the section `quorum` to a node list that it was not written for.
fn fit_quorum(draft: &mut Draft, nodes: usize, added_votes: i64) {
    const EXPECTED: &str = "quorum.expected_votes";

    if nodes > 2 {
        draft.remove("quorum.two_node");
    }
    let expected = draft
        .get(EXPECTED)
        .and_then(|votes| votes.parse::<i64>().ok());
    if let Some(expected) = expected.filter(|votes| *votes > 0) {
        draft.set(EXPECTED, expected + added_votes);
    }
}

fn node_path(node: NodeId) -> String {
    format!("nodelist.node.{}", node.0)
}

fn address_path(node: NodeId, link: usize) -> String {
    format!("{}.ring{link}_addr", node_path(node))
}
