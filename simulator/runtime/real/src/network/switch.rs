//! Decides which nodes receive a frame.
//!
//! This is an Ethernet switch, so ARP and neighbour discovery find any address that a node adds,
//! and announcements move it. The addresses of corosync.conf are the exception. Nodes have
//! permanent entries for them, and the switch delivers those packets by their IP address. So a lost
//! peer stays silent for corosync, and the timers of ARP do not delay its return.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::sync::Arc;

use nix::sys::socket::{MsgFlags, send};
use quorate_random::Rng;
use quorate_scenario::NodeId;

/// A frame follows a `struct virtio_net_hdr`, which carries the state of checksums and segmentation.
const ETHERNET_START: usize = 10;

/// The bytes before a frame's payload.
pub(super) const HEADERS: usize = ETHERNET_START + 14;

const IPV4: [u8; 2] = [0x08, 0x00];
const ARP: [u8; 2] = [0x08, 0x06];
const IPV6: [u8; 2] = [0x86, 0xdd];

/// The quorum device's server, where a node is expected.
pub(crate) const SERVER: NodeId = NodeId::QDEVICE;

/// Which packets arrive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    /// The groups of a partition. The nodes that are in none form another one; the server then reaches all.
    pub groups: Vec<Vec<NodeId>>,
    /// Senders and the receivers that they do not reach.
    pub(crate) cuts: BTreeSet<(NodeId, NodeId)>,
    /// Nodes, and the numbers of their links that pass nothing.
    pub links_down: BTreeSet<(NodeId, usize)>,
    /// The percentage of the packets from and to a node that is lost.
    pub(crate) loss: BTreeMap<NodeId, u8>,
}

impl Rules {
    /// Whether packets can arrive on a link. The server has no links.
    pub(crate) fn permits(&self, from: NodeId, to: NodeId, link: Option<usize>) -> bool {
        let group = |node| self.groups.iter().position(|group| group.contains(&node));
        let is_everywhere = [from, to].contains(&SERVER) && group(SERVER).is_none();
        let is_down = |node| link.is_some_and(|link| self.links_down.contains(&(node, link)));
        (is_everywhere || group(from) == group(to))
            && !self.cuts.contains(&(from, to))
            && !is_down(from)
            && !is_down(to)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct HardwareAddress([u8; 6]);

impl HardwareAddress {
    /// Stands for the node to which corosync.conf gives the packet's destination.
    pub(super) const CONFIGURED: Self = Self([2, 1, 0, 0, 0, 0]);

    pub(super) fn of(node: NodeId) -> Self {
        let [a, b, c, d] = node.0.to_be_bytes();
        Self([2, 0, a, b, c, d])
    }
}

impl fmt::Display for HardwareAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.map(|byte| format!("{byte:02x}")).join(":"))
    }
}

/// A node's end of the network.
#[derive(Clone, Debug)]
pub(super) struct Port {
    pub(super) socket: Arc<OwnedFd>,
    /// The node's addresses in corosync.conf, each with the number of its link.
    pub(super) addresses: Vec<(usize, IpAddr)>,
    /// The length of the IPv4 networks' prefix.
    pub(super) prefix: u8,
    /// The addresses that the node reaches without ARP.
    pub(super) peers: Vec<IpAddr>,
}

impl Port {
    fn link_with_address(&self, wanted: IpAddr) -> Option<usize> {
        let found = self.addresses.iter().find(|(_, own)| *own == wanted);
        found.map(|(link, _)| *link)
    }

    fn link_with_network_of(&self, wanted: IpAddr) -> Option<usize> {
        let found = self.addresses.iter().find(|(_, own)| match (own, wanted) {
            (IpAddr::V4(own), IpAddr::V4(wanted)) => {
                (own.to_bits() ^ wanted.to_bits()).leading_zeros() >= self.prefix.into()
            }
            (IpAddr::V6(own), IpAddr::V6(wanted)) => own.segments()[..4] == wanted.segments()[..4],
            _ => false,
        });
        found.map(|(link, _)| *link)
    }

    /// The link on which a frame reaches this port. An address that a node has added belongs to the
    /// link with its network, or else to the first link.
    fn link_from(&self, sender: &Self, ends: Option<Endpoints>) -> Option<usize> {
        let by_address = ends.and_then(|ends| {
            self.link_with_address(ends.destination)
                .or_else(|| self.link_with_network_of(ends.destination))
                .or_else(|| sender.link_with_address(ends.source))
                .or_else(|| sender.link_with_network_of(ends.source))
        });
        by_address.or(self.addresses.first().map(|(link, _)| *link))
    }
}

#[derive(Debug)]
pub(super) struct Switch {
    pub(super) ports: BTreeMap<NodeId, Port>,
    pub(super) rules: Rules,
    pub(super) rng: Rng,
}

impl Switch {
    pub(super) fn deliver(&mut self, from: NodeId, frame: &mut [u8]) {
        let (Some(target), Some(sender)) =
            (bytes_at(frame, ETHERNET_START), self.ports.get(&from))
        else {
            return;
        };
        let target = HardwareAddress(target);
        let ends = Endpoints::of(frame);
        // Broadcasts and frames for unknown interfaces have no owner, and go to all nodes.
        let owner = self
            .ports
            .keys()
            .find(|node| HardwareAddress::of(**node) == target);
        for (&to, port) in &self.ports {
            if to == from || owner.is_some_and(|owner| *owner != to) {
                continue;
            }
            if target == HardwareAddress::CONFIGURED {
                let link = ends.and_then(|ends| port.link_with_address(ends.destination));
                if link.is_none() {
                    continue;
                }
                frame[ETHERNET_START..][..6].copy_from_slice(&HardwareAddress::of(to).0);
            }
            let link = if [from, to].contains(&SERVER) {
                None
            } else {
                port.link_from(sender, ends)
            };
            if !self.rules.permits(from, to, link) {
                continue;
            }
            let mut losses = [from, to]
                .into_iter()
                .filter_map(|node| self.rules.loss.get(&node));
            let is_lost = losses.any(|percent| self.rng.chance((*percent).into()));
            if !is_lost {
                // A full queue loses the packet.
                let _ = send(port.socket.as_raw_fd(), frame, MsgFlags::MSG_DONTWAIT);
            }
        }
    }
}

/// The addresses of an IP packet, or those that an ARP packet is about.
#[derive(Clone, Copy)]
struct Endpoints {
    source: IpAddr,
    destination: IpAddr,
}

impl Endpoints {
    fn of(frame: &[u8]) -> Option<Self> {
        let v4 = |offset| bytes_at::<4>(frame, HEADERS + offset).map(IpAddr::from);
        let v6 = |offset| bytes_at::<16>(frame, HEADERS + offset).map(IpAddr::from);
        let (source, destination) = match bytes_at(frame, HEADERS - 2)? {
            IPV4 => (v4(12)?, v4(16)?),
            ARP => (v4(14)?, v4(24)?),
            IPV6 => (v6(8)?, v6(24)?),
            _ => return None,
        };
        Some(Self {
            source,
            destination,
        })
    }
}

fn bytes_at<const N: usize>(frame: &[u8], start: usize) -> Option<[u8; N]> {
    frame.get(start..)?.first_chunk().copied()
}
