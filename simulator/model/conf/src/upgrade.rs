//! Recognizes a corosync.conf for corosync 2, and translates it for corosync 3.
//!
//! Many clusters still run corosync 2, whose files corosync 3 often rejects. Their users need two
//! things. The errors are reworded as the steps of an upgrade. And the file is translated into a
//! valid file with the same nodes, quorum and timeouts, whose cluster can be reviewed and
//! simulated.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::IpAddr;

use crate::error::ConfigError;
use crate::error_messages::Problem;
use crate::keys::Value;
use crate::known_keys::{affects_quorum_or_timing, is_obsolete};
use crate::machine::{IpVersion, Machine};
use crate::parser::{Parsed, Setting};

/// The default of `totem.token` in corosync 2, in milliseconds.
const COROSYNC_2_TOKEN: u32 = 1000;
/// The highest number of nodes that corosync supports.
const NODES_MAX: u32 = 384;

/// The keys of one node of the node list, by names such as `nodeid` and `ring0_addr`.
type NodeKeys = BTreeMap<String, Value>;

/// The errors that corosync 3 can find in a file that is valid for corosync 2. Each group has an
/// instruction for upgrading the file.
const UPGRADES: [(&[Problem], &str); 7] = [
    (
        &[Problem::TooManyLinks],
        "corosync 3 has several rings only with knet; set totem.transport to knet, and keep the rings",
    ),
    (
        &[Problem::NodeWithoutName],
        "corosync 3 requires a name for every node with several rings; add the node's host name",
    ),
    (
        &[Problem::CryptoWithoutKnet],
        "corosync 3 encrypts only with knet; set totem.transport to knet",
    ),
    (
        &[Problem::Transport],
        "corosync 3 has no InfiniBand; set totem.transport to knet",
    ),
    (
        &[
            Problem::IdMissing,
            Problem::LocalIdMissing,
            Problem::IdTooHigh,
        ],
        "knet, the transport of corosync 3, requires a nodeid from 1 to 65535; set it",
    ),
    (
        &[Problem::NoInterfaces, Problem::NoLocalNode],
        "corosync 3 requires a nodelist; add one with the name, nodeid and ring0_addr of every node",
    ),
    (
        &[Problem::CryptoCipher],
        "corosync 3 has no 3des; set totem.crypto_cipher to aes256",
    ),
];

/// Returns whether a file has settings that only make sense for corosync 2, and no setting that
/// corosync 3 has introduced. `errors` are the errors that corosync 3 finds in the file.
pub(super) fn is_for_corosync_2(parsed: &Parsed, errors: &[ConfigError]) -> bool {
    let is_newer = |Setting { path, value, .. }: &Setting| {
        path.contains("knet_")
            || path.ends_with(".linknumber")
            || path == "totem.link_mode"
            || value == "knet"
    };
    let settings = || parsed.settings.iter();
    let has = |path: &str| settings().any(|setting| setting.path.ends_with(path));
    let is_older = |setting: &Setting| {
        is_obsolete(&setting.path) || matches!(&setting.value[..], "3des" | "iba")
    };
    let has_error = |problem: Problem| errors.iter().any(|error| error.rule == problem.message());
    // corosync 3 accepts bindnetaddr and memberaddr, but not in place of a node list or of node
    // ids.
    let finds_nodes_itself = !errors.is_empty()
        && (has(".bindnetaddr") || has(".memberaddr"))
        && (!has(".ring0_addr") || has_error(Problem::IdMissing));
    // corosync 2 could encrypt without knet. Users of corosync 3 try that too by mistake, but only
    // their files have the section `system`.
    let has_system_section = settings().any(|setting| setting.path.starts_with("system."));
    let encrypts_udp = has_error(Problem::CryptoWithoutKnet) && !has_system_section;
    !settings().any(is_newer) && (settings().any(is_older) || finds_nodes_itself || encrypts_udp)
}

/// Replaces an error's explanation by its instruction in `UPGRADES`, if it has one.
pub(super) fn reword(error: &mut ConfigError) {
    let is_error = |problem: &Problem| problem.message() == error.rule;
    let mut upgrades = UPGRADES.iter();
    if let Some((_, step)) = upgrades.find(|(problems, _)| problems.iter().any(is_error)) {
        (*step).clone_into(&mut error.reason);
    }
}

/// Returns the text of the translated file. Settings other than the nodes, quorum and timeouts,
/// such as logging and encryption, are left out.
pub(super) fn upgraded(parsed: &Parsed, machine: &Machine) -> String {
    let keys = &parsed.keys;
    let mut text = String::from("totem {\n");
    // corosync 3 has another default for `token`, so the translation always sets that key.
    let mut totem = BTreeMap::from([("token", Value::U32(COROSYNC_2_TOKEN))]);
    for (name, value) in keys.below("totem.") {
        let is_timing = affects_quorum_or_timing(&format!("totem.{name}")) == Some(true);
        if is_timing || matches!(name, "version" | "cluster_name" | "ip_version") {
            totem.insert(name, value.clone());
        }
    }
    write_keys(&mut text, totem.iter().map(|(name, value)| (*name, value)));
    text += "}\nquorum {\n";
    write_keys(&mut text, keys.below("quorum."));
    text += "}\nnodelist {\n";
    for node in nodes(parsed, machine) {
        text += "node {\n";
        write_keys(
            &mut text,
            node.iter().map(|(name, value)| (&name[..], value)),
        );
        text += "}\n";
    }
    text + "}\n"
}

/// Appends keys to `text` in the syntax of corosync.conf. The dots in a key's name become nested
/// sections, so `device.model` is written inside `device { … }`.
fn write_keys<'a>(text: &mut String, keys: impl Iterator<Item = (&'a str, &'a Value)>) {
    for (name, value) in keys {
        let closing = "}\n".repeat(name.matches('.').count());
        // Writing to a string does not fail.
        let _ = write!(text, "{}: {value}\n{closing}", name.replace('.', " {\n"));
    }
}

/// Returns the node list of the translated file.
///
/// corosync 2 needs no node list. Without a list, the nodes are the `memberaddr` of the first ring.
/// Without these either, as many nodes are invented as `quorum.expected_votes` implies.
fn nodes(parsed: &Parsed, machine: &Machine) -> Vec<NodeKeys> {
    let keys = &parsed.keys;
    let listed = |position| {
        let prefix = format!("nodelist.node.{position}.");
        let owned = |(name, value): (&str, &Value)| (name.to_owned(), value.clone());
        BTreeMap::from_iter(keys.below(&prefix).map(owned))
    };
    let mut nodes = Vec::from_iter(keys.node_positions().into_iter().map(listed));
    let votes = keys.u32("quorum.votes").unwrap_or(1).max(1);
    if nodes.is_empty() {
        let members = keys.below("totem.interface.0.member.");
        nodes.extend(members.map(|(_, address)| new_node(address.clone(), votes)));
    }
    if nodes.is_empty() {
        nodes = invent_nodes(parsed, votes);
    }
    renumber_for_knet(&mut nodes, machine);
    for node in &mut nodes {
        if let Some(address) = node.get("ring0_addr").cloned() {
            node.entry("name".to_owned()).or_insert(address);
        }
    }
    nodes
}

fn new_node(address: Value, votes: u32) -> NodeKeys {
    BTreeMap::from([
        ("ring0_addr".to_owned(), address),
        ("quorum_votes".to_owned(), Value::U32(votes)),
    ])
}

/// Invents as many nodes with `votes` each as `quorum.expected_votes` implies, or none if that is
/// more than corosync supports. Their addresses are in the test networks 198.18.0.0/16 for the
/// first ring and 198.19.0.0/16 for the second.
fn invent_nodes(parsed: &Parsed, votes: u32) -> Vec<NodeKeys> {
    let count = parsed.keys.u32("quorum.expected_votes").unwrap_or(0) / votes;
    let count = if count <= NODES_MAX { count } else { 0 };
    let is_ring = |setting: &&Setting| setting.path.ends_with(".bindnetaddr");
    let has_two_rings = parsed.settings.iter().filter(is_ring).count() > 1;
    let mut nodes = Vec::new();
    for id in 1..=count {
        let address = |ring| Value::Str(format!("198.{ring}.{}.{}", id / 250, id % 250 + 1));
        let mut node = new_node(address(18), votes);
        node.insert("name".to_owned(), Value::Str(format!("node{id}")));
        if has_two_rings {
            node.insert("ring1_addr".to_owned(), address(19));
        }
        nodes.push(node);
    }
    nodes
}

/// Numbers all nodes from 1 if any id is unknown or too high for knet, whose ids have 16 bits. The
/// order of the ids is kept, because it decides ties.
fn renumber_for_knet(nodes: &mut [NodeKeys], machine: &Machine) {
    let old_id = |node: &NodeKeys| corosync_2_id(node, machine).unwrap_or(u32::MAX);
    if nodes.iter().any(|node| old_id(node) > u32::from(u16::MAX)) {
        nodes.sort_by_cached_key(old_id);
        for (id, node) in (1..).zip(nodes) {
            node.insert("nodeid".to_owned(), Value::U32(id));
        }
    }
}

/// Returns the id that a node has with corosync 2: its `nodeid`, or else its first IPv4 address.
fn corosync_2_id(node: &NodeKeys, machine: &Machine) -> Option<u32> {
    if let Some(Value::U32(id)) = node.get("nodeid") {
        return Some(*id);
    }
    let host = node.get("ring0_addr")?.to_string();
    match machine.resolve(&host, IpVersion::V4)? {
        IpAddr::V4(address) => Some(address.into()),
        IpAddr::V6(_) => None,
    }
}
