//! Addresses and names that corosync accepts, and with which a node or a link does not work.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;

use quorate_engine::NodeId;

use crate::ClusterConfig;
use crate::advice::Advice;
use crate::keys::node_key;
use crate::nodelist::NodeConfig;

/// What the addresses of a node list do to its cluster.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Addresses {
    /// The nodes that do not start. Of two with one address or name, this is the later one.
    pub absent: Vec<NodeId>,
    /// The links of nodes that reach no other machine.
    pub dead_links: Vec<(NodeId, u8)>,
    pub(super) advice: Vec<Advice>,
}

/// What is known of a node's address on a link. Use it to show or compare addresses: those of [`NodeConfig`] may be made up.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Address {
    /// The file states the address, or its host name resolves.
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

/// Whether no other machine reaches this address.
pub(super) fn is_local(address: IpAddr) -> bool {
    address.is_loopback() || address.is_unspecified()
}

impl Addresses {
    /// Whether two addresses of a node use one interface. corosync 3.1.7 sends from every link-local address through the
    /// interface with the index 2 (`totemip.c`).
    #[must_use]
    pub fn share_interface(one: IpAddr, other: IpAddr) -> bool {
        one == other || (is_link_local(one) && is_link_local(other))
    }
}

fn is_link_local(address: IpAddr) -> bool {
    matches!(address, IpAddr::V6(address) if address.is_unicast_link_local())
}

/// Whether a host name has the form of an IPv4 address with a slip or a placeholder, as `192.0.2.1O` or `100.x.x.x`.
fn resembles_address(name: &str) -> bool {
    let labels = Vec::from_iter(name.split('.'));
    let is_short = |label: &&str| label.len() <= 3;
    labels.len() == 4
        && labels[0].parse::<u8>().is_ok()
        && labels.iter().all(is_short)
        && name.parse::<IpAddr>().is_err()
}

impl ClusterConfig {
    /// The address of a node on a link; `None` if the node does not have the link.
    #[must_use]
    pub fn address(&self, node: &NodeConfig, link: usize) -> Option<Address> {
        let address = (*node.addresses.get(link)?)?;
        if !self.totem.made_up.contains(&address) {
            return Some(Address::Known(address));
        }
        let key = node_key(node.position, &format!("ring{link}_addr"));
        Some(Address::Unresolved(self.keys.text(&key)?.to_lowercase()))
    }

    /// Examines the addresses and names of the nodes.
    #[must_use]
    pub fn addresses(&self) -> Addresses {
        let mut found = Addresses::default();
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
                    found.add(&node_key(node.position, "name"), reason, change);
                }
            }
            let links = node.links().filter(|(_, address)| !is_local(*address));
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
                    found.add(&key, reason, "give every node its own address");
                }
            }
            if node.links().next().is_none() {
                let reason = format!("{} has no address, and does not start", node.name);
                found.add(&node_key(node.position, "ring0_addr"), reason, "add it");
            }
            if found.advice.len() > before {
                found.absent.push(node.id);
            }
        }
        if self.nodes.len() > 1 {
            self.nodes
                .iter()
                .for_each(|node| found.examine_links(self, node));
            found.examine_missing_links(self);
        }
        found
    }
}

impl Addresses {
    fn add(&mut self, key: &str, reason: String, change: &str) {
        self.advice.push(Advice::new(key, reason, change));
    }

    fn examine_links(&mut self, config: &ClusterConfig, node: &NodeConfig) {
        for (link, address) in node.links() {
            let key = node_key(node.position, &format!("ring{link}_addr"));
            let same = |(other, its): &(usize, IpAddr)| {
                *other < link && Self::share_interface(*its, address)
            };
            let slip = config.keys.str(&key).filter(|name| resembles_address(name));
            if is_local(address) {
                let what = match config.keys.str(&key) {
                    Some(name) if name.parse() != Ok(address) => format!("{name} resolves to"),
                    _ => "it is".to_owned(),
                };
                let reason = format!(
                    "{what} the loopback address {address}, so {} reaches no other machine on \
                     link {link}",
                    node.name
                );
                self.add(
                    &key,
                    reason,
                    "write the node's address in the cluster's network",
                );
                self.dead_links.push((node.id, link as u8));
            } else if let Some((other, _)) = node.links().find(same) {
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
                self.add(&key, reason, "give each link a network of its own");
            } else if let Some(name) = slip.filter(|name| config.machine.has_made_up(name, address))
            {
                let reason = format!(
                    "'{name}' is not an address: corosync starts only if it is a host's name"
                );
                self.add(&key, reason, "correct it");
            }
        }
    }

    /// corosync only compares the numbers of nodes on the links.
    fn examine_missing_links(&mut self, config: &ClusterConfig) {
        let starts = |node: &&NodeConfig| !self.absent.contains(&node.id);
        let nodes = Vec::from_iter(config.nodes.iter().filter(starts));
        for link in 0..nodes.first().map_or(0, |node| node.addresses.len()) {
            let lacking = nodes.iter().filter(|node| node.addresses[link].is_none());
            let names = Vec::from_iter(lacking.clone().map(|node| &node.name[..]));
            if (1..nodes.len()).contains(&names.len()) {
                // Without an interface section, the link has no port on a node that lacks it.
                let section = format!("totem.interface.{link}.");
                let has_section = config.keys.below(&section).next().is_some();
                let effect = match has_section {
                    true => "nodes without a common link do not reach each other",
                    false => "corosync does not start there",
                };
                self.absent
                    .extend(lacking.filter(|_| !has_section).map(|node| node.id));
                let reason = format!("missing on {}: {effect}", names.join(", "));
                let key = format!("nodelist.node.ring{link}_addr");
                self.add(&key, reason, "give all nodes the same links");
            }
        }
    }
}
