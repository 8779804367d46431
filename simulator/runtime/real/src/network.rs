//! The network between real nodes.
//!
//! **Context.** A cluster's own addresses have to work, and steps cut single directions and lose packets. Without root
//! there is no netem and often no TUN device, and a veth pair cannot span two user namespaces.
//!
//! **Decision.** Both ends of a veth pair stay in the node. Its programs use `eth0`. A thread of this process reads the
//! frames at the other end, `wire`, and writes those that the [`Rules`] permit to the `wire` of their receivers. Every
//! `eth0` has the same hardware address and no ARP, so the IP address alone decides where a frame goes.
//!
//! **Consequence.** No interface of the machine is involved, so nothing can leave the namespaces. A lost peer is silent, as
//! in a real partition.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read as _, Write as _};
use std::net::IpAddr;
use std::os::fd::{AsFd as _, AsRawFd as _, OwnedFd};
use std::os::unix::net::UnixStream;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::thread::JoinHandle;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::{MsgFlags, recv, send};
use parking_lot::Mutex;
use quorate_random::Rng;
use quorate_scenario::NodeId;

use crate::entrance::Kind;
use crate::namespaces::Namespaces;
use crate::programs::find_program;

/// The interface number of `wire`.
const WIRE: i32 = 99;

/// The bytes before a frame's IP header: `struct virtio_net_hdr`, which carries the state of checksums and segmentation,
/// and the Ethernet header.
const HEADERS: usize = 10 + 14;

/// The longest frame, before segmentation.
const MAX_FRAME: usize = HEADERS + (1 << 16) + 40;

/// The frames of one node that are forwarded before the others have their turn.
const BATCH: usize = 64;

/// The quorum device's server, where a node is expected.
pub(crate) const SERVER: NodeId = NodeId::QDEVICE;

/// Which packets arrive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules {
    /// The groups of a partition. The nodes that are in none form another one; the server then reaches all.
    pub groups: Vec<Vec<NodeId>>,
    /// Senders and the receivers that they do not reach.
    pub(crate) cuts: BTreeSet<(NodeId, NodeId)>,
    /// Nodes, and the numbers of their links that pass nothing.
    pub links_down: BTreeSet<(NodeId, usize)>,
    /// The percentage of the packets from and to a node that is lost.
    pub(crate) loss: BTreeMap<NodeId, u8>,
}

impl Rules {
    /// Whether packets can arrive on a link. The server has no links.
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

/// A node's end of the network.
#[derive(Clone, Debug)]
struct Port {
    socket: Arc<OwnedFd>,
    /// Each with the number of its link.
    addresses: Vec<(usize, IpAddr)>,
    /// The length of the IPv4 networks' prefix.
    prefix: u8,
}

#[derive(Debug)]
struct Switch {
    ports: BTreeMap<NodeId, Port>,
    rules: Rules,
    rng: Rng,
}

/// The network. Its thread ends when it is dropped.
#[derive(Debug)]
pub struct Network {
    switch: Arc<Mutex<Switch>>,
    /// A byte makes the thread take note of new ports.
    changes: UnixStream,
    thread: Option<JoinHandle<()>>,
}

impl Network {
    /// A network without nodes. The seed selects the packets that are lost.
    pub fn new(seed: u64) -> io::Result<Self> {
        let (ports, rules, rng) = (BTreeMap::new(), Rules::default(), Rng::new(seed));
        let switch = Arc::new(Mutex::new(Switch { ports, rules, rng }));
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

    /// Connects a node, or gives one that is connected further addresses.
    pub fn attach(
        &mut self,
        node: NodeId,
        namespaces: &Namespaces,
        mut addresses: Vec<(usize, IpAddr)>,
        prefix: u8,
    ) -> io::Result<()> {
        let known = self.switch.lock().ports.get(&node).cloned();
        // A daemon may still use an address that its file no longer has.
        for (link, old) in known.iter().flat_map(|port| &port.addresses) {
            if addresses.iter().all(|(_, new)| new != old) {
                addresses.push((*link, *old));
            }
        }
        let known = known.map(|port| port.socket);
        let mut script = match known {
            Some(_) => String::new(),
            None => format!(
                "link add name wire index {WIRE} type veth peer name eth0 address 02:00:00:00:00:01\n\
                 link set wire arp off up\nlink set eth0 arp off up\nroute add default dev eth0\n"
            ),
        };
        script += &assignments(&addresses, prefix);
        ip(namespaces, &script)?;
        let socket =
            known.map_or_else(|| namespaces.entrance.packet_socket(WIRE).map(Arc::new), Ok)?;
        self.switch.lock().ports.insert(
            node,
            Port {
                socket,
                addresses,
                prefix,
            },
        );
        self.changes.write_all(&[0])
    }

    /// Takes these addresses away from a node, as far as it has them.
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
        // Deleting one address would also delete the later ones of its network.
        let kept = assignments(&port.addresses, port.prefix);
        drop(switch);
        ip(
            namespaces,
            &format!("address flush dev eth0\n{kept}route replace default dev eth0\n"),
        )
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

impl Drop for Network {
    fn drop(&mut self) {
        let _ = self.changes.shutdown(std::net::Shutdown::Both);
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// The commands that give `eth0` these addresses.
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

/// Runs commands of ip(8), one on each line.
fn ip(namespaces: &Namespaces, script: &str) -> io::Result<()> {
    let mut command = Command::new(find_program("ip", "iproute2")?);
    namespaces.enter(&mut command, &[Kind::Network]);
    let command = command.args(["-batch", "-"]).stdin(Stdio::piped());
    let mut child = command
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()?;
    let written = child
        .stdin
        .take()
        .map(|mut input| input.write_all(script.as_bytes()));
    let output = child.wait_with_output()?;
    if output.status.success() {
        return written.unwrap_or(Ok(()));
    }
    let errors = String::from_utf8_lossy(&output.stderr);
    let cause = errors.lines().next().unwrap_or_default();
    Err(io::Error::other(format!(
        "ip: {cause}; real nodes require the kernel's module veth"
    )))
}

/// The thread of the network.
fn forward(switch: &Mutex<Switch>, mut changed: UnixStream) {
    let mut frame = vec![0; MAX_FRAME];
    loop {
        let ports = Vec::from_iter(
            switch
                .lock()
                .ports
                .iter()
                .map(|(node, port)| (*node, Arc::clone(&port.socket))),
        );
        let sockets = ports.iter().map(|(_, socket)| socket.as_fd());
        let mut fds = Vec::from_iter(
            sockets
                .chain([changed.as_fd()])
                .map(|fd| PollFd::new(fd, PollFlags::POLLIN)),
        );
        // After an error nothing is readable.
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
                switch.lock().deliver(*node, &frame[..length]);
            }
        }
        if readable.last() == Some(&true) && matches!(changed.read(&mut [0; 64]), Ok(0) | Err(_)) {
            return;
        }
    }
}

impl Switch {
    fn deliver(&mut self, from: NodeId, frame: &[u8]) {
        let (Some((source, destination)), Some(sender)) = (addresses(frame), self.ports.get(&from))
        else {
            return;
        };
        let link_of = |port: &Port, wanted| {
            let found = port
                .addresses
                .iter()
                .find(|(_, address)| *address == wanted);
            found.map(|(link, _)| *link)
        };
        // The hardware address of a multicast or broadcast is odd.
        let is_for_all = frame[HEADERS - 14] & 1 == 1 || is_broadcast(destination);
        for (&to, port) in self.ports.iter().filter(|(to, _)| **to != from) {
            let link = link_of(port, destination)
                .or_else(|| link_of(sender, source).filter(|_| is_for_all));
            let is_permitted = link.is_some()
                && self
                    .rules
                    .permits(from, to, link.filter(|_| from != SERVER && to != SERVER));
            let mut losses = [from, to]
                .into_iter()
                .filter_map(|node| self.rules.loss.get(&node));
            if is_permitted && !losses.any(|percent| self.rng.chance((*percent).into())) {
                // A full queue loses the packet.
                let _ = send(port.socket.as_raw_fd(), frame, MsgFlags::MSG_DONTWAIT);
            }
        }
    }
}

fn is_broadcast(address: IpAddr) -> bool {
    address.is_multicast() || matches!(address, IpAddr::V4(address) if address.is_broadcast())
}

/// The source and the destination of an IP packet.
fn addresses(frame: &[u8]) -> Option<(IpAddr, IpAddr)> {
    fn at<const N: usize>(packet: &[u8], start: usize) -> Option<[u8; N]> {
        packet.get(start..)?.first_chunk().copied()
    }
    let packet = frame.get(HEADERS..)?;
    match frame[HEADERS - 2..HEADERS] {
        [0x08, 0x00] => Some((at::<4>(packet, 12)?.into(), at::<4>(packet, 16)?.into())),
        [0x86, 0xdd] => Some((at::<16>(packet, 8)?.into(), at::<16>(packet, 24)?.into())),
        _ => None,
    }
}
