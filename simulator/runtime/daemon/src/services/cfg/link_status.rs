//! Node addresses and the status of knet links.

use std::net::IpAddr;

use quorate_conf::{NodeConfig, Transport};
use quorate_engine::NodeId;
use quorate_proto::CsError::{self, *};
use quorate_proto::cfg::{
    Address, LINKS_MAX, Link, LinkStatus, NodeAddrsReply, NodeStatus, NodeStatusReply,
    RingStatusReply,
};

use super::Context;

const AF_INET: u32 = libc::AF_INET as u32;
const AF_INET6: u32 = libc::AF_INET6 as u32;

/// Size of a link's status string in a reply, with its NUL.
const STATE_LEN: usize = 512;
/// The MTU of Ethernet, and what the headers of IP, UDP and knet take of it without encryption.
const MTU: u32 = 1500;
const HEADERS_IPV4: u32 = 54;
const HEADERS_IPV6: u32 = 74;
/// Other MTUs that corosync 3.1.7 reports.
const MTU_UDPU: u32 = 1410;
const MTU_LOCAL: u32 = 65535;

/// A link to a node.
pub(crate) struct KnetLink {
    pub(crate) node: u32,
    pub(crate) number: usize,
    pub(crate) connected: u8,
    pub(crate) mtu: u32,
    pub(crate) down_count: u32,
    pub(crate) up_count: u32,
}

impl Context<'_> {
    /// `corosync_cfg_get_node_addrs`: the addresses of the first one's family.
    pub(super) fn addresses(&self, node: u32) -> Vec<u8> {
        let node = if node == 0 { self.local } else { NodeId(node) };
        let found = self.config().node(node).map(|entry| {
            let list: Vec<_> = entry
                .links()
                .map(|(_, address)| to_bytes(address))
                .collect();
            let family = list.first().map_or(AF_INET, |(family, _)| *family);
            let same = list.iter().filter(|(other, _)| *other == family);
            let same: Vec<Address> = same.map(|(_, address)| *address).collect();
            (family, same)
        });
        let found = found.as_ref().map(|(family, list)| (*family, &list[..]));
        NodeAddrsReply::message(found.ok_or(CS_ERR_NOT_EXIST))
    }

    /// `corosync_cfg_ring_status_get`: the status of each link of the local node; with knet one
    /// letter for each node, ascending.
    pub(super) fn ring_status(&self) -> Result<Vec<u8>, CsError> {
        let Some(own) = self.config().node(self.local) else {
            return Ok(RingStatusReply::message(&[]));
        };
        let mut links = Vec::new();
        for (number, address) in own.links() {
            let state = match self.is_knet() {
                true => self.status_letters(links.len()),
                false => "OK".to_owned(),
            };
            links.push((format!("{number} {address}"), state));
        }
        if links.iter().any(|(_, state)| state.len() >= STATE_LEN) {
            return Err(CS_ERR_NAME_TOO_LONG);
        }
        let links = links.iter().map(|(name, state)| LinkStatus {
            name: name.as_bytes(),
            status: state.as_bytes(),
        });
        Ok(RingStatusReply::message(&links.collect::<Vec<_>>()))
    }

    /// `corosync_cfg_node_status_get`.
    pub(super) fn node_status(&self, node: u32, version: u32) -> Vec<u8> {
        let mut status = NodeStatus::of(node);
        match self.config().node(NodeId(node)) {
            Some(entry) if self.is_knet() => self.fill_knet(&mut status, entry),
            Some(entry) => self.fill_udpu(&mut status, entry),
            None if self.is_knet() => {
                return NodeStatusReply::refusal(CS_ERR_FAILED_OPERATION);
            }
            None => {}
        }
        match version {
            1 => NodeStatusReply::message(&status),
            _ => NodeStatusReply::refusal(CS_ERR_NOT_SUPPORTED),
        }
    }

    /// The links of knet to each node; `None` with another transport.
    pub(crate) fn knet_links(&self) -> Option<Vec<KnetLink>> {
        if !self.is_knet() {
            return None;
        }
        let mut links = Vec::new();
        for entry in self.config().nodes() {
            let mut status = NodeStatus::of(entry.id.0);
            self.fill_knet(&mut status, entry);
            for (number, link) in status.links.iter().enumerate() {
                if link.enabled != 0 {
                    let (_, down_count, up_count) = self.link_status(entry.id, number);
                    links.push(KnetLink {
                        down_count,
                        up_count,
                        node: entry.id.0,
                        number,
                        connected: link.connected,
                        mtu: link.mtu,
                    });
                }
            }
        }
        Some(links)
    }

    fn fill_knet(&self, status: &mut NodeStatus, entry: &NodeConfig) {
        let Some(own) = self.config().node(self.local) else {
            return;
        };
        let on_wire = self.config().keys().u32("totem.knet_mtu");
        let on_wire = on_wire.filter(|mtu| *mtu != 0).unwrap_or(MTU);
        for (number, from) in own.links().filter(|(number, _)| *number < LINKS_MAX) {
            let Some((_, to)) = entry.links().find(|(other, _)| *other == number) else {
                continue;
            };
            let mtu = match from {
                _ if entry.id == self.local => MTU_LOCAL,
                IpAddr::V6(_) => on_wire.saturating_sub(HEADERS_IPV6),
                IpAddr::V4(_) => on_wire.saturating_sub(HEADERS_IPV4),
            };
            let [from, to] = [from, to].map(|address| address.to_string());
            let connected = self.link_status(entry.id, number).0;
            status.reachable |= u8::from(connected);
            status.links[number] = Link::new(connected, mtu, from.as_bytes(), to.as_bytes());
            if entry.id == self.local {
                // A node reaches itself over its first link only.
                break;
            }
        }
    }

    fn fill_udpu(&self, status: &mut NodeStatus, entry: &NodeConfig) {
        let reachable = self.members.contains(&entry.id);
        status.reachable = reachable.into();
        if let Some((_, address)) = entry.links().next() {
            status.links[0] = Link::new(reachable, MTU_UDPU, address.to_string().as_bytes(), b"");
        }
    }

    /// A link's status in corosync's letters: `n` for the local node, `3` for a connected one, `1`
    /// for a disconnected one, `d` for one without this link.
    fn status_letters(&self, link: usize) -> String {
        let mut nodes: Vec<_> = self.config().nodes().iter().collect();
        nodes.sort_unstable_by_key(|entry| entry.id.0);
        let letter = |entry: &NodeConfig| match entry.links().nth(link) {
            _ if entry.id == self.local => 'n',
            None => 'd',
            Some((number, _)) if self.link_status(entry.id, number).0 => '3',
            Some(_) => '1',
        };
        nodes.into_iter().map(letter).collect()
    }

    fn link_status(&self, node: NodeId, link: usize) -> (bool, u32, u32) {
        if node == self.local {
            return (true, 0, 1);
        }
        self.cluster.link_status(self.local, node, link)
    }

    fn is_knet(&self) -> bool {
        self.config().transport() == Transport::Knet
    }
}

fn to_bytes(address: IpAddr) -> (u32, Address) {
    match address {
        IpAddr::V4(four) => {
            let mut bytes = [0; 16];
            bytes[..4].copy_from_slice(&four.octets());
            (AF_INET, bytes)
        }
        IpAddr::V6(six) => (AF_INET6, six.octets()),
    }
}
