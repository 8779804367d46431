//! Connects simulated nodes by the switch of real nodes, but in virtual time.
//!
//! The kernel still implements TCP and UDP. In place of a thread, the event loop passes the frames
//! on, each after a short virtual time. The kernel's timers run in real time, so they are set far
//! into the future, and two modules do their work:
//!
//! * `tcp` repeats segments, sends probes, and ends connections that get no answer.
//! * `neighbours` finds the node that has a floating address.
//!
//! `interface` configures the kernel for that, `ring` receives the frames, `frame` parses them,
//! `offload` joins those of a stream, and `tables` reads what they do not show.

mod frame;
mod interface;
mod neighbours;
mod offload;
#[allow(unsafe_code, reason = "memory that is shared with the kernel")]
mod ring;
mod tables;
mod tcp;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::net::IpAddr;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::time::Duration;

use quorate_conf::ClusterConfig;
use quorate_preload_protocol::tcp::Connection;
use quorate_random::Rng;
use quorate_scenario::log::Record;
use quorate_scenario::{NodeId, Operation};

use super::switch::{Endpoints, HardwareAddress, Switch};
use crate::namespaces::Namespaces;
use crate::namespaces::nsenter::OpenNamespaces;
use frame::Content;
use neighbours::Neighbours;
use ring::Ring;
use tables::Tables;
use tcp::{Action, Tcp};

/// The least time that a frame takes with a seeded schedule, and the most that the seed adds.
const LATENCY: Duration = Duration::from_micros(50);
const JITTER: Duration = Duration::from_micros(200);

/// Something that has happened on a node, and would have gone otherwise on a real one.
#[derive(Clone, Copy, Debug)]
pub enum Departure {
    /// The node has sent more frames than could be received.
    LostFrames,
    /// A `close` still waits, although its time of `SO_LINGER` is over.
    LongLinger,
    /// A socket that the preload library does not know has got a reset in place of a timeout.
    UntoldTimeout,
}

/// The network stack of a node that has power.
#[derive(Debug)]
struct Kernel {
    ring: Ring,
    tables: Tables,
    namespaces: OpenNamespaces,
}

#[derive(Debug)]
pub struct SimulatedNetwork {
    switch: Switch,
    kernels: BTreeMap<NodeId, Kernel>,
    neighbours: Neighbours,
    tcp: Tcp,
    seed: u64,
    /// The frames that are under way, by their time of arrival and their sender.
    in_flight: BTreeMap<(Duration, NodeId), Vec<Vec<u8>>>,
    /// When each node's last frame arrives. No later frame overtakes that one.
    last_arrivals: BTreeMap<NodeId, Duration>,
    /// The file that tells the preload library why a connection has ended.
    timeouts: File,
    /// Whether the frames that are sent now take no time.
    pub is_instant: bool,
    pub departures: Vec<(Duration, NodeId, Departure)>,
}

impl SimulatedNetwork {
    #[must_use]
    pub fn new(seed: u64, timeouts: File) -> Self {
        Self {
            switch: Switch::new(seed),
            kernels: BTreeMap::new(),
            neighbours: Neighbours::default(),
            tcp: Tcp::new(seed),
            seed,
            in_flight: BTreeMap::new(),
            last_arrivals: BTreeMap::new(),
            timeouts,
            is_instant: false,
            departures: Vec::new(),
        }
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
        let port = interface::configure(known, node, namespaces, config)?;
        if is_new {
            let kernel = Kernel {
                ring: Ring::new(&port.socket, config.nodes().len())?,
                tables: Tables(namespaces.id()),
                namespaces: namespaces.opened.clone(),
            };
            self.kernels.insert(node, kernel);
        }
        self.switch.ports.insert(node, port);
        Ok(is_new.then(|| self.switch.ports[&node].socket.as_fd()))
    }

    #[must_use]
    pub fn has(&self, node: NodeId) -> bool {
        self.kernels.contains_key(&node)
    }

    /// Disconnects a node that has lost power. It sends nothing more, not even what is under way.
    pub fn detach(&mut self, node: NodeId) {
        self.switch.ports.remove(&node);
        self.kernels.remove(&node);
        self.in_flight.retain(|(_, sender), _| *sender != node);
        self.neighbours.remove(node);
        self.tcp.remove(node);
    }

    /// Follows an operation of the cluster, such as a partition or a power cut.
    pub fn apply(&mut self, operation: &Operation) {
        self.switch.rules.apply(operation);
        if let Operation::PowerOff(nodes) = operation {
            nodes.iter().for_each(|node| self.detach(*node));
        }
    }

    /// Takes note of the options of a program's socket.
    pub fn describe(&mut self, node: NodeId, connection: Connection, now: Duration) {
        self.tcp.describe(node, connection, now);
    }

    #[must_use]
    pub fn has_traffic(&self) -> bool {
        !self.in_flight.is_empty()
    }

    /// Returns when the next frame arrives or the next timer expires.
    #[must_use]
    pub fn next(&self) -> Option<Duration> {
        let arrival = self.in_flight.keys().next().map(|(at, _)| *at);
        arrival.into_iter().chain(self.tcp.next()).min()
    }

    /// Takes the events for the log.
    pub fn take_log(&mut self) -> Vec<Record> {
        std::mem::take(&mut self.tcp.log)
    }

    /// Puts the frames that the nodes have sent on their way. That wakes no program.
    pub fn collect(&mut self, now: Duration) {
        let mut frames = Vec::new();
        for (&node, kernel) in &mut self.kernels {
            let is_complete = kernel
                .ring
                .read(|frame| frames.push((node, frame.to_vec())));
            if !is_complete {
                self.departures.push((now, node, Departure::LostFrames));
            }
        }
        for (node, frame) in frames {
            let passes = match Content::of(&frame) {
                Content::Segment(segment) => self.tcp.sent(node, &segment, &frame, now),
                Content::Chatter => false,
                Content::Claim(_) | Content::Question(_) | Content::Other => true,
            };
            if !passes {
                continue;
            }
            // Repetitions stay apart, because a firewall may have dropped the joined frame.
            let batch = self.batch(node, now);
            if !(batch.last_mut()).is_some_and(|last| offload::join(last, &frame)) {
                batch.push(frame);
            }
        }
    }

    /// Delivers the frames and runs the timers that are due. Returns whether there were any.
    pub fn advance(&mut self, now: Duration) -> io::Result<bool> {
        self.collect(now);
        if self.next().is_none_or(|at| at > now) {
            return Ok(false);
        }
        let mut due = Vec::new();
        while let Some(first) = self.in_flight.first_entry().filter(|it| it.key().0 <= now) {
            due.push(first.remove_entry());
        }
        for ((_, from), frames) in due {
            for mut frame in frames {
                self.deliver(from, &mut frame, now);
                // The receiver's kernel answers at once, and an acknowledgement releases more data.
                self.collect(now);
            }
        }
        self.tcp.expire(now, |node| self.kernels[&node].tables);
        for action in std::mem::take(&mut self.tcp.actions) {
            match action {
                Action::Send(node, frame) => self.batch(node, now).push(frame),
                Action::Explain(inode) => {
                    self.timeouts.write_all(format!("{inode}\n").as_bytes())?
                }
                Action::Depart(node, how) => self.departures.push((now, node, how)),
                Action::Inject(node, frame) => self.switch.ports[&node].send(&frame),
            }
        }
        Ok(true)
    }

    /// Returns the frames with which those that a node sends now will arrive.
    fn batch(&mut self, from: NodeId, now: Duration) -> &mut Vec<Vec<u8>> {
        // The frames of one moment arrive together, however many calls have collected them.
        let mut rng = Rng::new(self.seed ^ now.as_nanos() as u64 ^ u64::from(from.0) << 48);
        let latency = (LATENCY + rng.below(JITTER)) * u32::from(!self.is_instant);
        let arrival = self.last_arrivals.entry(from).or_default();
        *arrival = (now + latency).max(*arrival);
        self.in_flight.entry((*arrival, from)).or_default()
    }

    fn deliver(&mut self, from: NodeId, frame: &mut [u8], now: Duration) {
        let content = Content::of(frame);
        if let Content::Segment(segment) = &content
            && self
                .kernels
                .keys()
                .any(|to| self.tcp.is_early(*to, segment))
        {
            return;
        }
        let is_floating = |ends: &Endpoints| {
            HardwareAddress::target(frame) == Some(HardwareAddress::CONFIGURED)
                && !self.switch.ports[&from].peers.contains(&ends.destination)
        };
        if let Some(ends) = Endpoints::of(frame).filter(is_floating) {
            match (
                self.neighbours
                    .find(&self.switch, &self.kernels, from, ends, now),
                content,
            ) {
                (Some(holder), _) => HardwareAddress::of(holder).make_target(frame),
                (None, Content::Segment(segment)) => {
                    return self.tcp.unrouted(from, &segment, frame, now);
                }
                (None, _) => return,
            }
        }
        if let Content::Question(ends) = content {
            self.reroute(from, ends.source, ends.destination);
        }
        for to in self.switch.deliver(from, frame) {
            match content {
                Content::Segment(segment) => self.tcp.arrived(to, &segment, now),
                Content::Claim(address) => self.neighbours.learn(to, address, from, now),
                Content::Question(ends) => self.reroute(to, ends.destination, ends.source),
                Content::Chatter | Content::Other => {}
            }
        }
    }

    fn reroute(&self, node: NodeId, own: IpAddr, peer: IpAddr) {
        let kernel = &self.kernels[&node];
        if !peer.is_unspecified() && kernel.tables.has_address(own) {
            // This fails only if the program has just removed the address.
            let _ = interface::reroute(&kernel.namespaces, own, peer);
        }
    }
}
