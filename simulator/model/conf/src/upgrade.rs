//! Recognizes a corosync.conf for corosync 2, and translates it for corosync 3.
//!
//! Many clusters still run corosync 2, whose files corosync 3 often rejects. Their users need two
//! things. The errors are reworded as the steps of an upgrade. And the file is translated into a
//! valid file with the same nodes, quorum and timeouts, whose cluster can be reviewed and
//! simulated.

use std::collections::BTreeMap;
use std::fmt::Write as _;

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

/// The errors that corosync 3 can find in a corosync.conf that is valid for corosync 2. Each group
/// has an instruction for upgrading the file, which is shown in place of the usual explanation.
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

/// Replaces an error's explanation by an instruction for upgrading the file to corosync 3, if
/// corosync 2 accepts what the error is about.
pub(super) fn reword(error: &mut ConfigError) {
    let is_error = |problem: &Problem| problem.message() == error.rule;
    let mut upgrades = UPGRADES.iter();
    if let Some((_, step)) = upgrades.find(|(problems, _)| problems.iter().any(is_error)) {
        (*step).clone_into(&mut error.reason);
    }
}

/// Translates a file for corosync 2 into the text of a file for corosync 3 with the same nodes,
/// quorum and timeouts. Other settings, such as logging and encryption, are left out.
pub(super) fn upgraded(parsed: &Parsed, machine: &Machine) -> String {
    let keys = &parsed.keys;
    let mut text = String::from("totem {\n");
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

/// Returns the node list for the translation of a corosync 2 file to corosync 3: for each node, its
/// keys such as `nodeid` and `ring0_addr`.
///
/// corosync 2 needs no node list. Without a list, the nodes are the `memberaddr` of the first ring.
/// Without these either, as many nodes are invented as `quorum.expected_votes` implies.
fn nodes(parsed: &Parsed, machine: &Machine) -> Vec<BTreeMap<String, Value>> {
    let keys = &parsed.keys;
    let listed = |position| {
        let prefix = format!("nodelist.node.{position}.");
        let owned = |(name, value): (&str, &Value)| (name.to_owned(), value.clone());
        BTreeMap::from_iter(keys.below(&prefix).map(owned))
    };
    let mut nodes = Vec::from_iter(keys.node_positions().into_iter().map(listed));
    let votes = keys.u32("quorum.votes").unwrap_or(1).max(1);
    let node_at = |address| {
        BTreeMap::from([
            ("ring0_addr".to_owned(), address),
            ("quorum_votes".to_owned(), Value::U32(votes)),
        ])
    };
    if nodes.is_empty() {
        let members = keys.below("totem.interface.0.member.");
        nodes.extend(members.map(|(_, address)| node_at(address.clone())));
    }
    if nodes.is_empty() {
        // Invent the nodes, with addresses in the test networks 198.18.0.0/16 for the first ring
        // and 198.19.0.0/16 for the second.
        let count = keys.u32("quorum.expected_votes").unwrap_or(0) / votes;
        let count = if count <= NODES_MAX { count } else { 0 };
        let is_ring = |setting: &&Setting| setting.path.ends_with(".bindnetaddr");
        let has_two_rings = parsed.settings.iter().filter(is_ring).count() > 1;
        for id in 1..=count {
            let address = |ring| Value::Str(format!("198.{ring}.{}.{}", id / 250, id % 250 + 1));
            let mut node = node_at(address(18));
            node.insert("name".to_owned(), Value::Str(format!("node{id}")));
            node.extend(has_two_rings.then(|| ("ring1_addr".to_owned(), address(19))));
            nodes.push(node);
        }
    }
    // corosync 2 derives missing ids from addresses, but knet's ids have only 16 bits. If an id is
    // too high, all nodes are renumbered in the order of their ids, because that order decides
    // ties.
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
