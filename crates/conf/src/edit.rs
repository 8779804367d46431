//! What a running cluster of corosync 3.1.7 does with an edit of its corosync.conf.
//!
//! Every effect here has been compared with real daemons (`tests/sim/conformance/check_edits.rs`). Any other change is
//! unknown, even if corosync's source suggests an answer.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::NodeId;
use serde::Serialize;

use super::derive::NodeConfig;
use super::keys::node_key;
use super::{ClusterConfig, Transport};

const CONFIG_VERSION: &str = "totem.config_version";
const DEVICE: &str = "quorum.device.";

/// Keys that a reload applies.
const APPLIED: [&str; 12] = [
    "totem.token",
    "totem.token_coefficient",
    "totem.token_retransmits_before_loss_const",
    "totem.consensus",
    "totem.join",
    "totem.max_messages",
    "totem.window_size",
    "totem.secauth",
    "totem.crypto_cipher",
    "totem.crypto_hash",
    "quorum.two_node",
    "quorum.expected_votes",
];

/// Keys that corosync reads only at its start, and in which running nodes may differ.
const READ_AT_START: [&str; 3] = [
    "quorum.wait_for_all",
    "quorum.last_man_standing",
    "quorum.auto_tie_breaker",
];

/// What a reload does with a change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Effect {
    /// It takes effect.
    Applied,
    /// The reload succeeds without it.
    Ignored,
    /// The whole reload fails.
    Refused,
    /// It has not been compared with real daemons.
    Unknown,
}

/// What makes a change take effect. An edit needs the last of those of its changes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Procedure {
    /// The files have the same keys.
    Nothing,
    /// `corosync-cfgtool -R`.
    Reload,
    /// corosync restarts on one node at a time.
    Restart,
    /// Not known.
    Unknown,
    /// corosync stops on all nodes before it starts again on any.
    Stop,
}

/// One difference between two files.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Change {
    /// Its key or section. Keys of nodes have no position: `nodelist.node.quorum_votes`.
    pub key: String,
    /// The difference, for people.
    pub text: String,
    /// What a reload does with it.
    pub reload: Effect,
    /// What it needs.
    pub procedure: Procedure,
}

/// The way from a running configuration to a new one.
#[derive(Clone, Debug)]
pub struct Edit<'a> {
    /// The running configuration.
    pub old: &'a ClusterConfig,
    /// The new one.
    pub new: &'a ClusterConfig,
    /// Without that of `totem.config_version`.
    pub changes: Vec<Change>,
}

impl<'a> Edit<'a> {
    /// Compares two configurations. Nodes are matched by their ids.
    #[must_use]
    pub fn new(old: &'a ClusterConfig, new: &'a ClusterConfig) -> Self {
        let mut edit = Self {
            old,
            new,
            changes: Vec::new(),
        };
        edit.compare_nodes();
        edit.compare_links();
        edit.compare_keys();
        edit
    }

    /// What all changes together need.
    #[must_use]
    pub fn procedure(&self) -> Procedure {
        let needs = self.changes.iter().map(|change| change.procedure);
        let [before, after] = self.config_versions();
        let least = if before == after {
            Procedure::Nothing
        } else {
            Procedure::Reload
        };
        let changes_members = !(self.added().is_empty() && self.removed().is_empty());
        match needs.max().unwrap_or(least) {
            // Without a reload, the nodes that have restarted and the others would have different node lists.
            Procedure::Restart if self.is_refused() && changes_members => Procedure::Stop,
            procedure => procedure,
        }
    }

    /// Whether a reload fails.
    #[must_use]
    pub fn is_refused(&self) -> bool {
        self.changes
            .iter()
            .any(|change| change.reload == Effect::Refused)
    }

    /// `totem.config_version` before and after.
    #[must_use]
    pub fn config_versions(&self) -> [Option<u64>; 2] {
        [self.old, self.new].map(|config| config.keys.get(CONFIG_VERSION)?.to_string().parse().ok())
    }

    /// The nodes that only the new file has.
    #[must_use]
    pub fn added(&self) -> Vec<NodeId> {
        only_in(self.new, self.old).map(|node| node.id).collect()
    }

    /// The nodes that only the old file has.
    #[must_use]
    pub fn removed(&self) -> Vec<NodeId> {
        only_in(self.old, self.new).map(|node| node.id).collect()
    }

    /// Whether the old and the new file have a quorum device.
    #[must_use]
    pub fn devices(&self) -> [bool; 2] {
        [self.old, self.new].map(|config| config.keys.get("quorum.device.model").is_some())
    }

    fn add(&mut self, key: &str, text: String, reload: Effect, procedure: Procedure) {
        let key = key.to_owned();
        self.changes.push(Change {
            key,
            text,
            reload,
            procedure,
        });
    }

    /// Adds a change that a reload applies if it `is_compared`.
    fn add_applied(&mut self, key: &str, text: String, is_compared: bool) {
        if is_compared {
            self.add(key, text, Effect::Applied, Procedure::Reload);
        } else {
            self.add(key, text, Effect::Unknown, Procedure::Unknown);
        }
    }

    /// The nodes of both files, as each has them.
    fn common(&self) -> Vec<[&'a NodeConfig; 2]> {
        let pair = |old: &'a NodeConfig| Some([old, self.new.node(old.id)?]);
        self.old.nodes().iter().filter_map(pair).collect()
    }

    fn compare_nodes(&mut self) {
        let has_list = self.old.transport() != Transport::Udp;
        for (one, other, verb) in [
            (self.old, self.new, "removed"),
            (self.new, self.old, "added"),
        ] {
            for node in only_in(one, other) {
                let text = format!("node {} ({}) is {verb}", node.id, node.name);
                if self.common().is_empty() {
                    self.add("nodelist.node", text, Effect::Unknown, Procedure::Stop);
                } else {
                    self.add_applied("nodelist.node", text, has_list);
                }
            }
        }
        for [old, new] in self.common() {
            let keys = |config: &ClusterConfig, node: &NodeConfig| {
                let mut keys = texts(config, &node_key(node.position, ""));
                keys.retain(|name, _| !(name.starts_with("ring") && name.ends_with("_addr")));
                keys.insert("quorum_votes".to_owned(), config.votes(node).to_string());
                keys
            };
            for (name, text) in differences(&keys(self.old, old), &keys(self.new, new)) {
                let text = format!("{name} of {} {text}", old.name);
                self.add_applied(
                    &format!("nodelist.node.{name}"),
                    text,
                    name == "quorum_votes",
                );
            }
        }
    }

    fn compare_links(&mut self) {
        let common = self.common();
        let address = |node: &NodeConfig, link: usize| node.addresses.get(link).copied().flatten();
        let links = common.iter().flatten().flat_map(|node| node.links());
        let links = BTreeSet::from_iter(links.map(|(link, _)| link));
        // It connects the nodes that have the new file with the others.
        let stays = |link: &usize| {
            common.iter().all(|[old, new]| {
                address(old, *link).is_some() && address(old, *link) == address(new, *link)
            })
        };
        let has_lasting_link = links.iter().any(stays);
        let is_knet = [self.old, self.new]
            .iter()
            .all(|config| config.transport() == Transport::Knet);
        for link in links {
            let key = format!("nodelist.node.ring{link}_addr");
            let [had, has] =
                [0, 1].map(|at| common.iter().any(|pair| address(pair[at], link).is_some()));
            if had != has {
                let text = format!("link {link} is {}", if has { "added" } else { "removed" });
                self.add_applied(&key, text, is_knet && has_lasting_link);
                continue;
            }
            for [old, new] in &common {
                let [before, after] =
                    [old, new].map(|node| address(node, link).map(|it| it.to_string()));
                let Some(text) = difference(before.as_ref(), after.as_ref()) else {
                    continue;
                };
                let procedure = if has_lasting_link {
                    Procedure::Restart
                } else {
                    Procedure::Stop
                };
                let text = format!("the address of {} on link {link} {text}", old.name);
                self.add(&key, text, Effect::Refused, procedure);
            }
        }
    }

    fn compare_keys(&mut self) {
        let [had_device, has_device] = self.devices();
        if had_device != has_device {
            let text = format!(
                "the quorum device is {}",
                if has_device { "added" } else { "removed" }
            );
            self.add_applied("quorum.device", text, true);
        }
        if self.old.transport() != self.new.transport() {
            let [old, new] = [self.old, self.new]
                .map(|config| format!("{:?}", config.transport()).to_lowercase());
            let text = format!("totem.transport changes from {old} to {new}");
            self.add("totem.transport", text, Effect::Ignored, Procedure::Stop);
        }
        let links = |config: &ClusterConfig| {
            BTreeSet::from_iter(
                config
                    .nodes()
                    .iter()
                    .flat_map(NodeConfig::links)
                    .map(|it| it.0),
            )
        };
        let whole_links = &links(self.old) ^ &links(self.new);
        let is_covered = |key: &String| {
            key.starts_with("nodelist.node.")
                || [CONFIG_VERSION, "totem.transport"].contains(&key.as_str())
                || (key.starts_with(DEVICE) && had_device != has_device)
                || whole_links
                    .iter()
                    .any(|link| key.starts_with(&format!("totem.interface.{link}.")))
        };
        let [old, new] = [self.old, self.new].map(|config| {
            let mut keys = texts(config, "");
            keys.retain(|key, _| !is_covered(key));
            keys
        });
        for (key, text) in differences(&old, &new) {
            let text = if key == "totem.key" {
                format!("{key} changes")
            } else {
                format!("{key} {text}")
            };
            if READ_AT_START.contains(&key.as_str()) {
                self.add(&key, text, Effect::Ignored, Procedure::Restart);
            } else {
                self.add_applied(&key, text, APPLIED.contains(&key.as_str()));
            }
        }
    }
}

fn only_in<'a>(
    one: &'a ClusterConfig,
    other: &'a ClusterConfig,
) -> impl Iterator<Item = &'a NodeConfig> {
    one.nodes()
        .iter()
        .filter(|node| other.node(node.id).is_none())
}

/// The keys below a prefix, without it.
fn texts(config: &ClusterConfig, prefix: &str) -> BTreeMap<String, String> {
    let keys = config.keys.below(prefix);
    keys.map(|(name, value)| (name.to_owned(), value.to_string()))
        .collect()
}

fn differences(
    old: &BTreeMap<String, String>,
    new: &BTreeMap<String, String>,
) -> Vec<(String, String)> {
    let keys = BTreeSet::from_iter(old.keys().chain(new.keys())).into_iter();
    keys.filter_map(|key| Some((key.clone(), difference(old.get(key), new.get(key))?)))
        .collect()
}

/// Completes a sentence that begins with the name of a value.
fn difference(old: Option<&String>, new: Option<&String>) -> Option<String> {
    match (old, new) {
        (Some(old), Some(new)) if old != new => Some(format!("changes from {old} to {new}")),
        (None, Some(new)) => Some(format!("is set to {new}")),
        (Some(old), None) => Some(format!("is removed, and was {old}")),
        _ => None,
    }
}
