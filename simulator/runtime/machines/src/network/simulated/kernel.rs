//! The network stack of one node that has power, and what the simulation knows of it.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr, SocketAddrV6};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::epoll::Epoll;
use nix::sys::socket::{MsgFlags, SockaddrStorage, sendto};
use quorate_scenario::NodeId;
use rustix::net::netdevice::name_to_index;

use super::frame::{Content, Segment};
use super::icmp_limit::IcmpLimit;
use super::interface::Sizes;
use super::monitor::{Changes, Configuration, Monitor};
use super::neighbours::Neighbours;
use super::ring::Ring;
use super::{Departure, interface, offload};
use crate::namespaces::Namespaces;
use crate::namespaces::nsenter::OpenNamespaces;
use crate::namespaces::sys::Opening;
use crate::network::Finding;
use crate::network::local::{LONGEST_REAL_WAIT, LocalSockets};
use crate::network::settings::Settings;
use crate::network::sockets::{Socket, Sockets};
use crate::network::switch::{Endpoints, HEADERS, HardwareAddress, Port};

#[derive(Debug)]
pub(super) struct Kernel {
    node: NodeId,
    pub(super) ring: Ring,
    pub(super) namespaces: OpenNamespaces,
    /// A process in the node's network.
    process: u32,
    pub(super) monitor: Monitor,
    pub(super) sockets: Sockets,
    pub(super) settings: Settings,
    /// Raw sockets for IPv4 and IPv6.
    senders: [OwnedFd; 2],
    pub(super) neighbours: Neighbours,
    pub(super) local: LocalSockets,
    pub(super) addresses: BTreeSet<IpAddr>,
    /// When the lifetime of an address ends, which the kernel counts in real time.
    pub(super) address_expiry: Option<Duration>,
    pub(super) hardware: HardwareAddress,
    /// The index of `eth0`.
    index: u32,
    pub(super) sizes: Sizes,
    pub(super) icmp_limit: IcmpLimit,
    pub(super) is_up: bool,
    /// Whether a program has ever changed the network. Until then the kernel holds nothing back.
    pub(super) is_changed: bool,
    pub(super) has_firewall: bool,
}

impl Kernel {
    pub(super) fn new(
        node: NodeId,
        namespaces: &Namespaces,
        ring: Ring,
        changes: &Epoll,
        seed: u64,
    ) -> io::Result<Self> {
        let netlink = |protocol| Opening::Socket(libc::AF_NETLINK, protocol);
        let [
            routes,
            firewall,
            sockets,
            ipv4,
            ipv6,
            netfilter,
            sender_v4,
            sender_v6,
        ] = namespaces.opened.open_in_network([
            netlink(libc::NETLINK_ROUTE),
            netlink(libc::NETLINK_NETFILTER),
            netlink(libc::NETLINK_SOCK_DIAG),
            Opening::Directory(c"/proc/sys/net/ipv4"),
            Opening::Directory(c"/proc/sys/net/ipv6"),
            Opening::Directory(c"/proc/sys/net/netfilter"),
            Opening::Socket(libc::AF_INET, libc::IPPROTO_RAW),
            Opening::Socket(libc::AF_INET6, libc::IPPROTO_RAW),
        ])?;
        let index = name_to_index(&routes, "eth0")?;
        Ok(Self {
            node,
            address_expiry: None,
            ring,
            namespaces: namespaces.opened.clone(),
            process: namespaces.id(),
            monitor: Monitor::new(routes, firewall, index, changes, node.0.into())?,
            sockets: Sockets::new(sockets, index)?,
            settings: Settings([ipv4, ipv6, netfilter]),
            senders: [sender_v4, sender_v6],
            neighbours: Neighbours::new(seed ^ u64::from(node.0) << 40),
            local: LocalSockets::default(),
            addresses: BTreeSet::new(),
            hardware: HardwareAddress::of(node),
            index,
            sizes: Sizes::of(seed),
            icmp_limit: IcmpLimit::default(),
            is_up: true,
            is_changed: false,
            has_firewall: false,
        })
    }

    pub(super) fn next(&self) -> Option<Duration> {
        self.neighbours
            .next()
            .into_iter()
            .chain(self.local.next())
            .min()
    }

    pub(super) fn has(&self, address: IpAddr) -> bool {
        address.is_loopback() || self.addresses.contains(&address)
    }

    /// Follows what a program has changed. Returns what of that the simulation cannot follow.
    pub(super) fn follow(
        &mut self,
        changes: Changes,
        now: Duration,
    ) -> io::Result<Option<Departure>> {
        self.has_firewall |= changes.firewall;
        self.is_changed |= changes.firewall || changes.interfaces;
        let mut departure = changes.departure;
        if changes.interfaces || changes.neighbours {
            let configuration = Configuration::read(&self.namespaces, self.index)?;
            (self.addresses, self.is_up) = (configuration.addresses(), configuration.is_up());
            self.hardware = configuration.hardware().unwrap_or(self.hardware);
            if !self.is_up {
                self.neighbours.clear();
            } else if changes.neighbours {
                self.neighbours.follow(&configuration.neighbours());
            }
            self.address_expiry = configuration.shortest_lifetime().map(|it| now + it);
            let mtu = configuration.mtu().unwrap_or(self.sizes.mtu);
            let is_new_mtu = std::mem::replace(&mut self.sizes.mtu, mtu) != mtu;
            interface::repair_routes(
                &self.namespaces,
                &configuration.routes,
                self.sizes,
                is_new_mtu,
            );
        }
        if (changes.firewall || changes.interfaces) && self.expose_local_connections() {
            departure = Some(Departure::LocalFirewall);
        }
        Ok(departure)
    }

    /// Sends the IP packet of a frame as one of the node's own, so that it meets the node's routes
    /// and firewall. If it leaves the node, it shows in the ring.
    pub(super) fn emit(&self, frame: &[u8]) -> Result<(), Errno> {
        let ends = Endpoints::of(frame).ok_or(Errno::EINVAL)?;
        let destination = match ends.destination {
            // A socket of IPv6 keeps sending from an address that is gone.
            IpAddr::V4(_) if !self.has(ends.source) => return Err(Errno::ENETUNREACH),
            IpAddr::V4(address) => SocketAddr::from((address, 0)),
            IpAddr::V6(address) => SocketAddrV6::new(address, 0, 0, self.index).into(),
        };
        let sender = self.senders[usize::from(destination.is_ipv6())].as_raw_fd();
        let destination = SockaddrStorage::from(destination);
        sendto(
            sender,
            &frame[HEADERS..],
            &destination,
            MsgFlags::MSG_DONTWAIT,
        )
        .map(drop)
    }

    /// Returns the socket whose frames have these addresses.
    pub(super) fn socket(&self, own: SocketAddr, peer: SocketAddr) -> Option<Socket> {
        // A rule may translate its addresses, or it may be bound to a new interface.
        let has_ports = |it: &Socket| (it.own.port(), it.peer.port()) == (own.port(), peer.port());
        let search = || self.sockets.connections().into_iter().find(has_ports);
        (self.sockets.find(own, peer)).or_else(|| self.is_changed.then(search)?)
    }

    /// Gives the node a frame, and returns whether that has passed its firewall, as far as it shows.
    pub(super) fn receives(&self, port: &Port, frame: &[u8], content: Content) -> bool {
        let count = || match content {
            Content::Segment(it) => {
                let socket = self.sockets.find(it.destination, it.source)?;
                socket.received_segments.map(u64::from)
            }
            Content::Claim(it) | Content::Question(it, _) if it.address.is_ipv6() => {
                self.counter("snmp6", "Icmp6InMsgs")
            }
            _ => None,
        };
        let before = self.has_firewall.then(count).flatten();
        let fitted = match content {
            Content::Segment(segment) => offload::fit(frame, &segment, self.sizes),
            _ => None,
        };
        port.send(fitted.as_deref().unwrap_or(frame));
        before.is_none() || count() != before
    }

    /// Returns a counter of a file below `/proc/net`. There, the value follows the name, or has the
    /// same place on the next line.
    pub(super) fn counter(&self, file: &str, name: &str) -> Option<u64> {
        let text = std::fs::read_to_string(format!("/proc/{}/net/{file}", self.process)).ok()?;
        let mut lines = text.lines().map(|it| Vec::from_iter(it.split_whitespace()));
        let names = lines.find(|words| words.contains(&name))?;
        let place = names.iter().position(|word| *word == name)?;
        match place {
            0 => names.get(1)?.parse().ok(),
            _ => lines.next()?.get(place)?.parse().ok(),
        }
    }

    /// Watches the connections within the node for lost data. Returns whether the firewall stops one
    /// with keepalive, whose probes would not show.
    fn expose_local_connections(&mut self) -> bool {
        let mut sockets = self.sockets.connections();
        sockets.retain(|it| it.inode != 0 && self.sockets.find(it.peer, it.own).is_some());
        for socket in &sockets {
            self.local.expose(self.node, socket);
        }
        sockets.retain(|it| it.has_keepalive() && self.has(it.own.ip()) && self.has(it.peer.ip()));
        self.has_firewall && sockets.iter().any(|it| !self.is_reached(it))
    }

    /// Tries whether a segment reaches a socket from its peer. A connected socket ignores a SYN, and a
    /// firewall takes that for valid whatever its sequence number.
    fn is_reached(&self, socket: &Socket) -> bool {
        let count = || {
            self.sockets
                .find(socket.own, socket.peer)?
                .received_segments
        };
        let before = count();
        let _ = self.emit(&Segment::syn(socket.peer, socket.own).frame());
        before.is_none() || count() != before
    }

    /// Looks for the connections within the node that have lost data, or wait for a window.
    pub(super) fn look_within(
        &mut self,
        now: Duration,
        until: Duration,
    ) -> (Finding, Option<Departure>) {
        let finding = self.local.look(&self.sockets, now);
        let has = |address: IpAddr| address.is_loopback() || self.addresses.contains(&address);
        if self.local.misses_probe(has, now, until) {
            return (finding, Some(Departure::LocalLoss));
        }
        let losers = self.local.find_losses(&self.sockets, has, now);
        let departure = |socket: &Socket| {
            if self.has_firewall && has(socket.peer.ip()) {
                return Some(Departure::LocalFirewall);
            }
            (socket.timer_left > LONGEST_REAL_WAIT).then_some(Departure::LocalLoss)
        };
        if losers.is_empty() {
            return (finding, None);
        }
        (Finding::Change, losers.iter().find_map(departure))
    }

    /// Returns whether the firewall could forget an idle connection before `until`.
    pub(super) fn may_forget_connections(&self, until: Duration) -> bool {
        self.has_firewall && self.settings.tracking_time().is_some_and(|it| it < until)
    }
}
