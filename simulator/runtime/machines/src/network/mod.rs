//! Connects real nodes by a private network, in which steps can cut links and lose packets.
//!
//! The addresses in a cluster's own corosync.conf have to work, and steps must be able to cut a
//! single direction or to lose some of the packets. The usual tools cannot do that without root:
//! there is no netem and often no TUN device, and a veth pair cannot span two user namespaces.
//!
//! So both ends of a veth pair stay inside each node. The node's programs use one end, `eth0`. A
//! thread of this process reads the frames at the other end, `wire`, through a packet socket. It
//! writes the frames that the [`Rules`] permit to the `wire` of their receivers.
//!
//! ```text
//!      node 1              this process              node 2
//! eth0 ══ wire ──────────►    switch    ──────────► wire ══ eth0
//! ```
//!
//! No interface of the host is involved, so no packet can leave the namespaces.

mod local;
mod netlink;
mod own_network;
mod settings;
mod simulated;
mod sockets;
mod switch;
mod timers;

use std::collections::BTreeSet;
use std::io::{self, Read as _, Write as _};
use std::net::IpAddr;
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::thread::JoinHandle;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::{MsgFlags, recv};
use parking_lot::Mutex;
use quorate_scenario::NodeId;

pub use local::{Finding, SharedNetwork};
pub use own_network::{OwnNetworks, join_network};
pub use simulated::{Departure, SimulatedNetwork};
pub use switch::Rules;
pub(crate) use switch::SERVER;
use switch::{HEADERS, HardwareAddress, Port, Switch};

use crate::error::Error;
use crate::executables::find_program;
use crate::namespaces::Namespaces;
use crate::namespaces::nsenter::{Kind, OpenNamespaces};
use crate::namespaces::{mounts, sys};

/// The interface index of `wire`. It leaves 2 to `eth0`, because corosync gives each link-local address
/// that scope.
const WIRE: i32 = 99;

/// The default of `gc_thresh3`, the size of the machine's table of neighbours.
const USUAL_TABLE_SIZE: usize = 1024;

/// The size of the longest frame. The kernel passes on IP packets of up to 64 KiB without
/// segmenting them, and an IPv6 header adds 40 bytes.
const MAX_FRAME: usize = HEADERS + (1 << 16) + 40;

/// The maximum number of frames that are forwarded from one node in a row, so that a busy node
/// cannot hold up the frames of the others.
const BATCH: usize = 64;

/// A private Ethernet between the namespaces of nodes. A thread forwards the frames, until this
/// value is dropped.
#[derive(Debug)]
pub struct Network {
    switch: Arc<Mutex<Switch>>,
    /// The socket that wakes the forwarding thread. A byte makes the thread read the list of ports
    /// again, and a shutdown ends the thread.
    changes: UnixStream,
    thread: Option<JoinHandle<()>>,
}

impl Network {
    /// Starts a network without nodes. The seed selects the packets that a packet loss drops.
    pub fn new(seed: u64) -> io::Result<Self> {
        let switch = Arc::new(Mutex::new(Switch::new(seed)));
        let (changes, changed) = UnixStream::pair()?;
        let shared = Arc::clone(&switch);
        let thread = std::thread::Builder::new().name("network".to_owned());
        let thread = Some(thread.spawn(move || forward(&shared, changed))?);
        Ok(Self {
            switch,
            changes,
            thread,
        })
    }

    /// Connects a node to the network, or gives a connected node further addresses.
    ///
    /// `addresses` are the node's own addresses, each with the number of its link, and `prefix` is
    /// the prefix length of their IPv4 networks. `peers` are the addresses that the node is to reach
    /// without ARP.
    pub fn attach(
        &mut self,
        node: NodeId,
        namespaces: &Namespaces,
        addresses: Vec<(usize, IpAddr)>,
        prefix: u8,
        peers: Vec<IpAddr>,
    ) -> io::Result<()> {
        let known = self.switch.lock().ports.get(&node).cloned();
        let none = Additions::default();
        let port = Port::connect(known, node, namespaces, addresses, prefix, peers, none)?;
        self.switch.lock().ports.insert(node, port);
        self.changes.write_all(&[0])
    }

    /// Removes from a node's interface those of the `addresses` that the node has.
    pub(crate) fn withdraw(
        &mut self,
        node: NodeId,
        namespaces: &Namespaces,
        addresses: &BTreeSet<IpAddr>,
    ) -> io::Result<()> {
        let mut switch = self.switch.lock();
        let port = switch.ports.get_mut(&node);
        let is_withdrawn = |(_, address): &(usize, IpAddr)| addresses.contains(address);
        let Some(port) = port.filter(|port| port.addresses.iter().any(is_withdrawn)) else {
            return Ok(());
        };
        port.addresses.retain(|own| !is_withdrawn(own));
        // Flush all addresses and add the remaining ones again. Deleting a single address would
        // also delete the later addresses of the same network.
        let kept = assignments(&port.addresses, port.prefix) + &neighbours(&port.peers);
        drop(switch);
        ip(
            &namespaces.opened,
            &[],
            &format!("address flush dev eth0\n{kept}route replace default dev eth0\n"),
        )
        .map(drop)
    }

    pub(crate) fn detach(&mut self, node: NodeId) -> io::Result<()> {
        self.switch.lock().ports.remove(&node);
        self.changes.write_all(&[0])
    }

    pub(crate) fn rules(&self) -> Rules {
        self.switch.lock().rules.clone()
    }

    /// Changes the rules, at one instant for all nodes.
    pub fn change<T>(&self, change: impl FnOnce(&mut Rules) -> T) {
        change(&mut self.switch.lock().rules);
    }
}

/// What a simulated node's network has beyond that of a real node.
#[derive(Clone, Copy, Default)]
struct Additions<'a> {
    settings: &'a [(&'a str, &'static str)],
    script: &'a str,
}

impl Port {
    /// Creates a node's interface, unless the node has the port `known`, and adds the addresses.
    fn connect(
        known: Option<Self>,
        node: NodeId,
        namespaces: &Namespaces,
        mut addresses: Vec<(usize, IpAddr)>,
        prefix: u8,
        peers: Vec<IpAddr>,
        additions: Additions<'_>,
    ) -> io::Result<Self> {
        // Keep the old addresses, because a daemon may still use an address that its corosync.conf
        // no longer has.
        for (link, old) in known.iter().flat_map(|port| &port.addresses) {
            if addresses.iter().all(|(_, new)| new != old) {
                addresses.push((*link, *old));
            }
        }
        let known = known.map(|port| port.socket);
        // For a node that is not connected yet, first create the veth pair of `wire` and `eth0`.
        let mut script = match known {
            Some(_) => String::new(),
            None => format!(
                "link add name wire index {WIRE} type veth peer name eth0 address {}\n\
                 link set wire mtu 65535 arp off up\nlink set eth0 up\nroute add default dev eth0\n",
                HardwareAddress::of(node)
            ),
        };
        script += &assignments(&addresses, prefix);
        script += &neighbours(&peers);
        ip(
            &namespaces.opened,
            additions.settings,
            &(script + additions.script),
        )?;
        let socket =
            known.map_or_else(|| namespaces.opened.packet_socket(WIRE).map(Arc::new), Ok)?;
        Ok(Self {
            socket,
            addresses,
            prefix,
            peers,
        })
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        let _ = self.changes.shutdown(std::net::Shutdown::Both);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Returns the commands of ip(8) that give a node's interface `eth0` these addresses. The link
/// number beside each address is not used.
fn assignments(addresses: &[(usize, IpAddr)], ipv4_prefix: u8) -> String {
    let commands = addresses.iter().map(|(_, address)| match address {
        _ if address.is_loopback() => String::new(),
        IpAddr::V4(_) => format!("address replace {address}/{ipv4_prefix} dev eth0\n"),
        IpAddr::V6(_) => {
            format!("address replace {address}/64 dev eth0 nodad\nroute replace ::/0 dev eth0\n")
        }
    });
    commands.collect()
}

/// Returns the commands of ip(8) that add permanent neighbour entries, so that a node reaches these
/// addresses without ARP.
fn neighbours(peers: &[IpAddr]) -> String {
    let peers = peers.iter().filter(|peer| !peer.is_loopback());
    let to = HardwareAddress::PLACEHOLDER;
    peers
        .map(|peer| format!("neighbour replace {peer} lladdr {to} dev eth0 nud permanent\n"))
        .collect()
}

/// Returns whether the machine's table of neighbours has room for a cluster whose nodes all talk to
/// all these addresses. A quarter is left for the machine itself.
pub(crate) fn has_room_for_neighbours(nodes: usize, addresses: &[IpAddr]) -> bool {
    [("ipv4", true), ("ipv6", false)]
        .into_iter()
        .all(|(family, is_ipv4)| {
            // Only the machine's first network namespace shows the setting.
            let text =
                std::fs::read_to_string(format!("/proc/sys/net/{family}/neigh/default/gc_thresh3"));
            let size = text.ok().and_then(|it| it.trim().parse().ok());
            let count = addresses
                .iter()
                .filter(|it| it.is_ipv4() == is_ipv4)
                .count();
            nodes.saturating_sub(1) * count <= size.unwrap_or(USUAL_TABLE_SIZE) / 4 * 3
        })
}

fn bytes_at<const N: usize>(bytes: &[u8], start: usize) -> Option<[u8; N]> {
    bytes.get(start..)?.first_chunk().copied()
}

fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().into(),
        IpAddr::V6(address) => address.octets().into(),
    }
}

/// Runs a script for ip(8), with one command on each line, in a node's network namespace. The
/// `settings` below `/proc/sys/net` are made first. Returns the output, which is in JSON.
fn ip(
    namespaces: &OpenNamespaces,
    settings: &[(&str, &'static str)],
    script: &str,
) -> io::Result<Vec<u8>> {
    let mut command = Command::new(find_program("ip", "iproute2")?);
    namespaces.enter(&mut command, &[Kind::Network]);
    let mut calls = Vec::new();
    for &(name, value) in settings {
        let path = mounts::c_string(format!("/proc/sys/net/{name}").as_ref())?;
        calls.push(sys::Call::Set { path, value });
    }
    sys::make_before_exec(&mut command, calls);
    let command = command.args(["-json", "-batch", "-"]).stdin(Stdio::piped());
    let mut child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|error| Error::of_settings(&error))?;
    let written = child
        .stdin
        .take()
        .map(|mut input| input.write_all(script.as_bytes()));
    let output = child.wait_with_output()?;
    if output.status.success() {
        return written.transpose().map(|_| output.stdout);
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    let cause = errors.lines().next().unwrap_or_default();
    Err(io::Error::other(format!(
        "ip: {cause}; a node's network requires the kernel's module veth"
    )))
}

/// Passes the frames of all nodes to the switch, until the other end of `changed` is shut down.
/// This is the body of the network's thread.
fn forward(switch: &Mutex<Switch>, mut changed: UnixStream) {
    let mut frame = vec![0; MAX_FRAME];
    loop {
        // Copy the sockets, so that the switch is not locked during the wait.
        let socket_of = |(node, port): (&NodeId, &Port)| (*node, Arc::clone(&port.socket));
        let ports = Vec::from_iter(switch.lock().ports.iter().map(socket_of));
        let sockets = ports.iter().map(|(_, socket)| socket.as_fd());
        let watched = sockets.chain([changed.as_fd()]);
        let mut fds = Vec::from_iter(watched.map(|fd| PollFd::new(fd, PollFlags::POLLIN)));
        // After an error no descriptor is marked readable, so the loop simply polls again.
        let _ = poll(&mut fds, PollTimeout::NONE);
        let readable = Vec::from_iter(fds.iter().map(|fd| fd.any() == Some(true)));
        for ((node, socket), _) in ports
            .iter()
            .zip(&readable)
            .filter(|(_, readable)| **readable)
        {
            for _ in 0..BATCH {
                let Ok(length) = recv(socket.as_raw_fd(), &mut frame, MsgFlags::MSG_DONTWAIT)
                else {
                    break;
                };
                let mut switch = switch.lock();
                for to in switch.receivers(*node, &mut frame[..length]) {
                    switch.ports[&to].send(&frame[..length]);
                }
            }
        }
        // The last descriptor is `changed`. Discard its bytes, which only served to end the wait.
        // The end of the stream means that the `Network` was dropped.
        if readable.last() == Some(&true) && matches!(changed.read(&mut [0; 64]), Ok(0) | Err(_)) {
            return;
        }
    }
}
