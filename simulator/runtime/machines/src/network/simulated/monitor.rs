//! Notices when a program changes the network of its node, and reads the new configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollEvent, EpollFlags};
use nix::sys::socket::{NetlinkAddr, bind, getsockname};
use serde::Deserialize;

use super::{Departure, firewall};
use crate::namespaces::nsenter::OpenNamespaces;
use crate::network::switch::HardwareAddress;
use crate::network::{ip, netlink, octets};

const ROUTE_GROUPS: i32 = libc::RTMGRP_LINK
    | libc::RTMGRP_NEIGH
    | libc::RTMGRP_TC
    | libc::RTMGRP_IPV4_IFADDR
    | libc::RTMGRP_IPV4_ROUTE
    | libc::RTMGRP_IPV4_RULE
    | libc::RTMGRP_IPV6_IFADDR
    | libc::RTMGRP_IPV6_ROUTE;
/// The flag of an entry that the kernel neither counts against the machine's limit nor collects.
const NTF_EXT_LEARNED: u8 = 1 << 4;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Changes {
    /// Interfaces, addresses or routes have changed.
    pub(super) interfaces: bool,
    pub(super) neighbours: bool,
    pub(super) firewall: bool,
    /// What of them the simulation cannot follow.
    pub(super) departure: Option<Departure>,
}

/// Two netlink sockets in a node's network.
#[derive(Debug)]
pub(super) struct Monitor {
    routes: OwnedFd,
    /// The port of `routes`.
    port: u32,
    firewall: OwnedFd,
    /// The index of `eth0`.
    index: u32,
}

impl Monitor {
    /// Subscribes to the changes, and lets `epoll` report them with `token`.
    pub(super) fn new(
        routes: OwnedFd,
        firewall: OwnedFd,
        index: u32,
        epoll: &Epoll,
        token: u64,
    ) -> io::Result<Self> {
        let subscribe = |socket: &OwnedFd, groups: i32| {
            bind(socket.as_raw_fd(), &NetlinkAddr::new(0, groups as u32))?;
            epoll.add(socket, EpollEvent::new(EpollFlags::EPOLLIN, token))
        };
        subscribe(&routes, ROUTE_GROUPS)?;
        // If the kernel lacks nftables, no program can add a rule either.
        let _ = subscribe(&firewall, 1 << (libc::NFNLGRP_NFTABLES - 1));
        Ok(Self {
            port: getsockname::<NetlinkAddr>(routes.as_raw_fd())?.pid(),
            routes,
            firewall,
            index,
        })
    }

    /// A process that has been forked meanwhile may keep the sockets open, and `epoll` would go on
    /// reporting them.
    pub(super) fn unsubscribe(&self, epoll: &Epoll) {
        for socket in [&self.routes, &self.firewall] {
            let _ = epoll.delete(socket);
        }
    }

    pub(super) fn changes(&self) -> Changes {
        let mut changes = Changes::default();
        loop {
            let received = netlink::receive(&self.routes, |message| match message.kind {
                _ if message.ending().is_some() => {}
                libc::RTM_NEWQDISC => changes.departure = Some(Departure::QueueDiscipline),
                libc::RTM_NEWNEIGH => changes.neighbours |= ![0, self.port].contains(&message.port),
                libc::RTM_DELNEIGH => changes.neighbours = true,
                _ => changes.interfaces = true,
            });
            match received {
                Ok(()) => {}
                Err(Errno::ENOBUFS) => (changes.interfaces, changes.neighbours) = (true, true),
                Err(_) => break,
            }
        }
        let mut note = |message: netlink::Message<'_>| {
            changes.departure = changes
                .departure
                .or(firewall::unmodelled(&message).map(Departure::Setting));
        };
        while let Ok(()) | Err(Errno::ENOBUFS) = netlink::receive(&self.firewall, &mut note) {
            changes.firewall = true;
        }
        changes
    }

    /// Puts an entry into the kernel's table of neighbours, where programs can list and delete it.
    /// No route uses it.
    pub(super) fn show_neighbour(&self, address: IpAddr, holder: HardwareAddress) {
        let family = if address.is_ipv4() {
            libc::AF_INET
        } else {
            libc::AF_INET6
        };
        // This is `struct ndmsg`, and two attributes.
        let request = [
            &[family as u8, 0, 0, 0][..],
            &self.index.to_ne_bytes(),
            &libc::NUD_STALE.to_ne_bytes(),
            &[NTF_EXT_LEARNED, 0],
            &netlink::attribute(libc::NDA_DST, &octets(address)),
            &netlink::attribute(libc::NDA_LLADDR, &holder.0),
        ];
        let flags = libc::NLM_F_CREATE | libc::NLM_F_REPLACE;
        let _ = netlink::send(&self.routes, libc::RTM_NEWNEIGH, flags, &request.concat());
    }
}

/// What ip(8) shows of a node's network.
#[derive(Debug)]
pub(super) struct Configuration {
    interfaces: Vec<Interface>,
    /// The index of `eth0`.
    index: u32,
    /// The main table's routes through `eth0`.
    pub(super) routes: Vec<Route>,
    neighbours: Vec<Neighbour>,
}

#[derive(Debug, Deserialize)]
struct Interface {
    ifindex: u32,
    flags: Vec<String>,
    address: Option<String>,
    mtu: u32,
    addr_info: Vec<Address>,
}

#[derive(Debug, Deserialize)]
struct Address {
    local: IpAddr,
    valid_life_time: u32,
}

#[derive(Debug, Deserialize)]
pub(super) struct Route {
    pub(super) dst: String,
    pub(super) gateway: Option<IpAddr>,
    pub(super) protocol: Option<String>,
    pub(super) prefsrc: Option<IpAddr>,
    dev: Option<String>,
    table: Option<String>,
}

#[derive(Debug, Deserialize)]
struct Neighbour {
    dst: IpAddr,
    lladdr: Option<String>,
    #[serde(default)]
    state: Vec<String>,
}

impl Configuration {
    pub(super) fn read(namespaces: &OpenNamespaces, index: u32) -> io::Result<Self> {
        let script = "address show\nroute show table all\nneighbour show\n";
        let output = ip(namespaces, &[], script)?;
        let mut lists = serde_json::Deserializer::from_slice(&output);
        let interfaces = Vec::deserialize(&mut lists)?;
        let mut routes = Vec::<Route>::deserialize(&mut lists)?;
        routes.retain(|it| it.dev.as_deref() == Some("eth0") && it.table.is_none());
        Ok(Self {
            interfaces,
            index,
            routes,
            neighbours: Vec::deserialize(&mut lists)?,
        })
    }

    fn eth0(&self) -> Option<&Interface> {
        self.interfaces.iter().find(|it| it.ifindex == self.index)
    }

    pub(super) fn is_up(&self) -> bool {
        self.eth0()
            .is_some_and(|it| it.flags.iter().any(|flag| flag == "UP"))
    }

    pub(super) fn mtu(&self) -> Option<u32> {
        Some(self.eth0()?.mtu)
    }

    pub(super) fn hardware(&self) -> Option<HardwareAddress> {
        HardwareAddress::parse(self.eth0()?.address.as_ref()?)
    }

    fn all_addresses(&self) -> impl Iterator<Item = &Address> {
        self.interfaces.iter().flat_map(|it| &it.addr_info)
    }

    pub(super) fn addresses(&self) -> BTreeSet<IpAddr> {
        self.all_addresses().map(|it| it.local).collect()
    }

    pub(super) fn shortest_lifetime(&self) -> Option<Duration> {
        let seconds = self.all_addresses().map(|it| it.valid_life_time).min()?;
        (seconds != u32::MAX).then(|| Duration::from_secs(seconds.into()))
    }

    /// Returns the addresses in the table of neighbours, each with its holder if a program has made
    /// that permanent.
    pub(super) fn neighbours(&self) -> BTreeMap<IpAddr, Option<HardwareAddress>> {
        let entries = self.neighbours.iter().map(|it| {
            let holder = it.lladdr.as_deref().and_then(HardwareAddress::parse);
            let is_pinned =
                it.state == ["PERMANENT"] && holder != Some(HardwareAddress::PLACEHOLDER);
            (it.dst, if is_pinned { holder } else { None })
        });
        entries.collect()
    }
}
