//! Reads the machine's open sockets of TCP and UDP from `/proc`, and finds the nodes that own them.
//! That shows which connections between programs are open when a simulated fault begins.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;

use procfs::net::{self, TcpState, UdpState};
use procfs::process::{FDTarget, all_processes};
use quorate_preload_protocol::programs::NODE_PREFIX;
use quorate_preload_protocol::reports::{Protocol, Socket};
use quorate_scenario::NodeId;
use quorate_schedule::process::run_dir_of;

/// A TCP or UDP socket of this machine, which either is connected or listens.
pub(super) struct OpenSocket {
    pub(super) own: Socket,
    pub(super) peer: Option<SocketAddr>,
}

/// Returns the connected and the listening TCP and UDP sockets in this network namespace.
pub(super) fn all() -> Vec<OpenSocket> {
    // A missing table counts as empty, because a kernel may lack IPv6.
    let tcp = [net::tcp(), net::tcp6()].into_iter().flatten().flatten();
    let udp = [net::udp(), net::udp6()].into_iter().flatten().flatten();
    // A socket without a peer has the remote port 0.
    let tcp = tcp
        .filter(|row| row.remote_address.port() == 0 || row.state == TcpState::Established)
        .map(|row| {
            (
                Protocol::Tcp,
                row.local_address,
                row.remote_address,
                row.inode,
            )
        });
    let udp = udp
        .filter(|row| row.remote_address.port() == 0 || row.state == UdpState::Established)
        .map(|row| {
            (
                Protocol::Udp,
                row.local_address,
                row.remote_address,
                row.inode,
            )
        });
    let canonical = |address: SocketAddr| (address.ip().to_canonical(), address.port()).into();
    let sockets = tcp
        .chain(udp)
        .map(|(protocol, own, peer, inode)| OpenSocket {
            own: Socket {
                protocol,
                address: canonical(own),
                inode: inode as u32,
            },
            peer: (peer.port() != 0).then(|| canonical(peer)),
        });
    sockets.collect()
}

/// Maps the inode of each socket that a process of this cluster has open to that process's node.
pub(super) fn owners(cluster: &Path) -> BTreeMap<u32, NodeId> {
    let mut owners = BTreeMap::new();
    // Skip what cannot be read, because processes exit and close descriptors meanwhile.
    for process in all_processes().into_iter().flatten().flatten() {
        let Some(node) = node_of(process.pid.unsigned_abs(), cluster) else {
            continue;
        };
        for descriptor in process.fd().into_iter().flatten().flatten() {
            if let FDTarget::Socket(inode) = descriptor.target {
                owners.insert(inode as u32, node);
            }
        }
    }
    owners
}

/// Returns the node on which a process runs, if it belongs to the cluster with this directory.
pub(super) fn node_of(process: u32, cluster: &Path) -> Option<NodeId> {
    let run_dir = run_dir_of(process)?;
    let name = run_dir.strip_prefix(cluster).ok()?.to_str()?;
    name.strip_prefix(NODE_PREFIX)?.parse().ok().map(NodeId)
}
