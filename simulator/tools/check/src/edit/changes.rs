//! Lists the differences between two configurations, and what each difference alone would need.
//!
//! The comparison uses the parsed keys, so comments, layout and the order of the nodes do not
//! matter. Related keys become a single change: a new node is one change, and not one for each of
//! its keys. Each change has a text for the user, and a [`Need`] from which the planner chooses its
//! steps.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::net::IpAddr;

use quorate_conf::{Address, ClusterConfig, NodeConfig, Transport};
use quorate_engine::NodeId;
use serde::Serialize;

use super::Procedure;
use super::settings::{
    CLUSTER_NAME, CONFIG_VERSION, ENCRYPTION, Need, is_within, link_key, need_of,
};

/// What corosync does with one change of its file when it reloads the file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ReloadEffect {
    /// The change takes effect, unless corosync refuses another change of the same file.
    Applied,
    /// The reload succeeds, but the change does not take effect.
    Ignored,
    /// The change makes the whole reload fail.
    Refused,
    /// Quorate does not know what a reload does with the change.
    Unknown,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Change {
    /// The key or section that changes. The key of a node does not contain the node's position, as
    /// in `nodelist.node.quorum_votes`.
    pub key: String,
    /// The description of the change for the user, such as `link 1 is added`.
    pub text: String,
    pub reload: ReloadEffect,
    /// How this change would usually be applied if it were the only one, such as by a reload.
    procedure: Procedure,
    #[serde(skip)]
    pub(super) need: Need,
}

/// The differences between a running configuration and a new one. Nodes are matched by their ids.
#[derive(Clone, Debug)]
pub(super) struct Edit<'a> {
    pub(super) old: &'a ClusterConfig,
    pub(super) new: &'a ClusterConfig,
    /// All differences, except for a change of `totem.config_version`.
    pub(super) changes: Vec<Change>,
}

impl<'a> Edit<'a> {
    pub(super) fn new(old: &'a ClusterConfig, new: &'a ClusterConfig) -> Self {
        let changes = Vec::new();
        let mut edit = Self { old, new, changes };
        edit.compare_node_lists();
        edit.compare_node_keys();
        for link in &old.links() | &new.links() {
            edit.compare_link(link);
        }
        edit.compare_settings();
        edit
    }

    /// Returns whether any change has this `need`, such as a restart.
    pub(super) fn needs(&self, need: Need) -> bool {
        self.changes.iter().any(|change| change.need == need)
    }

    /// Returns whether the edit changes `key`, or anything in the section of that name.
    pub(super) fn changes_key(&self, key: &str) -> bool {
        self.changes
            .iter()
            .any(|change| is_within(&change.key, key))
    }

    pub(super) fn changes_encryption(&self) -> bool {
        ENCRYPTION.iter().any(|key| self.changes_key(key))
    }

    pub(super) fn added(&self) -> Vec<&'a NodeConfig> {
        only_in(self.new, self.old)
    }

    pub(super) fn removed(&self) -> Vec<&'a NodeConfig> {
        only_in(self.old, self.new)
    }

    /// Returns the old and the new entry of each node that both files have.
    pub(super) fn common(&self) -> Vec<[&'a NodeConfig; 2]> {
        let pair = |old: &'a NodeConfig| Some([old, self.new.node(old.id)?]);
        self.old.nodes().iter().filter_map(pair).collect()
    }

    /// Returns the links whose port, protocol and addresses are the same in both files. These links
    /// connect nodes that still have the old file to nodes that have the new file.
    pub(super) fn lasting_links(&self) -> BTreeSet<usize> {
        let common = self.common();
        let mut links = &self.old.links() & &self.new.links();
        links.retain(|&link| {
            let stays = |[old, new]: &[&NodeConfig; 2]| {
                self.old.address(old, link) == self.new.address(new, link)
            };
            self.old.socket(link) == self.new.socket(link) && common.iter().all(stays)
        });
        links
    }

    /// Returns each address that a node has in the new file but not in the old file, with the node.
    pub(super) fn new_addresses(&self) -> Vec<(&'a NodeConfig, Address)> {
        let mut found = Vec::new();
        for node in self.new.nodes() {
            let new = &addresses(self.new, node.id) - &addresses(self.old, node.id);
            found.extend(new.into_iter().map(|address| (node, address)));
        }
        found
    }

    /// Records a change of `key`, which `text` describes for the user. Its `need` determines the
    /// effect of a reload and the usual procedure.
    fn add(&mut self, key: &str, text: String, need: Need) {
        use ReloadEffect::{Applied, Ignored, Refused, Unknown};
        let (reload, procedure) = match need {
            Need::Reload => (Applied, Procedure::Reload),
            Need::DeviceRestart => (Ignored, Procedure::Reload),
            Need::Restart => (Ignored, Procedure::Restart),
            Need::NewAddress { .. } if self.lasting_links().is_empty() => {
                (Refused, Procedure::Stages)
            }
            Need::NewAddress { .. } => (Refused, Procedure::Restart),
            Need::NewSocket { .. } if key.ends_with("knet_transport") => {
                (Refused, Procedure::Stages)
            }
            Need::NewSocket { .. } => (Ignored, Procedure::Stages),
            Need::Stop => (Ignored, Procedure::Stop),
            Need::Hosts | Need::Unknown => (Unknown, Procedure::Unknown),
        };
        self.changes.push(Change {
            key: key.to_owned(),
            text,
            reload,
            procedure,
            need,
        });
    }

    fn compare_node_lists(&mut self) {
        // If an id comes from an unresolved host name, a removed and an added node may be one node.
        let may_be_same = !self.added().is_empty() && !self.removed().is_empty();
        for (config, nodes, verb) in [
            (self.old, self.removed(), "removed"),
            (self.new, self.added(), "added"),
        ] {
            for node in nodes {
                let is_made_up = has_made_up_id(config, node);
                let need = if is_made_up && may_be_same {
                    Need::Hosts
                } else if self.old.transport() == Transport::Udp {
                    Need::Unknown
                } else {
                    Need::Reload
                };
                let text = if is_made_up {
                    format!("node {} is {verb}", node.name)
                } else {
                    format!("node {} ({}) is {verb}", node.id, node.name)
                };
                self.add("nodelist.node", text, need);
            }
        }
    }

    /// Records each changed key, such as `quorum_votes`, of the nodes that both files have.
    /// Addresses are left to `compare_link`.
    fn compare_node_keys(&mut self) {
        let keys = |config: &ClusterConfig, node: &NodeConfig| {
            let mut keys = values_below(config, &format!("nodelist.node.{}.", node.position));
            keys.retain(|name, _| !(name.starts_with("ring") && name.ends_with("_addr")));
            keys.insert("quorum_votes".to_owned(), config.votes(node).to_string());
            keys
        };
        let common = self.common();
        for [old, new] in &common {
            // corosync finds its own entry by the host name. If the new name is the old name of
            // another node, that node could take this entry.
            let is_taken = common
                .iter()
                .any(|[other, _]| other.id != new.id && other.name == new.name);
            for (name, text) in differences(&keys(self.old, old), &keys(self.new, new)) {
                let need = match &name[..] {
                    "quorum_votes" => Need::Reload,
                    "name" if !is_taken => Need::Reload,
                    _ => Need::Unknown,
                };
                let text = format!("{name} of {} {text}", old.name);
                self.add(&format!("nodelist.node.{name}"), text, need);
            }
        }
    }

    /// Records that a link is added or removed, or else each node's changed address on it.
    fn compare_link(&mut self, link: usize) {
        let key = format!("nodelist.node.ring{link}_addr");
        let [had, has] = [self.old, self.new].map(|config| config.links().contains(&link));
        if had != has {
            let text = format!("link {link} is {}", if has { "added" } else { "removed" });
            return self.add(&key, text, Need::Reload);
        }
        for [old, new] in self.common() {
            let both = [self.old.address(old, link), self.new.address(new, link)];
            let Some(text) = difference(both[0].as_ref(), both[1].as_ref()) else {
                continue;
            };
            let need = match both {
                [Some(Address::Known(_)), Some(Address::Known(_))] => {
                    Need::NewAddress { node: old.id, link }
                }
                [Some(_), Some(_)] => Need::Hosts,
                _ => Need::Unknown,
            };
            let text = format!("the address of {} on link {link} {text}", old.name);
            self.add(&key, text, need);
        }
    }

    /// Records the cluster-wide differences, such as a changed `totem.token` or an added quorum
    /// device.
    fn compare_settings(&mut self) {
        if self.old.has_device() != self.new.has_device() {
            let verb = if self.new.has_device() {
                "added"
            } else {
                "removed"
            };
            self.add(
                "quorum.device",
                format!("the quorum device is {verb}"),
                Need::Reload,
            );
        }
        if self.old.transport() != self.new.transport() {
            let [old, new] = [self.old, self.new]
                .map(|config| format!("{:?}", config.transport()).to_lowercase());
            let text = format!("totem.transport changes from {old} to {new}");
            self.add("totem.transport", text, Need::Stop);
        }
        for (key, text) in differences(&values_below(self.old, ""), &values_below(self.new, "")) {
            let Some(need) = self.need_of_setting(&key) else {
                continue;
            };
            // The values are only placeholders.
            let text = if key == "totem.key" { "changes" } else { &text };
            self.add(&key, format!("{key} {text}"), need);
        }
    }

    /// Returns what a change of `key` needs to take effect, or `None` if the key needs no entry in
    /// the list of changes: it has no effect, or is part of a change that is listed separately,
    /// such as a new link or quorum device.
    fn need_of_setting(&self, key: &str) -> Option<Need> {
        let is_listed = is_within(key, "nodelist.node")
            || [CONFIG_VERSION, "totem.transport"].contains(&key)
            || (is_within(key, "quorum.device") && self.old.has_device() != self.new.has_device());
        if is_listed {
            return None;
        }
        let is_multicast = self.old.transport() == Transport::Udp;
        match link_key(key) {
            Some((link, _)) if !(&self.old.links() & &self.new.links()).contains(&link) => None,
            // corosync replaces the value by the address in the node list.
            Some((_, "bindnetaddr")) if !is_multicast => None,
            Some((link, "mcastport" | "knet_transport"))
                if self.old.socket(link) == self.new.socket(link) =>
            {
                Some(Need::Reload)
            }
            Some((link, "mcastport" | "knet_transport")) => Some(Need::NewSocket { link }),
            // The default multicast address is computed from the name.
            _ if key == CLUSTER_NAME && is_multicast => Some(Need::Stop),
            _ => Some(need_of(key)),
        }
    }
}

/// Returns the addresses of a node on all links. The set is empty if the file does not have the
/// node.
pub(super) fn addresses(config: &ClusterConfig, node: NodeId) -> BTreeSet<Address> {
    let links = config.links().into_iter();
    links
        .filter_map(|link| config.address(config.node(node)?, link))
        .collect()
}

/// Returns whether the id of `node` is only a placeholder, because its real id cannot be determined
/// on this machine.
///
/// Without knet, a node without `nodeid` takes its IPv4 address as its id. If its host name does
/// not resolve here, Quorate makes up an address, and so an id. The comparison ignores the highest
/// bit, which `clear_node_high_bit` may clear.
fn has_made_up_id(config: &ClusterConfig, node: &NodeConfig) -> bool {
    let is_id = |address| matches!(address, IpAddr::V4(address) if address.to_bits() << 1 == node.id.0 << 1);
    matches!(config.address(node, 0), Some(Address::Unresolved(_)))
        && node.addresses[0].is_some_and(is_id)
}

/// Returns the nodes of `one` whose ids `other` does not have.
fn only_in<'a>(one: &'a ClusterConfig, other: &ClusterConfig) -> Vec<&'a NodeConfig> {
    let nodes = one.nodes().iter();
    nodes.filter(|node| other.node(node.id).is_none()).collect()
}

/// Returns the values of the keys that begin with `prefix`, as text, by the rest of their key.
fn values_below(config: &ClusterConfig, prefix: &str) -> BTreeMap<String, String> {
    let keys = config.keys().below(prefix);
    keys.map(|(name, value)| (name.to_owned(), value.to_string()))
        .collect()
}

/// Returns each key whose value differs between `old` and `new`, with a phrase that describes the
/// [`difference`].
fn differences(
    old: &BTreeMap<String, String>,
    new: &BTreeMap<String, String>,
) -> Vec<(String, String)> {
    let keys = BTreeSet::from_iter(old.keys().chain(new.keys())).into_iter();
    keys.filter_map(|key| Some((key.clone(), difference(old.get(key), new.get(key))?)))
        .collect()
}

/// Describes how a value changes, such as `changes from 1 to 2`, for a sentence that begins with
/// the value's name. Returns `None` if the value stays the same.
fn difference<T: Display + PartialEq>(old: Option<&T>, new: Option<&T>) -> Option<String> {
    match (old, new) {
        (Some(old), Some(new)) if old != new => Some(format!("changes from {old} to {new}")),
        (None, Some(new)) => Some(format!("is set to {new}")),
        (Some(old), None) => Some(format!("is removed, and was {old}")),
        _ => None,
    }
}
