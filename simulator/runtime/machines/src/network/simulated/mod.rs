//! Connects simulated nodes by the switch of real nodes, but in virtual time.
//!
//! The kernel still implements TCP and UDP. In place of a thread, the event loop passes the frames
//! on, each after a short virtual time. The kernel's timers run in real time, so they are set far
//! into the future, and three modules do their work:
//!
//! * `tcp` repeats segments, sends probes, and ends connections that get no answer.
//! * `neighbours` finds the node that has an address.
//! * `icmp_limit` drops the errors that a node reports too often.
//!
//! `interface` configures each `kernel` for that, and `monitor` and `firewall` notice what programs
//! change of it.
//! `heartbeats` and `corosync_links` stand in for corosync's own packets. `ring` receives the frames,
//! `frame` parses them, `offload` joins those of a stream, and `delivery` passes them on.

mod corosync_links;
mod delivery;
mod firewall;
mod frame;
mod heartbeats;
mod icmp_limit;
mod interface;
mod kernel;
mod monitor;
mod neighbours;
mod offload;
#[allow(unsafe_code, reason = "memory that is shared with the kernel")]
mod ring;
mod tcp;

use std::collections::BTreeMap;
use std::fmt;
use std::fs::File;
use std::io::{self, Write as _};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::{AsFd as _, BorrowedFd};
use std::time::Duration;

use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollTimeout};
use quorate_conf::ClusterConfig;
use quorate_preload_protocol::tcp::{Connection, Occasion, Timeout};
use quorate_scenario::log::Record;
use quorate_scenario::{NodeId, Operation};

use super::Finding;
use super::settings::TRACKING_TIME;
use super::switch::{HardwareAddress, Switch};
use crate::namespaces::Namespaces;
use corosync_links::CorosyncLinks;
use frame::Segment;
use heartbeats::Heartbeats;
use interface::Sizes;
use kernel::Kernel;
use monitor::Changes;
use ring::Ring;
use tcp::{Action, Kernels, Tcp};

/// The most virtual time that passes before data is found that a kernel holds back.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// Something that has happened on a node, and would have gone otherwise on a real one.
#[derive(Clone, Copy, Debug)]
pub enum Departure {
    /// The node has sent more frames than could be received.
    LostFrames,
    /// A `close` still waits, although its time of `SO_LINGER` is over.
    LongLinger,
    /// A socket has given up, and its program cannot be told why.
    UntoldTimeout,
    /// A `connect` on the machine's network still waits, although its time is over.
    LongConnect,
    QueueDiscipline,
    /// This setting matters, and would have another effect on Linux.
    Setting(&'static str),
    LocalFirewall,
    /// A connection within the node has lost an address, and only its kernel could send the probe or
    /// the data that is due.
    LocalLoss,
    /// The node stops corosync's packets to or from this peer, for longer than the token timeout.
    CutsCorosync(NodeId),
}

/// Says what the node has done.
impl fmt::Display for Departure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LostFrames => write!(f, "sent a burst"),
            Self::LongLinger => write!(f, "waited in close beyond SO_LINGER"),
            Self::UntoldTimeout => write!(f, "got a reset in place of ETIMEDOUT"),
            Self::LongConnect => write!(f, "waited in connect beyond its timeout"),
            Self::QueueDiscipline => write!(f, "added a queue discipline"),
            Self::Setting(name) => write!(f, "set {name}"),
            Self::LocalFirewall => write!(f, "blocked a connection between two of its own sockets"),
            Self::LocalLoss => write!(
                f,
                "lost the address of a connection between its own sockets"
            ),
            Self::CutsCorosync(peer) => {
                write!(
                    f,
                    "cut its corosync off from node {peer} for the token timeout"
                )
            }
        }
    }
}

#[derive(Debug)]
pub struct SimulatedNetwork {
    switch: Switch,
    kernels: Kernels,
    /// Reports the nodes whose monitors have news.
    changes: Epoll,
    tcp: Tcp,
    corosync: CorosyncLinks,
    heartbeats: Heartbeats,
    seed: u64,
    /// The frames that are under way, by their time of arrival and their sender.
    in_flight: BTreeMap<(Duration, NodeId), Vec<Vec<u8>>>,
    /// When each node's last frame arrives. No later frame overtakes that one.
    last_arrivals: BTreeMap<NodeId, Duration>,
    /// The addresses of a socket that is being aborted, whose reset must not travel.
    muted: Option<(SocketAddr, SocketAddr)>,
    /// The reports of the preload library that have yet to be followed.
    reports: Vec<(NodeId, Connection)>,
    looked_at: Duration,
    /// The file that tells the preload library why a connection has ended.
    timeouts: File,
    /// Whether the frames that are sent now take no time.
    pub is_instant: bool,
    pub departures: Vec<(Duration, NodeId, Departure)>,
}

impl SimulatedNetwork {
    pub fn new(seed: u64, timeouts: File) -> io::Result<Self> {
        Ok(Self {
            switch: Switch::new(seed),
            kernels: BTreeMap::new(),
            changes: Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?,
            tcp: Tcp::new(Sizes::of(seed).buffers),
            corosync: CorosyncLinks::default(),
            heartbeats: Heartbeats::default(),
            seed,
            in_flight: BTreeMap::new(),
            last_arrivals: BTreeMap::new(),
            muted: None,
            reports: Vec::new(),
            looked_at: Duration::ZERO,
            timeouts,
            is_instant: false,
            departures: Vec::new(),
        })
    }

    /// Connects a node with the addresses that its corosync.conf gives it, or adds those to a
    /// connected node. For a new node, returns a descriptor that is readable when it has sent frames.
    pub fn attach(
        &mut self,
        node: NodeId,
        namespaces: &Namespaces,
        config: &ClusterConfig,
    ) -> io::Result<Option<BorrowedFd<'_>>> {
        let known = self.switch.ports.get(&node).cloned();
        let is_new = known.is_none();
        let port = interface::configure(known, node, namespaces, config, Sizes::of(self.seed))?;
        if let Some(kernel) = self.kernels.get_mut(&node) {
            kernel.sizes = Sizes::of(self.seed);
        } else {
            let ring = Ring::new(&port.socket, config.nodes().len())?;
            let mut kernel = Kernel::new(node, namespaces, ring, &self.changes, self.seed)?;
            kernel
                .addresses
                .extend(port.addresses.iter().map(|(_, it)| it));
            kernel
                .addresses
                .insert(HardwareAddress::of(node).link_local().into());
            self.kernels.insert(node, kernel);
        }
        self.switch.ports.insert(node, port);
        self.corosync.configure(node, config);
        self.heartbeats.is_outdated = true;
        Ok(is_new.then(|| self.switch.ports[&node].socket.as_fd()))
    }

    #[must_use]
    pub fn has(&self, node: NodeId) -> bool {
        self.kernels.contains_key(&node)
    }

    /// Disconnects a node that has lost power. It sends nothing more, not even what is under way.
    pub fn detach(&mut self, node: NodeId) {
        self.switch.ports.remove(&node);
        if let Some(kernel) = self.kernels.remove(&node) {
            kernel.monitor.unsubscribe(&self.changes);
        }
        self.in_flight.retain(|(_, sender), _| *sender != node);
        self.tcp.remove(node);
        self.corosync.remove(node);
        self.heartbeats.is_outdated = true;
    }

    /// Follows an operation of the cluster, such as a partition or a power cut.
    pub fn apply(&mut self, operation: &Operation) {
        self.switch.rules.apply(operation);
        self.heartbeats.is_outdated = true;
        if let Operation::PowerOff(nodes) = operation {
            nodes.iter().for_each(|node| self.detach(*node));
        }
    }

    /// Takes note of the options of a program's socket.
    pub fn describe(&mut self, node: NodeId, connection: Connection) {
        self.reports.push((node, connection));
    }

    /// Takes note that a program has changed the firewall in a way that the kernel does not announce.
    pub fn note_firewall(&mut self, node: NodeId, now: Duration) -> io::Result<()> {
        let changes = Changes {
            firewall: true,
            ..Changes::default()
        };
        self.follow(node, changes, now)
    }

    #[must_use]
    pub fn has_traffic(&self) -> bool {
        !self.in_flight.is_empty()
    }

    /// Returns when the next frame arrives or the next timer expires.
    #[must_use]
    pub fn next(&self) -> Option<Duration> {
        let arrival = self.in_flight.keys().next().map(|(at, _)| *at);
        let timers = self.kernels.values().filter_map(Kernel::next);
        timers.chain(arrival).chain(self.tcp.next()).min()
    }

    /// Takes the events for the log.
    pub fn take_log(&mut self) -> Vec<Record> {
        std::mem::take(&mut self.tcp.log)
    }

    /// Delivers the frames and runs the timers that are due. Returns whether there were any.
    pub fn advance(&mut self, now: Duration) -> io::Result<bool> {
        if let Some((node, peer, at)) = self.corosync.overdue(now) {
            self.departures
                .push((at, node, Departure::CutsCorosync(peer)));
        }
        for (&node, kernel) in &mut self.kernels {
            let expiry = kernel.address_expiry.take_if(|at| *at < now);
            let departure = Departure::Setting("the lifetime of an address");
            self.departures
                .extend(expiry.map(|at| (at, node, departure)));
        }
        self.collect(now);
        self.follow_changes(now)?;
        self.follow_reports(now);
        self.tcp.widen_windows(&self.kernels, now);
        self.collect(now);
        if self.next().is_none_or(|at| at > now) {
            return Ok(false);
        }
        self.deliver_due(now);
        // If a SYN's limit and ARP's end at one tick, Linux reports the timeout.
        self.tcp.expire(&self.kernels, now);
        self.perform_actions(now)?;
        for node in Vec::from_iter(self.kernels.keys().copied()) {
            self.expire_on(node, now)?;
        }
        self.collect(now);
        Ok(true)
    }

    /// Looks for what the kernels have not sent. Call this before virtual time advances to `until`.
    /// `runs_corosync` says on which nodes that daemon runs.
    pub fn inspect(
        &mut self,
        now: Duration,
        until: Duration,
        runs_corosync: &dyn Fn(NodeId) -> bool,
    ) -> Finding {
        self.corosync.update(&self.switch, runs_corosync, now);
        (self.heartbeats).update(&self.switch, &self.kernels, runs_corosync, now);
        let mut finding = self.tcp.find_dropped_syns(&self.kernels, now);
        if self.tcp.awaits_kernel() {
            let repeated = self.tcp.repeated_syns(&self.kernels);
            let had_traffic = self.in_flight.len();
            self.collect(now);
            self.tcp.stop_awaiting(&repeated);
            finding = finding.max(
                if repeated.is_empty() && had_traffic == self.in_flight.len() {
                    Finding::AwaitsKernel
                } else {
                    Finding::Change
                },
            );
        }
        let is_look_due = until >= self.looked_at + LOOK_INTERVAL;
        if is_look_due {
            self.looked_at = now;
            finding = finding.max(self.tcp.find_unsent(&self.kernels, now));
        }
        for (&node, kernel) in &mut self.kernels {
            for connection in kernel.local.release(|it| self.tcp.follows(node, it)) {
                self.tcp.adopt(node, connection, now);
                finding = Finding::Change;
            }
            finding = finding.max(kernel.local.await_kernel(&kernel.sockets, now));
            if is_look_due {
                let (within, departure) = kernel.look_within(now, until);
                finding = finding.max(within);
                self.departures.extend(departure.map(|it| (now, node, it)));
                if kernel.may_forget_connections(until) {
                    self.departures
                        .push((now, node, Departure::Setting(TRACKING_TIME)));
                }
            }
        }
        finding
    }

    fn follow_changes(&mut self, now: Duration) -> io::Result<()> {
        let mut events = [EpollEvent::empty(); 16];
        while let Ok(count @ 1..) = self.changes.wait(&mut events, EpollTimeout::ZERO) {
            for node in events[..count].iter().map(|it| NodeId(it.data() as u32)) {
                self.follow(node, self.kernels[&node].monitor.changes(), now)?;
            }
        }
        Ok(())
    }

    fn follow(&mut self, node: NodeId, changes: Changes, now: Duration) -> io::Result<()> {
        let Some(kernel) = self.kernels.get_mut(&node) else {
            return Ok(());
        };
        let departure = kernel.follow(changes, now)?;
        self.tcp.follow_addresses(node, kernel);
        self.departures.extend(departure.map(|it| (now, node, it)));
        self.serve_neighbours(node, now);
        self.heartbeats.is_outdated |= changes.interfaces;
        if changes.firewall || changes.interfaces {
            let paths = (self.corosync).try_outwards(node, &self.kernels[&node], &self.switch);
            self.collect(now);
            let (kernel, port) = (&self.kernels[&node], &self.switch.ports[&node]);
            let stopped = self.corosync.try_inwards(node, kernel, port, &paths)?;
            self.collect(now);
            let kernel = self.kernels.get_mut(&node).expect("the node has power");
            let rejected = &stopped & &self.corosync.refused;
            kernel.icmp_limit.follow(rejected, &kernel.settings, now);
        }
        Ok(())
    }

    fn follow_reports(&mut self, now: Duration) {
        for (node, connection) in std::mem::take(&mut self.reports) {
            let Some(kernel) = self.kernels.get_mut(&node) else {
                continue;
            };
            if connection.occasion == Occasion::PortTaken {
                self.free_port(node, connection, now);
            } else if kernel.has(connection.peer.ip()) {
                kernel.local.note(&kernel.sockets, node, connection, now);
            } else {
                self.tcp.describe(node, connection, now);
            }
        }
    }

    /// Ends the `TIME_WAIT` that keeps a socket from connecting. Linux would reuse the port at once,
    /// but only with timestamps, which are off because they come from the wall clock.
    fn free_port(&mut self, node: NodeId, connection: Connection, now: Duration) {
        let (port, peer) = (connection.own.port(), connection.peer);
        let closed = self.tcp.closed(node, &connection);
        let kernel = &self.kernels[&node];
        // The kernel has not chosen the socket's address yet.
        let mut sources = kernel.addresses.clone();
        sources.extend([connection.own.ip(), peer.ip(), Ipv4Addr::LOCALHOST.into()]);
        sources.extend(closed.map(|it| it.destination.ip()));
        sources.retain(|&source| {
            let socket = || kernel.sockets.find((source, port).into(), peer);
            source.is_ipv4() == peer.is_ipv4() && socket().is_some_and(|it| it.is_remnant())
        });
        if let Some(reset) = closed
            && !sources.is_empty()
        {
            self.inject(node, reset);
        }
        for source in sources {
            self.abort(node, (source, port).into(), peer, now);
        }
    }

    fn expire_on(&mut self, node: NodeId, now: Duration) -> io::Result<()> {
        let kernel = self.kernels.get_mut(&node).expect("the node has power");
        kernel.neighbours.expire(&kernel.settings, now);
        for (_, socket) in kernel.local.expire(&kernel.sockets, &kernel.settings, now) {
            self.explain(Timeout {
                inode: socket.inode,
                is_unroutable: false,
            })?;
            self.abort(node, socket.own, socket.peer, now);
        }
        self.serve_neighbours(node, now);
        Ok(())
    }

    fn perform_actions(&mut self, now: Duration) -> io::Result<()> {
        for (node, action) in std::mem::take(&mut self.tcp.actions) {
            match action {
                Action::Send(frame) => self.batch(node, now).push(frame),
                Action::Loop(frame) => _ = self.kernels[&node].emit(&frame),
                Action::Inject(segment) => self.inject(node, segment),
                Action::Abort(own, peer) => self.abort(node, own, peer, now),
                Action::Explain(timeout) => self.explain(timeout)?,
                Action::Depart(how) => self.departures.push((now, node, how)),
            }
        }
        Ok(())
    }

    fn explain(&mut self, timeout: Timeout) -> io::Result<()> {
        self.timeouts.write_all(format!("{timeout}\n").as_bytes())
    }

    fn inject(&self, node: NodeId, segment: Segment) {
        let (kernel, mut frame) = (&self.kernels[&node], segment.frame());
        kernel.hardware.make_target(&mut frame);
        let (own, send) = (segment.destination.ip(), || {
            self.switch.ports[&node].send(&frame)
        });
        // A socket of IPv6 sends what it has held back even if its address is gone.
        if own.is_ipv6() && !kernel.has(own) && !segment.is_reset {
            interface::with_address(&kernel.namespaces, own, send);
        } else {
            send();
        }
    }

    fn abort(&mut self, node: NodeId, own: SocketAddr, peer: SocketAddr, now: Duration) {
        let kernel = &self.kernels[&node];
        let Some(socket) = kernel.sockets.find(own, peer) else {
            return;
        };
        if !kernel.sockets.destroy(&socket) {
            self.departures.push((now, node, Departure::UntoldTimeout));
        }
        self.muted = Some((own, peer));
        self.collect(now);
        self.muted = None;
    }
}
