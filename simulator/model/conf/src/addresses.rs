//! Finds addresses and names in the node list that corosync accepts, but with which a node does not
//! start or a link does not work. Examples are a duplicate address and a name that resolves to
//! 127.0.0.1.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use quorate_engine::NodeId;

use crate::ClusterConfig;
use crate::advice::Advice;
use crate::keys::node_key;
use crate::nodelist::NodeConfig;

/// The nodes and links that will not work although corosync accepts the file, and the warnings
/// about them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Addresses {
    /// The nodes that will not start or will not join the cluster. Such a node has no address,
    /// lacks a link that other nodes have and that has no interface section, or has the same
    /// address or name as an earlier node in the node list.
    pub absent: Vec<NodeId>,
    /// The links on which a node reaches no other machine, because it has a loopback address there.
    /// Each entry is a node and a link number.
    pub dead_links: Vec<(NodeId, u8)>,
    pub(super) advice: Vec<Advice>,
}

/// A node's address on a link, as far as it is known. Use this type to show or compare addresses,
/// because the addresses in [`NodeConfig`] may be made up.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Address {
    /// An address that the file states, or to which the file's host name resolves.
    Known(IpAddr),
    /// A host name that only the cluster's machines can resolve, in lower case.
    Unresolved(String),
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Known(address) => address.fmt(f),
            Self::Unresolved(name) => name.fmt(f),
        }
    }
}

/// Returns whether an address is a loopback or unspecified address, which no other machine can
/// reach.
pub(super) fn is_host_only(address: IpAddr) -> bool {
    address.is_loopback() || address.is_unspecified()
}

impl Addresses {
    /// Returns whether two addresses of a node use the same network interface, so that their links
    /// fail together. This is true for any two IPv6 link-local addresses, because corosync 3.1.7
    /// sends from all of them through the interface with the index 2 (`totemip.c`).
    #[must_use]
    pub fn share_interface(one: IpAddr, other: IpAddr) -> bool {
        one == other || (is_link_local(one) && is_link_local(other))
    }
}

fn is_link_local(address: IpAddr) -> bool {
    matches!(address, IpAddr::V6(address) if address.is_unicast_link_local())
}

/// Returns whether a host name looks like an IPv4 address with a typo or a placeholder, such as
/// `192.0.2.1O` or `100.x.x.x`.
fn resembles_address(name: &str) -> bool {
    let labels = Vec::from_iter(name.split('.'));
    let is_short = |label: &&str| label.len() <= 3;
    labels.len() == 4
        && labels[0].parse::<u8>().is_ok()
        && labels.iter().all(is_short)
        && name.parse::<IpAddr>().is_err()
}

impl ClusterConfig {
    /// Returns a node's address on a link, or its host name if the name could not be resolved.
    /// Returns `None` if the node does not have the link.
    #[must_use]
    pub fn address(&self, node: &NodeConfig, link: usize) -> Option<Address> {
        let address = (*node.addresses.get(link)?)?;
        if !self.totem.made_up.contains(&address) {
            return Some(Address::Known(address));
        }
        let key = node_key(node.position, &format!("ring{link}_addr"));
        Some(Address::Unresolved(self.keys.text(&key)?.to_lowercase()))
    }

    /// Checks the addresses and names in the node list, and returns the nodes and links that will
    /// not work.
    #[must_use]
    pub fn addresses(&self) -> Addresses {
        let mut found = Addresses::default();
        // These maps have the first node that uses each name and each address.
        let (mut names, mut owners) = (BTreeMap::new(), BTreeMap::new());
        for node in &self.nodes {
            let before = found.advice.len();
            if let Some(name) = self.keys.str(&node_key(node.position, "name")) {
                let first: NodeId = *names.entry(name.to_lowercase()).or_insert(node.id);
                if first != node.id {
                    let reason = format!(
                        "nodes {first} and {} are both named {name}, and corosync finds its node by \
                         the name: one of them does not join, here node {0}",
                        node.id
                    );
                    let change = "give every node the name of its machine";
                    found.advise(&node_key(node.position, "name"), reason, change);
                }
            }
            // Loopback addresses are left to `check_links`.
            let links = node.links().filter(|(_, address)| !is_host_only(*address));
            for (link, address) in
                links.filter_map(|(link, _)| Some((link, self.address(node, link)?)))
            {
                let first: &NodeConfig = owners.entry(address.clone()).or_insert(node);
                if first.id != node.id {
                    let reason = format!(
                        "{} and {} both have the address {address}: one of them does not start, \
                         here {1}",
                        first.name, node.name
                    );
                    let key = node_key(node.position, &format!("ring{link}_addr"));
                    found.advise(&key, reason, "give every node its own address");
                }
            }
            if node.links().next().is_none() {
                let reason = format!("{} has no address, and does not start", node.name);
                found.advise(&node_key(node.position, "ring0_addr"), reason, "add it");
            }
            // Each of the mistakes above keeps the node out of the cluster.
            if found.advice.len() > before {
                found.absent.push(node.id);
            }
        }
        if self.nodes.len() > 1 {
            for node in &self.nodes {
                found.check_links(self, node);
            }
            found.check_missing_links(self);
        }
        found
    }
}

impl Addresses {
    fn advise(&mut self, key: &str, reason: String, change: &str) {
        self.advice.push(Advice::new(key, reason, change));
    }

    /// Warns about each link on which a node has a loopback address, shares its interface with a
    /// lower link, or has a host name that looks like a mistyped address.
    fn check_links(&mut self, config: &ClusterConfig, node: &NodeConfig) {
        for (link, address) in node.links() {
            let key = node_key(node.position, &format!("ring{link}_addr"));
            // Only lower links are compared, so that each pair of links is reported once.
            let shares_interface = |(other, earlier): &(usize, IpAddr)| {
                *other < link && Self::share_interface(*earlier, address)
            };
            let typo = config.keys.str(&key).filter(|name| resembles_address(name));
            // Each link gets at most one warning. A loopback address is the worst mistake, because
            // the link does not work at all.
            if is_host_only(address) {
                let what = match config.keys.str(&key) {
                    Some(name) if name.parse() != Ok(address) => format!("{name} resolves to"),
                    _ => "it is".to_owned(),
                };
                let reason = format!(
                    "{what} the loopback address {address}, so {} reaches no other machine on \
                     link {link}",
                    node.name
                );
                let change = "write the node's address in the cluster's network";
                self.advise(&key, reason, change);
                self.dead_links.push((node.id, link as u8));
            } else if let Some((other, _)) = node.links().find(shares_interface) {
                // The link works, but adds no redundancy.
                let (what, why) = if is_link_local(address) {
                    (
                        "link-local addresses",
                        ", for all of which corosync uses the first interface",
                    )
                } else {
                    ("the same address", "")
                };
                let reason = format!(
                    "{} has {what} on links {other} and {link}{why}, so both fail together",
                    node.name
                );
                self.advise(&key, reason, "give each link a network of its own");
            } else if let Some(name) = typo.filter(|name| config.machine.has_made_up(name, address))
            {
                // The text looks like an address, but is neither one nor a known host name.
                let reason = format!(
                    "'{name}' is not an address: corosync starts only if it is a host's name"
                );
                self.advise(&key, reason, "correct it");
            }
        }
    }

    /// Warns about links that some nodes have and other nodes lack. corosync overlooks this mistake
    /// if all links have the same number of nodes, because it compares only these numbers.
    fn check_missing_links(&mut self, config: &ClusterConfig) {
        let starts = |node: &&NodeConfig| !self.absent.contains(&node.id);
        let nodes = Vec::from_iter(config.nodes.iter().filter(starts));
        for link in 0..nodes.first().map_or(0, |node| node.addresses.len()) {
            let lacking = nodes.iter().filter(|node| node.addresses[link].is_none());
            let names = Vec::from_iter(lacking.clone().map(|node| &node.name[..]));
            // A link that all nodes have, or none, is no mistake.
            if (1..nodes.len()).contains(&names.len()) {
                // Without an interface section, the link has no port on a node that lacks it.
                let section = format!("totem.interface.{link}.");
                let has_section = config.keys.below(&section).next().is_some();
                let effect = if has_section {
                    "nodes without a common link do not reach each other"
                } else {
                    self.absent.extend(lacking.map(|node| node.id));
                    "corosync does not start there"
                };
                let reason = format!("missing on {}: {effect}", names.join(", "));
                let key = format!("nodelist.node.ring{link}_addr");
                self.advise(&key, reason, "give all nodes the same links");
            }
        }
    }
}
