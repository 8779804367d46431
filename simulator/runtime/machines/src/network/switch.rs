//! Decides which nodes receive each frame of the private network.
//!
//! This is an Ethernet switch. So ARP and neighbour discovery find any address that a node has, and
//! announcements move an address to another node.
//!
//! The kernel has one table of neighbours for all namespaces, which is too small for a large cluster.
//! Its nodes have permanent entries that map the addresses of corosync.conf to
//! [`HardwareAddress::PLACEHOLDER`]. The switch delivers such a frame by its IP address, and fills in
//! the receiver's real hardware address.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::sync::Arc;

use nix::sys::socket::{MsgFlags, send};
use quorate_random::Rng;
use quorate_scenario::{NodeId, Operation};

use super::bytes_at;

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

/// Two types of ICMPv6.
pub(super) const NEIGHBOUR_SOLICITATION: u8 = 135;
pub(super) const NEIGHBOUR_ADVERTISEMENT: u8 = 136;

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
        (is_everywhere || group(from) == group(to))
            && !self.cuts.contains(&(from, to))
            && !self.is_link_down(from, to, link)
    }

    fn is_link_down(&self, one: NodeId, other: NodeId, link: Option<usize>) -> bool {
        link.is_some_and(|link| {
            [one, other]
                .iter()
                .any(|node| self.links_down.contains(&(*node, link)))
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct HardwareAddress(pub(super) [u8; 6]);

impl HardwareAddress {
    /// The address to which a node sends a packet if its kernel is not to find the receiver.
    pub(super) const PLACEHOLDER: Self = Self([2, 1, 0, 0, 0, 0]);

    /// Returns the locally administered address of a node's `eth0`, which contains the node id.
    pub(super) fn of(node: NodeId) -> Self {
        let [a, b, c, d] = node.0.to_be_bytes();
        Self([2, 0, a, b, c, d])
    }

    pub(super) fn target(frame: &[u8]) -> Option<Self> {
        bytes_at(frame, ETHERNET_START).map(Self)
    }

    pub(super) fn sender(frame: &[u8]) -> Option<Self> {
        bytes_at(frame, ETHERNET_START + 6).map(Self)
    }

    pub(super) fn parse(text: &str) -> Option<Self> {
        let bytes = text
            .split(':')
            .map(|byte| u8::from_str_radix(byte, 16).ok());
        bytes.collect::<Option<Vec<_>>>()?.try_into().ok().map(Self)
    }

    pub(super) fn is_group(self) -> bool {
        self.0[0] & 1 != 0
    }

    /// Returns the IPv6 address that the kernel derives from this one; see RFC 4291.
    pub(super) fn link_local(self) -> Ipv6Addr {
        let [a, b, c, d, e, f] = self.0;
        Ipv6Addr::from([
            0xfe,
            0x80,
            0,
            0,
            0,
            0,
            0,
            0,
            a ^ 2,
            b,
            c,
            0xff,
            0xfe,
            d,
            e,
            f,
        ])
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

    /// Returns whether the node has an address without a program's doing.
    fn owns(&self, address: IpAddr) -> bool {
        let is_link_local = matches!(address, IpAddr::V6(it) if it.is_unicast_link_local());
        is_link_local || self.link_with_address(address).is_some()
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
    /// Whether partitions and cuts are made as by a firewall, which lets the nodes find each other's
    /// own addresses, so that a call meets silence. Otherwise they are broken cables, and a call
    /// soon finds no host. Both are common, so the seed chooses.
    is_filter: bool,
}

impl Switch {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            ports: BTreeMap::new(),
            rules: Rules::default(),
            rng: Rng::new(seed),
            is_filter: seed.is_multiple_of(2),
        }
    }

    /// Returns whether a node's questions for another's own address on this link pass, or the answers.
    pub(super) fn lets_find(&self, from: NodeId, to: NodeId, link: Option<usize>) -> bool {
        if self.is_filter {
            !self.rules.is_link_down(from, to, link)
        } else {
            self.rules.permits(from, to, link)
        }
    }

    /// Returns whether the rules let a frame pass between two connected nodes.
    fn permits(&self, from: NodeId, to: NodeId, frame: &[u8], ends: Option<Endpoints>) -> bool {
        let (sender, receiver) = (&self.ports[&from], &self.ports[&to]);
        let is_of_server = [from, to].contains(&SERVER);
        let link = |ends| {
            if is_of_server {
                None
            } else {
                receiver.link_from(sender, ends)
            }
        };
        match Endpoints::of_neighbours(frame) {
            Some(ends) if sender.owns(ends.source) && receiver.owns(ends.destination) => {
                self.lets_find(from, to, link(Some(ends)))
            }
            Some(ends) => self.rules.permits(from, to, link(Some(ends))),
            None => self.rules.permits(from, to, link(ends)),
        }
    }

    /// Returns the nodes to which a frame of the node `from` is addressed, except for those from
    /// which the rules or a random loss keep it.
    pub(super) fn receivers(&mut self, from: NodeId, frame: &mut [u8]) -> Vec<NodeId> {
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
            if target == HardwareAddress::PLACEHOLDER {
                let link = ends.and_then(|ends| port.link_with_address(ends.destination));
                if link.is_none() {
                    continue;
                }
                HardwareAddress::of(to).make_target(frame);
            }
            if !self.permits(from, to, frame, ends) {
                continue;
            }
            // The sender's and the receiver's packet loss each get a chance to drop the frame.
            let mut losses = [from, to]
                .into_iter()
                .filter_map(|node| self.rules.loss.get(&node));
            if !losses.any(|percent| self.rng.chance((*percent).into())) {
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
    /// For a frame of ARP or neighbour discovery, returns the address that the sender states as its
    /// own, and the one that it asks for or answers to.
    fn of_neighbours(frame: &[u8]) -> Option<Self> {
        const ICMP: usize = HEADERS + 40;
        let ends = Self::of(frame)?;
        let target = || bytes_at::<16>(frame, ICMP + 8).map(IpAddr::from);
        let is_icmp = frame.get(HEADERS + 6) == Some(&(libc::IPPROTO_ICMPV6 as u8));
        match (bytes_at(frame, HEADERS - 2)?, frame.get(ICMP)) {
            (ARP, _) => Some(ends),
            (IPV6, Some(&NEIGHBOUR_SOLICITATION)) if is_icmp => Some(Self {
                destination: target()?,
                ..ends
            }),
            (IPV6, Some(&NEIGHBOUR_ADVERTISEMENT)) if is_icmp => Some(Self {
                source: target()?,
                ..ends
            }),
            _ => None,
        }
    }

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
