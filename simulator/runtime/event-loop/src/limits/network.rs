//! Detects the programs' own TCP and UDP traffic between two nodes that a simulated fault has
//! separated.
//!
//! The simulation cannot cut such traffic, so the run then has no verdict. All nodes share the
//! machine's network, so a port identifies the node that listens there. Traffic escapes a fault if
//! it begins during the fault, or if its connection is open when the fault begins. A node
//! that has its own network is ignored here.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_daemon::run_dir;
use quorate_preload_protocol::programs::{NAMESPACES, NOT_PRELOADED};
use quorate_preload_protocol::reports::{NodeName, Protocol, Socket, is_group};
use quorate_scenario::{NodeId, Nodes};
use quorate_schedule::process::{ancestors, parent_of};

use super::kernel_sockets;

/// The most addresses for which a run checks whether they belong to a server outside the run. The
/// number is limited, because each check reads the kernel's tables of sockets.
const MAX_LOOKUPS: usize = 32;

/// Tracks which node's programs listen at which ports, and which nodes own the sending sockets.
#[derive(Debug, Default)]
pub(super) struct ProgramNetwork {
    cluster: PathBuf,
    /// For each port, the addresses and nodes that have listened there, with the latest listener
    /// last.
    listeners: BTreeMap<(Protocol, u16), Vec<(IpAddr, NodeId)>>,
    /// The inode of the latest listener at each port, until it is found closed.
    open_listeners: BTreeMap<(Protocol, u16), u32>,
    /// The first call to each port of localhost at which a separated node had stopped listening.
    unanswered: BTreeMap<(Protocol, u16), (Duration, String)>,
    /// The node of each socket that has connected or sent a datagram, by the socket's inode.
    senders: BTreeMap<u32, NodeId>,
    powered_off: BTreeSet<NodeId>,
    /// Whether each destination has an outside server. Each is looked up only once, because that is
    /// slow.
    looked_up: BTreeMap<SocketAddr, bool>,
}

/// An open connection between programs on two nodes. The node `to` receives at `port`.
struct Connection {
    from: NodeId,
    to: NodeId,
    protocol: Protocol,
    port: u16,
}

impl ProgramNetwork {
    pub(super) fn new(cluster: &Path) -> Self {
        Self {
            cluster: cluster.to_owned(),
            ..Self::default()
        }
    }

    pub(super) fn add_listener(&mut self, node: NodeId, socket: Socket) {
        if !self.is_private(node) {
            let listener = (socket.address.ip(), node);
            let port = (socket.protocol, socket.address.port());
            self.open_listeners.insert(port, socket.inode);
            let all = self.listeners.entry(port).or_default();
            all.retain(|other| *other != listener);
            all.push(listener);
        }
    }

    /// Records that a program on the node `from` connects or sends to the address in `socket`.
    /// Returns a text for a warning if the receiver is on a node that a simulated fault should have
    /// made unreachable.
    pub(super) fn add_sender(
        &mut self,
        from: NodeId,
        socket: Socket,
        nodes: &dyn Nodes,
    ) -> Option<String> {
        if self.is_private(from) {
            return None;
        }
        self.senders.insert(socket.inode, from);
        let mut receivers = self.receivers(socket.protocol, socket.address).into_iter();
        // A call to a node without power also escapes the fault: the kernel refuses it at once,
        // whereas a real machine would not answer.
        let is_dead = |to: &NodeId| {
            socket.protocol == Protocol::Tcp && *to != from && self.powered_off.contains(to)
        };
        let to = receivers.find(|to| nodes.are_cut_apart(from, *to) || is_dead(to))?;
        let (host, port) = (
            socket.address.ip(),
            (socket.protocol, socket.address.port()),
        );
        let occasion = format!(
            "node {from} called node {to} at port {}/{}",
            port.1,
            port.0.name()
        );
        if !host.is_loopback() || NodeName::is_shared(host) || self.is_open(port) {
            return Some(occasion);
        }
        self.unanswered
            .entry(port)
            .or_insert((nodes.now(), occasion));
        None
    }

    fn is_open(&mut self, port: (Protocol, u16)) -> bool {
        let exists = |inode| kernel_sockets::all().iter().any(|it| it.own.inode == inode);
        let open = self
            .open_listeners
            .remove(&port)
            .filter(|inode| exists(*inode));
        self.open_listeners.extend(open.map(|inode| (port, inode)));
        open.is_some()
    }

    /// Returns a call that a separated node has refused, where a real one would not have answered.
    /// If several nodes have had the port in turn, the caller has only asked its own node.
    pub(super) fn unanswered_call(&self) -> Option<(Duration, String)> {
        let names_one_node = |port| {
            self.listeners[port]
                .windows(2)
                .all(|two| two[0].1 == two[1].1)
        };
        let calls = self
            .unanswered
            .iter()
            .filter(|(port, _)| names_one_node(*port));
        calls.map(|(_, call)| call).min().cloned()
    }

    /// Returns a description for a warning if a program connects to another machine by TCP, or
    /// connects or sends to a process of this machine that is on no node.
    pub(super) fn look_for_outside_server(
        &mut self,
        from: NodeId,
        protocol: Protocol,
        address: SocketAddr,
    ) -> Option<String> {
        if !self.receivers(protocol, address).is_empty() || self.is_private(from) {
            return None;
        }
        if self.looked_up.len() < MAX_LOOKUPS && !self.looked_up.contains_key(&address) {
            self.looked_up
                .insert(address, self.has_outside_server(protocol, address));
        }
        let (host, port, protocol) = (address.ip(), address.port(), protocol.name());
        let is_outside = *self.looked_up.get(&address)?;
        is_outside.then(|| format!("node {from} called {host} at port {port}/{protocol}"))
    }

    fn has_outside_server(&self, protocol: Protocol, address: SocketAddr) -> bool {
        if !is_local(address.ip()) {
            // Programs connect a UDP socket to a remote address just to learn their own address.
            return protocol == Protocol::Tcp;
        }
        let server = kernel_sockets::all().into_iter().find(|it| {
            it.peer.is_none()
                && it.own.protocol == protocol
                && it.own.address.port() == address.port()
        });
        server.is_some_and(|it| !kernel_sockets::owners(&self.cluster).contains_key(&it.own.inode))
    }

    /// Returns whether a process whose Unix socket a program on the node `from` has called is
    /// outside the run. A listener that has exited has probably left its socket to a daemon.
    pub(super) fn is_outside(&self, from: NodeId, server: u32) -> bool {
        let is_of_run = || {
            kernel_sockets::node_of(server, &self.cluster).is_some()
                || ancestors(server).contains(&std::process::id())
        };
        !self.is_private(from) && (server == 0 || (parent_of(server).is_some() && !is_of_run()))
    }

    /// Describes for a warning an open connection between the programs of two nodes that a fault
    /// has just separated, if there is one.
    pub(super) fn connection_across_fault(&mut self, nodes: &dyn Nodes) -> Option<String> {
        let mut open = self.connections().into_iter();
        let Connection {
            from,
            to,
            protocol,
            port,
        } = open.find(|it| nodes.are_cut_apart(it.from, it.to))?;
        Some(format!(
            "node {from} stayed connected to node {to} at port {port}/{}",
            protocol.name()
        ))
    }

    /// Records that a node is losing its power, and returns a description for a warning if the node
    /// has a TCP connection to another node. The kernel will close that connection, whereas a real
    /// peer would get no answer for minutes.
    pub(super) fn power_off(&mut self, node: NodeId) -> Option<String> {
        self.powered_off.insert(node);
        let mut open = self
            .connections()
            .into_iter()
            .filter(|it| it.protocol == Protocol::Tcp);
        let Connection { from, to, .. } = open.find(|it| it.from == node || it.to == node)?;
        let peer = if from == node { to } else { from };
        Some(format!(
            "node {node} closed its connection with node {peer} although it had lost power"
        ))
    }

    pub(super) fn power_on(&mut self, node: NodeId) {
        self.powered_off.remove(&node);
    }

    /// Returns whether another node has listened at the port of this socket.
    pub(super) fn has_other_listener(&self, node: NodeId, socket: Socket) -> bool {
        let listeners = self
            .listeners
            .get(&(socket.protocol, socket.address.port()));
        listeners
            .into_iter()
            .flatten()
            .any(|(_, other)| *other != node)
    }

    /// Returns the open connections between the programs of different nodes.
    fn connections(&mut self) -> Vec<Connection> {
        // Static and Go programs bypass the preload library, so their sockets must be found in
        // `/proc`.
        let mut unreported = BTreeMap::new();
        if self.cluster.join(NOT_PRELOADED).exists() {
            unreported = kernel_sockets::owners(&self.cluster);
        }
        if self.senders.is_empty() && unreported.is_empty() {
            return Vec::new();
        }
        let sockets = kernel_sockets::all();
        // First complete the table of listeners, so that the second loop can tell on which node
        // each connection ends.
        for socket in &sockets {
            // A UDP socket also receives at the port that the kernel has given it for sending.
            let receives = socket.peer.is_none() || socket.own.protocol == Protocol::Udp;
            let inode = socket.own.inode;
            let owner = self.senders.get(&inode).or(unreported.get(&inode));
            if let (Some(node), true) = (owner, receives) {
                self.add_listener(*node, socket.own);
            }
        }
        let mut connections = Vec::new();
        for socket in sockets {
            let Socket {
                protocol, inode, ..
            } = socket.own;
            let owner = self.senders.get(&inode).or(unreported.get(&inode));
            if let Some((&from, peer)) = owner.zip(socket.peer) {
                let others = self
                    .receivers(protocol, peer)
                    .into_iter()
                    .filter(|to| *to != from);
                connections.extend(others.map(|to| Connection {
                    from,
                    to,
                    protocol,
                    port: peer.port(),
                }));
            }
        }
        connections
    }

    /// Returns the nodes whose programs would receive a packet that is sent to this address.
    fn receivers(&self, protocol: Protocol, address: SocketAddr) -> Vec<NodeId> {
        let Some(listeners) = self.listeners.get(&(protocol, address.port())) else {
            return Vec::new();
        };
        let host = address.ip();
        if protocol == Protocol::Udp && is_group(host) {
            return listeners.iter().map(|(_, node)| *node).collect();
        }
        // The latest listener at this very address receives the packet, or else the latest that
        // listens at all addresses of the machine.
        let exact = listeners
            .iter()
            .rfind(|(own, _)| *own == host || (host.is_unspecified() && own.is_loopback()));
        let wildcard = || {
            listeners
                .iter()
                .rfind(|(own, _)| own.is_unspecified() && is_local(host))
        };
        Vec::from_iter(exact.or_else(wildcard).map(|(_, node)| *node))
    }

    pub(super) fn is_private(&self, node: NodeId) -> bool {
        run_dir(&self.cluster, node).join(NAMESPACES).exists()
    }
}

/// Returns whether an address belongs to this machine.
fn is_local(host: IpAddr) -> bool {
    // The kernel lets a socket bind only to an address of this machine.
    host.is_loopback() || UdpSocket::bind((host, 0)).is_ok()
}
