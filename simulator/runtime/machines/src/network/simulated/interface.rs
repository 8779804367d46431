//! Configures the network of a simulated node, so that the kernel's timers decide nothing.

use std::fmt::Write as _;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use quorate_conf::ClusterConfig;
use quorate_scenario::NodeId;

use super::monitor::Route;
use super::tcp::Capacities;
use crate::config_files;
use crate::namespaces::Namespaces;
use crate::namespaces::nsenter::OpenNamespaces;
use crate::network::switch::Port;
use crate::network::{Additions, ip, neighbours};

/// The settings below `/proc/sys/net`.
const SETTINGS: [(&str, &str); 22] = [
    // The timers that repeat a segment, or that give a connection up. The preload library and
    // `Settings` take these numbers of retries for the usual ones.
    ("ipv4/tcp_early_retrans", "0"),
    ("ipv4/tcp_recovery", "0"),
    ("ipv4/tcp_sack", "0"),
    ("ipv4/tcp_syn_retries", "106"),
    ("ipv4/tcp_syn_linear_timeouts", "127"),
    ("ipv4/tcp_synack_retries", "100"),
    // What the kernel derives from measured times.
    ("ipv4/tcp_autocorking", "0"),
    ("ipv4/tcp_moderate_rcvbuf", "0"),
    ("ipv4/tcp_no_metrics_save", "1"),
    ("ipv4/tcp_slow_start_after_idle", "0"),
    ("ipv4/tcp_timestamps", "0"),
    // The limits of answers per real second. Each mask names a type that does not exist.
    ("ipv4/icmp_ratemask", "2"),
    ("ipv4/tcp_invalid_ratelimit", "0"),
    ("ipv6/icmp/ratemask", "0"),
    // A connection has at most 64 KiB under way, so that the ring holds the frames of many.
    ("ipv4/tcp_window_scaling", "0"),
    // Buffers do not grow, so they begin with their full size, which is `RECEIVE_BUFFER` of the
    // preload library.
    ("ipv4/tcp_rmem", "4096 3145728 3145728"),
    // Each frame has its own overhead here, so a writer needs more memory for its first 64 KiB.
    ("ipv4/tcp_wmem", "4096 110592 4194304"),
    // TIME_WAIT within a node lasts in real time, and must not use up the ports.
    ("ipv4/tcp_max_tw_buckets", "16384"),
    // A new IPv6 address is usable at once.
    ("ipv6/conf/all/accept_dad", "0"),
    ("ipv6/conf/default/accept_dad", "0"),
    ("ipv6/conf/default/router_solicitations", "0"),
    ("ipv4/ip_unprivileged_port_start", "0"),
];

/// The sizes of a node's frames and buffers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sizes {
    pub(super) mtu: u32,
    /// By this factor the segment size that the node offers exceeds that.
    excess: u32,
    pub(super) buffers: Capacities,
}

impl Sizes {
    /// The buffers depend on the congestion control. Every third seed has Reno's, the others BBR's.
    pub(super) fn of(seed: u64) -> Self {
        let (excess, buffers) = if seed % 3 == 2 {
            (2, Capacities::RENO)
        } else {
            (3, Capacities::BBR)
        };
        Self {
            mtu: 1500,
            excess,
            buffers,
        }
    }

    /// Returns the segment size that the node offers in a handshake. A writer's buffer grows with that
    /// size and with its window, which is smaller here than on Linux. So a larger size lets it block
    /// at Linux's amount of data.
    pub(super) fn offered(self) -> u32 {
        const LARGEST: u32 = 65_000;
        (self.mtu * self.excess).min(LARGEST)
    }
}

/// The attributes of each route. The kernel acknowledges at once, and hardly ever repeats a segment.
const METRICS: &str = "rto_min 120s quickack 1 congctl reno";

/// All routes lead through these made-up routers, so that the kernel needs no ARP.
const ROUTER_V4: IpAddr = IpAddr::V4(Ipv4Addr::new(169, 254, 255, 254));
const ROUTER_V6: IpAddr = IpAddr::V6(Ipv6Addr::new(0xfe80, 0, 0, 0, 1, 1, 1, 1));

/// Gives a node its interface, or more addresses if it has the port `known`.
pub(super) fn configure(
    mut known: Option<Port>,
    node: NodeId,
    namespaces: &Namespaces,
    config: &ClusterConfig,
    sizes: Sizes,
) -> io::Result<Port> {
    let addresses = Vec::from_iter(config.node(node).into_iter().flat_map(|it| it.links()));
    let peers = Vec::from_iter(config_files::addresses(config));
    let prefix = config_files::prefix(config);
    // A node that replaces this one may have taken over its address. Own addresses are added again.
    if let Some(port) = &mut known {
        port.addresses.retain(|(_, old)| !peers.contains(old));
    }
    // Frames must have their final size, because each gets one slot of the ring.
    let mut script = "link set eth0 gso_max_segs 1\n".to_owned();
    script += &route("default", ROUTER_V4, None, sizes);
    // If two links have one network, the route of the first stays.
    for &(_, own) in addresses.iter().rev().filter(|(_, it)| !it.is_loopback()) {
        script += &match own {
            IpAddr::V4(address) => {
                let network = Ipv4Addr::from(address.to_bits() & u32::MAX << (32 - prefix));
                routes_of_network(&format!("{network}/{prefix}"), Some(own), sizes)
            }
            IpAddr::V6(_) => {
                let networks = [&format!("{own}/64"), "::/0"];
                networks
                    .map(|it| routes_of_network(it, None, sizes))
                    .concat()
            }
        };
    }
    // The C library waits for a name server in real time, so a lookup must fail at once.
    let resolver = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let server = |line: &str| line.strip_prefix("nameserver")?.trim().parse().ok();
    for server in resolver.lines().filter_map::<IpAddr, _>(server) {
        let is_routed = server.is_ipv4() || addresses.iter().any(|(_, own)| own.is_ipv6());
        if is_routed && !server.is_loopback() && !peers.contains(&server) {
            let _ = writeln!(script, "route replace unreachable {server}");
        }
    }
    let additions = Additions {
        // A program may have changed the settings of a node that only gets more addresses.
        settings: if known.is_some() { &[] } else { &SETTINGS },
        script: &script,
    };
    Port::connect(
        known,
        node,
        namespaces,
        addresses,
        prefix,
        Vec::new(),
        additions,
    )
}

/// Returns the commands that lead the traffic to `destination` through a router.
///
/// The route states the interface's MTU. Otherwise a socket would take 68 for its next write after
/// the interface was down, and fill its buffer with the overhead of tiny segments.
fn route(destination: &str, router: IpAddr, source: Option<IpAddr>, sizes: Sizes) -> String {
    let source = source.map_or(String::new(), |own| format!("src {own}"));
    let kind = if router.is_ipv4() {
        "onlink"
    } else {
        "metric 1"
    };
    let route = format!("route replace {destination} via {router} dev eth0 {kind} {source}");
    let (mtu, offered) = (sizes.mtu, sizes.offered());
    format!(
        "{}{route} {METRICS} mtu {mtu} advmss {offered}\n",
        neighbours(&[router])
    )
}

/// Returns the routes of a network. An IPv4 network has the node's address in it as its `source`.
fn routes_of_network(network: &str, source: Option<IpAddr>, sizes: Sizes) -> String {
    let Some(own) = source else {
        return route(network, ROUTER_V6, None, sizes);
    };
    // Agents such as IPaddr2 look for the direct route, so that stays with a lower priority.
    route(network, ROUTER_V4, source, sizes)
        + &format!("route replace {network} src {own} dev eth0 metric 100\n")
}

/// Leads the networks through a router for which the kernel has made a direct route, as it does when
/// a program adds an address or brings the interface up. With `is_new_mtu`, renews the other routes.
pub(super) fn repair_routes(
    namespaces: &OpenNamespaces,
    all: &[Route],
    sizes: Sizes,
    is_new_mtu: bool,
) {
    let has_router = |network| {
        all.iter()
            .any(|it| it.dst == network && it.gateway.is_some())
    };
    let script = String::from_iter(all.iter().filter_map(|it| match it.gateway {
        Some(router @ (ROUTER_V4 | ROUTER_V6)) => {
            is_new_mtu.then(|| route(&it.dst, router, it.prefsrc, sizes))
        }
        _ if it.protocol.as_deref() != Some("kernel")
            || it.dst == "fe80::/64"
            || has_router(&*it.dst) =>
        {
            None
        }
        _ => Some(routes_of_network(
            &it.dst,
            it.prefsrc.filter(IpAddr::is_ipv4),
            sizes,
        )),
    }));
    if !script.is_empty() {
        // This fails only if the program has just changed more, which is followed in turn.
        let _ = ip(namespaces, &[], &script);
    }
}

/// Routes the traffic from a node's address `own` to `peer` like all other. The kernel would use ARP
/// for it, because a program has added a direct route.
pub(super) fn reroute(namespaces: &OpenNamespaces, own: IpAddr, peer: IpAddr, sizes: Sizes) {
    let router = if peer.is_ipv4() { ROUTER_V4 } else { ROUTER_V6 };
    // The entry for the peer releases the packet that waits for an answer.
    let script = route(&peer.to_string(), router, Some(own), sizes) + &neighbours(&[peer]);
    // This fails only if the program has just removed the address.
    let _ = ip(namespaces, &[], &script);
}

/// Runs `deliver` while a node takes packets for an IPv6 address that it no longer has.
pub(super) fn with_address(namespaces: &OpenNamespaces, address: IpAddr, deliver: impl FnOnce()) {
    let change = |verb| {
        ip(
            namespaces,
            &[],
            &format!("route {verb} local {address} dev lo\n"),
        )
    };
    let is_added = change("add").is_ok();
    deliver();
    if is_added {
        let _ = change("delete");
    }
}
