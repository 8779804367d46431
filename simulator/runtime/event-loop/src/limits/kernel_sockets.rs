//! Reads the machine's open sockets of TCP and UDP from `/proc`, and finds the nodes that own them.
//! That shows which connections between programs are open when a simulated fault begins.

use std::collections::BTreeMap;
use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use quorate_preload_protocol::programs::NODE_PREFIX;
use quorate_preload_protocol::reports::{Protocol, Socket};
use quorate_scenario::NodeId;
use quorate_schedule::process::run_dir_of;

/// The state of a connected socket in `/proc/net/tcp` and `/proc/net/udp`.
const ESTABLISHED: &str = "01";

/// A TCP or UDP socket of this machine, which either is connected or listens.
pub(super) struct OpenSocket {
    pub(super) own: Socket,
    pub(super) peer: Option<SocketAddr>,
}

/// Returns the connected and the listening TCP and UDP sockets in this network namespace.
pub(super) fn all() -> Vec<OpenSocket> {
    let mut sockets = Vec::new();
    for protocol in Protocol::ALL {
        for version in ["", "6"] {
            // Treat a missing table as empty, because a kernel may lack IPv6.
            let table = fs::read_to_string(format!("/proc/net/{}{version}", protocol.name()));
            sockets.extend(
                table
                    .unwrap_or_default()
                    .lines()
                    .filter_map(|row| parse_row(protocol, row)),
            );
        }
    }
    sockets
}

/// Parses a row of a table such as `/proc/net/tcp`. Returns `None` for the heading, and for a
/// socket that neither listens nor is connected. This row is a listener at 127.0.0.1:7001 with the
/// inode 4711:
///
/// ```text
/// sl  local         remote        st queues            timer       retransmits uid  timeout inode
/// 0:  0100007F:1B59 00000000:0000 0A 00000000:00000000 00:00000000 00000000    1000 0       4711
/// ```
fn parse_row(protocol: Protocol, row: &str) -> Option<OpenSocket> {
    let [_, own, peer, state, _, _, _, _, _, inode, ..] =
        Vec::from_iter(row.split_whitespace())[..]
    else {
        return None;
    };
    let own = Socket {
        protocol,
        address: parse_address(own)?,
        inode: inode.parse::<u64>().ok()? as u32,
    };
    // A socket without a peer has the remote port 0.
    let peer = Some(parse_address(peer)?).filter(|peer| peer.port() != 0);
    (peer.is_none() || state == ESTABLISHED).then_some(OpenSocket { own, peer })
}

/// Parses an address from `/proc/net`. The kernel prints the host as words of 32 bits in the CPU's
/// byte order, so 127.0.0.1:7001 is `0100007F:1B59` on x86.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let (host, port) = text.split_once(':')?;
    let mut bytes = Vec::new();
    for start in (0..host.len()).step_by(8) {
        bytes.extend(
            u32::from_str_radix(host.get(start..start + 8)?, 16)
                .ok()?
                .to_ne_bytes(),
        );
    }
    let host = match <[u8; 16]>::try_from(&bytes[..]) {
        Ok(ipv6) => IpAddr::from(ipv6).to_canonical(),
        Err(_) => IpAddr::from(*bytes.first_chunk::<4>()?),
    };
    Some(SocketAddr::new(host, u16::from_str_radix(port, 16).ok()?))
}

/// Maps the inode of each socket that a process of this cluster has open to that process's node.
pub(super) fn owners(cluster: &Path) -> BTreeMap<u32, NodeId> {
    // Skip what cannot be read, because processes exit and close descriptors meanwhile.
    let entries = |directory: &Path| fs::read_dir(directory).into_iter().flatten().flatten();
    let mut owners = BTreeMap::new();
    for process in entries(Path::new("/proc")) {
        if let Some(node) = node_of(&process.file_name().to_string_lossy(), cluster) {
            let inodes =
                entries(&process.path().join("fd")).filter_map(|fd| socket_inode(&fd.path()));
            owners.extend(inodes.map(|inode| (inode, node)));
        }
    }
    owners
}

/// Returns the node on which a process runs, if it belongs to the cluster with this directory.
/// `process` is the name of an entry in `/proc`.
fn node_of(process: &str, cluster: &Path) -> Option<NodeId> {
    let run_dir = run_dir_of(process.parse().ok()?)?;
    let name = run_dir.strip_prefix(cluster).ok()?.to_str()?;
    name.strip_prefix(NODE_PREFIX)?.parse().ok().map(NodeId)
}

/// Returns the inode of a socket, given a link in `/proc/PID/fd` whose target is like
/// `socket:[4711]`.
fn socket_inode(descriptor: &Path) -> Option<u32> {
    let target = descriptor.read_link().ok()?;
    let inode = target
        .to_str()?
        .strip_prefix("socket:[")?
        .strip_suffix(']')?;
    Some(inode.parse::<u64>().ok()? as u32)
}
