//! Decides which nodes receive each frame of the private network.
//!
//! In general this is an Ethernet switch. So ARP and neighbour discovery find any address that a
//! program adds to a node, and announcements move such an address to another node.
//!
//! The addresses of corosync.conf are the exception. If ARP resolved them, a lost peer would cause
//! errors instead of silence, and the timers of ARP would delay the peer's return. So each node has
//! permanent neighbour entries that map all these addresses to one placeholder,
//! [`HardwareAddress::CONFIGURED`]. The switch delivers such a frame by its IP address, and fills
//! in the receiver's real hardware address.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::sync::Arc;

use nix::sys::socket::{MsgFlags, send};
use quorate_random::Rng;
use quorate_scenario::{NodeId, Operation};

/// The offset of the Ethernet header in a frame from a packet socket. A `struct virtio_net_hdr`
/// comes first, which carries the state of checksums and segmentation.
pub(super) const ETHERNET_START: usize = 10;

/// The offset of a frame's payload, after the `virtio_net_hdr` and the 14 bytes of the Ethernet
/// header.
pub(super) const HEADERS: usize = ETHERNET_START + 14;

/// The EtherType of IPv4. Like the two below, it is in network byte order.
const IPV4: [u8; 2] = [0x08, 0x00];
const ARP: [u8; 2] = [0x08, 0x06];
const IPV6: [u8; 2] = [0x86, 0xdd];

/// The node id that stands for the machine of corosync-qnetd.
pub(crate) const SERVER: NodeId = NodeId::QDEVICE;

/// The faults of the network. By default all packets arrive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    /// The groups into which the network is partitioned. The nodes that are in no group form one
    /// further group. If no group contains the machine of corosync-qnetd, that machine reaches all
    /// nodes.
    pub groups: Vec<Vec<NodeId>>,
    /// The directions in which no packet arrives, each as a sender and a receiver.
    pub(crate) cuts: BTreeSet<(NodeId, NodeId)>,
    /// The links that pass no packets, each as a node and the number of that node's link.
    pub links_down: BTreeSet<(NodeId, usize)>,
    /// For each node with packet loss, the percentage of the packets from and to that node that is
    /// lost.
    pub(crate) loss: BTreeMap<NodeId, u8>,
}

impl Rules {
    /// Follows an operation if it breaks or repairs the network.
    pub(crate) fn apply(&mut self, operation: &Operation) {
        match operation {
            Operation::Partition(groups) => self.groups.clone_from(groups),
            // Links that are down stay down.
            Operation::Heal => {
                *self = Self {
                    links_down: std::mem::take(&mut self.links_down),
                    ..Self::default()
                }
            }
            Operation::Cut(cut) => {
                for &from in &cut.from {
                    for &to in &cut.to {
                        self.cuts.insert((from, to));
                        self.cuts.extend(cut.both_ways.then_some((to, from)));
                    }
                }
            }
            Operation::PacketLoss(loss) => _ = self.loss.insert(loss.node, loss.percent),
            Operation::LinkDown(it) => _ = self.links_down.insert((it.node, it.link.into())),
            Operation::LinkUp(it) => _ = self.links_down.remove(&(it.node, it.link.into())),
            _ => {}
        }
    }

    /// Returns whether packets from one node can reach another on this link, apart from random
    /// packet loss. `link` is `None` for the traffic of corosync-qnetd's machine, which has no
    /// numbered links.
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
pub(super) struct HardwareAddress(pub(super) [u8; 6]);

impl HardwareAddress {
    /// The placeholder to which nodes send all packets for the IP addresses of corosync.conf.
    pub(super) const CONFIGURED: Self = Self([2, 1, 0, 0, 0, 0]);

    /// Returns the locally administered address of a node's `eth0`, which contains the node id.
    pub(super) fn of(node: NodeId) -> Self {
        let [a, b, c, d] = node.0.to_be_bytes();
        Self([2, 0, a, b, c, d])
    }

    pub(super) fn target(frame: &[u8]) -> Option<Self> {
        bytes_at(frame, ETHERNET_START).map(Self)
    }

    pub(super) fn make_target(self, frame: &mut [u8]) {
        frame[ETHERNET_START..][..6].copy_from_slice(&self.0);
    }
}

impl fmt::Display for HardwareAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.map(|byte| format!("{byte:02x}")).join(":"))
    }
}

/// The connection of one node to the switch, with the node's IP configuration.
#[derive(Clone, Debug)]
pub(super) struct Port {
    /// The packet socket through which the switch reads and writes the node's frames.
    pub(super) socket: Arc<OwnedFd>,
    /// The node's addresses in corosync.conf, each with the number of its link.
    pub(super) addresses: Vec<(usize, IpAddr)>,
    /// The prefix length of the node's IPv4 networks.
    pub(super) prefix: u8,
    /// The IP addresses for which the node has permanent neighbour entries.
    pub(super) peers: Vec<IpAddr>,
}

impl Port {
    /// Gives the node a frame. If its queue is full, the frame is lost, as on a real network.
    pub(super) fn send(&self, frame: &[u8]) {
        let _ = send(self.socket.as_raw_fd(), frame, MsgFlags::MSG_DONTWAIT);
    }

    /// Returns the number of the link on which corosync.conf gives this node the address `wanted`.
    fn link_with_address(&self, wanted: IpAddr) -> Option<usize> {
        let found = self.addresses.iter().find(|(_, own)| *own == wanted);
        found.map(|(link, _)| *link)
    }

    /// Returns the number of this node's first corosync link whose IP network contains the address
    /// `wanted`.
    fn link_with_network_of(&self, wanted: IpAddr) -> Option<usize> {
        let found = self.addresses.iter().find(|(_, own)| match (own, wanted) {
            (IpAddr::V4(own), IpAddr::V4(wanted)) => {
                // Two addresses are in the same network if their first `prefix` bits are equal.
                (own.to_bits() ^ wanted.to_bits()).leading_zeros() >= self.prefix.into()
            }
            // IPv6 networks always have a prefix of 64 bits, which is four segments.
            (IpAddr::V6(own), IpAddr::V6(wanted)) => own.segments()[..4] == wanted.segments()[..4],
            _ => false,
        });
        found.map(|(link, _)| *link)
    }

    /// Returns the number of the link on which a frame from `sender` reaches this port. All links
    /// share one interface, so the frame's IP addresses decide. An address that a program has added
    /// belongs to the link with the same network, or else to the first link.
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
    /// Selects the packets that a packet loss drops.
    rng: Rng,
}

impl Switch {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            ports: BTreeMap::new(),
            rules: Rules::default(),
            rng: Rng::new(seed),
        }
    }

    /// Returns whether the rules let a frame with these addresses pass between two connected nodes.
    pub(super) fn permits(&self, from: NodeId, to: NodeId, ends: Option<Endpoints>) -> bool {
        let link = if [from, to].contains(&SERVER) {
            None
        } else {
            self.ports[&to].link_from(&self.ports[&from], ends)
        };
        self.rules.permits(from, to, link)
    }

    /// Sends a frame of the node `from` to each node that it is addressed to, unless the rules
    /// block it or it is lost at random. Returns the nodes that have received it.
    pub(super) fn deliver(&mut self, from: NodeId, frame: &mut [u8]) -> Vec<NodeId> {
        let mut receivers = Vec::new();
        let (Some(target), true) = (
            HardwareAddress::target(frame),
            self.ports.contains_key(&from),
        ) else {
            return receivers;
        };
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
            // Only the node that has the destination IP address receives the frame. That node's
            // kernel accepts the frame only with its own hardware address.
            if target == HardwareAddress::CONFIGURED {
                let link = ends.and_then(|ends| port.link_with_address(ends.destination));
                if link.is_none() {
                    continue;
                }
                HardwareAddress::of(to).make_target(frame);
            }
            if !self.permits(from, to, ends) {
                continue;
            }
            // The sender's and the receiver's packet loss each get a chance to drop the frame.
            let mut losses = [from, to]
                .into_iter()
                .filter_map(|node| self.rules.loss.get(&node));
            if !losses.any(|percent| self.rng.chance((*percent).into())) {
                port.send(frame);
                receivers.push(to);
            }
        }
        receivers
    }
}

/// The source and destination of an IP packet, or the sender's and target's IP addresses in an ARP
/// packet.
#[derive(Clone, Copy, Debug)]
pub(super) struct Endpoints {
    pub(super) source: IpAddr,
    pub(super) destination: IpAddr,
}

impl Endpoints {
    /// Reads the IP addresses from a frame. Returns `None` for other protocols and for truncated
    /// frames.
    pub(super) fn of(frame: &[u8]) -> Option<Self> {
        let v4 = |offset| bytes_at::<4>(frame, HEADERS + offset).map(IpAddr::from);
        let v6 = |offset| bytes_at::<16>(frame, HEADERS + offset).map(IpAddr::from);
        // The EtherType precedes the payload. The numbers are the offsets of the addresses in each
        // protocol's header.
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
