//! Generates corosync.conf, the authkey and `/etc/hosts` for a node that has its own namespaces.
//!
//! The node's corosync.conf is written from the parsed keys of the user's file, so that the
//! settings of a scenario apply too. It differs from the user's file only where a daemon would
//! otherwise need or change something outside its namespaces:
//!
//! * corosync logs to standard error, takes no real-time priority, stays in its cgroup, and has no
//!   watchdog and no nozzle device.
//! * The cluster has a key of its own, and the quorum device uses no TLS.
//! * A link-local address loses its `%interface`, because the node has other interfaces than the
//!   host.
//! * The heuristics of the quorum device pass unless a step says otherwise.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use quorate_conf::{ClusterConfig, Keys, file_text, literal_address};
use quorate_scenario::NodeId;

pub(crate) const CONFIG: &str = "/etc/corosync/corosync.conf";
pub(crate) const KEY: &str = "/etc/corosync/authkey";
pub(crate) const HOSTS: &str = "/etc/hosts";

/// The heuristics of a node's quorum device fail while this file exists on the node.
pub(crate) const HEURISTICS_FAIL: &str = "/etc/corosync/heuristics-fail";

/// The prefix of the keys that define the heuristics.
const HEURISTICS: &str = "quorum.device.heuristics.exec_";
const TLS: &str = "quorum.device.net.tls";

/// The prefixes of the keys that are not copied from the user's corosync.conf to a node's.
const LEFT_OUT: [&str; 7] = [
    "logging.",
    "resources.",
    "nozzle.",
    "uidgid.",
    "config.",
    "totem.keyfile",
    HEURISTICS,
];

/// The keys and values that every node's corosync.conf has, so that corosync runs without
/// privileges and leaves the host alone.
const SETTINGS: [(&str, &str); 8] = [
    ("logging.to_stderr", "yes"),
    ("logging.to_syslog", "no"),
    ("logging.timestamp", "on"),
    ("system.sched_rr", "no"),
    ("system.move_to_root_cgroup", "no"),
    ("system.allow_knet_handle_fallback", "yes"),
    ("system.state_dir", "/var/lib/corosync"),
    ("resources.watchdog_device", "off"),
];

/// The address of a corosync-qnetd whose host name has no known address, if all nodes use IPv6.
const SERVER_ADDRESS_V6: IpAddr = IpAddr::V6(Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 0xfe));
/// The address of a corosync-qnetd whose host name has no known address, if any node uses IPv4.
const SERVER_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(198, 51, 100, 254));

/// Returns the text of a node's corosync.conf, given the keys of the user's file.
pub(crate) fn config(keys: &Keys) -> String {
    // Turn TLS off if the file turns it on or has the default. Any other value stays, so that
    // corosync-qdevice still refuses an invalid value.
    let has_valid_tls = keys
        .str(TLS)
        .is_none_or(|tls| ["on", "yes", "1", "required"].contains(&tls));
    let mut overrides = Vec::from(SETTINGS.map(|(key, value)| (key.to_owned(), value.to_owned())));
    if keys.str("quorum.device.model") == Some("net") && has_valid_tls {
        overrides.push((TLS.to_owned(), "off".to_owned()));
    }
    // Replace all of the user's heuristics by one command, which tests for the file
    // `HEURISTICS_FAIL`.
    if keys.iter().any(|(key, _)| key.starts_with(HEURISTICS)) {
        overrides.push((
            format!("{HEURISTICS}step"),
            format!("/usr/bin/env test ! -e {HEURISTICS_FAIL}"),
        ));
    }
    let is_kept = |key: &str| {
        let is_left_out = LEFT_OUT.iter().any(|start| key.starts_with(start));
        let is_exception = key == "logging.debug" || key.starts_with("uidgid.config.");
        let is_overridden = overrides.iter().any(|(other, _)| other == key);
        (!is_left_out || is_exception) && !is_overridden
    };
    let kept = keys.iter().filter(|(key, _)| is_kept(key));
    // Remove the `%interface` from link-local addresses.
    let kept = kept.map(|(key, value)| {
        let text = value.to_string();
        match literal_address(&text) {
            Some(address) if text.contains('%') => (key.to_owned(), address.to_string()),
            _ => (key.to_owned(), text),
        }
    });
    file_text(kept.chain(overrides.clone()))
}

/// Returns the text of a node's `/etc/hosts`. Each host name of corosync.conf gets the address that
/// the name had when the user's file was read.
pub(crate) fn hosts(config: &ClusterConfig) -> String {
    // Collect the name of each link with that link's address, and each node's own name with its
    // first address.
    let mut names = Vec::new();
    for node in config.nodes() {
        for (link, address) in node.links() {
            let key = format!("nodelist.node.{}.ring{link}_addr", node.position);
            names.extend(
                config
                    .keys()
                    .str(&key)
                    .map(|name| (address, name.to_owned())),
            );
        }
        if let Some((_, address)) = node.links().next() {
            names.push((address, node.host_name()));
        }
    }
    names.extend(server(config).map(|server| (server.address, server.name.to_owned())));
    let mut text = "127.0.0.1 localhost\n".to_owned();
    // Write each name once, and skip those that are numeric addresses.
    let mut seen = std::collections::BTreeSet::new();
    for (address, name) in names {
        let is_new = seen.insert(name.clone());
        if is_new && literal_address(&name).is_none() {
            text += &format!("{address} {name}\n");
        }
    }
    text
}

/// Returns the content of a node's authkey. That is the cluster's secret, mixed with the name of a
/// non-default `totem.keyfile`, so that nodes with different key files do not understand each
/// other.
pub(crate) fn key(cluster: &[u8], keys: &Keys) -> Vec<u8> {
    let mut key = cluster.to_vec();
    let name = keys.str("totem.keyfile").filter(|name| *name != KEY);
    for (byte, of_name) in key.iter_mut().zip(name.unwrap_or_default().bytes().rev()) {
        *byte ^= of_name;
    }
    key
}

/// Returns the addresses of all links of all nodes in a configuration.
pub(crate) fn addresses(config: &ClusterConfig) -> impl Iterator<Item = IpAddr> {
    let links = config.nodes().iter().flat_map(|node| node.links());
    links.map(|(_, address)| address)
}

/// Chooses the prefix length of the IPv4 networks, which corosync.conf does not state. The length
/// is 24, unless that would make the address of a machine, such as 10.0.0.255, a broadcast address.
pub(crate) fn prefix(config: &ClusterConfig) -> u8 {
    let all = addresses(config).chain(server(config).map(|server| server.address));
    // A broadcast address has only ones after the prefix. So the part after the prefix must be
    // longer than the run of ones at the end of any address.
    let last_ones = all.map(|address| match address {
        IpAddr::V4(address) => address.to_bits().trailing_ones(),
        IpAddr::V6(_) => 0,
    });
    match last_ones.max().unwrap_or(0) {
        0..8 => 24,
        8..16 => 16,
        _ => 8,
    }
}

/// The machine that runs corosync-qnetd.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Server<'a> {
    /// The host name or address by which corosync.conf names the server.
    name: &'a str,
    pub(crate) address: IpAddr,
    /// The cluster node that also runs the server, or `None` for a separate machine.
    pub(crate) node: Option<NodeId>,
}

/// Returns the address at which corosync-qnetd listens, and the port if corosync.conf sets one.
pub(crate) fn server_socket(config: &ClusterConfig) -> Option<(IpAddr, Option<String>)> {
    let port = config.keys().get("quorum.device.net.port");
    Some((server(config)?.address, port.map(ToString::to_string)))
}

/// Returns where corosync-qnetd runs, or `None` if the configuration has no quorum device of the
/// model `net`.
pub(crate) fn server(config: &ClusterConfig) -> Option<Server<'_>> {
    let keys = config.keys();
    if keys.str("quorum.device.model") != Some("net") {
        return None;
    }
    let name = keys.str("quorum.device.net.host")?;
    // The server's name may be that of a node, or have a known address. Otherwise make an address
    // up.
    let made_up = if addresses(config).all(|address| address.is_ipv6()) {
        SERVER_ADDRESS_V6
    } else {
        SERVER_ADDRESS
    };
    let address = address_of_node(config, name)
        .or_else(|| config.machine().listed_address(name))
        .unwrap_or(made_up);
    let node = config
        .nodes()
        .iter()
        .find(|node| node.links().any(|(_, own)| own == address));
    Some(Server {
        name,
        address,
        node: node.map(|node| node.id),
    })
}

/// Returns the address of the first link that corosync.conf gives by this host name, or whose node
/// has this name.
fn address_of_node(config: &ClusterConfig, name: &str) -> Option<IpAddr> {
    for node in config.nodes() {
        for (link, address) in node.links() {
            let key = format!("nodelist.node.{}.ring{link}_addr", node.position);
            if node.name == name || config.keys().str(&key) == Some(name) {
                return Some(address);
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn config_keeps_keys_but_those_of_the_machine() {
        let nodes: String = (1..=12).map(|id| format!("node {{\nnodeid: {id}\nname: n{id}\nring0_addr: 10.0.0.{id}\nring1_addr: 10.0.1.{id}\n}}\n")).collect();
        let text = format!(
            "totem {{\nversion: 2\ncluster_name: a b\ninterface {{\nlinknumber: 1\nknet_link_priority: 7\n}}\n}}\nnodelist {{\n{nodes}}}\n\
             quorum {{\nprovider: corosync_votequorum\n}}\nlogging {{\nlogfile: /dev/null\n}}\nsystem {{\nsched_rr: yes\n}}\nuidgid {{\nuid: 0\n}}\n"
        );
        let before = ClusterConfig::parse("before", text).unwrap();
        let machine = quorate_conf::Machine::default().other();
        let after = ClusterConfig::parse_on(&machine, "after", config(before.keys())).unwrap();
        let changed = before
            .keys()
            .iter()
            .filter(|(key, value)| after.keys().get(key) != Some(value));
        assert_eq!(
            Vec::from_iter(changed.map(|(key, _)| key)),
            ["logging.logfile", "system.sched_rr"]
        );
    }
}
