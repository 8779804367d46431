//! Files for corosync 2, and what corosync's main branch no longer accepts.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use crate::error::ConfigError;
use crate::error_messages::Problem;
use crate::keys::Value;
use crate::known_keys::{matters, older};
use crate::machine::{IpVersion, Machine};
use crate::parser::{Entry, Parsed};

/// corosync 2's default of `totem.token`.
const TOKEN: u32 = 1000;
/// The highest number of nodes that corosync supports.
const NODES_MAX: u32 = 384;

/// What an upgrade requires in place of each error.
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

/// Whether a file has settings that only corosync 2 has, and none of corosync 3.
pub(super) fn is_for_corosync_2(parsed: &Parsed, errors: &[ConfigError]) -> bool {
    let is_newer = |Entry { path, value, .. }: &Entry| {
        path.contains("knet_")
            || path.ends_with(".linknumber")
            || path == "totem.link_mode"
            || value == "knet"
    };
    let has = |path: &str| {
        parsed
            .entries
            .iter()
            .any(|entry| entry.path.ends_with(path))
    };
    let is_older =
        |entry: &Entry| older(&entry.path).is_some() || matches!(&entry.value[..], "3des" | "iba");
    let lacks = |problem: Problem| errors.iter().any(|error| error.rule == problem.says());
    // corosync 3 accepts these keys, but not in place of a node list or of node ids.
    let finds_nodes_itself = !errors.is_empty()
        && (has(".bindnetaddr") || has(".memberaddr"))
        && (!has(".ring0_addr") || lacks(Problem::IdMissing));
    // Users of corosync 3 make this mistake too, and only they have the section `system`.
    let encrypts_udp = lacks(Problem::CryptoWithoutKnet)
        && !parsed
            .entries
            .iter()
            .any(|entry| entry.path.starts_with("system."));
    !parsed.entries.iter().any(is_newer)
        && (parsed.entries.iter().any(is_older) || finds_nodes_itself || encrypts_udp)
}

/// Words an error as a step of the upgrade, if corosync 2 has no such rule.
pub(super) fn reword(error: &mut ConfigError) {
    let is_it = |problems: &[Problem]| problems.iter().any(|problem| problem.says() == error.rule);
    if let Some((_, step)) = UPGRADES.iter().find(|(problems, _)| is_it(problems)) {
        (*step).clone_into(&mut error.reason);
    }
}

/// A file for corosync 3 with the nodes, quorum and timeouts that corosync 2 has with this one.
pub(super) fn upgraded(parsed: &Parsed, machine: &Machine) -> String {
    let keys = &parsed.keys;
    let mut text = String::from("totem {\n");
    let mut totem = BTreeMap::from([("token", Value::U32(TOKEN))]);
    for (name, value) in keys.below("totem.") {
        let is_timing = matters(&format!("totem.{name}")) == Some(true);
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

/// Writes keys, each inside the sections that its name has.
fn write_keys<'a>(text: &mut String, keys: impl Iterator<Item = (&'a str, &'a Value)>) {
    for (name, value) in keys {
        let closing = "}\n".repeat(name.matches('.').count());
        // A string can be extended.
        let _ = write!(text, "{}: {value}\n{closing}", name.replace('.', " {\n"));
    }
}

/// The keys of each node. Without a node list these are the members of the first ring, or as many as votes are expected.
fn nodes(parsed: &Parsed, machine: &Machine) -> Vec<BTreeMap<String, Value>> {
    let keys = &parsed.keys;
    let listed = |position| {
        let prefix = format!("nodelist.node.{position}.");
        BTreeMap::from_iter(
            keys.below(&prefix)
                .map(|(name, value)| (name.to_owned(), value.clone())),
        )
    };
    let mut nodes = Vec::from_iter(keys.node_positions().into_iter().map(listed));
    let votes = keys.u32("quorum.votes").unwrap_or(1).max(1);
    let at = |address| {
        BTreeMap::from([
            ("ring0_addr".to_owned(), address),
            ("quorum_votes".to_owned(), Value::U32(votes)),
        ])
    };
    if nodes.is_empty() {
        nodes.extend(
            keys.below("totem.interface.0.member.")
                .map(|(_, value)| at(value.clone())),
        );
    }
    if nodes.is_empty() {
        let count = keys.u32("quorum.expected_votes").unwrap_or(0) / votes;
        let rings = parsed
            .entries
            .iter()
            .filter(|entry| entry.path.ends_with(".bindnetaddr"));
        let has_two_rings = rings.count() > 1;
        for id in (1..=count).filter(|_| count <= NODES_MAX) {
            let address = |ring| Value::Str(format!("198.{ring}.{}.{}", id / 250, id % 250 + 1));
            let mut node = at(address(18));
            node.insert("name".to_owned(), Value::Str(format!("node{id}")));
            node.extend(has_two_rings.then(|| ("ring1_addr".to_owned(), address(19))));
            nodes.push(node);
        }
    }
    // corosync 2 makes ids of addresses, and knet has no room for them. Their order decides ties.
    let id = |node: &BTreeMap<String, Value>| match (node.get("nodeid"), node.get("ring0_addr")) {
        (Some(Value::U32(id)), _) => *id,
        (_, Some(name)) => match machine.resolve(&name.to_string(), IpVersion::V4) {
            Some(std::net::IpAddr::V4(address)) => address.into(),
            _ => u32::MAX,
        },
        _ => u32::MAX,
    };
    let renumbers = nodes.iter().any(|node| id(node) > u32::from(u16::MAX));
    if renumbers {
        nodes.sort_by_cached_key(id);
    }
    for (id, node) in (1..).zip(&mut nodes) {
        node.extend(renumbers.then(|| ("nodeid".to_owned(), Value::U32(id))));
        if let Some(address) = node.get("ring0_addr").cloned() {
            node.entry("name".to_owned()).or_insert(address);
        }
    }
    nodes
}
