//! Notices when a node's own interface or firewall would cut corosync off.
//!
//! The simulated corosync sends no packets, so nothing on a node can stop them. After each change,
//! datagrams with its addresses and ports show what a real one would meet.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::AsRawFd as _;
use std::time::Duration;

use nix::sys::socket::{MsgFlags, recv};
use quorate_conf::ClusterConfig;
use quorate_scenario::NodeId;

use super::frame::{self, TRIAL};
use super::kernel::Kernel;
use crate::namespaces::sys::Opening;
use crate::network::switch::{Port, Switch};

/// One link between a node and a peer.
#[derive(Clone, Copy, Debug)]
pub(super) struct Path {
    peer: NodeId,
    link: usize,
    own: SocketAddr,
    other: SocketAddr,
}

#[derive(Debug, Default)]
pub(super) struct CorosyncLinks {
    /// For each node, its token timeout and the port of each link.
    settings: BTreeMap<NodeId, (Duration, BTreeMap<usize, u16>)>,
    /// Each node, peer and link whose packets the node stops in at least one direction.
    blocked: BTreeSet<(NodeId, NodeId, usize)>,
    /// The addresses of the trials that have left a node since its paths were last tried.
    pub(super) passed: BTreeSet<(IpAddr, IpAddr)>,
    /// The peers' addresses whose trial the node has answered with an error since then. It does so
    /// also if the trial passes, because no socket has the port.
    pub(super) refused: BTreeSet<IpAddr>,
    /// The nodes and peers that have no link left, and when the token timeout ends for them.
    cuts: BTreeMap<(NodeId, NodeId), Duration>,
}

impl CorosyncLinks {
    pub(super) fn configure(&mut self, node: NodeId, config: &ClusterConfig) {
        let ports = (config.links().into_iter()).filter_map(|it| Some((it, config.socket(it)?.0)));
        self.settings
            .insert(node, (config.timing().token, ports.collect()));
    }

    pub(super) fn remove(&mut self, node: NodeId) {
        self.blocked.retain(|(own, ..)| *own != node);
        self.cuts
            .retain(|&(own, peer), _| own != node && peer != node);
    }

    fn paths(&self, node: NodeId, peer: NodeId, switch: &Switch) -> Vec<Path> {
        let address = |node, link| {
            let mut all = switch.ports.get(&node)?.addresses.iter();
            all.find(|(its, address)| *its == link && !address.is_loopback())
                .map(|it| it.1)
        };
        let paths = self.settings[&node].1.iter().filter_map(|(&link, &port)| {
            let (own, other) = (address(node, link)?, address(peer, link)?);
            (own.is_ipv4() == other.is_ipv4()).then_some(Path {
                peer,
                link,
                own: (own, port).into(),
                other: (other, port).into(),
            })
        });
        paths.collect()
    }

    /// Sends a trial out of the node on each of its paths. Once the ring has been read, pass the
    /// result to [`Self::try_inwards`]. A firewall then takes the incoming trials for answers.
    pub(super) fn try_outwards(
        &mut self,
        node: NodeId,
        kernel: &Kernel,
        switch: &Switch,
    ) -> Vec<Path> {
        self.passed.clear();
        self.refused.clear();
        let peers = switch.ports.keys().filter(|peer| **peer != node);
        let paths = Vec::from_iter(peers.flat_map(|peer| self.paths(node, *peer, switch)));
        for path in paths.iter().filter(|it| kernel.has(it.own.ip())) {
            let _ = kernel.emit(&frame::trial(path.own, path.other));
        }
        paths
    }

    /// Returns the peers' addresses whose trial has not passed the firewall.
    pub(super) fn try_inwards(
        &mut self,
        node: NodeId,
        kernel: &Kernel,
        port: &Port,
        paths: &[Path],
    ) -> io::Result<BTreeSet<IpAddr>> {
        // A raw socket gets each datagram that has passed the firewall, and takes no port.
        let families = [libc::AF_INET, libc::AF_INET6];
        let open = || {
            (kernel.namespaces)
                .open_in_network(families.map(|it| Opening::Socket(it, libc::IPPROTO_UDP)))
        };
        let receivers = kernel.has_firewall.then(open).transpose()?;
        let arrives = |path: &Path| {
            let Some(receivers) = &receivers else {
                return true;
            };
            let mut trial = frame::trial(path.other, path.own);
            kernel.hardware.make_target(&mut trial);
            port.send(&trial);
            let receiver = receivers[usize::from(path.own.is_ipv6())].as_raw_fd();
            let mut packet = [0; 128];
            let mut next = || {
                let size = recv(receiver, &mut packet, MsgFlags::MSG_DONTWAIT).ok()?;
                Some(packet[..size].ends_with(TRIAL))
            };
            std::iter::from_fn(&mut next).any(|is_trial| is_trial)
        };
        self.blocked.retain(|(own, ..)| *own != node);
        let stopped = paths.iter().filter(|it| !arrives(it));
        let stopped = BTreeSet::from_iter(stopped.map(|it| it.other.ip()));
        for path in paths {
            let (own, other) = (path.own.ip(), path.other.ip());
            if !self.passed.contains(&(own, other)) || stopped.contains(&other) {
                self.blocked.insert((node, path.peer, path.link));
            }
        }
        Ok(stopped)
    }

    /// Finds the pairs of running daemons that would lose each other, but do not in the simulation.
    pub(super) fn update(&mut self, switch: &Switch, runs: &dyn Fn(NodeId) -> bool, now: Duration) {
        let pairs = self.blocked.iter().map(|&(node, peer, _)| (node, peer));
        let cuts = pairs.filter(|&(node, peer)| {
            let mut links = self.paths(node, peer, switch);
            let permits = |from, to, link| switch.rules.permits(from, to, Some(link));
            links.retain(|it| permits(node, peer, it.link) && permits(peer, node, it.link));
            let stops = |node, peer, link| self.blocked.contains(&(node, peer, link));
            let is_stopped = |it: &Path| stops(node, peer, it.link) || stops(peer, node, it.link);
            runs(node) && runs(peer) && !links.is_empty() && links.iter().all(is_stopped)
        });
        let end = |pair: (NodeId, _)| {
            self.cuts
                .get(&pair)
                .copied()
                .unwrap_or(now + self.settings[&pair.0].0)
        };
        self.cuts = cuts.map(|pair| (pair, end(pair))).collect();
    }

    /// Returns a node that has cut off a peer for longer than the token timeout, with that peer and
    /// the end of the timeout.
    pub(super) fn overdue(&self, now: Duration) -> Option<(NodeId, NodeId, Duration)> {
        let (&(node, peer), &end) = self.cuts.iter().find(|(_, end)| **end < now)?;
        Some((node, peer, end))
    }
}
