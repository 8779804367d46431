//! Answers cfg's queries for the addresses of nodes and the status of links, which
//! `corosync-cfgtool -s` and `-n` print.
//!
//! Addresses come from the node's configuration. With the transport knet, the state of each link
//! comes from the simulated network. With other transports, a node is reachable if it is a member
//! of the ring.

use std::net::IpAddr;

use quorate_conf::{NodeConfig, Transport};
use quorate_engine::NodeId;
use quorate_proto::CsError::{self, *};
use quorate_proto::cfg::{
    Address, LINKS_MAX, Link, LinkStatus, NodeAddrsReply, NodeStatus, NodeStatusReply,
    RingStatusReply,
};

use super::CfgContext;

const AF_INET: u32 = libc::AF_INET as u32;
const AF_INET6: u32 = libc::AF_INET6 as u32;

/// The size of the buffer for a link's status text in a reply, including the final NUL.
const STATE_LEN: usize = 512;
/// The MTU of Ethernet, which applies unless `totem.knet_mtu` is set.
const MTU: u32 = 1500;
/// The bytes of a packet that the headers of IPv4, UDP and knet take, without encryption. A link's
/// reported MTU is smaller by this much.
const HEADERS_IPV4: u32 = 54;
const HEADERS_IPV6: u32 = 74;
/// The MTU that corosync 3.1.7 reports for a link of the transport udpu.
const MTU_UDPU: u32 = 1410;
/// The MTU that corosync 3.1.7 reports for a node's knet link to itself.
const MTU_LOCAL: u32 = 65535;

/// The status of one knet link from the local node to a node, for cmap's map `stats`.
pub(crate) struct KnetLink {
    /// The node at the other end of the link.
    pub(crate) node: u32,
    /// The link's number: N in `ringN_addr` of corosync.conf.
    pub(crate) number: usize,
    /// 1 if the link is up, and otherwise 0.
    pub(crate) connected: u8,
    pub(crate) mtu: u32,
    pub(crate) down_count: u32,
    pub(crate) up_count: u32,
}

impl CfgContext<'_> {
    /// Returns the reply to `corosync_cfg_get_node_addrs`. Node 0 stands for the local node. A
    /// reply has only one address family, so it leaves out the addresses whose family differs from
    /// that of the node's first address.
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

    /// Returns the reply to `corosync_cfg_ring_status_get`, which has a status text for each link
    /// of the local node.
    pub(super) fn ring_status(&self) -> Result<Vec<u8>, CsError> {
        let Some(own) = self.config().node(self.local) else {
            return Ok(RingStatusReply::message(&[]));
        };
        let mut links = Vec::new();
        for (number, address) in own.links() {
            let state = if self.is_knet() {
                self.status_letters(links.len())
            } else {
                "OK".to_owned()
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

    /// Returns the reply to `corosync_cfg_node_status_get`, which describes the links from the
    /// local node to `node`. `version` is the version of the structure that the client asks for.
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
        // Only `CFG_NODE_STATUS_V1` exists.
        match version {
            1 => NodeStatusReply::message(&status),
            _ => NodeStatusReply::refusal(CS_ERR_NOT_SUPPORTED),
        }
    }

    /// Returns the knet links from the local node to each configured node, or `None` if the
    /// transport is not knet.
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

    /// Fills in the status of the node `entry` for the transport knet, with each link that both the
    /// local node and `entry` have.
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
            let connected = self.is_connected(entry.id, number);
            status.reachable |= u8::from(connected);
            status.links[number] = Link::new(connected, mtu, from.as_bytes(), to.as_bytes());
            if entry.id == self.local {
                // A node reaches itself over its first link only.
                break;
            }
        }
    }

    /// Fills in the status of the node `entry` for any transport other than knet. Such a transport
    /// has one link, which counts as connected while the node is in the ring.
    fn fill_udpu(&self, status: &mut NodeStatus, entry: &NodeConfig) {
        let reachable = self.members.contains(&entry.id);
        status.reachable = reachable.into();
        if let Some((_, address)) = entry.links().next() {
            status.links[0] = Link::new(reachable, MTU_UDPU, address.to_string().as_bytes(), b"");
        }
    }

    /// Returns the status of the local node's `link`th link in corosync's notation, which has one
    /// character for each node, by ascending id: `n` for the local node, `3` for a connected node,
    /// `1` for a disconnected node, and `d` for a node without this link.
    fn status_letters(&self, link: usize) -> String {
        let mut nodes: Vec<_> = self.config().nodes().iter().collect();
        nodes.sort_unstable_by_key(|entry| entry.id.0);
        let letter = |entry: &NodeConfig| match entry.links().nth(link) {
            _ if entry.id == self.local => 'n',
            None => 'd',
            Some((number, _)) if self.is_connected(entry.id, number) => '3',
            Some(_) => '1',
        };
        nodes.into_iter().map(letter).collect()
    }

    fn is_connected(&self, node: NodeId, link: usize) -> bool {
        self.link_status(node, link).0
    }

    /// Returns whether the local node's link to `node` is up, how often it has gone down, and how
    /// often it has come up.
    fn link_status(&self, node: NodeId, link: usize) -> (bool, u32, u32) {
        if node == self.local {
            // A node's link to itself has come up once, and never goes down.
            return (true, 0, 1);
        }
        self.cluster.link_status(self.local, node, link)
    }

    fn is_knet(&self) -> bool {
        self.config().transport() == Transport::Knet
    }
}

/// Returns the family of an IP address, and its bytes as a reply of cfg holds them.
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
