//! Configures the network of a simulated node, so that the kernel's timers decide nothing.

use std::fmt::Write as _;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use quorate_conf::ClusterConfig;
use quorate_scenario::NodeId;

use crate::config_files;
use crate::namespaces::Namespaces;
use crate::namespaces::nsenter::OpenNamespaces;
use crate::network::switch::Port;
use crate::network::{Additions, ip, neighbours};

/// The settings below `/proc/sys/net`.
const SETTINGS: [(&str, &str); 21] = [
    // The timers that repeat a segment, or that give a connection up. The preload library reports
    // 106 retries as the usual 6.
    ("ipv4/tcp_early_retrans", "0"),
    ("ipv4/tcp_recovery", "0"),
    ("ipv4/tcp_sack", "0"),
    ("ipv4/tcp_syn_retries", "106"),
    ("ipv4/tcp_synack_retries", "100"),
    // What the kernel derives from measured times.
    ("ipv4/tcp_autocorking", "0"),
    ("ipv4/tcp_moderate_rcvbuf", "0"),
    ("ipv4/tcp_no_metrics_save", "1"),
    ("ipv4/tcp_slow_start_after_idle", "0"),
    ("ipv4/tcp_timestamps", "0"),
    // The limits of answers per real second.
    ("ipv4/icmp_ratemask", "0"),
    ("ipv4/tcp_invalid_ratelimit", "0"),
    ("ipv6/icmp/ratelimit", "0"),
    // A connection has at most 64 KiB under way, so that the ring holds the frames of many.
    ("ipv4/tcp_window_scaling", "0"),
    // Buffers do not grow, so they begin with room for a large request that nobody reads yet.
    ("ipv4/tcp_rmem", "4096 3145728 3145728"),
    // TIME_WAIT within a node lasts in real time, and must not use up the ports.
    ("ipv4/tcp_max_tw_buckets", "16384"),
    // A new IPv6 address is usable at once.
    ("ipv6/conf/all/accept_dad", "0"),
    ("ipv6/conf/default/accept_dad", "0"),
    ("ipv6/conf/default/router_solicitations", "0"),
    // A segment to an address that has moved to its own node arrives there from outside.
    ("ipv4/conf/all/accept_local", "1"),
    ("ipv4/ip_unprivileged_port_start", "0"),
];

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
) -> io::Result<Port> {
    let addresses = Vec::from_iter(config.node(node).into_iter().flat_map(|it| it.links()));
    let peers = Vec::from_iter(config_files::addresses(config));
    let prefix = config_files::prefix(config);
    // A node that replaces this one may have taken over its address. Own addresses are added again.
    if let Some(port) = &mut known {
        port.addresses.retain(|(_, old)| !peers.contains(old));
    }
    let v4 = format!("via {ROUTER_V4} dev eth0 onlink {METRICS}");
    let v6 = format!("via {ROUTER_V6} dev eth0 metric 1 {METRICS}");
    // Frames must have their final size, because each gets one slot of the ring.
    let mut script = "link set eth0 gso_max_segs 1\n".to_owned() + &neighbours(&[ROUTER_V4]);
    let _ = writeln!(script, "route replace default {v4}");
    // If two links have one network, the route of the first stays.
    for (_, own) in addresses.iter().rev().filter(|(_, it)| !it.is_loopback()) {
        script += &match own {
            // Agents such as IPaddr2 look for the direct route, so that stays with a lower priority.
            IpAddr::V4(own) => {
                let network = Ipv4Addr::from(own.to_bits() & u32::MAX << (32 - prefix));
                let route = format!("route replace {network}/{prefix} src {own}");
                format!("{route} {v4}\n{route} dev eth0 metric 100\n")
            }
            IpAddr::V6(own) => {
                let routes = format!("route replace {own}/64 {v6}\nroute replace ::/0 {v6}\n");
                neighbours(&[ROUTER_V6]) + &routes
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
        settings: &SETTINGS,
        script: &script,
    };
    Port::connect(known, node, namespaces, addresses, prefix, peers, additions)
}

/// Routes the traffic from a node's address `own` to `peer` like all other. A program that adds an
/// address in a new network also gets a direct route, for which the kernel would use ARP.
pub(super) fn reroute(namespaces: &OpenNamespaces, own: IpAddr, peer: IpAddr) -> io::Result<()> {
    let router = if peer.is_ipv4() { ROUTER_V4 } else { ROUTER_V6 };
    let route = format!("route replace {peer} via {router} dev eth0 onlink src {own} {METRICS}\n");
    // The entry for the peer releases the packet that waits for an answer.
    ip(
        namespaces,
        &[],
        &(neighbours(&[router]) + &route + &neighbours(&[peer])),
    )
}
